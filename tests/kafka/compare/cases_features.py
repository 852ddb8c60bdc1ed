"""Feature levels: Kafka's kafka-features with a node of Kafka and one of kraftig, and `kraftig features`. Both nodes must also write the same records."""

import base64
import json
import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from tests.kafka.compare.cases_servers import cluster_side
from tests.harness.cluster import Cluster
from tests.harness.assertions import eq, has
from tests.harness.programs import KRAFTIG
from tests.harness.waiting import until
from tests.kafka.compare.sides import Setup, Side, own_tool
from tests.kafka.compare.table import Case, Difference, Group, Result, Row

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
        "features upgrade --metadata 4.3",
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
        "features upgrade --release-version 4.3",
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
        "features upgrade --feature share.version=2",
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
}

PLANTED = {"as 3.9 left it": "features upgrade --feature transaction.version=1"}

ALLOWED = (
    Difference("the epoch is an offset of the metadata log", r"Epoch: \d+", "Epoch: N"),
    Difference("Kafka's tool also lists a release that is not published yet", ", 4.3-IV0"),
)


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


@contextmanager
def release(version: str) -> Iterator[None]:
    """Nodes of Kafka that start meanwhile are of this release."""
    before = os.environ.get("KAFKA_VERSION")
    os.environ["KAFKA_VERSION"] = version
    yield
    if before is None:
        del os.environ["KAFKA_VERSION"]
    else:
        os.environ["KAFKA_VERSION"] = before


class Upgrade(Setup):
    """Kafka 3.9 formats a directory and runs on it; a node of each kind continues with a copy."""

    name = "nodes with a directory of Kafka 3.9"
    allowed = ALLOWED
    groups = (
        *(Group(f"features: {name}", commands, planted=PLANTED.get(name, "")) for name, commands in COMMANDS.items()),
        Group("features: records", [epochs_increase, records]),
    )

    def prepare(self, cluster: Cluster) -> None:
        shutil.copytree(self.base / "old" / "1" / "data", cluster[1].dirs[0])

    def start(self) -> list[Side]:
        old = Cluster(self.base / "old", combined="s", min_insync_replicas=1)
        self.running.append(old)
        with release(OLD):
            old.start()
        cluster_side("old", old).run("topics --create --topic from-3.9")
        self.stop()
        return self.both()

    def both(self) -> list[Side]:
        stock, ours = (Cluster(self.base / name, combined=kind, min_insync_replicas=1) for name, kind in (("kafka", "s"), ("ours", self.ours)))
        for cluster in (stock, ours):
            self.prepare(cluster)
            cluster.spawn()
            self.running.append(cluster)
        for cluster in (stock, ours):
            cluster.start()
        sides = [cluster_side("kafka", stock), cluster_side("ours", ours)]
        if self.ours == "k":
            sides.append(OwnTool("kraftig features", own_tool(KRAFTIG), ours.base, sides[1].values, ours))
        return sides


class LowLevel(Upgrade):
    """Nodes with a level at which registrations do not contain directories."""

    name = "nodes with the levels of Kafka 3.6"
    groups = (
        Group(
            "features: from a low level",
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
        ),
    )

    def prepare(self, cluster: Cluster) -> None:
        cluster[1].format(cluster.id, "-r", "3.6")

    def start(self) -> list[Side]:
        return self.both()


SETUPS = (Upgrade, LowLevel)
