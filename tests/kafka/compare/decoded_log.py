"""The output of kafka-dump-log for a metadata log, in a form that is the same for each run of the same commands.

It is without the differences between any two runs of Kafka: NoOp records, the offsets and batch boundaries that depend on them, and the order of hash tables.
Also the leaders of partitions whose only replica is on a stopping broker are left out: Kafka removes them, and restores them at the next start. Ids (topics,
directories, incarnations, broker epochs) are renumbered by first appearance, so that repeated ids are still compared.
"""

import json
import re
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple


class Record(NamedTuple):
    kind: str
    version: int
    epoch: int  # leader epoch of the batch
    data: dict[str, Any]


IDS = {
    "topicId": "topic",
    "directories": "directory",
    "logDirs": "directory",
    "incarnationId": "incarnation",
    "brokerEpoch": "broker-epoch",
    "previousBrokerEpoch": "broker-epoch",
    "assignments": "directory",
}
NO_IDS = (-1, "AAAAAAAAAAAAAAAAAAAAAA", "AAAAAAAAAAAAAAAAAAAAAQ")  # none, unassigned
# Kafka writes these in the order of a hash table: lists within a record, and consecutive records (a topic's settings by key; the partitions that a
# broker leads by topic id, which is random).
UNORDERED = {"features", "endPoints"}
UNORDERED_RUNS = {"CONFIG_RECORD", "PARTITION_CHANGE_RECORD"}
PRODUCER_IDS_PER_BLOCK = 1000
# Only the registrations of kraftig's nodes list it.
OWN_FEATURE = {"name": "kraftig.log.comparison", "minSupportedVersion": 0, "maxSupportedVersion": 1}


def comparable(text: str, is_of_kafka: bool) -> list[str]:
    """Returns a line for each record."""
    ids: dict[tuple[str, Any], str] = {}

    def renumbered(kind: str, value: Any) -> Any:
        if isinstance(value, list):
            return [renumbered(kind, one) for one in value]
        if value in NO_IDS:
            return value
        return ids.setdefault((kind, value), f"{kind}-{sum(known == kind for known, _ in ids) + 1}")

    def walk(value: Any, key: str = "") -> Any:
        if key in IDS:
            return renumbered(IDS[key], value)
        if isinstance(value, dict):
            return {name: walk(one, name) for name, one in sorted(value.items())}
        if isinstance(value, list):
            rows = [walk(one) for one in value if (key, one) != ("features", OWN_FEATURE)]
            return sorted(rows, key=json.dumps) if key in UNORDERED else rows
        return value

    found = [record._replace(data=walk(record.data)) for record in records(text) if record.kind != "NO_OP_RECORD"]
    if is_of_kafka:
        found = without_retries(found)
    else:
        found = with_producer_ids_from_zero(found)
    lines: list[str] = []
    for kind, version, epoch, data in with_one_return(without_clean_restarts(with_early_cordons(found))):
        line = f"{kind} v{version} epoch {epoch} {json.dumps(data)}"
        at = len(lines)
        while kind in UNORDERED_RUNS and at and lines[at - 1].startswith(kind) and lines[at - 1] > line:
            at -= 1
        lines.insert(at, line)
    return lines


def records(text: str) -> Iterator[Record]:
    epoch = -1
    for line in text.splitlines():
        if batch := re.match(r"baseOffset: .*partitionLeaderEpoch: (-?\d+) .*isvalid: (\w+)", line):
            assert batch[2] == "true", line
            epoch = int(batch[1])
        elif found := re.match(r"\| offset: .* payload: (\{.*\})$", line):
            record = json.loads(found[1])
            yield Record(record["type"], record["version"], epoch, record["data"])
        elif found := re.match(r"\| offset: .* (LeaderChange|KRaftVersion|KRaftVoters|SnapshotHeader|SnapshotFooter):? (\{.*\})$", line):
            data = json.loads(found[2])
            yield Record(found[1], data["version"], epoch, data)
        elif not line.startswith(("Dumping ", "Log starting offset: ", "Snapshot end offset")):
            raise AssertionError(f"unknown line of kafka-dump-log: {line}")


def without_retries(found: Iterable[Record]) -> list[Record]:
    """Removes exact repetitions of a registration. On a busy machine, a node of Kafka sends it twice, and the controller writes it twice."""
    out: list[Record] = []
    for record in found:
        if not (record.kind.startswith("REGISTER_") and record in out):
            out.append(record)
    return out


def with_producer_ids_from_zero(found: Iterable[Record]) -> list[Record]:
    """kraftig begins at a random block. All later blocks must follow it as in Kafka."""
    out: list[Record] = []
    first = None
    for record in found:
        if record.kind == "PRODUCER_IDS_RECORD":
            end = record.data["nextProducerId"]
            first = (end // PRODUCER_IDS_PER_BLOCK - 1) * PRODUCER_IDS_PER_BLOCK if first is None else first
            assert 0 < first < 2**30, f"the first block of producer ids begins at {first}"
            record = record._replace(data=record.data | {"nextProducerId": end - first})
        out.append(record)
    return out


def with_early_cordons(found: Iterable[Record]) -> list[Record]:
    """Moves a broker's report of its cordoned directories to its registration. kraftig writes it before the unfencing, and Kafka afterwards."""
    out: list[Record] = []
    after_registration = 0
    for record in found:
        is_cordon = record.kind == "BROKER_REGISTRATION_CHANGE_RECORD" and record.data.get("cordonedLogDirs") is not None
        out.insert(after_registration if is_cordon else len(out), record)
        if record.kind == "REGISTER_BROKER_RECORD":
            after_registration = len(out)
    return out


def without_clean_restarts(found: Iterable[Record]) -> Iterator[Record]:
    """Removes the records with which a broker loses its partitions at a clean stop, and gets them back."""
    is_stopping, lost = False, set()
    for record in found:
        kind, data = record.kind, record.data
        if kind == "REGISTER_BROKER_RECORD":
            is_stopping = False
        elif kind == "BROKER_REGISTRATION_CHANGE_RECORD":
            is_stopping = is_stopping or data.get("inControlledShutdown") == 1
        elif kind == "PARTITION_CHANGE_RECORD":
            partition = data["topicId"], data["partitionId"]
            if is_stopping and data.get("leader") == -1:
                lost.add(partition)
                continue
            if partition in lost and data.get("leader", -1) >= 0:
                lost.remove(partition)
                continue
        yield record


def is_fencing(record: Record) -> bool:
    return record.kind == "PARTITION_CHANGE_RECORD" or (record.kind == "BROKER_REGISTRATION_CHANGE_RECORD" and record.data.get("fenced") == 1)


def with_one_return(found: Iterable[Record]) -> list[Record]:
    """Replaces the two sequences of records that Kafka may write when a broker returns after kill -9 by one.

    Its registration is accepted once its old session has expired. If the controller detects the expiry first, the log contains a fence and two changes of each
    partition; if the registration arrives first, one change of each. This is a race in Kafka; the final state of the partitions is the same.
    """
    out: list[Record] = []
    for record in found:
        if record.kind == "REGISTER_BROKER_RECORD":
            changes: dict[tuple[Any, Any], Record] = {}
            while out and out[-1].epoch == record.epoch and is_fencing(out[-1]):
                earlier = out.pop()
                if earlier.kind == "PARTITION_CHANGE_RECORD":
                    partition = earlier.data["topicId"], earlier.data["partitionId"]
                    later = changes[partition].data if partition in changes else {}
                    changes[partition] = earlier._replace(data={**earlier.data, **later})
            for change in changes.values():
                if change.data.get("eligibleLeaderReplicas") == []:
                    del change.data["eligibleLeaderReplicas"]  # unchanged
                out.append(change._replace(data=dict(sorted(change.data.items()))))
        out.append(record)
    return out
