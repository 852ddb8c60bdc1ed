"""A topic of one partition that is written batch by batch. From its writes alone it computes the records that a consumer must deliver."""

import gzip
import hashlib
import time
from collections.abc import Callable, Generator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from tests.harness.assertions import eq
from tests.harness.cluster import Cluster, Member
from tests.harness.codec import Message
from tests.harness.records import COMPRESSION, CONTROL, HEADER, TRANSACTIONAL, Batch, batch_of, keyed_batch, parse_batches
from tests.harness.waiting import until

COMMITTED, UNCOMMITTED = "read_committed", "read_uncommitted"
LEVELS = (COMMITTED, UNCOMMITTED)
MIB = 1 << 20
GZIP = 1
TRANSACTION_TIMEOUT_MS = 24 * 3600 * 1000  # open transactions must outlast the tests
TOPIC_RESOURCE = 2
LOG_END, LOG_START, LOCAL_START = -1, -2, -4  # the timestamps of ListOffsets
# The errors of a leader or coordinator that is not ready, and CONCURRENT_TRANSACTIONS.
RETRIABLE = {3, 5, 6, 9, 14, 15, 16, 19, 51, 56, 74, 75, 78}


class Record(NamedTuple):
    offset: int
    key: bytes | None
    digest: str | None  # of the value

    @classmethod
    def of(cls, offset: int, key: bytes | None, value: bytes | None) -> Record:
        return cls(offset, key, None if value is None else hashlib.md5(value, usedforsecurity=False).hexdigest())


Records = Generator[Record]


def records_of(batch: Batch) -> list[Record]:
    if batch.record_count and batch.attributes & COMPRESSION == GZIP:
        batch = batch._replace(attributes=batch.attributes & ~COMPRESSION, data=batch.data[: HEADER.size] + gzip.decompress(batch.data[HEADER.size :]))
    return [Record.of(*record) for record in batch.records()] if batch.record_count else []


def data_of(batches: list[Batch]) -> list[Record]:
    """Returns the records without the markers."""
    return [record for batch in batches if not batch.attributes & CONTROL for record in records_of(batch)]


def succeed(what: str, request: Callable[[], Message]) -> Message:
    """Repeats a request while the returned part of its response has a retriable error."""
    last: Message = {}

    def is_final() -> bool:
        last.update(request())
        return last["ErrorCode"] not in RETRIABLE
    try:
        until(what, is_final)
    except AssertionError as error:
        raise AssertionError(f"{error}: {last}") from None
    eq(last["ErrorCode"], 0, f"the error while waiting until {what}")
    return last


def send(node: Member, api: str, version: int, **fields: Any) -> Message:
    with node.connect() as client:
        return client.send(api, version, **fields)


def coordinator(cluster: Cluster, key: str, key_type: int) -> Member:
    return cluster[succeed(f"{key} has a coordinator", lambda: send(cluster[1], "FindCoordinator", 2, Key=key, KeyType=key_type))["NodeId"]]


@dataclass
class Transaction:
    transactional_id: str
    first_offset: int
    is_committed: bool | None = None  # None while it is open


class Topic:
    """By default each batch gets its own segment. Nothing is compacted before `compact`, so that all runs compact the same log."""

    def __init__(self, cluster: Cluster, name: str, replicas: tuple[int, ...] = (1, 2), **config: object):
        self.cluster, self.name, self.replicas, self.leader = cluster, name, replicas, cluster[replicas[0]]
        self.bootstrap = cluster[1].bootstrap
        self.start = self.end = 0
        self.written: list[tuple[Record, Transaction | None]] = []
        self.boundaries: list[int] = []  # the first offsets of all batches that were written
        self.markers: list[int] = []
        self.purged_markers: list[int] = []  # those that compaction must remove
        self.is_compacted = False
        config = {"segment_ms": 1, "retention_ms": -1, "delete_retention_ms": 0, "min_cleanable_dirty_ratio": 0} | config
        configs = [{"Name": key.replace("_", "."), "Value": str(value)} for key, value in config.items()]
        topic = {"Name": name, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [{"PartitionIndex": 0, "BrokerIds": replicas}], "Configs": configs}
        succeed(f"{name} is created", lambda: send(cluster[1], "CreateTopics", 7, Topics=[topic])["Topics"][0])

    # ---------- changes
    def write(self, records: Mapping[bytes | None, bytes | None], transaction: Transaction | None = None, is_compressed: bool = False, **header: int) -> None:
        """Appends a batch. `header` are arguments of `batch_of`."""
        self.pass_segment_ms()
        batch = keyed_batch(records, **header)
        if is_compressed:
            batch = batch_of(gzip.compress(batch[HEADER.size :]), len(records), attributes=GZIP, **header)
        self.append(batch, transaction)

    def append(self, batch: bytes, transaction: Transaction | None = None) -> None:
        def produce() -> Message:
            with self.leader.connect() as client:
                return client.produce(self.name, batch, TransactionalId=transaction and transaction.transactional_id)
        eq(succeed(f"{self.name} accepts a batch", produce)["BaseOffset"], self.end, f"the offset of a batch of {self.name}")
        records = records_of(next(parse_batches(batch))._replace(base_offset=self.end))
        self.written += [(record, transaction) for record in records]
        self.boundaries.append(self.end)
        self.end += len(records)

    @staticmethod
    def pass_segment_ms() -> None:
        time.sleep(0.002)

    def elect(self, broker: int) -> None:
        """Makes a replica the leader, as soon as it is in sync."""
        partition = {"PartitionIndex": 0, "Replicas": sorted(self.replicas, key=lambda i: i != broker)}
        succeed(f"{self.name} prefers broker {broker}", lambda: send(
            self.leader, "AlterPartitionReassignments", 0, Topics=[{"Name": self.name, "Partitions": [partition]}])["Responses"][0]["Partitions"][0])

        def is_elected() -> bool:
            send(self.leader, "ElectLeaders", 2, TopicPartitions=[{"Topic": self.name, "Partitions": [0]}])
            return all(self.cluster[i].topics()[self.name][0].leader == broker for i in self.replicas)
        until(f"broker {broker} leads {self.name}", is_elected)
        self.leader = self.cluster[broker]

    def change_leader(self) -> None:
        self.elect(next(i for i in self.replicas if i != self.leader.node_id))

    def delete_before(self, offset: int) -> None:
        topics = [{"Name": self.name, "Partitions": [{"PartitionIndex": 0, "Offset": offset}]}]
        succeed(f"{self.name} deletes records", lambda: send(self.leader, "DeleteRecords", 2, Topics=topics)["Topics"][0]["Partitions"][0])
        self.start = offset

    def compact(self) -> None:
        """Enables compaction. The records of the active segment must not replace others."""
        resource = {"ResourceType": TOPIC_RESOURCE, "ResourceName": self.name, "Configs": [{"Name": "cleanup.policy", "Value": "compact"}]}
        succeed(f"{self.name} is altered", lambda: send(self.leader, "IncrementalAlterConfigs", 1, Resources=[resource])["Responses"][0])
        self.is_compacted = True

    def advance_compaction(self) -> bool:
        """Returns whether all replicas have only the records that no compaction removes. A purge takes several compactions, and only a new
        segment starts one."""
        def is_final(batches: list[Batch]) -> bool:
            has_markers = any(batch.record_count and batch.base_offset in self.purged_markers for batch in batches)
            return not has_markers and [record for record in data_of(batches) if record.offset >= self.start] == self.expected(UNCOMMITTED)
        if all(is_final(self.stored(i)) for i in self.replicas):
            return True
        if self.purged_markers or any(record.digest is None for record, _ in self.written):
            self.write({b"filler %d" % self.end: b"value"})
        return False

    # ---------- the state of the brokers
    def offset(self, timestamp: int, level: str = UNCOMMITTED) -> int:
        topics = [{"Name": self.name, "Partitions": [{"PartitionIndex": 0, "Timestamp": timestamp}]}]
        return succeed(f"{self.name} lists an offset", lambda: send(
            self.leader, "ListOffsets", 8, ReplicaId=-1, IsolationLevel=int(level == COMMITTED), Topics=topics)["Topics"][0]["Partitions"][0])["Offset"]

    def await_leader(self) -> None:
        """Waits until all brokers report the leader, and it has committed all records. No record is read."""
        def is_ready() -> bool:
            leaders = {partition.leader for node in self.cluster.brokers.values() if node.alive() for partition in node.topics()[self.name]}
            return leaders == {self.leader.node_id} and all(self.offset(LOG_END, level) == self.visible_end(level) for level in LEVELS)
        until(f"broker {self.leader.node_id} serves {self.name}", is_ready)

    def segments(self, broker: int) -> list[Path]:
        return sorted((self.cluster[broker].dirs[0] / f"{self.name}-0").glob("*.log"))

    def stored(self, broker: int) -> list[Batch]:
        while True:
            try:
                return [batch for file in self.segments(broker) for batch in parse_batches(file.read_bytes())]
            except FileNotFoundError:  # a segment is being replaced
                pass

    # ---------- what consumers must deliver
    def visible_end(self, level: str) -> int:
        open_offsets = [transaction.first_offset for _, transaction in self.written if transaction and transaction.is_committed is None]
        return min(open_offsets, default=self.end) if level == COMMITTED else self.end

    def expected(self, level: str, with_aborted: bool = False) -> list[Record]:
        aborted = {record for record, transaction in self.written if transaction and transaction.is_committed is False}
        records = [record for record, _ in self.written]
        if self.is_compacted:
            stable_end = self.visible_end(COMMITTED)
            latest = {record.key: record for record in records if record.offset < stable_end and record not in aborted}
            records = [record for record in records if record.offset >= stable_end or (latest.get(record.key) == record and record.key and record.digest)]
        hidden = aborted if level == COMMITTED and not with_aborted else set()
        end = self.visible_end(level)
        return [record for record in records if self.start <= record.offset < end and record not in hidden]


class IdempotentProducer:
    transactional_id: str | None = None

    def __init__(self, topic: Topic):
        self.topic = topic
        self.node = coordinator(topic.cluster, self.transactional_id, 1) if self.transactional_id else topic.leader
        self.initialize()

    def initialize(self) -> None:
        fields = {"TransactionalId": self.transactional_id, "TransactionTimeoutMs": TRANSACTION_TIMEOUT_MS}
        found = succeed("a producer has an id", lambda: send(self.node, "InitProducerId", 1, **fields))
        self.id, self.epoch, self.sequence = found["ProducerId"], found["ProducerEpoch"], 0

    def write(self, records: Mapping[bytes | None, bytes | None], **arguments: Any) -> None:
        self.topic.write(records, producer_id=self.id, producer_epoch=self.epoch, sequence=self.sequence, **arguments)
        self.sequence += len(records)


class TransactionalProducer(IdempotentProducer):
    def __init__(self, topic: Topic, name: str = "producer"):
        self.transactional_id = f"{topic.name} {name}"
        self.transaction: Transaction | None = None
        super().__init__(topic)

    def write(self, records: Mapping[bytes | None, bytes | None], **arguments: Any) -> None:
        if not self.transaction:
            fields = {"V3AndBelowTransactionalId": self.transactional_id, "V3AndBelowProducerId": self.id, "V3AndBelowProducerEpoch": self.epoch,
                      "V3AndBelowTopics": [{"Name": self.topic.name, "Partitions": [0]}]}

            def add() -> Message:
                result = send(self.node, "AddPartitionsToTxn", 3, **fields)["ResultsByTopicV3AndBelow"][0]["ResultsByPartition"][0]
                return {"ErrorCode": result["PartitionErrorCode"]}
            succeed(f"{self.topic.name} is part of a transaction", add)
            self.transaction = Transaction(self.transactional_id, self.topic.end)
        super().write(records, transaction=self.transaction, attributes=TRANSACTIONAL, **arguments)

    def commit(self, is_purged: bool = False) -> None:
        """With `is_purged`, compaction must remove the marker."""
        self._end(True, is_purged)

    def abort(self, is_purged: bool = False) -> None:
        self._end(False, is_purged)

    def fence(self, is_purged: bool = False) -> None:
        """Starts a new instance of the producer, which aborts the transaction with a marker of a later epoch."""
        self.topic.pass_segment_ms()
        self.initialize()
        self._await_marker(False, is_purged)

    def _end(self, is_committed: bool, is_purged: bool) -> None:
        self.topic.pass_segment_ms()
        fields = {"TransactionalId": self.transactional_id, "ProducerId": self.id, "ProducerEpoch": self.epoch, "Committed": is_committed}
        succeed("a transaction ends", lambda: send(self.node, "EndTxn", 3, **fields))
        self._await_marker(is_committed, is_purged)

    def _await_marker(self, is_committed: bool, is_purged: bool) -> None:
        topic = self.topic
        until(f"{topic.name} has a marker", lambda: topic.offset(LOG_END) > topic.end, every_s=0.005)
        # The coordinator would write the marker again if the leader changed before it has the response.
        until("the transaction is complete", every_s=0.005, probe=lambda: not send(
            self.node, "DescribeTransactions", 0, TransactionalIds=[self.transactional_id])["TransactionStates"][0]["TransactionState"].startswith("Prepare"))
        for offsets in (topic.boundaries, topic.markers, *([topic.purged_markers] if is_purged else [])):
            offsets.append(topic.end)
        topic.end += 1
        self.transaction.is_committed, self.transaction = is_committed, None
