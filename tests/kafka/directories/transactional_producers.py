"""Transactional producers in separate processes, and the state that brokers report for producers and their groups. Used by transactions_dirs.py."""
import itertools
import subprocess
import sys
import time
from pathlib import Path

from tests.harness import wire
from tests.harness.assertions import eq
from tests.harness.programs import KAFKA
from tests.harness.waiting import LIMIT_S

TOPIC = "t"  # topic of all producers; they write to its first two partitions
LONG_MS = 600_000
NOT_YET = (14, 15, 16)  # errors of a coordinator that is loading, or has not been notified of its role yet


class Producers:
    """Producers of Kafka ("java") or of librdkafka. With `transaction.version` 2, Kafka's producers have the broker add partitions on their first
    records, and get a new epoch for each transaction; librdkafka adds partitions itself, and its epoch does not change."""

    def __init__(self, client: str, bootstrap: str):
        here = Path(__file__).parent
        program = [KAFKA, "run", here / "Producers.java"] if client == "java" else [sys.executable, here / "producers.py"]
        command = [str(word) for word in (*program, bootstrap, LIMIT_S * 1000)]
        # The process ends with this one, as its standard input is closed.
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, stderr=subprocess.DEVNULL)

    def ask(self, *words: object) -> list[str]:
        assert self.process.stdin and self.process.stdout
        line = " ".join(map(str, words))
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()
        said = self.process.stdout.readline()
        assert said.startswith("ok"), f"{line}: {said.strip()}"
        return said.split()[1:]

    def describe(self, id: str) -> tuple[str, int, int]:
        """Returns state, producer id and epoch of a transactional id. Only Java's client supports this request."""
        state, producer_id, epoch = self.ask("describe", id)
        return state, int(producer_id), int(epoch)

    def init(self, id: str, timeout_ms: int = LONG_MS) -> None:
        """Creates a producer, which fences the previous one."""
        self.ask("init", id, timeout_ms)

    def begin(self, id: str) -> None:
        self.ask("begin", id)

    def write(self, id: str, value: str, group: str, offset: int, partitions: tuple[int, ...] = (0, 1)) -> None:
        """Writes a record to each partition, and commits a group's offset for the first one."""
        for partition in partitions:
            self.ask("write", id, value, partition)
        self.ask("offset", id, group, offset)

    def end(self, id: str, commits: bool) -> None:
        self.ask("commit" if commits else "abort", id)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def group_at(partition: int, name: str) -> str:
    """Returns a group id that belongs to one of two partitions of `__consumer_offsets`."""
    for i in itertools.count():
        id, hashed = f"{name}-{i}", 0
        for char in id:
            hashed = (31 * hashed + ord(char)) & 0xFFFFFFFF
        if (hashed & 0x7FFFFFFF) % 2 == partition:
            break
    return id


def stable_offset(port: int, group: str) -> tuple[int, int]:
    """Returns error and offset of a group for the first partition, as requested by a consumer that starts there."""
    topic = wire.compact(TOPIC) + b"\2" + bytes(4) + b"\0"
    frame = wire.request(9, 7, wire.compact(group) + b"\2" + topic + b"\1\0", flexible=True)
    end = time.monotonic() + LIMIT_S
    while True:
        r = wire.Reader(wire.ask(port, frame))
        r.take("i"), r.uvarint(), r.take("i")
        offset = -1
        if r.uvarint() > 1:
            r.compact(), r.uvarint()
            _, offset, _ = r.take("iqi")
            r.compact()
        error = r.take("h")
        if error not in NOT_YET or time.monotonic() > end:
            return error, offset
        time.sleep(0.05)


def idempotent_id(port: int) -> int:
    """Returns the id of a new idempotent producer without transactions."""
    frame = wire.request(22, 0, b"\xff\xff" + (60_000).to_bytes(4, "big"))
    end = time.monotonic() + LIMIT_S
    while True:
        _, _, error, id, _ = wire.Reader(wire.ask(port, frame)).take("iihqh")
        if error not in NOT_YET or time.monotonic() > end:
            eq(error, 0, "the error of InitProducerId")
            return id
        time.sleep(0.05)
