"""Encodes the requests of a round, and derives the pattern of their responses from one response that is decoded and checked."""

import random
import struct
from collections.abc import Iterator
from functools import cache

from benches.requests.cases import Batch, Case
from benches.requests.generator import Load
from benches.requests.servers import Servers
from tests.harness.assertions import eq
from tests.harness.codec import decode_response, encode, encode_request, framed
from tests.harness.records import CRC_START, HEADER, batch, crc32c, parse_batches

PRODUCE_VERSION, FETCH_VERSION = 7, 11
TIMEOUT_MS = 120_000
CRC_AT, SEQUENCE_AT = CRC_START - 4, HEADER.size - 8  # in a batch
FETCH_PATTERN_BYTES = 256  # up to the first records. The size of the response shows that the others are there.
FETCHED_LOG_BATCHES = 8


@cache
def encoded(size: Batch, **header: int) -> bytes:
    return batch(*(random.randbytes(size.value_bytes) for _ in range(size.records)), **header)


def produce_request(case: Case, topic: str, records: bytes) -> bytes:
    acks = -1 if case.setup.nodes > 1 or case.is_idempotent else 1
    partitions = [{"Index": index, "Records": records} for index in range(case.partitions)]
    return encode_request("Produce", PRODUCE_VERSION, Acks=acks, TimeoutMs=TIMEOUT_MS, TopicData=[{"Name": topic, "PartitionData": partitions}])


def produce_once(servers: Servers, case: Case, topic: str) -> tuple[bytes, bytes]:
    """Appends a batch to each partition. Returns the pattern of the response."""
    with servers.leader.connect() as client:
        return produce_pattern(client.exchange(produce_request(case, topic, encoded(case.batch))), case.partitions)


def produce_pattern(frame: bytes, partition_count: int) -> tuple[bytes, bytes]:
    """Checks a Produce response. Returns it with its size, and a mask of everything but its base offsets."""
    response = decode_response("Produce", PRODUCE_VERSION, frame)
    partitions = response["Responses"][0]["PartitionResponses"]
    eq([partition["ErrorCode"] for partition in partitions], [0] * partition_count, "the errors of Produce")
    for partition in partitions:
        partition["BaseOffset"] = ~partition["BaseOffset"]
    return framed(frame), mask_of(frame, encode("ProduceResponse", PRODUCE_VERSION, response))


def mask_of(frame: bytes, inverted_body: bytes) -> bytes:
    """Returns the mask of a response and its size, given its body with all bits inverted that may change."""
    inverted = frame[:4] + inverted_body  # after the correlation id
    return bytes(0xFF ^ one ^ other for one, other in zip(framed(frame), framed(inverted)))


@cache
def crc_changes(batch_bytes: int) -> list[int]:
    """Returns the bits of a batch's checksum that change with each bit of its base sequence. A CRC is linear: the other bytes do not matter."""
    rest = bytes(batch_bytes - SEQUENCE_AT - 4)
    of_zeros = crc32c(bytes(4) + rest)
    return [crc32c((1 << bit).to_bytes(4) + rest) ^ of_zeros for bit in range(31)]


def sequence_prefixes(request: bytes, records: bytes, count: int) -> Iterator[bytes]:
    """Returns the start of each of `count` successive requests, up to the base sequence. `request` ends with `records`, which have the sequence 0."""
    (first,), batch_at = parse_batches(records), len(request) - len(records)
    prefix = bytearray(request[: batch_at + SEQUENCE_AT + 4])
    for sequence in range(0, count * first.record_count, first.record_count):
        crc = first.crc
        for bit, change in enumerate(crc_changes(len(records))[: sequence.bit_length()]):
            crc ^= change * (sequence >> bit & 1)
        struct.pack_into(">I", prefix, batch_at + CRC_AT, crc)
        struct.pack_into(">i", prefix, batch_at + SEQUENCE_AT, sequence)
        yield bytes(prefix)


def prepare_produce(servers: Servers, case: Case, topic: str, count: int) -> tuple[Load, int]:
    def of_new_producer() -> bytes:
        records = encoded(case.batch, producer_id=servers.new_producer_id(), producer_epoch=0, sequence=0)
        request = produce_request(case, topic, records)
        return request + b"".join(sequence_prefixes(request, records, count))

    if case.is_idempotent:
        requests = [of_new_producer() for _ in range(case.connections)]
    else:
        requests = [produce_request(case, topic, encoded(case.batch))] * case.connections
    # This request also creates the logs, and waits until the followers fetch from them.
    response, mask = produce_once(servers, case, topic)
    return Load(requests, count, case.in_flight, response, mask), (1 + count * case.connections) * case.batch.records


def prepare_fetch(servers: Servers, case: Case, topic: str, count: int) -> tuple[Load, int]:
    """Every request reads the first batch of each partition. As with a consumer that is behind, its limit lies within the next batch."""
    for _ in range(FETCHED_LOG_BATCHES):
        produce_once(servers, case, topic)
    records = encoded(case.batch)
    max_bytes = len(records) + HEADER.size
    partitions = [{"Partition": index, "FetchOffset": 0, "PartitionMaxBytes": max_bytes} for index in range(case.partitions)]
    request = encode_request("Fetch", FETCH_VERSION, MaxWaitMs=500, MinBytes=1, MaxBytes=50 << 20, Topics=[{"Topic": topic, "Partitions": partitions}])
    with servers.leader.connect() as client:
        frame = client.exchange(request)
    fetched = decode_response("Fetch", FETCH_VERSION, frame)["Responses"][0]["Partitions"]
    is_complete = [partition["ErrorCode"] == 0 and partition["Records"][CRC_AT : len(records)] == records[CRC_AT:] for partition in fetched]
    eq(is_complete, [True] * case.partitions, "whether Fetch returns the first batch of each partition")
    response = framed(frame)[:FETCH_PATTERN_BYTES]
    return Load([request] * case.connections, count, case.in_flight, response, b"\xff" * len(response)), FETCHED_LOG_BATCHES * case.batch.records


def prepare(servers: Servers, case: Case, topic: str, count: int) -> tuple[Load, int]:
    """Returns a load of `count` requests on each connection for an empty topic, and the end offset that its partitions must have afterwards."""
    return (prepare_produce if case.api == "produce" else prepare_fetch)(servers, case, topic, count)
