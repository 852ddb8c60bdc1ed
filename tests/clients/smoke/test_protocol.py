"""Requests that client libraries do not send."""

import struct
from contextlib import suppress

import pytest

from tests.clients.smoke.clients import TIMEOUT_S
from tests.harness.codec import decode_response, encode, framed
from tests.harness.connection import Connection, send
from tests.harness.node_client import produce_fields
from tests.harness.records import CRC_START, batch

CORRUPT_MESSAGE, UNSUPPORTED_VERSION, OUT_OF_ORDER_SEQUENCE_NUMBER, DUPLICATE_SEQUENCE_NUMBER, INVALID_RECORD = 2, 35, 45, 46, 87


def produce(node, topic, records):
    """Returns the error code and the base offset."""
    response = send(node.port, "Produce", 3, **produce_fields(topic, records))
    (partition,) = response["Responses"][0]["PartitionResponses"]
    return partition["ErrorCode"], partition["BaseOffset"]


def init_producer_id(node, version):
    response = send(node.port, "InitProducerId", version, TransactionalId=None, TransactionTimeoutMs=60_000)
    assert (response["ErrorCode"], response["ProducerEpoch"]) == (0, 0) and response["ProducerId"] >= 0
    return response["ProducerId"]


def test_api_versions(node):
    """The response to an unsupported version has version 0."""
    response = send(node.port, "ApiVersions", 0)
    assert response["ErrorCode"] == 0
    assert {0, 1, 2, 3, 10, 18, 19, 20, 22} <= {api["ApiKey"] for api in response["ApiKeys"]}
    with Connection(node.port) as connection:
        frame = connection.exchange(framed(encode("RequestHeader", 2, {"RequestApiKey": 18, "RequestApiVersion": 99, "CorrelationId": 77, "ClientId": "test"})))
    assert decode_response("ApiVersions", 0, frame, 77)["ErrorCode"] == UNSUPPORTED_VERSION


def test_init_producer_id_of_older_clients(node):
    assert init_producer_id(node, 0) != init_producer_id(node, 1)


def test_duplicate_batch_is_stored_once(node, clients, topic):
    producer = {"producer_id": init_producer_id(node, 3), "producer_epoch": 0}
    assert produce(node, topic, batch(b"a", b"b", sequence=0, **producer)) == (0, 0)
    assert produce(node, topic, batch(b"a", b"b", sequence=0, **producer)) in ((0, 0), (DUPLICATE_SEQUENCE_NUMBER, -1))
    assert produce(node, topic, batch(b"c", sequence=2, **producer)) == (0, 2)
    assert produce(node, topic, batch(b"z", sequence=9, **producer))[0] == OUT_OF_ORDER_SEQUENCE_NUMBER
    assert clients.values(topic, 3, extra_s=1) == [b"a", b"b", b"c"]


def test_batch_with_a_wrong_checksum_is_rejected(node, topic):
    corrupt = bytearray(batch(b"x"))
    corrupt[CRC_START - 1] ^= 1
    assert produce(node, topic, bytes(corrupt))[0] in (CORRUPT_MESSAGE, INVALID_RECORD)


GARBAGE = {
    "HTTP": b"GET / HTTP/1.1\r\n\r\n",
    "negative size": struct.pack(">i", -5) + b"x" * 20,
    "largest size": struct.pack(">i", 2**31 - 1) + b"x",
    "truncated header": framed(struct.pack(">hhi", 3, 9999, 1)),
    "unknown API": framed(struct.pack(">hhih", 999, 0, 1, -1)),
    "empty frame": framed(b""),
}


@pytest.mark.parametrize("name", GARBAGE)
def test_garbage_does_not_affect_the_broker(node, clients, name):
    with Connection(node.port) as connection, suppress(OSError):
        connection.socket.settimeout(0.5)
        connection.exchange(GARBAGE[name])
    assert clients.admin.list_topics(timeout=TIMEOUT_S).brokers
