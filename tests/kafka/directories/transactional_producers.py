"""Transactional producers in separate processes, and the state that brokers report for producers and their groups."""

import itertools
import subprocess
import sys

from tests.harness.assertions import eq
from tests.harness.cleanup import kill, kill_at_end
from tests.harness.connection import send
from tests.harness.programs import KAFKA, PROGRAMS, ROOT
from tests.harness.waiting import LIMIT_S, until

TOPIC = "t"  # topic of all producers; they write to its first two partitions
LONG_MS = 600_000
NOT_YET = (14, 15, 16)  # errors of a coordinator that is loading, or has not been notified of its role yet


class Producers:
    """Producers of Kafka ("java") or of librdkafka. With `transaction.version` 2, Kafka's producers have the broker add partitions on their first
    records, and get a new epoch for each transaction; librdkafka adds partitions itself, and its epoch does not change."""

    def __init__(self, client: str, bootstrap: str):
        program = [KAFKA, "run", PROGRAMS / "Producers.java"] if client == "java" else [sys.executable, "-m", "tests.kafka.directories.producer_process"]
        command = [str(word) for word in (*program, bootstrap, LIMIT_S * 1000)]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, stderr=subprocess.DEVNULL, cwd=ROOT)
        kill_at_end(self.process)

    def execute(self, *words: object) -> list[str]:
        assert self.process.stdin and self.process.stdout
        line = " ".join(map(str, words))
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()
        response = self.process.stdout.readline()
        assert response.startswith("ok"), f"{line}: {response.strip()}"
        return response.split()[1:]

    def describe(self, id: str) -> tuple[str, int, int]:
        """Returns state, producer id and epoch of a transactional id. Only Java's client supports this request."""
        state, producer_id, epoch = self.execute("describe", id)
        return state, int(producer_id), int(epoch)

    def init(self, id: str, timeout_ms: int = LONG_MS) -> None:
        """Creates a producer, which fences the previous one."""
        self.execute("init", id, timeout_ms)

    def begin(self, id: str) -> None:
        self.execute("begin", id)

    def write(self, id: str, value: str, group: str, offset: int, partitions: tuple[int, ...] = (0, 1)) -> None:
        """Writes a record to each partition, and commits a group's offset for the first one."""
        for partition in partitions:
            self.execute("write", id, value, partition)
        self.execute("offset", id, group, offset)

    def end(self, id: str, commits: bool) -> None:
        self.execute("commit" if commits else "abort", id)

    def kill(self) -> None:
        kill(self.process)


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

    def fetch() -> tuple[int, int] | None:
        response = send(port, "OffsetFetch", 7, GroupId=group, Topics=[{"Name": TOPIC, "PartitionIndexes": [0]}], RequireStable=True)
        partition = response["Topics"][0]["Partitions"][0] if response["Topics"] else response
        return None if partition["ErrorCode"] in NOT_YET else (partition["ErrorCode"], partition.get("CommittedOffset", -1))

    return until("the group coordinator is ready", fetch, every_s=0.05)


def idempotent_id(port: int) -> int:
    """Returns the id of a new idempotent producer without transactions."""
    fields = {"TransactionalId": None, "TransactionTimeoutMs": 60_000}
    response = until("the broker has producer ids", lambda: (found := send(port, "InitProducerId", 0, **fields))["ErrorCode"] not in NOT_YET and found, every_s=0.05)
    eq(response["ErrorCode"], 0, "the error of InitProducerId")
    return response["ProducerId"]
