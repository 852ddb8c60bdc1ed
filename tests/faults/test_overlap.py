"""Requests that a client sends on one connection without waiting for responses.

The follower is paused, and stays in sync. So no request with acks=all completes until the test resumes it, whatever the speed of the machine. With
`--server kafka`, the tests show that the responses and the log are the same as those of a broker that processes one request after the other.
"""

import select
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.harness.cluster import Cluster
from tests.harness.codec import Message, encode_request, framed
from tests.harness.connection import Closed
from tests.harness.node_client import Client, produce_fields
from tests.harness.records import TRANSACTIONAL, batch
from tests.harness.waiting import LIMIT_S, until

HOUR_MS = 3_600_000
LEADER, FOLLOWER = 1, 2
CONSUMER, DEBUGGER = -1, -2  # replica ids in ListOffsets, for the high watermark and for the log end offset
CORRUPT_MESSAGE, REQUEST_TIMED_OUT, OUT_OF_ORDER_SEQUENCE_NUMBER = 2, 7, 45
MAX_PENDING, MAX_WITHOUT_IDEMPOTENCE = 32, 5  # responses of a connection

Request = tuple[str, int, Message]


class Pipeliner:
    """A connection to the leader of a new topic with one partition."""

    def __init__(self, cluster: Cluster, topic: str):
        self.topic, self.follower = topic, cluster[FOLLOWER]
        self.overlaps = cluster[LEADER].kind == "kraftig"
        self.connection, self.other = cluster[LEADER].connect(), cluster[LEADER].connect()
        assert self.other.create_topic(topic, replicas=[LEADER, FOLLOWER])["ErrorCode"] == 0
        cluster.in_sync(topic)
        until("the leader serves the partition", lambda: self.log_end() == 0)

    def pause_follower(self) -> None:
        """Returns when the signal has stopped all of its threads."""
        self.follower.pause()
        threads = Path(f"/proc/{self.follower.process.pid}/task")
        until("the follower has stopped", lambda: all("\nState:\tT" in status.read_text() for status in threads.glob("*/status")))

    def produce(self, records: bytes | None = None, version: int = 7, **fields: object) -> Request:
        return "Produce", version, produce_fields(self.topic, records or batch(b"value")) | {"TimeoutMs": LIMIT_S * 1000} | fields

    def list_offsets(self, replica_id: int = CONSUMER) -> Request:
        return "ListOffsets", 1, {"ReplicaId": replica_id, "Topics": [{"Name": self.topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": -1}]}]}

    def write(self, *requests: Request, then: bytes = b"") -> None:
        """Sends requests, and further bytes, by one write."""
        connection, frames = self.connection, []
        for api, version, fields in requests:
            connection.correlation_id += 1
            frames.append(encode_request(api, version, connection.correlation_id, **fields))
            if fields.get("Acks") != 0:
                connection.pending.append((api, version, connection.correlation_id))
        connection.write_bytes(b"".join(frames) + then)

    def read(self, count: int) -> list[tuple[int, int]]:
        """Returns the error code and the offset of the next responses. They must have the order of their requests."""
        return [error_and_offset(self.connection.read()) for _ in range(count)]

    def log_end(self) -> int:
        api, version, fields = self.list_offsets(DEBUGGER)
        return error_and_offset(self.other.send(api, version, **fields))[1]

    def await_appends(self, count: int) -> None:
        """Waits until exactly this number of records is in the log, and no response is sent. Kafka appends only the first one."""
        count = count if self.overlaps else 1
        until(f"{count} records are appended", lambda: self.log_end() >= count)
        # Further round trips give a wrong append or response the time to happen.
        assert {self.log_end() for _ in range(20)} == {count}
        assert not select.select([self.connection.socket], [], [], 0)[0], "a response precedes the commit"


def error_and_offset(response: Message) -> tuple[int, int]:
    if "Topics" in response:
        listed = response["Topics"][0]["Partitions"][0]
        return listed["ErrorCode"], listed["Offset"]
    produced = response["Responses"][0]["PartitionResponses"][0]
    return produced["ErrorCode"], produced["BaseOffset"]


def corrupt_batch() -> bytes:
    return batch(b"value").replace(b"value", b"other")


def init_producer(client: Client, transactional_id: str | None = None) -> dict[str, int]:
    """Returns the arguments of `batch` for a new producer."""
    def granted() -> Message | None:
        if transactional_id:
            client.send("FindCoordinator", 1, Key=transactional_id, KeyType=1)
        response = client.send("InitProducerId", 1, TransactionalId=transactional_id, TransactionTimeoutMs=LIMIT_S * 1000)
        return None if response["ErrorCode"] else response
    response = until("the producer has an id", granted)
    return {"producer_id": response["ProducerId"], "producer_epoch": response["ProducerEpoch"]}


@pytest.fixture(scope="module")
def cluster(server: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """The traces of all tests are replayed at the end."""
    kind = "k" if server == "kraftig" else "a"
    cluster = Cluster(tmp_path_factory.mktemp("overlap"), combined=kind, brokers=kind, traced=True, broker_session_timeout_ms=HOUR_MS,
                      replica_lag_time_max_ms=HOUR_MS, transaction_state_log_num_partitions=1)
    with cluster:
        yield cluster
    cluster.replay()


@pytest.fixture
def client(cluster: Cluster, request: pytest.FixtureRequest) -> Iterator[Pipeliner]:
    client = Pipeliner(cluster, "".join(filter(str.isalnum, request.node.name)))
    with client.connection, client.other:
        yield client
    client.follower.resume()


def test_requests_are_appended_while_earlier_ones_wait(client: Pipeliner) -> None:
    client.pause_follower()
    for count in range(1, 6):
        client.write(client.produce())
        client.await_appends(count)
    client.follower.resume()
    assert client.read(5) == [(0, offset) for offset in range(5)]


def test_each_request_of_a_group_has_its_own_result(client: Pipeliner) -> None:
    producer = init_producer(client.other)
    first, second, gap = (client.produce(batch(b"value", sequence=sequence, **producer)) for sequence in (0, 1, 5))
    client.pause_follower()
    client.write(first, client.produce(Acks=1), first, gap, client.produce(corrupt_batch()), client.produce(Acks=0), second)
    client.await_appends(4)
    client.follower.resume()
    assert client.read(6) == [(0, 0), (0, 1), (0, 0), (OUT_OF_ORDER_SEQUENCE_NUMBER, -1), (CORRUPT_MESSAGE, -1), (0, 3)]


def test_another_request_waits_for_earlier_ones_and_is_not_overtaken(client: Pipeliner) -> None:
    client.pause_follower()
    client.write(client.produce(), client.produce(), client.list_offsets(), client.produce())
    client.await_appends(2)
    client.follower.resume()
    assert client.read(4) == [(0, 0), (0, 1), (0, 2), (0, 2)]


def test_a_transaction_ends_after_its_records(client: Pipeliner) -> None:
    """With version 12, the leader adds the partition to the transaction before the first append."""
    # With one replica, the topic of the coordinator must not be placed on the follower.
    created = client.other.create_topic("__transaction_state", replicas=[LEADER])
    assert created["ErrorCode"] == 0
    producer = init_producer(client.other, "overlap")
    writes = [client.produce(batch(b"value", attributes=TRANSACTIONAL, sequence=sequence, **producer), 12, TransactionalId="overlap") for sequence in range(3)]
    end = {"TransactionalId": "overlap", "ProducerId": producer["producer_id"], "ProducerEpoch": producer["producer_epoch"], "Committed": True}
    client.pause_follower()
    client.write(*writes, ("EndTxn", 5, end))
    client.await_appends(3)
    client.follower.resume()
    assert client.read(3) == [(0, 0), (0, 1), (0, 2)]
    assert client.connection.read()["ErrorCode"] == 0
    until("the marker follows the records", lambda: client.log_end() == 4)


@pytest.mark.parametrize("cause", ["acks=0", "malformed"])
def test_a_request_closes_the_connection_after_earlier_responses(client: Pipeliner, cause: str) -> None:
    api, version, fields = client.produce(corrupt_batch(), Acks=0)
    frame = encode_request(api, version, **fields)
    closing = frame if cause == "acks=0" else framed(frame[4:-10])
    api, version, fields = client.produce(Acks=1)
    client.pause_follower()
    client.write(client.produce(), client.produce(), then=closing + encode_request(api, version, **fields))
    client.await_appends(2)
    client.follower.resume()
    assert client.read(2) == [(0, 0), (0, 1)]
    with pytest.raises(Closed):
        client.connection.read_frame()
    assert client.log_end() == 2


def test_requests_that_wait_for_a_flush_keep_their_order(client: Pipeliner) -> None:
    flushes = {"Name": "flush.messages", "ConfigOperation": 0, "Value": "1"}
    altered = client.other.send("IncrementalAlterConfigs", 1, Resources=[{"ResourceType": 2, "ResourceName": client.topic, "Configs": [flushes]}])
    assert altered["Responses"][0]["ErrorCode"] == 0
    client.write(*(client.produce(Acks=acks) for acks in (1, -1, 0, 0, 1, 1)))
    assert client.read(4) == [(0, 0), (0, 1), (0, 4), (0, 5)]


def test_a_timeout_fails_only_its_own_request(client: Pipeliner) -> None:
    client.pause_follower()
    client.write(client.produce(TimeoutMs=1), client.produce())
    assert client.read(1)[0][0] == REQUEST_TIMED_OUT
    client.follower.resume()
    assert client.read(1) == [(0, 1)]


def test_a_response_does_not_wait_for_an_incomplete_request(client: Pipeliner) -> None:
    api, version, fields = client.produce(batch(bytes(100_000)))
    frame = encode_request(api, version, **fields)
    client.pause_follower()
    client.write(client.produce(), then=frame[:1000])
    client.await_appends(1)
    client.follower.resume()
    assert client.read(1) == [(0, 0)]
    client.connection.pending.append((api, version, 1))
    client.connection.write_bytes(frame[1000:])
    assert client.read(1) == [(0, 1)]


@pytest.mark.parametrize("limit", [MAX_PENDING, MAX_WITHOUT_IDEMPOTENCE])
def test_pending_responses_are_limited(client: Pipeliner, limit: int) -> None:
    count, producer = limit + 10, init_producer(client.other)
    client.pause_follower()
    client.write(*(client.produce(batch(b"value", sequence=number, **producer) if limit == MAX_PENDING else None) for number in range(count)))
    client.await_appends(limit)
    client.follower.resume()
    assert client.read(count) == [(0, offset) for offset in range(count)]


def test_a_client_that_closes_its_sending_side_receives_its_responses(client: Pipeliner) -> None:
    if not client.overlaps:
        pytest.skip("Kafka may close such a connection before it has responded")
    client.pause_follower()
    client.write(client.produce(), client.produce())
    client.connection.socket.shutdown(socket.SHUT_WR)
    client.await_appends(2)
    client.follower.resume()
    assert client.read(2) == [(0, 0), (0, 1)]
