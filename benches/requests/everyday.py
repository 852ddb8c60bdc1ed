"""Everyday requests for one node: compressed batches, many partitions, many consumers, and the requests of monitors.

Some operations need several connections, or depend on earlier responses, so Python sends them, one at a time. It limits their rate: only the
node's CPU time is a result.
"""

import gzip
import itertools
import json
import random
import socket
import struct
import time
from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial
from typing import NamedTuple

import lz4.frame
import snappy
import zstandard

from benches.report import Mark
from benches.requests.cases import ONE_NODE, Setup
from benches.requests.preparing import CRC_AT, FETCH_VERSION, PRODUCE_VERSION, TIMEOUT_MS, mask_of, produce_pattern
from benches.requests.servers import LATEST, Servers
from tests.harness.assertions import eq
from tests.harness.cleanup import defer
from tests.harness.codec import Message, decode_response, encode, encode_request, framed
from tests.harness.connection import Connection
from tests.harness.records import HEADER, batch, batch_of, parse_batches

# In the order of their ids. Kafka requires independent blocks of LZ4.
CODECS: dict[str, Callable[[bytes], bytes]] = {
    "uncompressed": bytes,
    "gzip": gzip.compress,
    "snappy": snappy.compress,
    "lz4": lambda data: lz4.frame.compress(data, block_linked=False, store_size=False),
    "zstd": zstandard.compress,
}
FULL_BATCH_RECORDS = 75  # nearly fill the default `batch.size` of Kafka's producer
FEW, MANY = 200, 2000  # partitions or consumers
SEARCHED_BATCHES = 300
FETCH_HEAD_START_S = 0.002  # so that a fetch waits for its record
PLACEHOLDER = b"<offset>"
NO_SESSION, NEW_SESSION = -1, 0  # epochs

Operation = Callable[[], None]  # sends requests, and checks their responses
Pattern = tuple[bytes, bytes]  # a response with its size, and the bits of it that every response must have


class Responses:
    """Checks similar responses. `pattern_of` decodes and checks the first one. That is too slow for the others: the node would be mostly idle."""

    def __init__(self, pattern_of: Callable[[bytes], Pattern]):
        self.pattern_of = pattern_of
        self.size = self.expected = self.mask = 0

    def check(self, frame: bytes) -> None:
        if not self.mask:
            self.expected, self.mask = map(int.from_bytes, self.pattern_of(frame))
            self.size = len(frame)
        differences = int.from_bytes(framed(frame)) ^ self.expected
        assert len(frame) == self.size and not differences & self.mask, f"a response differs from the first one: {frame[:100].hex()}"


@cache
def json_batch(codec: str, count: int) -> bytes:
    """Returns a batch of records with about 200 bytes of JSON. In a full batch, they shrink to between a fifth and a third."""
    def order(number: int) -> Message:
        return {
            "order": values.randbytes(12).hex(), "customer": values.randint(1, 999_999), "article": f"catalog/books/{values.randint(1, 4000)}",
            "state": values.choice(["placed", "paid", "packed", "sent"]), "source": "checkout.eu-west.shop", "time": 1_800_000_000_000 + number,
            "cents": values.randint(1, 9999),
        }

    values = random.Random(0)
    records = batch(*(json.dumps(order(number)).encode() for number in range(count)))[HEADER.size :]
    return batch_of(CODECS[codec](records), count, attributes=list(CODECS).index(codec))


class Topic(NamedTuple):
    servers: Servers
    name: str
    partitions: int

    def connect(self) -> Connection:
        """Returns a connection that the node has accepted, so that its backlog cannot overflow. It is closed at the end of the case."""
        connection = self.servers.leader.connect()
        defer(connection.close)
        connection.send("Metadata", 4, Topics=[])
        return connection

    def end_offsets(self) -> list[int]:
        return self.servers.end_offsets(self.name, self.partitions)


def producer(topic: Topic, records: bytes, partitions: int = 1) -> Operation:
    """Appends a batch to each of the first partitions."""
    data = [{"Name": topic.name, "PartitionData": [{"Index": index, "Records": records} for index in range(partitions)]}]
    request = encode_request("Produce", PRODUCE_VERSION, Acks=1, TimeoutMs=TIMEOUT_MS, TopicData=data)
    connection, responses = topic.connect(), Responses(lambda frame: produce_pattern(frame, partitions))
    return lambda: responses.check(connection.exchange(request))


def produce_json(codec: str, count: int, topic: Topic) -> Operation:
    return producer(topic, json_batch(codec, count), topic.partitions)


def one_record() -> bytes:
    return json_batch("uncompressed", 1)


def fetch_request(topic: Topic, offsets: Sequence[int], session_id: int = 0, epoch: int = NO_SESSION) -> bytes:
    partitions = [{"Partition": index, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20} for index, offset in enumerate(offsets)]
    return encode_request("Fetch", FETCH_VERSION, MaxWaitMs=0 if epoch == NEW_SESSION else 10_000, MinBytes=1, MaxBytes=50 << 20, SessionId=session_id,
                          SessionEpoch=epoch, Topics=[{"Topic": topic.name, "Partitions": partitions}])


def full_fetches(topic: Topic) -> Iterator[bytes]:
    """Returns requests for the ends of all partitions, while the first partition grows by one record for each."""
    first, *others = topic.end_offsets()
    before, after = fetch_request(topic, [int.from_bytes(PLACEHOLDER), *others]).split(PLACEHOLDER)
    return (before + offset.to_bytes(8) + after for offset in itertools.count(first))


def incremental_fetches(topic: Topic) -> Iterator[bytes]:
    """Creates a session with all partitions. Returns its requests, which name only the partition that grows."""
    offsets = topic.end_offsets()
    session_id = decode_response("Fetch", FETCH_VERSION, topic.connect().exchange(fetch_request(topic, offsets, epoch=NEW_SESSION)))["SessionId"]
    assert session_id, "the node has created no session"
    return (fetch_request(topic, [offset], session_id, epoch) for epoch, offset in enumerate(itertools.count(offsets[0]), 1))


def fetch_pattern(frame: bytes) -> Pattern:
    """Checks that a response has no error, and exactly the new record. Only the offsets of its partition may change."""
    response = decode_response("Fetch", FETCH_VERSION, frame)
    partitions = [partition for topic in response["Responses"] for partition in topic["Partitions"]]
    eq({part["ErrorCode"] for part in (response, *partitions)}, {0}, "the errors of Fetch")
    grown = [partition for partition in partitions if partition["Records"]]
    eq([partition["Records"][CRC_AT:] for partition in grown], [one_record()[CRC_AT:]], "the fetched records")
    grown[0] |= {field: ~grown[0][field] for field in ("HighWatermark", "LastStableOffset")}
    grown[0]["Records"] = bytes(0xFF ^ byte for byte in grown[0]["Records"][:8]) + grown[0]["Records"][8:]  # the base offset
    return framed(frame), mask_of(frame, encode("FetchResponse", FETCH_VERSION, response))


def wake_consumers(count: int, fetches: Callable[[Topic], Iterator[bytes]], topic: Topic) -> Operation:
    """Consumers wait at the ends of all partitions, and the first partition receives a record."""
    def operation() -> None:
        request = next(requests)
        for consumer in consumers:
            consumer.write_bytes(request)
        time.sleep(FETCH_HEAD_START_S)
        produce()
        for consumer in consumers:
            responses.check(consumer.read_frame())

    consumers, produce = [topic.connect() for _ in range(count)], producer(topic, one_record())
    requests, responses = fetches(topic), Responses(fetch_pattern)
    return operation


def repeat(connection: Connection, api: str, version: int, **fields: object) -> tuple[Message, Operation]:
    """Sends a request. Returns its response, and an operation that sends it again and requires the same response."""
    def operation() -> None:
        assert connection.exchange(request) == first, f"a response to {api} differs from the first one"

    request = encode_request(api, version, 1, connection.client_id, **fields)
    first = connection.exchange(request)
    return decode_response(api, version, first), operation


def metadata(topic: Topic) -> Operation:
    response, operation = repeat(topic.connect(), "Metadata", 8, Topics=None, AllowAutoTopicCreation=False)
    eq([partition["ErrorCode"] for one in response["Topics"] for partition in one["Partitions"]], [0] * topic.partitions, "the errors of Metadata")
    return operation


def list_offsets(topic: Topic, connection: Connection, timestamp: int, expected: list[int]) -> Operation:
    partitions = [{"PartitionIndex": index, "Timestamp": timestamp} for index in range(topic.partitions)]
    response, operation = repeat(connection, "ListOffsets", 5, ReplicaId=-1, Topics=[{"Name": topic.name, "Partitions": partitions}])
    found = {one["PartitionIndex"]: one["Offset"] for one in response["Topics"][0]["Partitions"] if not one["ErrorCode"]}
    eq(found, dict(enumerate(expected)), "the listed offsets")
    return operation


def end_offsets(topic: Topic) -> Operation:
    return list_offsets(topic, topic.connect(), LATEST, topic.end_offsets())


def offset_of_time(topic: Topic) -> Operation:
    """Searches for a random one of many compressed batches."""
    connection, searches = topic.connect(), []
    payload = json_batch("lz4", FULL_BATCH_RECORDS)[HEADER.size :]
    with topic.servers.leader.connect() as client:
        for later_s in range(1, 1 + SEARCHED_BATCHES):  # than the topic's first record
            (records,) = parse_batches(batch_of(payload, FULL_BATCH_RECORDS, attributes=list(CODECS).index("lz4"), age_s=-later_s))
            response = client.produce(topic.name, records.data)
            eq(response["ErrorCode"], 0, "the error of Produce")
            searches.append(list_offsets(topic, connection, records.max_timestamp, [response["BaseOffset"]]))
    return lambda: random.choice(searches)()


def new_connection(topic: Topic) -> Operation:
    def operation() -> None:
        with topic.servers.leader.connect() as connection:
            # A reset leaves no socket in TIME_WAIT, of which there would be more than ports.
            connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", True, 0))
            assert connection.exchange(request) == first, "a response to ApiVersions differs from the first one"

    request = encode_request("ApiVersions", 2)
    first = topic.connect().exchange(request)
    eq(decode_response("ApiVersions", 2, first)["ErrorCode"], 0, "the error of ApiVersions")
    return operation


class Everyday(NamedTuple):
    """A case. All partitions of its topic have records before it is prepared."""

    what: str
    prepare: Callable[[Topic], Operation]
    appended: int = 0  # records of one operation, in all partitions
    partitions: int = 1
    compression: str = "producer"  # of the topic
    setup: Setup = ONE_NODE
    is_optional: bool = False

    @property
    def name(self) -> str:
        return f"everyday, {self.what}"

    @property
    def marks(self) -> dict[str, Mark]:
        return {"cpu_us": Mark(0.6 if "gzip" in self.what else 0.5)}


SESSIONS = {count: Everyday(f"one of {count:,} partitions grows, with a session", partial(wake_consumers, 1, incremental_fetches), 1, count) for count in (FEW, MANY)}
SESSION_MARKS = {"cpu_us": Mark(1.5)}  # of the large session, relative to the small one


def all_cases() -> Iterator[Everyday]:
    for codec in CODECS:
        for count in [FULL_BATCH_RECORDS] if codec == "uncompressed" else [5, FULL_BATCH_RECORDS, 1000]:
            yield Everyday(f"produce {count:,} records of JSON, {codec}", partial(produce_json, codec, count), count)
    for codec in ("gzip", "lz4", "zstd"):
        uncompressed = partial(produce_json, "uncompressed", FULL_BATCH_RECORDS)
        yield Everyday(f"the broker compresses {FULL_BATCH_RECORDS} records, {codec}", uncompressed, FULL_BATCH_RECORDS, compression=codec)
    yield Everyday("the offset of a time", offset_of_time)
    yield Everyday("a new connection", new_connection)
    for count in (FEW, MANY):
        yield Everyday(f"a record wakes {count:,} consumers", partial(wake_consumers, count, full_fetches), 1)
    for count in (FEW, MANY):
        yield Everyday(f"a record for each of {count:,} partitions", partial(produce_json, "uncompressed", 1), count, count)
        yield Everyday(f"one of {count:,} partitions grows, without a session", partial(wake_consumers, 1, full_fetches), 1, count)
        yield SESSIONS[count]
        yield Everyday(f"Metadata of {count:,} partitions", metadata, partitions=count)
        yield Everyday(f"end offsets of {count:,} partitions", end_offsets, partitions=count)


EVERYDAY = list(all_cases())
