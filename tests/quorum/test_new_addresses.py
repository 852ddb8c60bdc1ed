"""Voters that appear at other addresses or with other disks: all dynamic voters move at once, a clone starts beside its original, and blank voters
format themselves."""

import shutil
import socket

import pytest

from tests.harness.assertions import eq, has
from tests.harness.cleanup import defer
from tests.harness.cluster import Cluster, Member
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import LIMIT_S, until
from tests.quorum.tools import as_voter, dump, voter_sets

VOTERS, BROKER = (1, 2, 3), 4
TOPIC_ALREADY_EXISTS = 36
# A clone takes an original that responds too late for one that is down.
PATIENT = {"controller_quorum_request_timeout_ms": LIMIT_S * 1000}


def create(cluster, topic):
    """Creates a topic through the broker. An attempt may time out during an election, and still take effect."""
    def is_created():
        with cluster[BROKER].connect() as client:
            return client.create_topic(topic)["ErrorCode"] in (0, TOPIC_ALREADY_EXISTS)
    until(f"the topic {topic} is created", is_created)
    cluster.await_topics([topic])


def started(base):
    cluster = Cluster(base, controllers="kkk", brokers="k", voters=VOTERS)
    cluster.start()
    create(cluster, "before")
    cluster.caught_up()
    return cluster


def logged(node):
    """Returns the voter sets in the log of a stopped node."""
    return voter_sets(dump(*node.segments(), tool=KRAFTIG))


def move(node, port):
    node.controller_port = port
    node.configure(listeners=f"CONTROLLER://{node.controller}")


def await_addresses(cluster):
    def are_current():
        status = cluster.quorum_tool("describe", "--status").stdout
        return all(f'"directoryId": "{node.directory}", "endpoints": ["CONTROLLER://{node.controller}"]' in status for node in cluster.voters.values())
    until("the leader reports the new addresses", are_current)


@pytest.mark.parametrize("former", ["refusing", "silent", "swapped"])
def test_all_voters_move(tmp_path, former):
    """The former addresses refuse connections, never respond, or belong to other voters."""
    cluster = started(tmp_path)
    cluster.stop()
    old = [cluster[i].controller_port for i in VOTERS]
    for i, port in zip(VOTERS, [*old[1:], old[0]] if former == "swapped" else free_ports(3)):
        move(cluster[i], port)
    if former == "silent":
        for port in old:
            defer(socket.create_server(("127.0.0.1", port)).close)
    broker = cluster[BROKER]
    (broker.port,) = free_ports(1)
    broker.bootstrap = f"{broker.host}:{broker.port}"
    broker.configure(listeners=f"PLAINTEXT://{broker.bootstrap}", advertised_listeners=f"PLAINTEXT://{broker.bootstrap}")
    for node in cluster.nodes.values():
        node.configure(**cluster.quorum_properties(node))

    cluster.start()
    await_addresses(cluster)
    create(cluster, "after")
    cluster.await_topics(["before", "after"])
    cluster.caught_up()
    cluster.stop()
    for i, node in cluster.nodes.items():
        eq(logged(node)[-1], [as_voter(cluster[voter]) for voter in VOTERS], f"the voters in the log of node {i}")


@pytest.mark.parametrize("there", ["nothing", "another voter"])
def test_a_wrong_address_is_not_written_to_the_log(tmp_path, there):
    cluster = started(tmp_path)
    node = next(node for node in cluster.voters.values() if node is not cluster.leader()[0])
    wrong = f"127.0.0.1:{free_ports(1)[0]}" if there == "nothing" else cluster.leader()[0].controller
    node.stop()
    node.configure(advertised_listeners=f"CONTROLLER://{wrong}")
    cluster.start(node.node_id)
    refusal = f"advertised.listeners may be wrong: cannot reach node {node.node_id} at {wrong}"
    until("a leader refuses the address", lambda: any(refusal in voter.output() for voter in cluster.voters.values()))
    create(cluster, "after")
    await_addresses(cluster)


@pytest.mark.long
def test_a_leader_that_advertises_a_wrong_address_commits(tmp_path):
    cluster = started(tmp_path)
    first, _ = cluster.leader()
    wrong, other = (node for node in cluster.voters.values() if node is not first)
    wrong.stop()
    wrong.configure(advertised_listeners=f"CONTROLLER://127.0.0.1:{free_ports(1)[0]}")
    cluster.start(wrong.node_id)
    until("the node is warned", lambda: "Correct advertised.listeners" in wrong.output())
    # Only it has the last records, so it wins, and needs the other voter for each commit.
    other.stop()
    create(cluster, "missed")
    first.kill()
    cluster.spawn(other.node_id)
    create(cluster, "after")
    has(wrong.output().rpartition("Correct advertised.listeners")[2], "Controller is active")


@pytest.mark.parametrize("there", ["nothing", "another voter"])
def test_a_wrong_address_prevents_the_upgrade_of_static_voters(tmp_path, there):
    cluster = Cluster(tmp_path, controllers="kkk", brokers="k")
    cluster.start()
    cluster.caught_up()
    node = next(node for node in cluster.voters.values() if node is not cluster.leader()[0])
    wrong = f"127.0.0.1:{free_ports(1)[0]}" if there == "nothing" else cluster.leader()[0].controller
    node.stop()
    node.configure(advertised_listeners=f"CONTROLLER://{wrong}")
    cluster.start(node.node_id)

    def is_refused():
        result = run(KRAFTIG, "features", "--bootstrap-server", cluster[BROKER].bootstrap, "upgrade", "--feature", "kraft.version=1", "--dry-run", ok=False)
        return f"may be wrong: cannot reach node {node.node_id} " in result.stdout + result.stderr
    until("the upgrade is refused", is_refused)


def copy_of(cluster, original):
    """Returns a node with a copy of a stopped controller's directory, at another address."""
    copy = Member("kraftig", cluster.base / "copy", original.node_id, roles="controller", **cluster.quorum_properties(original))
    shutil.copytree(original.dirs[0], copy.dirs[0])
    return copy


def test_a_clone_stops_before_it_changes_the_address(tmp_path):
    cluster = started(tmp_path)
    original = cluster[2]
    original.stop()
    clone = copy_of(cluster, original)
    clone.configure(**PATIENT)
    cluster.start(2)
    cluster.caught_up()
    status, output = clone.refused()
    eq(status, 1, "the exit status of the clone")
    has(output, "this node is a clone", original.directory, original.controller)
    create(cluster, "after")
    cluster.caught_up()
    cluster.stop()
    assert all(as_voter(original) in voters for voters in logged(cluster[1])), "the log had the address of the clone"


def test_the_former_directory_of_a_moved_voter_stops(tmp_path):
    """Its log has the former address, at which it finds itself. It then fetches the new one."""
    cluster = started(tmp_path)
    former = cluster[2]
    former.stop()
    moved = cluster.nodes[2] = cluster.controllers[2] = cluster.voters[2] = copy_of(cluster, former)
    cluster.start(2)
    await_addresses(cluster)
    create(cluster, "moved")
    former.configure(**PATIENT)
    status, output = former.refused()
    eq(status, 1, "the exit status at the former address")
    has(output, "this node is a clone", moved.controller)
    create(cluster, "after")
    cluster.caught_up()


def test_two_blank_voters_wait_for_the_third(tmp_path):
    """With --format-new, two of three static voters start on blank directories while the third is down."""
    cluster = Cluster(tmp_path, controllers="kkk", brokers="k")

    def start_blank(*ids):
        for i in ids:
            shutil.rmtree(cluster[i].dirs[0], ignore_errors=True)
            cluster[i].disks += 1
            cluster[i].env["CLUSTER_ID"] = cluster.id
            cluster[i].spawn("--format-new")

    start_blank(*VOTERS)
    cluster.start(BROKER)
    create(cluster, "before")
    # Node 3 must have every record that the broker has.
    cluster.stop(BROKER)
    cluster.caught_up()
    cluster.stop()

    before = {i: len(cluster[i].output()) for i in (1, 2)}
    start_blank(1, 2)
    for i, length in before.items():
        # The warning takes longer than an election.
        until(f"node {i} misses node 3", lambda i=i, length=length: f"quorum: node 3 at {cluster.at(3)}" in cluster[i].output()[length:])
    eq(cluster.quorum(), None, "the state of a leader")
    cluster.start(3, BROKER)
    create(cluster, "after")
    cluster.await_topics(["before", "after"])
