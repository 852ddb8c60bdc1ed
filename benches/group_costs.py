"""Measures consumer groups: the cost of commits, the memory of idle groups, the time to load offsets, and the overhead of reading through a group.

Uses one combined node of one kind. The commits are those of clients that assign partitions manually, over CONNECTIONS connections with
IN_FLIGHT pending requests each. They are sent as prepared bytes, so that the client is not the bottleneck.
"""

import socket
import struct
import threading
import time
import uuid

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from benches.load import Proc
from tests.harness.node import Node
from tests.harness.waiting import LIMIT_S

OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR = 8, 9, 10
CONNECTIONS = 8
IN_FLIGHT = 16
COMMITS = 20_000  # per connection
PARTITIONS = 1000
RESTING = 10_000  # groups with one offset each
LOADED = 1000  # groups with an offset of each partition
RECORDS = 1_000_000
READINGS = 5
NOT_YET = {14, 15, 16}  # the coordinator is loading, does not exist yet, or has moved


def string(text):
    return struct.pack(">h", len(text)) + text.encode()


class Connection:
    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), LIMIT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.socket.makefile("rb")

    def send(self, key, version, body):
        frame = struct.pack(">hhi", key, version, 0) + string("bench") + body
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)

    def receive(self):
        """Returns a response without its correlation id."""
        (size,) = struct.unpack(">i", self.file.read(4))
        return self.file.read(size)[4:]

    def ask(self, *request):
        self.send(*request)
        return self.receive()


def commit(group, topic, partitions, offset):
    """Returns an OffsetCommit request, version 7, without a member."""
    each = b"".join(struct.pack(">iqi", p, offset, -1) + string("") for p in partitions)
    body = string(group) + struct.pack(">i", -1) + string("") + struct.pack(">hi", -1, 1) + string(topic) + struct.pack(">i", len(partitions)) + each
    return OFFSET_COMMIT, 7, body


def errors_of_commit(answer, topic):
    """Returns the error codes that are not 0."""
    at = 4 + 4 + 2 + len(topic)  # throttle time, one topic, its name
    (count,) = struct.unpack_from(">i", answer, at)
    return {code for (code,) in (struct.unpack_from(">h", answer, at + 8 + 6 * i) for i in range(count)) if code}


def fetched(connection, group, topic=None):
    """Sends OffsetFetch, version 5, for all offsets or for the last partition of a topic. Returns the number of offsets, or None if they are not available yet."""
    asked = struct.pack(">i", -1) if topic is None else struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, PARTITIONS - 1)
    answer = connection.ask(OFFSET_FETCH, 5, string(group) + asked)
    (error,) = struct.unpack(">h", answer[-2:])
    assert error == 0 or error in NOT_YET, f"OffsetFetch: error {error}"
    if error:
        return None
    (topics, length) = struct.unpack_from(">ih", answer, 4)
    return struct.unpack_from(">i", answer, 10 + length)[0] if topics else 0


def commit_all(port, topic, groups, partitions):
    """Sends one request per group. Retries while the coordinator is not ready."""
    connection = Connection(port)
    end = time.monotonic() + LIMIT_S
    for group in groups:
        while wrong := errors_of_commit(connection.ask(*commit(group, topic, partitions, 7)), topic):
            assert wrong <= NOT_YET and time.monotonic() < end, f"OffsetCommit: errors {wrong}"
            connection.ask(FIND_COORDINATOR, 1, string(group) + b"\0")
            time.sleep(0.05)


def commits(port, topic, process):
    """Returns the commits per second, and the CPU time of a million."""
    failed = []

    def one(number):
        connection, group = Connection(port), f"busy-{number}"
        request = commit(group, topic, [number], 1)
        for i in range(COMMITS + IN_FLIGHT):
            if i < COMMITS:
                connection.send(*request)
            if i >= IN_FLIGHT:
                failed.extend(errors_of_commit(connection.receive(), topic))

    commit_all(port, topic, [f"busy-{i}" for i in range(CONNECTIONS)], [0])
    figures = []
    for _ in range(3):  # a JVM is slow at first
        threads = [threading.Thread(target=one, args=(i,)) for i in range(CONNECTIONS)]
        began, cpu = time.monotonic(), process.cpu()
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        count = COMMITS * CONNECTIONS
        figures.append((count / (time.monotonic() - began), (process.cpu() - cpu) / count * 1e6))
    return {"commits_per_s": round(max(f[0] for f in figures)), "cpu_s_per_m_commits": round(min(f[1] for f in figures), 2), "errors": failed[:3]}


def at_rest(port, topic, process):
    """Returns the memory of idle groups in MiB."""
    before = process.allocated()
    commit_all(port, topic, [f"resting-{i}" for i in range(RESTING)], [0])
    return {"resting_mib": round(process.allocated() - before, 1)}


def load(node, topic):
    """Returns the seconds from a start until the last offset is available, minus those until the first broker is known."""
    commit_all(node.port, topic, [f"loaded-{i}" for i in range(LOADED)], range(PARTITIONS))
    node.stop()
    node.start()
    began, connection = time.monotonic(), Connection(node.port)
    groups = [f"loaded-{i}" for i in range(LOADED)]
    for group in groups:
        while fetched(connection, group, topic) is None:
            assert time.monotonic() < began + LIMIT_S, "the groups are not loaded"
            time.sleep(0.005)
    took = time.monotonic() - began
    return {"load_s": round(took, 3), "expected": LOADED * PARTITIONS, "got": sum(fetched(connection, group) for group in groups)}


def create(node, topic, partitions):
    admin = AdminClient({"bootstrap.servers": node.bootstrap})
    admin.create_topics([NewTopic(topic, partitions, 1)])[topic].result(LIMIT_S)


def consume(node, process):
    """Returns the CPU time of reading records through a group as a multiple of reading the same with `assign`: the median of pairs."""
    topic = f"read-{uuid.uuid4().hex[:6]}"
    create(node, topic, 4)
    producer = Producer({"bootstrap.servers": node.bootstrap, "linger.ms": 20, "queue.buffering.max.messages": RECORDS})
    for i in range(RECORDS):
        producer.produce(topic, b"x" * 100, partition=i % 4)
        if not i % 10_000:
            producer.poll(0)
    assert not producer.flush(LIMIT_S), "records that were not acknowledged"

    def read(through_group):
        """Reads everything several times, so that joining and clock ticks do not matter."""
        config = {"group.id": uuid.uuid4().hex, "auto.offset.reset": "earliest", "enable.auto.commit": through_group, "fetch.queue.backoff.ms": 10}
        consumer = Consumer({"bootstrap.servers": node.bootstrap, **config})
        beginning = [TopicPartition(topic, p, 0) for p in range(4)]
        consumer.subscribe([topic]) if through_group else consumer.assign(beginning)
        cpu = process.cpu()
        for i in range(READINGS):
            if i:
                for partition in beginning:
                    consumer.seek(partition)
            left = RECORDS
            while left:
                left -= len(consumer.consume(min(left, 10_000), 1))
        consumer.close()
        return process.cpu() - cpu

    ratios = sorted(read(True) / max(read(False), 0.01) for _ in range(3))
    return {"group_cpu_ratio": round(ratios[1], 3)}


def measure(kind, base):
    """Returns a result in bench.py's format."""
    node = Node(kind, base, offsets_topic_num_partitions=50)
    node.format()
    node.start()
    topic = "committed"
    create(node, topic, PARTITIONS)
    Connection(node.port).ask(FIND_COORDINATOR, 1, string("any") + b"\0")
    process = Proc(node.process.pid)
    result = {"test": "group_offsets", **at_rest(node.port, topic, process), **commits(node.port, topic, process), **consume(node, process)}
    result |= load(node, topic)
    node.stop()
    return result
