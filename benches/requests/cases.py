"""The cases: which servers receive which requests, and what is required of the result."""

from dataclasses import dataclass
from typing import Literal

from benches.report import Mark


@dataclass(frozen=True)
class Setup:
    """The nodes of one side. Each is broker and controller, and has a replica of every partition."""

    name: str
    nodes: int
    jvm_warm_up_s: float  # after the start, and at most as long for each case
    delay_ms: int = 0  # in each direction between brokers
    has_tls: bool = False


@dataclass(frozen=True)
class Batch:
    """The size of an uncompressed record batch."""

    name: str
    records: int
    value_bytes: int


@dataclass(frozen=True)
class Case:
    setup: Setup
    api: Literal["produce", "fetch"]
    batch: Batch  # for each partition of a Produce request or a Fetch response
    connections: int
    in_flight: int  # requests on each connection
    requests: int  # in one round, on all connections together
    max_cpu: float | None = None  # required, relative to Kafka
    min_rate: float | None = None
    partitions: int = 1
    idle: int = 0  # further partitions, each with one record. With these, `requests` applies only to the first round.
    is_idempotent: bool = False
    is_optional: bool = False

    @property
    def what(self) -> str:
        words = [self.setup.name] * (self.setup != ONE_NODE) + ["idempotent"] * self.is_idempotent
        words += [f"{self.partitions:,} partitions"] * (self.partitions > 1) + [f"{self.idle:,} idle partitions"] * (self.idle > 0)
        return ", ".join([*words, f"{self.api} {self.batch.name}"])

    @property
    def concurrency(self) -> str:
        return f"{self.connections} x {self.in_flight}"

    @property
    def name(self) -> str:
        return f"{self.what}, {self.concurrency}"

    @property
    def marks(self) -> dict[str, Mark]:
        """The required ratios, by figure."""
        marks = {"per_s": Mark(self.min_rate, at_least=True), "cpu_us": Mark(self.max_cpu)}
        return {figure: mark for figure, mark in marks.items() if mark.ratio}


ONE_NODE = Setup("one node", 1, jvm_warm_up_s=25)
TLS = Setup("TLS", 1, jvm_warm_up_s=25, has_tls=True)
REPLICATED = Setup("three replicas", 3, jvm_warm_up_s=60)
DELAYED = Setup("three replicas 2 ms apart", 3, jvm_warm_up_s=60, delay_ms=2)

TINY = Batch("100 B", 1, 100)
SMALL = Batch("1 KB", 1, 900)
DEFAULT = Batch("16 KiB", 16, 1000)  # fills the default `batch.size` of Kafka's producer
LARGE = Batch("1 MB", 990, 1000)  # fills that of librdkafka

MAX_KAFKA_IDLE = 2000  # with 6,000, its nodes with heaps of 1 GB do not finish
IDLE_MARKS = {"per_s": Mark(0.7, at_least=True), "cpu_us": Mark(1.5)}  # relative to the same build without idle partitions

# A round takes Kafka about a second on 2 cores, and writes at most 400 MB.
CASES = [
    Case(ONE_NODE, "produce", SMALL, 1, 1, 8000),
    Case(ONE_NODE, "produce", SMALL, 16, 5, 24_000, max_cpu=0.18, min_rate=3),
    Case(ONE_NODE, "produce", DEFAULT, 1, 5, 8000, max_cpu=0.33, min_rate=2),
    Case(ONE_NODE, "produce", DEFAULT, 16, 5, 12_000, max_cpu=0.33, min_rate=2),
    Case(ONE_NODE, "produce", LARGE, 1, 5, 400, max_cpu=0.5, min_rate=1.5),
    Case(ONE_NODE, "produce", LARGE, 16, 5, 400, max_cpu=0.5, min_rate=1.5),
    Case(ONE_NODE, "fetch", DEFAULT, 1, 1, 8000, max_cpu=0.3, min_rate=2),
    Case(ONE_NODE, "fetch", DEFAULT, 16, 1, 16_000, max_cpu=0.3, min_rate=2),
    Case(ONE_NODE, "fetch", LARGE, 1, 1, 2400),
    Case(ONE_NODE, "fetch", LARGE, 16, 1, 2400),
    Case(ONE_NODE, "produce", DEFAULT, 1, 5, 8000, is_idempotent=True, is_optional=True),
    Case(ONE_NODE, "produce", DEFAULT, 16, 5, 12_000, is_idempotent=True, is_optional=True),
    Case(ONE_NODE, "produce", TINY, 1, 5, 80, partitions=1000, is_optional=True),
    Case(ONE_NODE, "fetch", TINY, 1, 1, 80, partitions=1000, is_optional=True),
    Case(TLS, "produce", DEFAULT, 1, 5, 6000, is_optional=True),
    Case(TLS, "fetch", DEFAULT, 1, 1, 6000, is_optional=True),
    Case(REPLICATED, "produce", DEFAULT, 1, 1, 1500),
    Case(REPLICATED, "produce", DEFAULT, 1, 5, 2000, max_cpu=0.25, min_rate=4),
    Case(REPLICATED, "produce", DEFAULT, 16, 5, 6400),
    Case(REPLICATED, "produce", DEFAULT, 1, 5, 2000, is_idempotent=True, is_optional=True),
    Case(REPLICATED, "produce", TINY, 1, 5, 40, partitions=1000, is_optional=True),
    # Idle partitions are never deleted, so these cases are the last of their setup.
    *(Case(REPLICATED, "produce", DEFAULT, 1, in_flight, 100, idle=idle) for idle in (MAX_KAFKA_IDLE, 6000, 20_000) for in_flight in (1, 5)),
    Case(DELAYED, "produce", DEFAULT, 1, 1, 100),
    Case(DELAYED, "produce", DEFAULT, 1, 5, 200, min_rate=3.5),
    Case(DELAYED, "produce", DEFAULT, 16, 5, 1280),
]


def warm_up_cases(setup: Setup) -> list[Case]:
    """Returns cases with many requests a second: a JVM compiles a function only after thousands of calls."""
    if setup.nodes > 1:
        return [Case(setup, "produce", SMALL, 16, 5, 1600 if setup.delay_ms else 8000), Case(setup, "produce", DEFAULT, 1, 5, 200 if setup.delay_ms else 3000)]
    connections = 1 if setup.has_tls else 16
    return [Case(setup, "produce", SMALL, connections, 5, 24_000), Case(setup, "fetch", DEFAULT, connections, 1, 16_000), Case(setup, "produce", DEFAULT, 1, 5, 8000)]
