"""Fetch sessions and end offsets of leader epochs: raw requests, and the responses of Kafka in fetch_sessions.json."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from tests.harness.assertions import eq
from tests.harness.node import Node
from tests.harness.node_client import Client
from tests.harness.records import batch
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.compare.sides import Side, kafka_tools
from tests.kafka.compare.table import Case, Table

RECORDED = Path(__file__).with_suffix(".json")
SLOTS = 16
BY_NAME, BY_ID = 11, 13  # versions of Fetch
NOT_THERE = bytes(15) + b"\xff"
UNKNOWN_TOPIC_OR_PARTITION, INVALID_FETCH_SESSION_EPOCH = 3, 71

Topic = tuple[str, list[Any]]  # the name, and what is sent for each partition


class TopicClient(Client):
    def create(self, name: str, partitions: int) -> bytes:
        """Creates a topic. Returns its id once each partition has accepted a record."""
        created = self.create_topic(name, partitions)
        eq(created["ErrorCode"], 0, f"creating {name}")
        for partition in range(partitions):
            until(f"{name}-{partition} accepts records", lambda: not self.append(name, partition))
        return created["TopicId"]

    def delete(self, name: str) -> None:
        """Deletes a topic. Returns when it is no longer in the metadata."""
        eq(self.send("DeleteTopics", 3, TopicNames=[name])["Responses"][0]["ErrorCode"], 0, f"deleting {name}")
        until(f"{name} is deleted", lambda: self.append(name, 0) == UNKNOWN_TOPIC_OR_PARTITION)

    def append(self, topic: str, partition: int) -> int:
        """Produces a record of 100 bytes. Returns the error."""
        return self.produce(topic, batch(bytes(100)), partition, Acks=1)["ErrorCode"]

    def epoch_end(self, topic: str, partition: int, current: int, epoch: int) -> list[int]:
        """Returns error, partition, leader epoch and end offset."""
        partitions = [{"Partition": partition, "CurrentLeaderEpoch": current, "LeaderEpoch": epoch}]
        response = self.send("OffsetForLeaderEpoch", 3, ReplicaId=-1, Topics=[{"Topic": topic, "Partitions": partitions}])
        return list(response["Topics"][0]["Partitions"][0].values())


class Session:
    """The client side of a fetch session. Topics are identified by name, regardless of the version."""

    def __init__(self, client: Client, version: int, ids: dict[str, bytes]):
        self.client, self.version, self.ids = client, version, ids
        self.id = self.epoch = 0

    def send(self, *topics: Topic, forget: Sequence[Topic] = (), wait: int = 0, max_bytes: int = 1 << 20, epoch: int | None = None, id: int | None = None) -> None:
        """Sends a fetch of topics, each with its partitions and their offsets."""

        def topic(name: str, partitions: list[Any]) -> dict[str, Any]:
            return {"Partitions": partitions} | ({"TopicId": self.ids[name]} if self.version >= BY_ID else {"Topic": name})

        def partition(index: int, offset: int) -> dict[str, int]:
            return {"Partition": index, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}

        session = {"SessionId": self.id if id is None else id, "SessionEpoch": self.epoch if epoch is None else epoch}
        fetched = [topic(name, [partition(*one) for one in partitions]) for name, partitions in topics]
        forgotten = [topic(*one) for one in forget]
        self.client.write("Fetch", self.version, MaxWaitMs=wait, MinBytes=1, MaxBytes=max_bytes, Topics=fetched, ForgottenTopicsData=forgotten, **session)

    def receive(self) -> list[Any]:
        """Returns the error, whether there is a session, and for each partition its topic, index, error, offsets and size of records."""
        response = self.client.read()
        error, session = response["ErrorCode"], response["SessionId"]
        names = {id: name for name, id in self.ids.items()}

        def partition(p: dict[str, Any]) -> list[Any]:
            return [p["PartitionIndex"], p["ErrorCode"], [p["HighWatermark"], p["LastStableOffset"], p["LogStartOffset"]], len(p["Records"] or b"")]

        topics = [[t.get("Topic") or names[t["TopicId"]], [*map(partition, t["Partitions"])]] for t in response["Responses"]]
        if self.epoch == 0 and not error:
            self.id = session
        self.epoch += not error
        return [error, "none" if session == 0 else "its own" if session == self.id else "another", topics]

    def fetch(self, *topics: Topic, **how: Any) -> list[Any]:
        self.send(*topics, **how)
        return self.receive()


# ---------- each function returns the responses, in a deterministic order and without random numbers
def incremental_fetches(client: TopicClient, s: Session, topic: str) -> Iterator[Any]:
    yield s.fetch((topic, [(1, 1), (0, 1)]), ("nowhere", [(0, 0)]), (topic, [(9, 0), (2, 1)]))
    yield s.fetch()
    yield s.fetch(forget=[("nowhere", [0]), (topic, [9, 8])])
    client.append(topic, 0)
    yield s.fetch()
    yield s.fetch((topic, [(0, 2)]))
    yield s.fetch((topic, [(0, 7)]))
    yield s.fetch((topic, [(0, 2), (1, 0)]))
    yield s.fetch((topic, [(1, 1), (1, 0), (1, 1)]))
    yield s.fetch(forget=[(topic, [0, 1, 2])])
    yield s.fetch()


def rotation_of_partitions(client: TopicClient, s: Session, topic: str) -> Iterator[Any]:
    for partition in (0, 0, 1, 1, 2, 2):
        client.append(topic, partition)
    yield s.fetch((topic, [(0, 1), (1, 1), (2, 1)]), max_bytes=1)
    for _ in range(5):
        yield s.fetch(max_bytes=1)
    yield s.fetch((topic, [(1, 2)]), max_bytes=300)
    yield s.fetch()
    yield s.fetch()
    yield s.fetch(epoch=-1)


def wrong_requests(client: TopicClient, s: Session, topic: str) -> Iterator[Any]:
    yield s.fetch(epoch=1)
    yield s.fetch((topic, [(0, 0), (0, 1)]), (topic, [(1, 1)]), epoch=-1)
    s.epoch = 0
    yield s.fetch((topic, [(0, 1)]))
    yield s.fetch(epoch=2)
    yield s.fetch(epoch=-2)
    s.version = BY_ID + BY_NAME - s.version
    yield s.fetch()
    s.version = BY_ID + BY_NAME - s.version
    yield s.fetch()
    yield s.fetch(epoch=1)
    old = s.id
    s.epoch = 0
    yield s.fetch((topic, [(0, 1)]))
    yield s.fetch(id=old)
    yield s.fetch((topic, [(0, 1)]), epoch=-1)
    yield s.fetch()
    s.epoch = s.id = 0
    yield s.fetch()
    yield s.fetch()


def concurrent_fetches(client: TopicClient, s: Session, topic: str) -> Iterator[Any]:
    yield s.fetch((topic, [(0, 1)]))
    s.fetch((topic, [(0, 100)]))
    s.fetch((topic, [(0, 1)]), forget=[(topic, [0])], epoch=-1)
    s.epoch = s.id = 0
    client.append(topic, 1)
    offset = client.epoch_end(topic, 1, -1, 0)[3]
    s.fetch((topic, [(1, offset)]))
    first = s.client
    s.send(wait=LIMIT_S * 1000)
    s.client, s.epoch = Client(first.port), s.epoch + 1
    while (response := s.fetch())[0] == INVALID_FETCH_SESSION_EPOCH:
        time.sleep(0.01)  # the first response has not been read yet
    yield response
    client.append(topic, 1)
    second, s.client = s.client, first
    yield s.receive()
    s.client = second
    yield [len(topics) for topics in s.fetch()[2:]]
    s.fetch(epoch=-1)


def recreated_topic(client: TopicClient, s: Session, topic: str) -> Iterator[Any]:
    name = f"{topic}-recreated"
    s.ids[name] = client.create(name, 1)
    yield s.fetch((name, [(0, 0)]))
    client.delete(name)
    yield s.fetch()
    client.create(name, 1)
    yield s.fetch()
    yield s.fetch((name, [(0, 0)]), epoch=-1)


def limit_of_sessions(client: TopicClient, s: Session, topic: str) -> Iterator[Any]:
    ids = []
    for _ in range(SLOTS + 2):
        s.id = s.epoch = 0
        s.fetch((topic, [(0, 0)]))
        ids.append(s.id)
    yield [id > 0 for id in ids]
    for id in ids:
        s.fetch(id=id, epoch=-1)


def ends_of_epochs(client: TopicClient, s: Session, topic: str) -> Iterator[Any]:
    for partition, current, epoch in ((0, -1, 0), (0, 0, 0), (0, -1, 1), (0, -1, -1), (0, 1, 0), (0, -2, 0), (0, 0, 7), (9, -1, 0)):
        yield client.epoch_end(topic, partition, current, epoch)
    yield client.epoch_end("nowhere", 0, -1, 0)


SCENARIOS = (incremental_fetches, rotation_of_partitions, wrong_requests, concurrent_fetches, recreated_topic, limit_of_sessions, ends_of_epochs)


def responses(scenario: Callable[..., Iterator[Any]], version: int, name: str, side: Side) -> list[Any]:
    client = TopicClient(side.target.port)
    topic = name.replace(" ", "-")
    ids = {"nowhere": NOT_THERE, topic: client.create(topic, 3)}
    return list(scenario(client, Session(Client(side.target.port), version, ids), topic))


def table(how: str, version: int) -> Table:
    names = {f"{scenario.__name__.replace('_', ' ')} {how}": scenario for scenario in SCENARIOS}
    return Table(how, [Case(partial(responses, scenario, version, name), name=name) for name, scenario in names.items()])


TABLES = (table("by name", BY_NAME), table("by id", BY_ID))


@contextmanager
def running(kind: str, base: Path, slots: int = SLOTS) -> Iterator[Side]:
    node = Node(kind, base / kind, max_incremental_fetch_session_cache_slots=slots)
    node.format()
    yield Side(kind, kafka_tools, node.base, {}, node.start())
    node.stop()
