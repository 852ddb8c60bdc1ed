"""A client for raw requests, with fetch sessions."""

import struct
import time
from collections.abc import Callable, Sequence
from typing import Any

from tests.harness.assertions import eq
from tests.harness.waiting import LIMIT_S
from tests.harness.wire import compact, connect, plain_batch, receive, request, string, uvarint


class Reader:
    """Reads a response; lengths are encoded as in flexible versions, or as in earlier ones."""

    def __init__(self, data: bytes, flexible: bool):
        self.data, self.at, self.flexible = data, 4, flexible
        self.tags()

    def take(self, form: str) -> Any:
        values = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return values[0] if len(values) == 1 else values

    def uvarint(self) -> int:
        value = shift = 0
        while True:
            byte = int(self.take("B"))
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value

    def size(self, form: str = "i") -> int:
        return self.uvarint() - 1 if self.flexible else int(self.take(form))

    def raw(self, size: int) -> bytes:
        self.at += max(size, 0)
        return self.data[self.at - max(size, 0) : self.at]

    def list(self, one: Callable[[], Any]) -> Any:
        found = []
        for _ in range(self.size()):
            found.append(one())
            self.tags()
        return found

    def tags(self) -> None:
        for _ in range(self.uvarint() if self.flexible else 0):
            self.uvarint()
            self.raw(self.uvarint())


class Client:
    def __init__(self, port: int):
        self.port = port
        self.socket = connect(port, LIMIT_S)

    def send(self, key: int, version: int, body: bytes, flexible: bool = False) -> None:
        self.socket.sendall(request(key, version, body, flexible))

    def receive(self, flexible: bool = False) -> Reader:
        return Reader(receive(self.socket), flexible)

    def ask(self, key: int, version: int, body: bytes, flexible: bool = False) -> Reader:
        self.send(key, version, body, flexible)
        return self.receive(flexible)

    def create(self, name: str, partitions: int) -> bytes:
        """Creates a topic. Returns its id once all of its partitions accept records."""
        body = uvarint(2) + compact(name) + struct.pack(">ih", partitions, 1) + b"\1\1\0" + struct.pack(">i?", LIMIT_S * 1000, False) + b"\0"
        answer = self.ask(19, 7, body, flexible=True)
        answer.take("i"), answer.size(), answer.raw(answer.size())
        topic_id = answer.raw(16)
        eq(answer.take("h"), 0, f"creating {name}")
        end = time.monotonic() + LIMIT_S
        for partition in range(partitions):
            while self.produce(name, partition):
                assert time.monotonic() < end, f"{name}-{partition} takes no records"
                time.sleep(0.05)
        return topic_id

    def delete(self, name: str) -> None:
        """Deletes a topic. Returns when it is no longer in the metadata."""
        answer = self.ask(20, 3, struct.pack(">i", 1) + string(name) + struct.pack(">i", LIMIT_S * 1000))
        answer.take("i")
        eq(answer.list(lambda: (answer.raw(answer.take("h")), answer.take("h")))[0][1], 0, f"deleting {name}")
        end = time.monotonic() + LIMIT_S
        while self.produce(name, 0) != 3:
            assert time.monotonic() < end, f"{name} is still there"
            time.sleep(0.05)

    def produce(self, topic: str, partition: int, records: int = 1) -> int:
        """Produces some batches with a record of 100 bytes each. Returns the error of the last one."""
        batch = plain_batch(bytes(100))
        for _ in range(records):
            answer = self.ask(0, 7, struct.pack(">hhii", -1, 1, LIMIT_S * 1000, 1) + string(topic) + struct.pack(">iii", 1, partition, len(batch)) + batch)
            answer.size(), answer.raw(answer.take("h")), answer.size(), answer.take("i")
            error = int(answer.take("h"))
        return error

    def epoch_end(self, topic: str, partition: int, current: int, epoch: int) -> Any:
        """Sends OffsetForLeaderEpoch, version 3."""
        answer = self.ask(23, 3, struct.pack(">ii", -1, 1) + string(topic) + struct.pack(">iiii", 1, partition, current, epoch))
        answer.take("ii"), answer.raw(answer.take("h")), answer.take("i")
        return answer.take("hiiq")


Topic = tuple[str, list[Any]]  # the name, and what is sent for each partition


class Session:
    """The client side of a fetch session. Topics are identified by name, regardless of the version."""

    def __init__(self, client: Client, version: int, ids: dict[str, bytes]):
        self.client, self.version, self.ids = client, version, ids
        self.id = self.epoch = 0

    def encode(self, topics: Sequence[Topic], partition: Callable[[Any], bytes]) -> bytes:
        def count(n: int) -> bytes:
            return uvarint(n + 1) if self.version >= 12 else struct.pack(">i", n)

        end = b"\0" if self.version >= 12 else b""
        name: Callable[[str], bytes] = self.ids.__getitem__ if self.version >= 13 else string
        return count(len(topics)) + b"".join(name(topic) + count(len(all_)) + b"".join(map(partition, all_)) + end for topic, all_ in topics)

    def send(self, *topics: Topic, forget: Sequence[Topic] = (), wait: int = 0, max_bytes: int = 1 << 20, epoch: int | None = None, id: int | None = None) -> None:
        """Sends a fetch of topics, each with its partitions and their offsets."""
        flexible = self.version >= 12
        epoch, id = self.epoch if epoch is None else epoch, self.id if id is None else id

        def partition(one: tuple[int, int]) -> bytes:
            index, offset = one
            return struct.pack(">iiq", index, -1, offset) + (struct.pack(">i", -1) if flexible else b"") + struct.pack(">qi", -1, 1 << 20) + (b"\0" if flexible else b"")

        body = struct.pack(">iiiibii", -1, wait, 1, max_bytes, 0, id, epoch)
        body += self.encode(topics, partition) + self.encode(forget, lambda index: struct.pack(">i", index)) + (compact("") + b"\0" if flexible else string(""))
        self.client.send(1, self.version, body, flexible)

    def receive(self) -> list[Any]:
        """Returns the errors, whether there is a session, and for each partition its topic, index, error, offsets and size of records."""
        answer = self.client.receive(self.version >= 12)
        _, error, session = answer.take("ihi")
        names = {id: name for name, id in self.ids.items()}

        def aborted() -> Any:
            return answer.take("qq")

        def partition() -> list[Any]:
            index, error, *offsets = answer.take("ihqqq")
            answer.list(aborted)
            answer.take("i")
            return [index, error, offsets, len(answer.raw(answer.size()))]

        def topic() -> list[Any]:
            name = names[answer.raw(16)] if self.version >= 13 else answer.raw(answer.take("h")).decode()
            return [name, answer.list(partition)]

        topics = answer.list(topic)
        if self.epoch == 0 and not error:
            self.id = session
        self.epoch += not error
        return [error, "none" if session == 0 else "its own" if session == self.id else "another", topics]

    def fetch(self, *topics: Topic, **how: Any) -> list[Any]:
        self.send(*topics, **how)
        return self.receive()
