"""Reads all data of a node as a consumer, to compare two nodes with the same directories."""

import time
from dataclasses import dataclass, field, replace

from confluent_kafka import Consumer, IsolationLevel, KafkaError, Producer, TopicCollection, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, OffsetSpec

from tests.harness.assertions import eq, one_line
from tests.harness.waiting import LIMIT_S

START_MS = 1_700_000_000_000  # timestamp of the first record of each partition; the following ones are later
SAMPLES_MS = [START_MS + ms for ms in (0, 1, 20_500, 61_000, 300_000, 10**9)] + [START_MS * 2]  # for lookups by time; the last one is after all records
LEADER_S = 60  # until every partition has a leader
ERROR_S = 10  # until all partitions return their offsets
ISOLATION = {"read_uncommitted": IsolationLevel.READ_UNCOMMITTED, "read_committed": IsolationLevel.READ_COMMITTED}


@dataclass
class Partition:
    """Offsets and records of one partition. `stable` is the last stable offset."""
    start: int
    end: int
    stable: int
    at_time: tuple
    records: dict = field(default_factory=dict)  # isolation level -> [(offset, timestamp type and time, key, value, headers)]


@dataclass
class Topic:
    id: str
    configs: dict
    partitions: dict


class Reader:
    """Reads from a running node. Each call returns after about `limit` seconds; records that were not read by then are missing in the result."""

    def __init__(self, node, limit=LIMIT_S):
        self.bootstrap, self.limit = node.bootstrap, limit
        self.admin = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})

    def topics(self):
        """Returns name -> {partition: leader}, including internal topics."""
        found = self.admin.list_topics(timeout=LIMIT_S).topics.items()
        return {name: {p.id: p.leader for p in t.partitions.values()} for name, t in found}

    def wait_for_leaders(self, want):
        """Waits until the topics of `want` exist and each partition has a leader. Returns the partitions without one."""
        end = time.monotonic() + LEADER_S
        while True:
            shown = self.topics()
            missing = [f"{name}-{p}" for name, topic in want.items() for p in topic.partitions if shown.get(name, {}).get(p, -1) < 0]
            if not missing or time.monotonic() > end:
                return missing
            time.sleep(0.1)

    def offsets(self, partitions, spec, isolation="read_uncommitted"):
        """Returns {partition: offset}. Errors are retried, as the metadata of a restarted broker may contain a leader epoch that its partition does
        not have yet."""
        found, open_, end = {}, list(partitions), time.monotonic() + ERROR_S
        while open_:
            specs = {TopicPartition(*p): spec for p in open_}
            for p, f in self.admin.list_offsets(specs, isolation_level=ISOLATION[isolation], request_timeout=LIMIT_S).items():
                try:
                    found[p.topic, p.partition] = f.result(LIMIT_S).offset
                except Exception as e:  # affects only this partition
                    found[p.topic, p.partition] = one_line(str(e), 100)
            open_ = [p for p in open_ if isinstance(found[p], str)] if time.monotonic() < end else []
            time.sleep(0.1 * bool(open_))
        return found

    def records(self, positions, isolation, wait_ms=500):
        """Returns all records from the given offsets to the end: {(topic, partition): [...]}."""
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": "aged", "enable.auto.commit": False, "log_level": 0, "check.crcs": True,
                             "isolation.level": isolation, "enable.partition.eof": True, "auto.offset.reset": "error",
                             "fetch.min.bytes": 100_000, "fetch.wait.max.ms": wait_ms})
        consumer.assign([TopicPartition(*p, offset) for p, offset in positions.items()])
        rows, open_, end = {p: [] for p in positions}, set(positions), time.monotonic() + self.limit
        while open_ and time.monotonic() < end:
            for m in consumer.consume(10_000, 0.05):
                p = m.topic(), m.partition()
                if m.error() is None:
                    rows[p].append((m.offset(), m.timestamp(), m.key(), m.value(), tuple(m.headers() or ())))
                else:
                    open_.discard(p)
                    if m.error().code() != KafkaError._PARTITION_EOF:
                        rows[p].append(one_line(m.error().str(), 100))
        for p in open_:
            rows[p].append(f"no end after {self.limit:.0f} s")
        consumer.close()
        return rows

    def seconds_alone(self, topic):
        """Returns the time for reading a partition with many segments that are smaller than a fetch. Only the last fetch, at the end of the log, has
        to wait."""
        began = time.monotonic()
        self.records({(topic, 0): 0}, "read_uncommitted", wait_ms=2000)
        return time.monotonic() - began

    def configs(self, names):
        """Returns the configuration of each topic."""
        responses = self.admin.describe_configs([ConfigResource(ConfigResource.Type.TOPIC, n) for n in names])
        return {r.name: {c.name: c.value for c in f.result(LIMIT_S).values() if c.source == 1} for r, f in responses.items()}

    def read(self, want=None):
        """Returns all data, or only the partitions of `want`, as {name: Topic}."""
        shown = {n: sorted(partitions) for n, partitions in self.topics().items() if not n.startswith("__")}
        if want:
            shown = {n: [p for p in partitions if p in want[n].partitions] for n, partitions in shown.items() if n in want}
        names = list(shown)
        partitions = [(n, p) for n in names for p in shown[n]]
        start = self.offsets(partitions, OffsetSpec.earliest())
        end = self.offsets(partitions, OffsetSpec.latest())
        stable = self.offsets(partitions, OffsetSpec.latest(), "read_committed")
        times = [self.offsets(partitions, spec) for spec in (*map(OffsetSpec.for_timestamp, SAMPLES_MS), OffsetSpec.max_timestamp())]
        # Kafka returns the record with the highest timestamp even after DeleteRecords has deleted it.
        at_time = {p: tuple(-1 if isinstance(t[p], int) and t[p] < start[p] else t[p] for t in times) for p in partitions if isinstance(start[p], int)}
        found = {p: Partition(start[p], end[p], stable[p], at_time.get(p, ())) for p in partitions}
        for isolation in ISOLATION:
            for p, rows in self.records({p: start[p] for p in partitions if isinstance(start[p], int)}, isolation).items():
                found[p].records[isolation] = rows
        configs = self.configs(names)
        ids = {n: str(f.result(LIMIT_S).topic_id) for n, f in self.admin.describe_topics(TopicCollection(names)).items()} if names else {}
        return {n: Topic(ids[n], configs[n], {p: found[n, p] for p in shown[n]}) for n in names}

    def from_the_middle(self, want):
        """Reads each partition from one third and from two thirds of it, with one isolation level each. The result must match the complete read."""
        for thirds, isolation in enumerate(ISOLATION, 1):
            positions = {(n, i): p.start + (p.end - p.start) * thirds // 3 for n, t in want.items() for i, p in t.partitions.items()}
            if isolation == "read_committed":  # there is nothing to read after the last stable offset
                positions = {(n, i): min(o, want[n].partitions[i].stable) for (n, i), o in positions.items()}
            for (name, i), rows in self.records(positions, isolation).items():
                at = positions[name, i]
                same_records(rows, [r for r in want[name].partitions[i].records[isolation] if r[0] >= at], f"{name}-{i} {isolation} from {at}")


def same_records(got, want, what):
    """Reports the first different record, instead of thousands."""
    if got == want:
        return
    at = next((i for i, (g, w) in enumerate(zip(got, want)) if g != w), min(len(got), len(want)))
    shown = [str(rows[at])[:100] if at < len(rows) else "the end" for rows in (got, want)]
    raise AssertionError(f"{what}: {len(got)} records, want {len(want)}; number {at} is {shown[0]}, want {shown[1]}")


def same_topic(got, want, name):
    """Reports all differences in one message."""
    assert got is not None, f"{name} is not there"
    wrong = []

    def collect(check, *args):
        try:
            check(*args)
        except AssertionError as e:
            wrong.append(str(e))

    collect(eq, got.id, want.id, "id")
    collect(eq, got.configs, want.configs, "configs")
    collect(eq, sorted(got.partitions), sorted(want.partitions), "partitions")
    for i, w in want.partitions.items():
        if g := got.partitions.get(i):
            for what in ("start", "end", "stable"):
                collect(eq, getattr(g, what), getattr(w, what), f"{name}-{i} {what}")
            collect(eq, g.at_time, tuple(map(found_by_time, g.at_time, w.at_time, (*SAMPLES_MS, None), [w] * len(w.at_time), strict=False)), f"{name}-{i} at_time")
            for isolation, rows in w.records.items():
                collect(same_records, g.records.get(isolation, []), rows, f"{name}-{i} {isolation}")
    assert not wrong, "; ".join(wrong[:4]) + f" and {len(wrong) - 4} more" * (len(wrong) > 4)


def found_by_time(got, want, ms, partition):
    """Returns the valid results of a lookup by time. Kafka finds no record after a segment of format 0, which has no timestamps except that of the
    file, and does not find the latest remaining record after DeleteRecords; returning the correct record is also valid."""
    rows = partition.records["read_uncommitted"]
    wanted = max((r[1][1] for r in rows), default=0) if ms is None else ms
    first = next((r[0] for r in rows if r[1][1] >= wanted), -1)
    return got if want == -1 and got == first else want


def add_records(node, want, label, count=3):
    """Produces to every partition. Returns `want` with the acknowledged records. The new records have older timestamps than all others, so that
    lookups by time do not change."""
    producer = Producer({"bootstrap.servers": node.bootstrap, "log_level": 0, "linger.ms": 20, "message.timeout.ms": LIMIT_S * 1000 // 4})
    rows, failed = {}, []

    def on_delivery(error, m):
        if error:
            failed.append(f"{m.topic()}-{m.partition()}: {error.str()}")
        else:
            rows.setdefault((m.topic(), m.partition()), []).append((m.offset(), (1, START_MS - 1), m.key(), m.value(), ()))

    written = {n: t for n, t in want.items() if t.configs.get("message.timestamp.type") != "LogAppendTime"}
    for name, topic in written.items():
        for i in topic.partitions:
            for n in range(count):
                producer.produce(name, f"added {n}", f"{label} {n}", i, timestamp=START_MS - 1, on_delivery=on_delivery)
    producer.flush(LIMIT_S)
    extended = dict(want)
    for name, topic in written.items():
        partitions = {i: with_records(p, sorted(rows.get((name, i), [])), f"{name}-{i}", failed) for i, p in topic.partitions.items()}
        extended[name] = replace(topic, partitions=partitions)
    return extended, sorted(set(failed))


def with_records(p, rows, name, failed):
    if not rows:
        return p
    if [r[0] for r in rows] != list(range(p.end, p.end + len(rows))):
        failed.append(f"{name}: offsets {[r[0] for r in rows]}, want them from {p.end} on")
    end = rows[-1][0] + 1
    settled = p.stable == p.end  # otherwise an open transaction blocks the following records
    records = {"read_uncommitted": p.records["read_uncommitted"] + rows, "read_committed": p.records["read_committed"] + rows * settled}
    at_time = p.at_time
    if at_time[-1] == -1 and (p.start < p.end or p.end == 0):  # the first record with a timestamp has the highest one; deleted records still count
        at_time = (*at_time[:-1], rows[0][0])
    return replace(p, end=end, stable=end if settled else p.stable, at_time=at_time, records=records)
