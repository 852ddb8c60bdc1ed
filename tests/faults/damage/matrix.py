"""A cluster of kraftig or of Kafka with a partition for each case of damage. All partitions have the same three segments."""

import re
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from tests.faults.damage.cases import Case
from tests.harness.assertions import eq
from tests.harness.cluster import Cluster
from tests.harness.codec import Message
from tests.harness.damage import FREQUENT_SCRUBS, MANIFEST
from tests.harness.records import CONTROL, TRANSACTIONAL, batch, parse_batches
from tests.harness.waiting import LIMIT_S, until

TOPIC, CONTROLLER = "matrix", 9
LEADER, FOLLOWER, WITNESS = BROKERS = 1, 2, 3
VICTIMS = {"leader": LEADER, "follower": FOLLOWER}
PRODUCER = 1000  # the idempotent one; each transaction has a producer of its own
# The batches of each segment are ten minutes further in the future. So a marker, which has the present time, starts no segment.
SEGMENT_STEP_S = 600
CONFIGS = {"segment.ms": SEGMENT_STEP_S * 1000 // 2, "index.interval.bytes": 1, "segment.index.bytes": 1200}
PROPERTIES: dict = {
    "min.insync.replicas": 2,
    "auto.leader.rebalance.enable": "false",
    "broker.heartbeat.interval.ms": 300,
    "broker.session.timeout.ms": LIMIT_S * 1000,
    "transaction.partition.verification.enable": "false",  # the test writes the markers itself
    "log.retention.check.interval.ms": 500,
    "log.initial.task.delay.ms": 0,
}
DEBUGGER = -2  # the replica id for which followers respond, too
# The outcomes, from the worst one on.
LOST, MISREAD, UNREADABLE, DIFFERENT, INTACT = "lost on all replicas", "read wrongly", "unreadable", "stays damaged", "intact"


class Matrix(Cluster):
    """Brokers 1, 2 and 3 have all partitions, and broker 1 leads them. `kind` is the letter of all nodes."""

    def __init__(self, base: Path, cases: Sequence[Case], kind: str = "k"):
        self.has_manifests = kind == "k"
        super().__init__(base, "", kind, kind * len(BROKERS), ids=[CONTROLLER, *BROKERS], **PROPERTIES, **FREQUENT_SCRUBS if kind == "k" else {})
        self.cases, self.partitions = cases, range(len(cases))
        self.versions: dict[Path, list[bytes]] = {}  # of the files that are to be replaced by an older copy
        self.aborted: list[int] = []  # producer ids
        self.last_batch, self.sequence, self.segment = b"", 0, 0
        self.logs: list[list[bytes]] = []  # the batches of each partition before the damage

    def send(self, broker: int, api: str, version: int, **fields: object) -> Message:
        with self[broker].connect() as client:
            return client.send(api, version, **fields)

    def directory(self, broker: int, partition: int) -> Path:
        return self[broker].dirs[0] / f"{TOPIC}-{partition}"

    # ---------- writing
    def fill(self) -> None:
        """Starts the cluster, and writes two leader epochs, two aborted transactions, and batches of an idempotent producer."""
        self.start()
        assignments = [{"PartitionIndex": partition, "BrokerIds": BROKERS} for partition in self.partitions]
        configs = [{"Name": name, "Value": str(value)} for name, value in CONFIGS.items()]
        topic = {"Name": TOPIC, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": assignments, "Configs": configs}
        eq(self.send(LEADER, "CreateTopics", 7, Topics=[topic])["Topics"][0]["ErrorCode"], 0, "the error of creating the topic")
        self.in_sync(TOPIC)
        self.write_aborted()
        self.write(2)
        self.restart(self.save_versions)
        self.in_sync(TOPIC)
        self.write_aborted()
        self.write(1)
        for broker in VICTIMS.values():
            self.verify(broker)
        for self.segment in (1, 2):
            self.write(3)
            until("the closed segments are flushed", self.has_closed_segments)
            self.save_versions()
        self.in_sync(TOPIC)
        until("the replicas are equal", lambda: all(self.stored(i, p) == self.stored(WITNESS, p) for i in VICTIMS.values() for p in self.partitions))
        self.logs = [self.stored(WITNESS, partition) for partition in self.partitions]

    def verify(self, broker: int) -> None:
        """Makes a broker verify its first segments, also without a scrub: a manifest lists no others. A search by time does that."""
        topics = [{"Name": TOPIC, "Partitions": [{"PartitionIndex": partition, "Timestamp": 0} for partition in self.partitions]}]
        self.send(broker, "ListOffsets", 5, ReplicaId=DEBUGGER, Topics=topics)

    def write(self, count: int) -> None:
        for _ in range(count):
            self.last_batch = self.next_batch(producer_id=PRODUCER, sequence=self.sequence)
            self.sequence += 1
            self.produce(self.last_batch)
            self.save_versions()

    def write_aborted(self) -> None:
        def abort(broker: int, partitions: list[int]) -> dict[int, Message]:
            marker = {"ProducerId": producer, "TransactionResult": False, "Topics": [{"Name": TOPIC, "PartitionIndexes": partitions}]}
            (result,) = self.send(broker, "WriteTxnMarkers", 1, Markers=[marker])["Markers"]
            return {one["PartitionIndex"]: one for one in result["Topics"][0]["Partitions"]}

        self.aborted.append(producer := PRODUCER + 2 * (1 + len(self.aborted)))
        self.produce(self.next_batch(attributes=TRANSACTIONAL, producer_id=producer, sequence=0), TransactionalId="aborting")
        self.on_leaders(abort)

    def next_batch(self, **header: int) -> bytes:
        return batch(b"%03d" % self.sequence * 30, producer_epoch=0, age_s=-SEGMENT_STEP_S * (1 + self.segment), **header)

    def produce(self, records: bytes, **fields: object) -> list[int]:
        """Sends a batch to all partitions, and returns its offsets."""
        def request(broker: int, partitions: list[int]) -> dict[int, Message]:
            topic = {"Name": TOPIC, "PartitionData": [{"Index": partition, "Records": records} for partition in partitions]}
            return {one["Index"]: one for one in self.send(broker, "Produce", 7, Acks=-1, TopicData=[topic], **fields)["Responses"][0]["PartitionResponses"]}
        return [response["BaseOffset"] for response in self.on_leaders(request)]

    def on_leaders(self, request: Callable[[int, list[int]], dict[int, Message]]) -> list[Message]:
        """Repeats a request for each partition until it succeeds. Returns the responses."""
        responses: dict[int, Message] = {}

        def has_succeeded() -> bool:
            leaders = {partition: leader for partition, leader in self.leaders().items() if partition not in responses}
            for broker in set(leaders.values()) & {i for i in BROKERS if self[i].alive()}:
                results = request(broker, [partition for partition, leader in leaders.items() if leader == broker])
                responses.update({partition: result for partition, result in results.items() if not result["ErrorCode"]})
            return len(responses) == len(self.cases)
        until("all partitions accept a write", has_succeeded, every_s=0.05)
        return [responses[partition] for partition in self.partitions]

    def leaders(self) -> dict[int, int]:
        return {partition.id: partition.leader for partition in self[WITNESS].topics().get(TOPIC, [])}

    def elect_first_broker(self) -> None:
        def leads() -> bool:
            self.send(LEADER, "ElectLeaders", 2, TopicPartitions=[{"Topic": TOPIC, "Partitions": list(self.partitions)}])
            return set(self.leaders().values()) == {LEADER}
        until(f"broker {LEADER} leads all partitions", leads, every_s=0.1)

    def has_closed_segments(self) -> bool:
        def has_them(directory: Path) -> bool:
            if not self.has_manifests:
                return len(list(directory.glob("*.log"))) > self.segment and any(directory.glob("*.snapshot"))
            return (directory / MANIFEST).exists() and len(re.findall("^segment: ", (directory / MANIFEST).read_text(), re.M)) == self.segment
        return all(has_them(self.directory(VICTIMS[case.role], partition)) for partition, case in enumerate(self.cases))

    # ---------- damage
    def save_versions(self) -> None:
        for partition, case in enumerate(self.cases):
            if case.damage == "older copy":
                for file in case.files(self.directory(VICTIMS[case.role], partition)):
                    if (content := file.read_bytes()) not in self.versions.setdefault(file, []):
                        self.versions[file].append(content)

    def damage(self, state: str) -> None:
        for partition, case in enumerate(self.cases):
            if case.state == state:
                case.apply(self.directory(VICTIMS[case.role], partition), self.versions)

    def restart(self, while_stopped: Callable[[], None], while_alone: Callable[[], None] = lambda: None) -> None:
        """Stops all brokers cleanly. Broker 1 is the last leader, and the first broker to return."""
        self.stop(*BROKERS)
        while_stopped()
        self.start(LEADER)
        while_alone()
        self.start(FOLLOWER, WITNESS)

    # ---------- outcomes
    def stored(self, broker: int, partition: int) -> list[bytes]:
        """Returns the batches in the files of a replica."""
        while True:
            with suppress(FileNotFoundError):  # a segment is being replaced
                return [one.data for file in sorted(self.directory(broker, partition).glob("*.log")) for one in parse_batches(file.read_bytes())]

    def committed(self, partition: int) -> list[bytes]:
        return [one.data for one in parse_batches(b"".join(self.logs[partition])) if one.producer_id == PRODUCER]

    def read(self, broker: int) -> list[list[bytes]]:
        """Returns the batches that a consumer with read_committed gets from each replica of a broker, up to its first error. It verifies no checksum."""
        found: list[list[bytes]] = [[] for _ in self.partitions]
        offsets = dict.fromkeys(self.partitions, 0)
        while True:
            before = dict(offsets)
            wanted = [{"Partition": partition, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20} for partition, offset in offsets.items()]
            response = self.send(broker, "Fetch", 11, ReplicaId=-1, IsolationLevel=1, MinBytes=1, MaxWaitMs=100, Topics=[{"Topic": TOPIC, "Partitions": wanted}])
            for fetched in (one for topic in response["Responses"] for one in topic["Partitions"]):
                partition, aborted = fetched["PartitionIndex"], {one["ProducerId"] for one in fetched["AbortedTransactions"] or []}
                for one in parse_batches(fetched["Records"] or b""):
                    if one.last_offset >= offsets[partition]:
                        offsets[partition] = one.last_offset + 1
                        if not one.attributes & CONTROL and one.producer_id not in aborted:
                            found[partition].append(one.data)
            if offsets == before:
                return found

    def is_misread(self, partition: int, batches: list[bytes]) -> bool:
        return batches != self.committed(partition)[: len(batches)]

    def outcomes(self, state: str | None = None) -> dict[Case, str]:
        """Returns the present outcome of all cases, or of those with one state."""
        def outcome(partition: int) -> str:
            log, files = self.logs[partition], [self.stored(broker, partition) for broker in BROKERS]
            if set(log) - {one for replica in files for one in replica}:
                return LOST
            if any(self.is_misread(partition, read[partition]) for read in reads):
                return MISREAD
            if any(read[partition] != self.committed(partition) for read in reads):
                return UNREADABLE
            return INTACT if all(replica == log for replica in files) else DIFFERENT

        reads = [self.read(broker) for broker in BROKERS]
        return {case: outcome(partition) for partition, case in enumerate(self.cases) if state in (None, case.state)}

    def await_intact(self, state: str | None = None, limit_s: float = LIMIT_S) -> dict[Case, str]:
        """Returns the outcomes as soon as all are INTACT, or else after `limit_s`."""
        def final() -> dict[Case, str] | None:
            assert all(node.alive() for node in self.nodes.values()), f"a node has ended: {self.output()}"
            outcomes = self.outcomes(state)
            return outcomes if set(outcomes.values()) == {INTACT} or time.monotonic() > end else None

        end = time.monotonic() + limit_s
        return until("the outcomes are final", final, limit_s + LIMIT_S, every_s=0.5)
