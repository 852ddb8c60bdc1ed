"""A client for a single node; client libraries may send requests to other nodes."""
import socket
import struct
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from tests.harness.waiting import LIMIT_S

METADATA_TOPIC = "__cluster_metadata"


class Quorum(NamedTuple):
    """The quorum state that the leader reports."""

    leader: int
    epoch: int
    high_watermark: int
    ends: dict[int, int]  # log end offsets of the voters


class Partition(NamedTuple):
    error: int
    id: int
    leader: int
    replicas: list[int]
    in_sync: list[int]


class Answer:
    def __init__(self, data: bytes):
        self.data, self.at = data, 0

    def take(self, form: str) -> Any:
        """Reads numbers in the format of `struct`: one, or a tuple of several."""
        values = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return values[0] if len(values) == 1 else values

    def text(self) -> str | None:
        size = self.take("h")
        self.at += max(size, 0)
        return None if size < 0 else self.data[self.at - size : self.at].decode()

    def list(self, one: Callable[[], Any]) -> list:
        return [one() for _ in range(self.take("i"))]


def text(value: str | None) -> bytes:
    return struct.pack(">h", -1) if value is None else struct.pack(">h", len(value)) + value.encode()


def texts(values: Iterable[str]) -> bytes:
    found = [text(value) for value in values]
    return struct.pack(">i", len(found)) + b"".join(found)


class Client:
    def __init__(self, port: int, host: str = "127.0.0.1", limit_s: float = LIMIT_S):
        self.socket = socket.create_connection((host, port), limit_s)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.socket.close()

    def ask(self, key: int, version: int, body: bytes) -> Answer:
        frame = struct.pack(">hhi", key, version, 1) + text("raw") + body
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        (size,) = struct.unpack(">i", self._read(4))
        return Answer(self._read(size)[4:])

    def _read(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            if not (more := self.socket.recv(size - len(data))):
                raise ConnectionError("the node closed the connection")
            data += more
        return data

    def metadata(self, *topics: str, create: bool = False, every: bool = False) -> tuple[list, list]:
        """Returns (id, host, port, rack) of the brokers, and (error, name, internal, partitions) of the given topics, or of all."""
        answer = self.ask(3, 4, (struct.pack(">i", -1) if every else texts(topics)) + bytes([create]))
        answer.take("i")
        brokers = answer.list(lambda: (answer.take("i"), answer.text(), answer.take("i"), answer.text()))
        answer.text(), answer.take("i")

        def ids() -> list[int]:
            return answer.list(lambda: answer.take("i"))

        def partition() -> Partition:
            error, id, leader = answer.take("hii")
            return Partition(error, id, leader, ids(), ids())

        return brokers, answer.list(lambda: (answer.take("h"), answer.text(), answer.take("?"), answer.list(partition)))

    def quorum(self) -> Quorum:
        """Sends DescribeQuorum. Raises a LookupError if the node is not the leader."""
        name = METADATA_TOPIC.encode()
        answer = self.ask(55, 0, b"\0\2" + bytes([len(name) + 1]) + name + b"\2" + bytes(7))
        _, error = answer.take("bh")
        if error:
            raise LookupError(f"DescribeQuorum error {error}")
        answer.take(f"xx{len(name)}xx")
        _, error, leader, epoch, high_watermark, voters = answer.take("ihiiqB")
        if error or voters < 2:
            raise LookupError(f"DescribeQuorum error {error}, {voters - 1} voters")
        return Quorum(leader, epoch, high_watermark, dict(answer.take("iqx") for _ in range(voters - 1)))
