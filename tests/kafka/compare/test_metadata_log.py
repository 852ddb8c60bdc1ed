"""The metadata log after the same requests, restarts and crashes, as kafka-dump-log decodes it."""

from collections.abc import Callable
from typing import Any

import pytest
from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from tests.harness.node import Node
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.compare.comparison import Comparison
from tests.kafka.compare.decoded_log import comparable
from tests.kafka.compare.sides import Side, running, two_clusters
from tests.kafka.compare.table import Case, Table

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
SESSION_MS = 30_000  # long enough that a running broker is not fenced on a busy machine; a killed broker is accepted again after this time
CLUSTER = "4L6g3nShT-eMCtK--X86sw"


# ---------- requests
def admin(side: Side) -> AdminClient:
    return AdminClient({"bootstrap.servers": side.target[1].bootstrap, "log_level": 0})


def response(futures: dict[str, Any]) -> str:
    [future] = futures.values()
    try:
        future.result(LIMIT_S)
        return "done"
    except KafkaException as error:
        return f"{KafkaError(error.args[0].code()).name()}: {error.args[0].str()}"


def create(name: str, partitions: int = 1, replicas: int = 1, validate_only: bool = False, **options: Any) -> Case:
    def request(side: Side) -> str:
        topic = NewTopic(name, partitions, **({} if "replica_assignment" in options else {"replication_factor": replicas}), **options)
        client = admin(side)  # it must exist until the response
        return response(client.create_topics([topic], operation_timeout=LIMIT_S, request_timeout=LIMIT_S, validate_only=validate_only))

    return Case(request, name=f"create {name}")


def delete(name: str) -> Case:
    def request(side: Side) -> str:
        client = admin(side)
        return response(client.delete_topics([name], operation_timeout=LIMIT_S, request_timeout=LIMIT_S))

    return Case(request, name=f"delete {name}")


def produce(topic: str, idempotent: bool = False) -> Case:
    def request(side: Side) -> list[Any]:
        responses: list[Any] = []
        config = {"enable.idempotence": idempotent, "log_level": 0, "message.timeout.ms": LIMIT_S * 1000}
        producer = Producer({"bootstrap.servers": side.target[1].bootstrap, **config})
        producer.produce(topic, b"x", partition=0, on_delivery=lambda error, record: responses.append(error.name() if error else record.offset()))
        producer.flush(LIMIT_S)
        return responses

    return Case(request, name=f"produce to {topic}")


def restart(how: str, end: Callable[[Any], None]) -> Case:
    def restarted(side: Side) -> None:
        """Returns when the broker is unfenced, that is, when partitions have a leader."""
        node = side.target[1]
        end(node)
        node.start()
        until("there is a leader", lambda: any(partition.leader == 1 for partition in node.topics().get("plain", [])))

    return Case(restarted, name=f"restart after {how}")


def log(side: Side) -> list[str]:
    """Returns the decoded log after a clean stop."""
    side.target.stop()
    decoded = side.run(f"dump-log --cluster-metadata-decoder --files {side.target[1].metadata_log}")[0]
    found = [side.named(line) for line in comparable(decoded, side.target[1].kind == "kafka")]
    assert len(found) > 40, f"only {len(found)} records"
    return found


TABLE = Table(
    "metadata log",
    [
        create("plain"),
        create("configured", 3, config={"cleanup.policy": "compact", "retention.ms": "12345678", "max.message.bytes": "50000"}),
        create("defaults", -1, -1),
        create("placed", 2, replica_assignment=[[1], [1]]),
        create("checked", validate_only=True),
        create("plain"),
        create("bad name!"),
        create("too.wide", 1, 3),
        create("nothing", 0),
        create("pear", config={"retention.ms": "pear"}),
        create("unknown", config={"no.such.key": "1"}),
        create("with.dot"),
        create("with_dot"),
        delete("nope"),
        delete("placed"),
        produce("plain"),
        produce("first-use"),
        produce("plain", idempotent=True),
        restart("a stop", Node.stop),
        create("after-stop"),
        delete("defaults"),
        produce("plain", idempotent=True),
        restart("a kill", Node.kill),
        create("after-kill", 2),
        produce("plain", idempotent=True),
        log,
    ],
    planted="topics --create --topic pear",
)


@pytest.fixture
def nodes(server, tmp_path):
    clusters = two_clusters(tmp_path, server, num_partitions=2, broker_heartbeat_interval_ms=500, broker_session_timeout_ms=SESSION_MS)
    for cluster in clusters:
        cluster.id = CLUSTER
    with running(*clusters) as sides:
        yield Comparison(sides)


def test_same_records(nodes):
    nodes.check(TABLE)


def test_detects_another_topic(nodes):
    nodes.check_detects(TABLE)
