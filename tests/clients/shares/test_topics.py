"""Topics that change while a group reads them, and the kinds of batches in their logs."""

import time

from confluent_kafka import TopicPartition
from confluent_kafka.admin import NewPartitions

from tests.clients.shares.consumers import subscribe, values
from tests.clients.smoke.clients import Clients, numbered, produce, result
from tests.harness.records import batch
from tests.harness.shares import EARLIEST, RELEASE, Member, Queue, configure_group
from tests.harness.waiting import until


def test_added_partition_is_read_from_its_start(node, clients):
    queue = Queue(node, {"share.auto.offset.reset": "latest"})
    result(clients.admin.create_partitions([NewPartitions(queue.name, 2)]))
    clients.wait_for_leaders(queue.name, 2)
    clients.write(queue.name, numbered(3), partition=1)
    assert values(subscribe(clients, queue.name, "implicit"), 3) == numbered(3)


def test_topic_that_is_created_again_is_read_from_its_start(clients, queue):
    consumer = subscribe(clients, queue.name, "implicit")
    clients.write(queue.name, numbered(5, "old"))
    assert values(consumer, 5) == numbered(5, "old")
    clients.delete_topic(queue.name)
    clients.create_topic(name=queue.name)
    clients.write(queue.name, numbered(3, "new"))
    assert values(consumer, 3) == numbered(3, "new")


def test_deleted_records_are_not_delivered(clients, queue):
    queue.produce(10, batches=3)
    member = Member(queue)
    assert member.acquire(MaxRecords=10) == [(0, 9, 1)]
    result(clients.admin.delete_records([TopicPartition(queue.name, 0, 15)]))
    assert member.acknowledge((0, 9, RELEASE)) == 0
    assert member.acquire() == [(15, 29, 1)]


def test_group_starts_at_an_age(node):
    queue = Queue(node, {"share.auto.offset.reset": "by_duration:PT1H"})
    with node.connect() as client:
        for age_s in (7200, 1800, 0):
            assert client.produce(queue.name, batch(b"v", age_s=age_s))["ErrorCode"] == 0
    assert Member(queue).acquire() == [(1, 2, 1)]


def test_batch_above_the_limit_of_a_fetch_is_delivered(queue):
    queue.produce(2, batches=2, size=1000)
    member = Member(queue)
    assert [member.acquire(MaxBytes=100) for _ in range(2)] == [[(0, 1, 1)], [(2, 3, 1)]]


def test_gaps_of_compaction_do_not_fill_the_window(start_node):
    node = start_node(log_cleaner_backoff_ms=100)
    clients = Clients(node)
    name = clients.create_topic(config={"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
    configure_group(node, name, EARLIEST | {"share.partition.max.record.locks": 100})
    producer = clients.producer(batch_num_messages=50)
    for key in (b"a", b"b"):
        produce(producer, name, numbered(500, key.decode()), key=key)
    # The later timestamp begins a new segment. The active one is not compacted.
    produce(producer, name, [b"last"], key=b"c", timestamp=int(time.time() * 1000) + 1000)
    expected = [b"a499", b"b499", b"last"]
    until("the log is compacted", lambda: clients.values(name, 3)[:3] == expected, every_s=0.2)
    assert values(subscribe(clients, name, "implicit"), 3) == expected
