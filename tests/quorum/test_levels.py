"""The levels of Kafka 4.3 and 4.4, and how nodes meet a level of a later release."""

import json
import re
import struct

import pytest

from tests.harness.cluster import Cluster
from tests.harness.codec import encode
from tests.harness.programs import KRAFTIG, run
from tests.harness.records import batch, parse_batches
from tests.harness.waiting import until
from tests.quorum.tools import explain

UNKNOWN = "metadata.version is 34, and this node serves levels 7 to 33"


def tool(node, name, *args, **kw):
    return run(KRAFTIG, name, "--bootstrap-server", node.bootstrap, *args, **kw)


def refusal(done):
    assert done.returncode == 1, done
    return done.stdout + done.stderr


def cordon(node, value, **kw):
    return tool(node, "configs", "--alter", "--broker", node.node_id, "--add-config", f"cordoned.log.dirs={value}", **kw)


def is_cordoned(node):
    """Whether the controller refuses a replica on the broker."""
    topic = {"Name": "probe", "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [{"PartitionIndex": 0, "BrokerIds": [node.node_id]}]}
    with node.connect() as connection:
        (result,) = connection.send("CreateTopics", 7, Topics=[topic], validateOnly=True, timeoutMs=60_000)["Topics"]
    return "cordoned" in (result["ErrorMessage"] or "")


@pytest.mark.usefixtures("replayed")
def test_a_cordoned_broker_gets_no_replicas(tmp_path):
    # Only a change of the cordon causes a heartbeat.
    cluster = Cluster(tmp_path, combined="k", brokers="k", broker_heartbeat_interval_ms=600_000, broker_session_timeout_ms=1_800_000)
    cluster.start()
    assert "upgrade --feature metadata.version=30" in refusal(cordon(cluster[2], "*", ok=False))
    tool(cluster[1], "features", "upgrade", "--feature", "metadata.version=30")
    cordon(cluster[2], "*")
    until("the controller knows the cordon", lambda: is_cordoned(cluster[2]))
    tool(cluster[1], "topics", "--create", "--topic", "t", "--partitions", 4)
    assert set(re.findall(r"Replicas: (\S+)", tool(cluster[1], "topics", "--describe", "--topic", "t").stdout)) == {"1"}

    # A new registration has no cordon, but its broker reports it before it is unfenced.
    cluster.stop(2)
    cluster.start(2)
    assert is_cordoned(cluster[2])
    tool(cluster[2], "configs", "--alter", "--broker", 2, "--delete-config", "cordoned.log.dirs")
    until("the cordon has ended", lambda: not is_cordoned(cluster[2]))


@pytest.mark.usefixtures("replayed")
def test_a_stopped_controller_is_unregistered_at_level_33(tmp_path):
    cluster = Cluster(tmp_path, controllers="kk", voters=[1])
    cluster.start()
    at = ("--bootstrap-controller", cluster.at(1))

    def registered():
        return [node["id"] for node in json.loads(run(KRAFTIG, "cluster", "list-endpoints", *at, "--json").stdout)]

    def unregister(i, **kw):
        return run(KRAFTIG, "cluster", "unregister-controller", *at, "--id", i, **kw)

    until("both are registered", lambda: registered() == [1, 2])
    cluster.stop(2)
    assert "upgrade --feature metadata.version=33" in refusal(unregister(2, ok=False))
    run(KRAFTIG, "features", *at, "upgrade", "--release-version", "4.4")
    assert "cannot unregister itself" in refusal(unregister(1, ok=False))
    assert unregister(2).stdout == "Controller 2 is no longer registered.\n"
    assert registered() == [1]
    assert "Controller ID 2 is not currently registered" in refusal(unregister(2, ok=False))
    assert "UnregisterController(94): 0 [usable: 0]" in run(KRAFTIG, "cluster", "api-versions", *at).stdout


@pytest.mark.parametrize("voters", [None, [1]], ids=["static", "dynamic"])
def test_a_directory_of_release_4_4_has_its_levels_in_the_first_snapshot(tmp_path, voters):
    cluster = Cluster(tmp_path, combined="kk", brokers="k", voters=voters, release="4.4")
    cluster.start()
    assert list(tmp_path.rglob("bootstrap.checkpoint")) == []
    features = json.loads(tool(cluster[3], "features", "describe", "--json").stdout)
    levels = {feature["feature"]: feature["finalizedVersionLevel"] for feature in features}
    assert (levels["metadata.version"], levels["share.version"], levels["group.version"]) == (33, 2, 1)


@pytest.mark.parametrize(("release", "has_file"), [("4.3-IV0", True), ("4.4-IV0", False)])
def test_only_levels_of_kafka_4_3_have_a_bootstrap_file(tmp_path, release, has_file):
    cluster = Cluster(tmp_path, combined="k")
    cluster[1].format(cluster.id, "--release-version", release)
    assert (cluster[1].dirs[0] / "bootstrap.checkpoint").exists() == has_file


def test_an_interrupted_format_leaves_no_level(tmp_path):
    cluster = Cluster(tmp_path, combined="k")
    cluster[1].format(cluster.id, "--release-version", "4.4")
    (cluster[1].dirs[0] / "meta.properties").unlink()
    cluster.start()
    assert "FinalizedVersionLevel: 4.2-IV1" in tool(cluster[1], "features", "describe").stdout


def append_level(node, level):
    """Appends the record with which a later release raises the level to the log of a stopped node."""
    log = node.metadata_log.read_bytes()
    *_, last = parse_batches(log)
    new = batch(bytes([1, 12, 0]) + encode("FeatureLevelRecord", 0, {"Name": "metadata.version", "FeatureLevel": level}))
    # The checksum covers neither the offset nor the epoch.
    node.metadata_log.write_bytes(log + struct.pack(">q", last.last_offset + 1) + new[8:12] + struct.pack(">i", last.leader_epoch) + new[16:])


def sentence(cluster, *ids):
    return explain(cluster.at(*ids))[1].splitlines()[-1]


def test_voters_at_an_unknown_level_do_not_campaign(tmp_path):
    cluster = Cluster(tmp_path, controllers="kkk", controller_quorum_election_timeout_ms=100, controller_quorum_fetch_timeout_ms=300)
    cluster.start()
    cluster.caught_up()
    cluster.kill()
    before = {i: len(node.output()) for i, node in cluster.nodes.items()}
    for node in cluster.nodes.values():
        append_level(node, 34)
    cluster.spawn()
    expected = f"No leader: no voter can lead (1 and 2 and 3 cannot lead, as {UNKNOWN};"
    until("explain names all voters", lambda: sentence(cluster).startswith(expected))
    # The former leader leaves its epoch when its election timer expires.
    until("the timers have expired", lambda: "Resigned" not in explain(cluster.at())[1])
    for i, node in cluster.nodes.items():
        logged = node.output()[before[i]:]
        assert logged.count(UNKNOWN) == 1 and "Leading the quorum" not in logged, logged


@pytest.mark.kafka
def test_nodes_name_the_level_of_a_later_kafka(tmp_path):
    """Kafka 4.4 knows the first level of 4.5 as an unstable one."""
    cluster = Cluster(tmp_path, controllers="ak", brokers="k", voters=[1])
    cluster[1].configure(unstable_feature_versions_enable="true")
    cluster[1].release = "4.5-IV0"
    cluster.start(1)
    cluster.format(cluster[3])
    status, output = cluster[3].refused()
    assert status == 1 and output.count(UNKNOWN) == 1 and UNKNOWN in output.splitlines()[-1], output

    cluster.spawn(2)
    until("the controller reports the level", lambda: UNKNOWN in cluster[2].output())
    cluster.add(2)
    until("explain names it", lambda: re.match(rf"Node 1 leads epoch \d+; 2 cannot lead, as {UNKNOWN}", sentence(cluster)))
    assert cluster[2].output().count(UNKNOWN) == 1, cluster[2].output()
