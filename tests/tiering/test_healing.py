"""Replicas whose leader epochs or producer snapshots are damaged below their local start."""

import os
from pathlib import Path

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from tests.harness.assertions import eq
from tests.harness.cluster import Cluster, Member
from tests.harness.damage import note_tampering
from tests.harness.records import batch
from tests.harness.waiting import LIMIT_S, until
from tests.tiering.test_directory import single_node
from tests.tiering.topic import MIB, NAME, Topic, broker_keys, value_of

pytestmark = pytest.mark.usefixtures("replayed")

LAST_TIERED = -5  # of ListOffsets
GIVEN_UP = f"Cannot restore the producer snapshot of {NAME}-0"


def two_brokers(base: Path) -> Cluster:
    """Broker 2 rolls after 20 records, and broker 3 after 31."""
    (base / "store").mkdir()
    keys: dict = broker_keys(2) | {"rlmm.config.remote.log.metadata.topic.min.isr": 1, "transaction.state.log.num.partitions": 1}
    cluster = Cluster(base, controllers="k", brokers="kk", kraftig_remote_storage_url=f"file://{base}/store", **keys)
    cluster[2].configure(log_segment_bytes=MIB)
    cluster[3].configure(log_segment_bytes=3 * MIB // 2)
    return cluster


def directory(node: Member) -> Path:
    return Path(node.dirs[0]) / f"{NAME}-0"


def local_start(node: Member) -> int:
    return min(int(file.stem) for file in directory(node).glob("*.log"))


def remove_snapshots(node: Member) -> None:
    for file in directory(node).glob("*.snapshot"):
        file.unlink()


def await_first_snapshot(node: Member) -> None:
    until(f"broker {node.node_id} has rebuilt its snapshot", lambda: "It was rebuilt from tiered storage" in node.output(), every_s=0.1)
    assert (directory(node) / f"{local_start(node):020}.snapshot").exists()


def produce(topic: Topic, number: int) -> int:
    """Sends the record with this number as the only batch of its own producer. Returns its offset."""
    records = batch(value_of(number), producer_id=1000 + number, producer_epoch=0, sequence=0)

    def send() -> list[int]:
        with topic.leader().connect() as client:
            response = client.produce(NAME, records, TimeoutMs=LIMIT_S * 1000)
        return [] if response["ErrorCode"] else [response["BaseOffset"]]

    return int(until(f"record {number} is accepted", send, every_s=0.1)[0])


def write_up_to(topic: Topic, end: int) -> None:
    """One batch at a time, so that the replicas roll at known offsets."""
    for number in range(topic.count, end):
        eq(produce(topic, number), number, "offset of a new record")
    topic.count = end


def elect(cluster: Cluster, topic: Topic, leader: int) -> None:
    """Restarts the other broker."""
    other = 5 - leader
    cluster.in_sync(NAME)
    cluster.stop(other)
    eq(topic.leader().node_id, leader, "the leader")
    cluster.start(other)
    cluster.in_sync(NAME)


def test_a_wrong_epoch_of_remote_records_is_corrected(tmp_path):
    with two_brokers(tmp_path) as cluster:
        node, topic = cluster[2], Topic(cluster, "2:3", segment_bytes=None)
        write_up_to(topic, 10)
        elect(cluster, topic, 3)
        write_up_to(topic, 45)
        # No remote segment ends at that offset.
        until("broker 2 starts at offset 20", lambda: local_start(node) == 20, every_s=0.1)
        file = directory(node) / "leader-epoch-checkpoint"
        right = file.read_text()
        epoch = int(right.split()[-2])
        eq(right.splitlines()[2:], ["0 0", f"{epoch} 10"], "the epochs")
        # One offset inside of a remote segment, a start among the local records, and another epoch.
        for wrong in (f"{epoch} 11", f"{epoch} 30", f"{epoch + 2} 10"):
            cluster.stop(2)
            note_tampering(node, file)
            file.write_text(right.replace(f"{epoch} 10", wrong))
            cluster.start(2)
            until(f"the entry {wrong} is corrected", lambda: file.read_text() == right, every_s=0.1)
        assert f"The leader epochs of {NAME}-0 did not match its remote segments" in node.output()
        elect(cluster, topic, 2)
        topic.read_with_librdkafka()


@pytest.mark.long
def test_retries_of_remote_batches_are_recognized_after_all_snapshots_are_removed(tmp_path):
    with two_brokers(tmp_path) as cluster:
        topic = Topic(cluster, "2:3", segment_bytes=None)
        write_up_to(topic, 45)
        until("both have deleted their tiered segments", lambda: (local_start(cluster[2]), local_start(cluster[3])) == (40, 31), every_s=0.1)
        cluster.stop(2, 3)
        for node in cluster.brokers.values():
            remove_snapshots(node)
        cluster.start()
        for node in cluster.brokers.values():
            await_first_snapshot(node)
        # Broker 3 has the first one from a remote snapshot, the next two from remote batches, and the others from its disk.
        numbers = [0, 20, 30, 31, 44]
        for leader in (3, 2):
            elect(cluster, topic, leader)
            eq([produce(topic, number) for number in numbers], numbers, f"offsets of the retries on broker {leader}")


def test_a_transaction_that_began_in_the_store_stays_aborted_after_all_snapshots_are_removed(tmp_path):
    with two_brokers(tmp_path) as cluster:
        topic = Topic(cluster, "2:3", segment_bytes=None)
        producer = Producer({"bootstrap.servers": topic.bootstrap, "transactional.id": "aborts", "retry.backoff.ms": 10, "log_level": 0})
        producer.init_transactions(LIMIT_S)
        producer.begin_transaction()
        for number in range(45):
            producer.produce(NAME, value_of(number), partition=0)
            eq(producer.flush(LIMIT_S), 0, "unsent records")
        producer.abort_transaction(LIMIT_S)
        until("both have deleted their tiered segments", lambda: (local_start(cluster[2]), local_start(cluster[3])) == (40, 31), every_s=0.1)
        committed = produce(topic, 46)
        cluster.stop(2, 3)
        for node in cluster.brokers.values():
            remove_snapshots(node)
        cluster.start()
        for leader in (3, 2):
            elect(cluster, topic, leader)
            consumer = Consumer({"bootstrap.servers": topic.bootstrap, "group.id": "unused", "enable.auto.commit": False, "log_level": 0})
            consumer.assign([TopicPartition(NAME, 0, OFFSET_BEGINNING)])
            [first] = until("a record is read", lambda: consumer.consume(1, 0.2))
            eq((first.error(), first.offset()), (None, committed), f"the first committed record of broker {leader}")
            consumer.close()


@pytest.mark.long
def test_producers_are_restored_after_local_retention_has_deleted_a_hole(tmp_path):
    with two_brokers(tmp_path) as cluster:
        node, topic = cluster[2], Topic(cluster, "2:3", segment_bytes=None, local_bytes=100 * MIB)
        write_up_to(topic, 45)
        until("two segments are in the store", lambda: topic.offset(LAST_TIERED) == 39, every_s=0.1)
        # Without broker 3, no donor fills the hole.
        cluster.stop(2, 3)
        remove_snapshots(node)
        file = directory(node) / f"{20:020}.log"
        note_tampering(node, file)
        os.truncate(file, MIB // 2)
        cluster.start(2)
        await_first_snapshot(node)
        eq(local_start(node), 40, "the local start")
        cluster.start(3)
        elect(cluster, topic, 2)
        eq([produce(topic, number) for number in (0, 39)], [0, 39], "offsets of the retries")


def test_a_replica_keeps_its_segments_until_the_store_returns_its_producers(tmp_path):
    with single_node(tmp_path) as cluster:
        node, topic, store = cluster[1], Topic(cluster, "1"), tmp_path / "store"
        write_up_to(topic, 21)
        until("the first segment is only in the store", lambda: local_start(node) == 20, every_s=0.1)
        node.stop()
        remove_snapshots(node)
        store.rename(tmp_path / "away")
        cluster.start()
        write_up_to(topic, 41)
        (tmp_path / "away").rename(store)
        until("the next segment is only in the store", lambda: local_start(node) == 40, every_s=0.1)
        # The snapshot that was uploaded with it must have the first producer.
        node.stop()
        remove_snapshots(node)
        node.log.write_text("")
        cluster.start()
        await_first_snapshot(node)
        eq(produce(topic, 0), 0, "offset of the retry")


def test_uploads_continue_if_the_store_has_lost_the_producers(tmp_path):
    with single_node(tmp_path) as cluster:
        node, topic = cluster[1], Topic(cluster, "1")
        write_up_to(topic, 21)
        until("the first segment is only in the store", lambda: local_start(node) == 20, every_s=0.1)
        node.stop()
        remove_snapshots(node)
        [indexes] = tmp_path.glob("store/*/0/*.indexes")
        indexes.unlink()
        cluster.start()
        write_up_to(topic, 41)
        until("the next segment is only in the store", lambda: local_start(node) == 40, every_s=0.1)
        eq(node.output().count(GIVEN_UP), 1, "number of errors about the snapshot")
