"""Puts load on running brokers of any kind with librdkafka, and prints one line of JSON for each result.

    python -m benches.compare.load --bootstrap 127.0.0.1:9092 --pid 1234 --tests produce,consume,produce:1024

    idle     memory and CPU without clients
    warmup   two rounds of the following tests, which a JVM needs before it is fast
    produce  pipelined batches of records of 100 B; `produce:1024` writes as many bytes in records of that size
    consume  reads them back, and checks their offsets
    read     the same with a client that only counts, so that it is not the limit
    acklat   the latency of acknowledgements, one record at a time
    e2e      the latency from producer to consumer, at a fixed rate
    topics   creates topics, waits until Metadata lists them, writes a record to each, and deletes them
    memory   the memory now
    groups   the time until a new group is stable, and until it is stable again after a member has left

Produce and consume report only the CPU time of the brokers, since this client limits their rates. They, read and acklat run three times.
All tests are bounded in count and time.
"""

import json
import re
import sys
import threading
import time
import uuid
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from benches.compare.raw_reader import RawReader
from benches.measuring import Result, allocated_mib, has_errors, latencies, seconds_of, working_s
from benches.report import command_line, save
from tests.harness.waiting import until

LIMIT_S = 120  # for each operation
TIMEOUTS = {"operation_timeout": LIMIT_S, "request_timeout": LIMIT_S}
SIZE = 100  # of a record, by default
REPEATS = {"produce": 3, "consume": 3, "read": 3, "acklat": 3}
BATCHING = {"linger.ms": 5, "batch.size": 1_000_000, "queue.buffering.max.messages": 1_000_000, "max.in.flight.requests.per.connection": 5}
IDLE_S = 5
ACKS, UNCOUNTED_ACKS = 1000, 50
E2E_RATE, E2E_S = 200, 5  # after one more second, which is not counted
MEMBERS = 4
LEADER_ERRORS = (KafkaError.NOT_LEADER_FOR_PARTITION, KafkaError.LEADER_NOT_AVAILABLE, KafkaError.OFFSET_NOT_AVAILABLE)


def is_test(name: str) -> bool:
    return re.fullmatch(r"(produce|consume|read)(:[1-9]\d*)?|idle|warmup|acklat|e2e|topics|memory|groups", name) is not None


def payload(size: int = SIZE) -> bytes:
    return (b"0123456789abcdef" * (size // 16 + 1))[:size]


def end_offset(consumer: Consumer, topic: str) -> int:
    """Returns the end of partition 0. librdkafka does not repeat this request if the leader has changed."""
    def watermarks() -> tuple[int, int] | None:
        try:
            return consumer.get_watermark_offsets(TopicPartition(topic, 0), timeout=LIMIT_S)
        except KafkaException as error:
            if error.args[0].code() not in LEADER_ERRORS:
                raise
            print(f"{topic}: {error.args[0].name()}, asking again", file=sys.stderr)
            consumer.list_topics(topic, timeout=LIMIT_S)
            return None
    return until(f"{topic} returns its end offset", watermarks, LIMIT_S)[1]


class Load:
    """Each test is a method. CPU time and memory are the sums over the processes `pids`."""

    def __init__(self, bootstrap: str, pids: Sequence[int], messages: int, replicas: int = 1, config: dict[str, Any] | None = None):
        self.bootstrap, self.pids, self.messages, self.replicas = bootstrap, pids, messages, replicas
        self.config = {"bootstrap.servers": bootstrap, "socket.nagle.disable": True, "log_level": 3, **(config or {})}
        self.prefix, self.created = f"bench-{uuid.uuid4().hex[:8]}", set()

    def run(self, tests: Iterable[str], prefix: str = "") -> Iterator[Result]:
        for name, _, size in (test.partition(":") for test in tests):
            for _ in range(REPEATS.get(name, 1)):
                yield {"test": prefix + name, **getattr(self, name)(*([int(size)] if size else []))}

    def producer(self, config: dict[str, Any] | None = None) -> Producer:
        return Producer(self.config | {"acks": "all", "linger.ms": 0} | (config or {}))

    def consumer(self, config: dict[str, Any] | None = None) -> closing[Consumer]:
        return closing(Consumer(self.config | {"group.id": uuid.uuid4().hex, "enable.auto.commit": False} | (config or {})))

    def create(self, admin: AdminClient, names: Iterable[str], partitions: int) -> None:
        for future in admin.create_topics([NewTopic(name, partitions, self.replicas) for name in names], **TIMEOUTS).values():
            future.result(LIMIT_S)

    def delete(self, admin: AdminClient, names: list[str]) -> None:
        for future in admin.delete_topics(names, **TIMEOUTS).values():
            future.result(LIMIT_S)

    def topic(self, suffix: object, partitions: int = 1) -> str:
        """Returns the name of a topic whose partitions have leaders. Creates it at its first use."""
        name = f"{self.prefix}-{suffix}"
        if name not in self.created:
            self.created.add(name)
            admin = AdminClient(self.config)
            self.create(admin, [name], partitions)
            found = lambda: admin.list_topics(name, timeout=LIMIT_S).topics[name].partitions.values()
            until(f"{name} has leaders", lambda: sum(p.leader >= 0 for p in found()) == partitions, LIMIT_S, every_s=0.05)
        return name

    def cost(self, size: int, count: int, cpu_before: float) -> Result:
        return {"size": size, "got": count, "broker_cpu_s_per_m_msgs": (working_s(*self.pids) - cpu_before) / max(1, count) * 1e6}

    def memory(self) -> Result:
        return {"allocated_mib": allocated_mib(*self.pids)}

    def idle(self) -> Result:
        before = working_s(*self.pids)
        time.sleep(IDLE_S)
        return {"cpu_pct": (working_s(*self.pids) - before) / IDLE_S * 100, **self.memory()}

    def warmup(self) -> Result:
        load, admin, results = Load(self.bootstrap, self.pids, self.messages, self.replicas, self.config), AdminClient(self.config), []
        for i in range(2):
            results += [load.produce(), load.consume(), load.produce(1024), load.consume(1024), load.acklat()]
            names = [f"{load.prefix}-{i}-{n}" for n in range(50)]
            self.create(admin, names, 10)
            self.delete(admin, names)
        return {"errors": list(filter(has_errors, results))}

    def produce(self, size: int = SIZE) -> Result:
        topic, value, count, acknowledged = self.topic(size), payload(size), max(1, self.messages * SIZE // size), 0

        def on_delivery(error: object, _: object) -> None:
            nonlocal acknowledged
            acknowledged += error is None
        producer = self.producer(BATCHING)
        producer.list_topics(topic, timeout=LIMIT_S)
        cpu, started = working_s(*self.pids), time.perf_counter()
        for i in range(count):
            while True:
                try:
                    producer.produce(topic, value, on_delivery=on_delivery)
                    break
                except BufferError:
                    producer.poll(0.01)
            if i & 1023 == 0:
                producer.poll(0)
                assert time.perf_counter() < started + LIMIT_S, f"only {i} records were produced"
        producer.flush(LIMIT_S)
        return {"expected": count, **self.cost(size, acknowledged, cpu)}

    def consume(self, size: int = SIZE) -> Result:
        start, count, misplaced = TopicPartition(self.topic(size), 0, 0), 0, 0
        with self.consumer({"auto.offset.reset": "earliest", "fetch.wait.max.ms": 100, "queued.min.messages": 1_000_000}) as consumer:
            end = end_offset(consumer, start.topic)
            cpu, started = working_s(*self.pids), time.perf_counter()
            consumer.assign([start])
            while count < end and time.perf_counter() < started + LIMIT_S:
                for record in consumer.consume(min(10_000, end - count), timeout=0.5):
                    if not record.error():
                        misplaced += record.offset() != count
                        count += 1
            return {"expected": end, "errors": misplaced, **self.cost(size, count, cpu)}

    def read(self, size: int = SIZE) -> Result:
        topic, (host, _, port) = self.topic(size), self.bootstrap.split(",")[0].rpartition(":")
        with self.consumer() as consumer:
            end = end_offset(consumer, topic)
        with RawReader(int(port), topic, host) as reader:
            cpu, started = working_s(*self.pids), time.perf_counter()
            count = reader.read_until(end)
            return {"expected": end, "msgs_per_s": count / (time.perf_counter() - started), **self.cost(size, count, cpu)}

    def acklat(self) -> Result:
        topic, value, producer, seconds = self.topic("acklat"), payload(), self.producer(), []

        def on_delivery(error: object, _: object) -> None:
            if error is None:
                seconds.append(time.perf_counter() - sent)
        end = time.perf_counter() + LIMIT_S
        for _ in range(UNCOUNTED_ACKS + ACKS):
            sent = time.perf_counter()
            assert sent < end, f"only {len(seconds)} records were acknowledged"
            producer.produce(topic, value, on_delivery=on_delivery)
            producer.flush(10)
        return {"expected": UNCOUNTED_ACKS + ACKS, "got": len(seconds), **latencies(seconds[UNCOUNTED_ACKS:])}

    def e2e(self) -> Result:
        topic, count, producer, seconds = self.topic("e2e"), E2E_RATE * (E2E_S + 1), self.producer(), []

        def receive() -> None:
            while len(seconds) < count and time.perf_counter() < started + LIMIT_S:
                if (record := consumer.poll(0.5)) and not record.error():
                    seconds.append((time.perf_counter_ns() - int(record.value())) / 1e9)
        with self.consumer({"fetch.wait.max.ms": 500}) as consumer, ThreadPoolExecutor() as threads:
            consumer.assign([TopicPartition(topic, 0, end_offset(consumer, topic))])
            consumer.poll(0.5)
            producer.list_topics(topic, timeout=LIMIT_S)
            started = time.perf_counter()
            threads.submit(receive)
            for i in range(count):
                while (wait_s := started + i / E2E_RATE - time.perf_counter()) > 0:
                    producer.poll(0)
                    time.sleep(min(wait_s, 0.002))
                producer.produce(topic, b"%*d" % (SIZE, time.perf_counter_ns()))
                producer.poll(0)
            producer.flush(LIMIT_S)
        return {"expected": count, "got": len(seconds), **latencies(seconds[E2E_RATE:])}

    def topics(self, count: int = 1000, partitions: int = 10, per_request: int = 50) -> Result:
        admin, names = AdminClient(self.config), [f"bt-{self.prefix[-6:]}-{i}" for i in range(count)]
        requests = [names[i:i + per_request] for i in range(0, count, per_request)]

        def leaders() -> int:
            topics = admin.list_topics(timeout=LIMIT_S).topics
            return sum(p.leader >= 0 for name in names if name in topics for p in topics[name].partitions.values())
        cpu, started = working_s(*self.pids), time.perf_counter()
        for request in requests:
            self.create(admin, request, partitions)
        created, unseen_s = time.perf_counter(), 0.0
        while leaders() < count * partitions:
            assert unseen_s < LIMIT_S, "Metadata does not list all topics"
            time.sleep(0.5)
            unseen_s = time.perf_counter() - created
        result = {"topics_per_s": count / (created - started), "unseen_ms": unseen_s * 1000, "broker_cpu_ms_per_topic": (working_s(*self.pids) - cpu) / count * 1000}
        producer, errors = self.producer({"linger.ms": 5}), []
        producer.list_topics(timeout=LIMIT_S)
        cpu = working_s(*self.pids)
        for name in names:
            producer.produce(name, payload(), partition=0, on_delivery=lambda error, _: errors.append(error))
        producer.flush(LIMIT_S)
        result["broker_cpu_ms_per_first_record"] = (working_s(*self.pids) - cpu) / count * 1000
        for request in requests:
            self.delete(admin, request)
        return {"expected": count, "got": errors.count(None), **result}

    def groups(self) -> Result:
        partitions = 2 * MEMBERS
        topic, assigned, leaves = self.topic("group", partitions), {}, [threading.Event() for _ in range(MEMBERS)]

        def member(i: int) -> None:
            with self.consumer({"group.id": topic, "enable.auto.commit": True, "session.timeout.ms": 10_000, "heartbeat.interval.ms": 1000}) as consumer:
                consumer.subscribe([topic], on_assign=lambda _, mine: assigned.update({i: mine}), on_revoke=lambda *_: assigned.pop(i, None))
                while not leaves[i].is_set():
                    consumer.poll(0.05)

        def stable_ms(members: range) -> float:
            def is_stable() -> bool:
                shares = [assigned.get(i, []) for i in members]
                return all(shares) and sorted(p.partition for share in shares for p in share) == list(range(partitions))
            return seconds_of(lambda: until("the group is stable", is_stable, LIMIT_S, every_s=0.01)) * 1000

        with ThreadPoolExecutor(MEMBERS) as threads:
            try:
                threads.map(member, range(MEMBERS))
                joined_ms = stable_ms(range(MEMBERS))
                leaves[0].set()
                return {"stable_ms": joined_ms, "rebalance_after_leave_ms": stable_ms(range(1, MEMBERS))}
            finally:
                for leave in leaves:
                    leave.set()


def main() -> None:
    parser = command_line(__doc__)
    parser.add_argument("--bootstrap", default="127.0.0.1:9092")
    parser.add_argument("--pid", type=lambda text: [int(pid) for pid in text.split(",")], default=[], help="of the brokers, for their CPU time and memory")
    parser.add_argument("--tests", type=lambda text: text.split(","), default="produce,consume,acklat,e2e")
    parser.add_argument("--messages", type=int, default=500_000)
    parser.add_argument("--rf", type=int, default=1, help="the replication factor")
    parser.add_argument("--conf", action="append", default=[], metavar="KEY=VALUE", help="configuration of librdkafka")
    args = parser.parse_args()
    if unknown := [test for test in args.tests if not is_test(test)]:
        parser.error(f"unknown tests: {', '.join(unknown)}")
    results = []
    for result in Load(args.bootstrap, args.pid, args.messages, args.rf, dict(pair.split("=", 1) for pair in args.conf)).run(args.tests):
        print(json.dumps(result), flush=True)
        results.append(result)
    save(args.json, {"results": results})
    sys.exit(any(map(has_errors, results)))


if __name__ == "__main__":
    main()
