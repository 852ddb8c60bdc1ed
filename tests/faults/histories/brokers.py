"""Sets up the brokers of a test of histories, and reads their logs afterwards."""

from confluent_kafka.admin import NewTopic

from tests.faults.histories.anomalies import assert_none, logged_errors
from tests.faults.histories.clients import History
from tests.harness.cluster import Cluster
from tests.harness.records import CONTROL, parse_batches
from tests.harness.topic_creations import admin
from tests.harness.waiting import LIMIT_S

# For transactions on three combined nodes.
THREE_REPLICAS: dict = {
    "broker_session_timeout_ms": 3000, "broker_heartbeat_interval_ms": 300, "min_insync_replicas": 2, "default_replication_factor": 3,
    "offsets_topic_replication_factor": 3, "offsets_topic_num_partitions": 3, "transaction_state_log_replication_factor": 3,
    "transaction_state_log_min_isr": 2, "transaction_state_log_num_partitions": 3,
}  # fmt: skip
COMMIT_MARKER = b"\0\1"  # the type in the key of a control record, after the version
DISK_FULL = r"The disk of \S+ is full"


def start_with_topics(cluster: Cluster, *topics: NewTopic) -> None:
    cluster.start()
    client = admin(*cluster.brokers.values())
    for created in client.create_topics(list(topics), operation_timeout=LIMIT_S).values():
        created.result()
    cluster.in_sync(*(topic.topic for topic in topics))


def replica_log(node, topic: str, partition: int) -> dict[int, bytes]:
    """Returns the batches of a replica by offset."""
    segments = sorted((node.dirs[0] / f"{topic}-{partition}").glob("*.log"))
    return {batch.base_offset: batch.data for file in segments for batch in parse_batches(file.read_bytes())}


def record_log(history: History, partition: int, log: dict[int, bytes]) -> None:
    """Adds the batches and markers of a partition to the history."""
    for batch in parse_batches(b"".join(log.values())):
        place = {"partition": partition, "offset": batch.base_offset, "producer": batch.producer_id}
        if batch.attributes & CONTROL:
            ((_, key, _),) = batch.records()
            history.add("marker", **place, commit=key[2:] == COMMIT_MARKER)
        else:
            history.add("batch", **place, count=batch.record_count, epoch=batch.producer_epoch, sequence=batch.base_sequence)


def no_errors_are_logged(cluster: Cluster) -> None:
    for i, node in cluster.nodes.items():
        assert_none(logged_errors(i, node.output(), DISK_FULL if node.disk else "^$"))
