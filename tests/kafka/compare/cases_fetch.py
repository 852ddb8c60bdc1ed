"""Fetch sessions and end offsets of leader epochs: raw requests, and the responses of Kafka in fetch_sessions.json."""

import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from tests.kafka.compare.fetch_client import Client, Session
from tests.harness.node import Node
from tests.harness.waiting import LIMIT_S
from tests.kafka.compare.recorded import Recorded
from tests.kafka.compare.sides import Side, stock_tools
from tests.kafka.compare.table import Case, Group

SLOTS = 16
BY_NAME, BY_ID = 11, 13  # versions of Fetch
NOT_THERE = bytes(15) + b"\xff"
SESSION_EPOCH_ERROR = 71


# ---------- each function returns the responses, in a deterministic order and without random numbers
def incremental_fetches(client: Client, s: Session, topic: str) -> Iterator[Any]:
    yield s.fetch((topic, [(1, 1), (0, 1)]), ("nowhere", [(0, 0)]), (topic, [(9, 0), (2, 1)]))
    yield s.fetch()
    yield s.fetch(forget=[("nowhere", [0]), (topic, [9, 8])])
    client.produce(topic, 0)
    yield s.fetch()
    yield s.fetch((topic, [(0, 2)]))
    yield s.fetch((topic, [(0, 7)]))
    yield s.fetch((topic, [(0, 2), (1, 0)]))
    yield s.fetch((topic, [(1, 1), (1, 0), (1, 1)]))
    yield s.fetch(forget=[(topic, [0, 1, 2])])
    yield s.fetch()


def rotation_of_partitions(client: Client, s: Session, topic: str) -> Iterator[Any]:
    for partition in range(3):
        client.produce(topic, partition, 2)
    yield s.fetch((topic, [(0, 1), (1, 1), (2, 1)]), max_bytes=1)
    for _ in range(5):
        yield s.fetch(max_bytes=1)
    yield s.fetch((topic, [(1, 2)]), max_bytes=300)
    yield s.fetch()
    yield s.fetch()
    yield s.fetch(epoch=-1)


def wrong_requests(client: Client, s: Session, topic: str) -> Iterator[Any]:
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


def concurrent_fetches(client: Client, s: Session, topic: str) -> Iterator[Any]:
    yield s.fetch((topic, [(0, 1)]))
    s.fetch((topic, [(0, 100)]))
    s.fetch((topic, [(0, 1)]), forget=[(topic, [0])], epoch=-1)
    s.epoch = s.id = 0
    client.produce(topic, 1)
    offset = client.epoch_end(topic, 1, -1, 0)[3]
    s.fetch((topic, [(1, offset)]))
    first = s.client
    s.send(wait=LIMIT_S * 1000)
    s.client, s.epoch = Client(first.port), s.epoch + 1
    while (answer := s.fetch())[0] == SESSION_EPOCH_ERROR:
        time.sleep(0.01)  # the first response has not been read yet
    yield answer
    client.produce(topic, 1)
    second, s.client = s.client, first
    yield s.receive()
    s.client = second
    yield [len(topics) for topics in s.fetch()[2:]]
    s.fetch(epoch=-1)


def recreated_topic(client: Client, s: Session, topic: str) -> Iterator[Any]:
    name = f"{topic}-recreated"
    s.ids[name] = client.create(name, 1)
    yield s.fetch((name, [(0, 0)]))
    client.delete(name)
    yield s.fetch()
    client.create(name, 1)
    yield s.fetch()
    yield s.fetch((name, [(0, 0)]), epoch=-1)


def limit_of_sessions(client: Client, s: Session, topic: str) -> Iterator[Any]:
    answers = []
    for _ in range(SLOTS + 2):
        s.id = s.epoch = 0
        s.fetch((topic, [(0, 0)]))
        answers.append(s.id)
    yield [id > 0 for id in answers]
    for id in answers:
        s.fetch(id=id, epoch=-1)


def ends_of_epochs(client: Client, s: Session, topic: str) -> Iterator[Any]:
    for partition, current, epoch in ((0, -1, 0), (0, 0, 0), (0, -1, 1), (0, -1, -1), (0, 1, 0), (0, -2, 0), (0, 0, 7), (9, -1, 0)):
        yield client.epoch_end(topic, partition, current, epoch)
    yield client.epoch_end("nowhere", 0, -1, 0)


LOOKS = (incremental_fetches, rotation_of_partitions, wrong_requests, concurrent_fetches, recreated_topic, limit_of_sessions, ends_of_epochs)


def responses(look: Callable[..., Iterator[Any]], version: int, name: str, side: Side) -> list[Any]:
    client = Client(side.target.port)
    topic = name.replace(" ", "-")
    ids = {"nowhere": NOT_THERE, topic: client.create(topic, 3)}
    return list(look(client, Session(Client(side.target.port), version, ids), topic))


def group(how: str, version: int) -> Group:
    names = {f"{look.__name__.replace('_', ' ')} {how}": look for look in LOOKS}
    return Group(f"fetch sessions: {how}", [Case(partial(responses, look, version, name), name=name) for name, look in names.items()])


class FetchSessions(Recorded):
    name = "fetch sessions"
    groups = (group("by name", BY_NAME), group("by id", BY_ID))
    file = Path(__file__).with_name("fetch_sessions.json")
    servers = ("kafka", "kraftig")
    servers_without_stock = ("kraftig",)
    reference = "kafka"

    def server(self, kind: str) -> Side:
        slots = SLOTS - 1 if self.broken else SLOTS
        node = Node(kind, self.base / kind, max_incremental_fetch_session_cache_slots=slots)
        node.format()
        node.start()
        self.running.append(node)
        return Side(kind, stock_tools, self.base / kind, {}, node)

    def plant(self, group: Group, sides: list[Side]) -> bool:
        return True


SETUPS = (FetchSessions,)
