"""Consumers without a library: one that behaves like brod, and a check of single responses."""

import itertools
import time
from collections.abc import Iterator

from tests.clients.aged.topic import COMMITTED, MIB, UNCOMMITTED, Record, Records, Topic, data_of, records_of, succeed
from tests.harness.codec import Message
from tests.harness.connection import Connection
from tests.harness.records import CONTROL, TRANSACTIONAL, Batch, parse_batches
from tests.harness.waiting import LIMIT_S


def fetch(connection: Connection, topic: Topic, level: str, offset: int, max_bytes: int = MIB) -> Message:
    """Fetches with brod's defaults, and repeats that after retriable errors. With `MinBytes` 0, the broker need not wait."""
    topics = [{"Topic": topic.name, "Partitions": [{"Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": max_bytes}]}]
    fields = {"ReplicaId": -1, "MaxWaitMs": 10_000, "MinBytes": 0, "MaxBytes": max_bytes, "IsolationLevel": int(level == COMMITTED), "Topics": topics}
    return succeed(f"{topic.name} serves offset {offset}", lambda: connection.send("Fetch", 11, **fields)["Responses"][0]["Partitions"][0])


def without_aborted(batches: list[Batch], aborted: list[Message]) -> list[Batch]:
    """As in brod, only a marker with its record ends an aborted transaction, and a commit marker does so too."""
    dropped = set()
    for transaction in aborted:
        own = (batch for batch in batches if batch.record_count and batch.attributes & TRANSACTIONAL and batch.producer_id == transaction["ProducerId"]
               and records_of(batch)[0].offset >= transaction["FirstOffset"])
        dropped |= {batch.base_offset for batch in itertools.takewhile(lambda batch: not batch.attributes & CONTROL, own)}
    return [batch for batch in batches if batch.base_offset not in dropped]


def read_like_brod(topic: Topic, level: str, end: int) -> Records:
    """Continues after the last batch of a response, also if that is empty. After a response without a batch below the last stable offset, it skips one
    offset."""
    offset, deadline = topic.start, time.monotonic() + LIMIT_S
    with topic.leader.connect() as connection:
        while offset < end:
            assert time.monotonic() < deadline, f"the consumer stays at offset {offset}"
            response = fetch(connection, topic, level, offset)
            if batches := list(parse_batches(response["Records"] or b"")):
                yield from (record for record in data_of(without_aborted(batches, response["AbortedTransactions"] or [])) if record.offset >= offset)
                offset = batches[-1].last_offset + 1
            elif offset < min(response["LastStableOffset"], response["HighWatermark"]):
                offset += 1


def faults_of(batches: list[Batch], offset: int, end: int, remaining: list[Record]) -> Iterator[str]:
    """Returns the faults of the response for an offset below the visible end. `remaining` are the stored records between the two, without markers."""
    counts = [batch.record_count for batch in batches]
    if not batches or batches[-1].last_offset < offset:
        yield "no progress"
    elif remaining and not any(counts):
        yield "only empty batches"
    if any(batch.attributes & CONTROL and not batch.record_count for batch in batches):
        yield "a control batch without its record"
    if (0, 0) in itertools.pairwise(counts):
        yield "two empty batches in a row"
    if batches and batches[-1].last_offset >= end:
        yield "a batch after the visible end"
    if batches and [record for record in data_of(batches) if record.offset >= offset] != [one for one in remaining if one.offset <= batches[-1].last_offset]:
        yield "wrong records"


def check_responses(topic: Topic, level: str, sizes: tuple[int, ...] = (1, MIB)) -> list[str]:
    """Fetches at the log start offset, and at each later offset at which a batch was written. Returns the faults."""
    end, stored = topic.visible_end(level), topic.expected(UNCOMMITTED)
    faults = []
    with topic.leader.connect() as connection:
        for offset in sorted(at for at in {topic.start, *topic.boundaries} if topic.start <= at < end):
            remaining = [record for record in stored if offset <= record.offset < end]
            for max_bytes in sizes:
                batches = list(parse_batches(fetch(connection, topic, level, offset, max_bytes)["Records"] or b""))
                shape = [(batch.base_offset, batch.record_count) for batch in batches[:8]]
                faults += [f"{fault} at offset {offset} with {max_bytes} bytes: {shape}" for fault in faults_of(batches, offset, end, remaining)]
    return faults
