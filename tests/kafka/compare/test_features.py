"""Feature levels: Kafka's kafka-features with a node of Kafka and one of kraftig, and `kraftig features`. Both nodes must also write the same records."""

import base64
import json
import re
import shutil
from typing import Any

import pytest

from tests.harness.assertions import eq, has
from tests.harness.cluster import Cluster
from tests.harness.waiting import until
from tests.kafka.compare.comparison import Comparison, for_each
from tests.kafka.compare.sides import Side, kraftig_tools, running, two_clusters
from tests.kafka.compare.table import FEATURE_COLUMNS, UNPUBLISHED, Case, Difference, Result, Row, Table

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
OLD = "3.9.1"
ELR = "eligible.leader.replicas.version"

COMMANDS: dict[str, list[Row]] = {
    "as 3.9 left it": [
        "features describe",
        "controller features describe",
        "features describe --node-id 1",
        f"features upgrade --feature {ELR}=1",
        f"features upgrade --feature {ELR}=1 --feature metadata.version=23 --dry-run",
        "features upgrade --metadata 3.8",
        "features upgrade --metadata 4.6",
        "features upgrade --feature metadata.version=6",
        "features downgrade --metadata 3.8 --dry-run",
        "features downgrade --metadata 3.8",
        "features downgrade --metadata 3.6",
        "features downgrade --metadata 3.6 --unsafe",
        "features downgrade --metadata 4.0",
        "features describe",
    ],
    "to 4.2": [
        "features upgrade --release-version 4.2 --dry-run",
        "features describe",
        "features upgrade --release-version 4.2",
        "features describe",
        "controller features describe",
        "features upgrade --release-version 4.2",
        "controller features upgrade --release-version 4.2",
        "features upgrade --release-version 4.6",
    ],
    "down and up": [
        "features downgrade --release-version 4.0 --dry-run",
        "features downgrade --release-version 4.0",
        "features describe",
        "features downgrade --release-version 3.9",
        "features downgrade --release-version 3.9 --unsafe",
        "features upgrade --metadata 4.1",
        f"features upgrade --feature {ELR}=1 --feature share.version=1",
        "features describe",
        "features downgrade --feature transaction.version=1 --feature group.version=0",
        "features downgrade --feature transaction.version=2",
        "features upgrade --feature transaction.version=1",
        "features upgrade --feature transaction.version=2",
        "features describe",
    ],
    "without": [
        "features disable --feature share.version --dry-run",
        "features disable --feature share.version",
        "features disable --feature share.version --unsafe",
        f"features disable --feature {ELR} --feature transaction.version",
        "features disable --feature kraft.version",
        "features disable --feature metadata.version",
        "features disable --feature no.such",
        "features describe",
    ],
    "wrong": [
        "features upgrade",
        "features upgrade --feature no.such=1",
        "features upgrade --feature share.version=3",
        "features upgrade --feature kraft.version=2",
        "features upgrade --feature share.version=0",
        "features upgrade --feature share.version=-1",
        "features upgrade --feature share.version=1 --feature no.such=1",
        "features upgrade --feature pear",
        "features upgrade --feature share.version=pear",
        "features upgrade --feature share.version=1 --feature share.version=1",
        "features upgrade --metadata pear",
        "features upgrade --release-version 4.2 --feature share.version=1",
        "features describe --node-id -1",
        "features describe",
    ],
    "to 4.4": [
        "features upgrade --feature share.version=2 --dry-run",
        "features upgrade --metadata 4.3",
        "features downgrade --metadata 4.2",
        "features upgrade --metadata 4.4-IV0",
        "features downgrade --metadata 4.3",
        "features upgrade --release-version 4.4 --dry-run",
        "features upgrade --release-version 4.4",
        "features describe",
        "features downgrade --release-version 4.2",
        "features downgrade --metadata 4.4-IV1 --unsafe",
        "features disable --feature share.version",
        "features describe",
    ],
}

PLANTED = {"as 3.9 left it": "features upgrade --feature transaction.version=1"}

ALLOWED = (Difference("the epoch is an offset of the metadata log", r"Epoch: \d+", "Epoch: N"), UNPUBLISHED, FEATURE_COLUMNS)


# ---------- functions of a side
def epochs_increase(side: Side) -> None:
    """The epoch increases with each change of the levels, and only then."""

    def epoch() -> int:
        return int(re.search(r"Epoch: (\d+)", side.run("controller features describe")[0])[1])

    before = epoch()
    has(side.run("features upgrade --feature share.version=1 --dry-run")[0], "can be")
    eq(epoch(), before, "epoch after a dry run")
    has(side.run("features upgrade --feature share.version=1")[0], "was")
    until("the epoch increased", lambda: epoch() > before)


def directory_is_registered(side: Side) -> None:
    """The broker registers again, with its directory. Until the log contains the voters, no other record has it."""
    node = side.target[1]
    directory = base64.urlsafe_b64decode(node.directory + "==")
    until("the broker registered its directory", lambda: directory in node.metadata_log.read_bytes())
    side.run("topics --create --topic high")


def records(side: Side) -> list[str]:
    """Returns the batches of the metadata log that contain records of features or nodes, in a canonical order."""
    side.target.stop()
    batches: list[list[str]] = []
    for line in side.run(f"dump-log --cluster-metadata-decoder --files {side.target[1].metadata_log}")[0].splitlines():
        if line.startswith("baseOffset: "):
            batches.append([])
        elif found := re.match(r"\| offset: .* payload: (\{.*\})$", line):
            record = json.loads(found[1])
            kind, data = record["type"], record["data"]
            if kind in ("FEATURE_LEVEL_RECORD", "CONFIG_RECORD"):
                batches[-1].append(f"{kind} v{record['version']} {json.dumps(data, sort_keys=True)}")
            elif kind in ("REGISTER_BROKER_RECORD", "REGISTER_CONTROLLER_RECORD", "PARTITION_RECORD"):
                directories = data.get("logDirs", data.get("directories", []))
                batches[-1].append(f"{kind} v{record['version']} fenced {data.get('fenced')}, {len(directories)} directories")
        elif found := re.match(r"\| offset: .* (KRaftVersion|KRaftVoters):? \{", line):
            batches[-1].append(found[1])
    rows: list[str] = []
    registrations: list[str] = []  # a broker and a controller may register in any order, or in one batch
    for batch in filter(None, batches):
        if all(record.startswith("REGISTER_") for record in batch):
            registrations += batch
        else:
            rows += [*sorted(registrations), str(sorted(batch))]
            registrations = []
    return rows + sorted(registrations)


class OwnTool(Side):
    """`kraftig features` with the node of kraftig. It does not repeat changes."""

    def takes_part(self, case: Case, reference: Any) -> bool:
        # With low levels, Kafka's tool cannot connect to controllers; ours can.
        return isinstance(reference, Result) and (case.is_read or reference.failed) and "Direct-to-controller" not in str(reference)


TABLES = [*(Table(name, commands, planted=PLANTED.get(name, "")) for name, commands in COMMANDS.items()), Table("records", [epochs_increase, records])]

FROM_A_LOW_LEVEL = Table(
    "from a low level",
    [
        Case(lambda side: side.run("topics --create --topic low")[2], name="a topic"),
        "features describe",
        "controller features describe",
        "controller features upgrade --metadata 4.2",
        "features upgrade --metadata 4.2",
        "features describe",
        directory_is_registered,
        "features upgrade --release-version 4.2",
        "features describe",
        records,
    ],
)


def with_own_tool(sides: list[Side], server: str) -> Comparison:
    ours = sides[-1]
    own_tool = [OwnTool("kraftig features", kraftig_tools, ours.base, ours.values, ours.target)] if server == "kraftig" else []
    return Comparison([*sides, *own_tool], ALLOWED)


@pytest.fixture(scope="module")
def old_directory(tmp_path_factory):
    """A directory that Kafka 3.9 has formatted and run on."""
    old = Cluster(tmp_path_factory.mktemp("old"), combined="a", release="3.9", min_insync_replicas=1)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KAFKA_VERSION", OLD)
        old.start()
    with running(old) as [side]:
        side.run("topics --create --topic from-3.9")
    return old[1].dirs[0]


@pytest.fixture(scope="class")
def upgraded(base, server, old_directory):
    """A node of each kind continues with a copy."""
    clusters = two_clusters(base, server, min_insync_replicas=1)
    for cluster in clusters:
        shutil.copytree(old_directory, cluster[1].dirs[0])
    with running(*clusters) as sides:
        yield with_own_tool(sides, server)


class TestUpgrade:
    @for_each(TABLES)
    def test_same_results(self, upgraded, table):
        upgraded.check(table)


def test_detects_changed_level(upgraded):
    upgraded.check_detects(TABLES[0])


def test_upgrade_from_a_low_level(server, tmp_path):
    """At the levels of Kafka 3.6, registrations do not contain directories."""
    clusters = two_clusters(tmp_path, server, min_insync_replicas=1)
    for cluster in clusters:
        cluster[1].format(cluster.id, "-r", "3.6")
    with running(*clusters) as sides:
        with_own_tool(sides, server).check(FROM_A_LOW_LEVEL)
