"""Replicas stay equal through compaction and DeleteRecords, also if one is away meanwhile.

Each test checks that the others have really removed what the absent replica lacks. Then that replica returns and leads, and a consumer reads from it.
"""

import re
from contextlib import suppress

import pytest
from confluent_kafka import OFFSET_BEGINNING, KafkaError, Producer, TopicPartition

from tests.faults.consumers import consumer
from tests.harness.assertions import eq
from tests.harness.cluster import Cluster
from tests.harness.codec import Message, varint
from tests.harness.node_client import fetch_fields, produce_fields
from tests.harness.records import batch_of, parse_batches
from tests.harness.waiting import LIMIT_S, until

TOPIC = "t"
CONTROLLER = 9
TOPIC_RESOURCE, BROKER_RESOURCE = 2, 4
NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT, NOT_ENOUGH_REPLICAS = 6, 7, 19
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "1", "delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0"}
COPIES_AGAIN = f"Copying {TOPIC}-0 again"


def keyed(key: bytes, value: bytes | None) -> bytes:
    """Returns a batch of one record."""
    stored_value = varint(-1) if value is None else varint(len(value)) + value
    record = b"\0\0\0" + varint(len(key)) + key + stored_value + b"\0"
    return batch_of(varint(len(record)) + record)


class Replicas(Cluster):
    """Brokers from 1 on that all have the only partition of a topic. Broker 1 leads it at first."""

    def __init__(self, base, config, count=3, **properties):
        properties |= {"min_insync_replicas": 2, "log_cleaner_backoff_ms": 20, "auto_leader_rebalance_enable": "false"}
        super().__init__(base, "", "k", "k" * count, ids=[CONTROLLER, *range(1, count + 1)], broker_heartbeat_interval_ms=300, **properties)
        self.start()
        assignments = [{"PartitionIndex": 0, "BrokerIds": list(self.brokers)}]
        configs = [{"Name": name, "Value": value} for name, value in config.items()]
        topic = {"Name": TOPIC, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": assignments, "Configs": configs}
        eq(self.send(1, "CreateTopics", 7, Topics=[topic])["Topics"][0]["ErrorCode"], 0, "the error of creating the topic")
        self.in_sync(TOPIC)

    def send(self, broker: int, api: str, version: int, **fields: object) -> Message:
        with self[broker].connect() as client:
            return client.send(api, version, **fields)

    def leads(self, broker: int) -> bool:
        return self[broker].alive() and [partition.leader for partition in self[broker].topics().get(TOPIC, [])] == [broker]

    def partition_leader(self) -> int:
        return until("the partition has a leader", lambda: next(filter(self.leads, self.brokers), None))

    def await_isr(self, *ids: int) -> None:
        until(f"the ISR is {ids}", lambda: set(self[self.partition_leader()].topics()[TOPIC][0].in_sync) == set(ids))

    def elect(self, broker: int) -> None:
        """Makes a broker the leader, as soon as it is in sync."""
        partition = {"PartitionIndex": 0, "Replicas": sorted(self.brokers, key=lambda i: i != broker)}
        self.send(broker, "AlterPartitionReassignments", 0, Topics=[{"Name": TOPIC, "Partitions": [partition]}])

        def is_elected() -> bool:
            self.send(broker, "ElectLeaders", 2, TopicPartitions=[{"Topic": TOPIC, "Partitions": [0]}])
            return self.leads(broker)
        until(f"broker {broker} leads", is_elected, every_s=0.05)

    def configure_on(self, broker: int, resource: tuple[int, str], key: str, value: str) -> None:
        """Sets a key, and waits until a broker has applied it."""
        named = {"ResourceType": resource[0], "ResourceName": resource[1]}
        response = self.send(broker, "IncrementalAlterConfigs", 1, Resources=[{**named, "Configs": [{"Name": key, "Value": value}]}])
        eq(response["Responses"][0]["ErrorCode"], 0, f"the error of setting {key}")

        def values() -> list[str]:
            described = self.send(broker, "DescribeConfigs", 4, Resources=[{**named, "ConfigurationKeys": [key]}])
            return [config["Value"] for config in described["Results"][0]["Configs"]]
        until(f"broker {broker} has {key}", lambda: values() == [value])

    def write(self, key: bytes, value: bytes | None, acks: int = -1) -> int:
        """Appends a record in a batch of its own, and returns its offset."""
        def response() -> Message | None:
            fields = produce_fields(TOPIC, keyed(key, value)) | {"Acks": acks, "TimeoutMs": LIMIT_S * 1000}
            found = self.send(self.partition_leader(), "Produce", 7, **fields)["Responses"][0]["PartitionResponses"][0]
            return None if found["ErrorCode"] in (NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS) else found
        written = until("the leader accepts a record", response)
        eq(written["ErrorCode"], 0, "the error of a write")
        return int(written["BaseOffset"])

    def fetch(self, broker: int, offset: int) -> Message:
        return self.send(broker, "Fetch", 11, ReplicaId=-1, **fetch_fields(TOPIC, offset))["Responses"][0]["Partitions"][0]

    def compact_until(self, what: str, is_done) -> None:
        """Appends records, because only new ones start a compaction."""
        def has_compacted() -> bool:
            self.write(b"filler", b"")
            return bool(is_done())
        until(what, has_compacted)

    def purged_end(self, broker: int) -> int:
        with suppress(FileNotFoundError):
            return int(re.findall(r"^end: (\d+)$", (self[broker].dirs[0] / f"{TOPIC}-0" / "kraftig-purged").read_text(), re.M)[0])
        return 0

    def purge_after(self, offset: int, *brokers: int) -> None:
        """Returns when these brokers have removed a tombstone or marker at this offset or after it."""
        self.compact_until(f"brokers {brokers} have purged offset {offset}", lambda: all(self.purged_end(i) > offset for i in brokers))

    def values_from(self, broker: int) -> dict[bytes, bytes]:
        """Elects a broker, and returns the last value of each key for a consumer with read_committed, except for those of the helpers."""
        self.elect(broker)
        self.write(b"last", b"")
        values: dict[bytes, bytes | None] = {}
        config = {"isolation.level": "read_committed", "check.crcs": True, "enable.partition.eof": True}
        with consumer(self[broker].bootstrap, "reader", **config) as reader:
            reader.assign([TopicPartition(TOPIC, 0, OFFSET_BEGINNING)])
            while b"last" not in values:
                record = reader.poll(LIMIT_S)
                assert record is not None, f"an open transaction hides the records after {values}"
                if error := record.error():
                    eq(error.code(), KafkaError._PARTITION_EOF, "the error of the consumer")
                else:
                    values[record.key()] = record.value()
        return {key: value for key, value in values.items() if value is not None and key not in (b"filler", b"last")}


@pytest.mark.parametrize("absent", [1, 3], ids=["former leader", "follower"])
def test_a_deleted_key_stays_deleted(tmp_path, replayed, absent):
    """A broker that is down holds no purge back, even if it has fetched from this leader."""
    cluster = Replicas(tmp_path, COMPACTED)
    cluster.write(b"kept", b"value")
    cluster.write(b"account", b"open")
    cluster.in_sync(TOPIC)
    cluster.kill(absent)
    others = [i for i in cluster.brokers if i != absent]
    cluster.purge_after(cluster.write(b"account", None), *others)
    cluster.start(absent)
    eq(cluster.values_from(absent), {b"kept": b"value"}, "the values")
    eq(cluster[absent].output().count(COPIES_AGAIN), 1, "lines about the copy")
    assert "although it was committed" not in cluster[absent].output()


@pytest.mark.parametrize("continues", [True, False], ids=["the producer commits next", "the producer expires"])
def test_an_aborted_transaction_stays_aborted(tmp_path, replayed, continues):
    """Without its marker, the next one of the producer would commit the transaction, or it would stay open."""
    cluster = Replicas(tmp_path, COMPACTED, transaction_state_log_num_partitions=1, transaction_state_log_replication_factor=3,
                       log_retention_check_interval_ms=50, log_initial_task_delay_ms=0)
    # The first batch of a leader epoch stays, and with it the marker of its transaction.
    cluster.write(b"kept", b"value")
    servers = f"{cluster[1].bootstrap},{cluster[2].bootstrap}"
    producer = Producer({"bootstrap.servers": servers, "transactional.id": "writer", "transaction.timeout.ms": LIMIT_S * 1000, "log_level": 0})
    producer.init_transactions(LIMIT_S)
    producer.begin_transaction()
    producer.produce(TOPIC, b"aborted", b"first", 0)
    eq(producer.flush(LIMIT_S), 0, "records without a response")
    cluster.in_sync(TOPIC, "__transaction_state")
    cluster.stop(3)
    producer.abort_transaction(LIMIT_S)
    expected = {b"kept": b"value"}
    if continues:
        producer.begin_transaction()
        producer.produce(TOPIC, b"committed", b"second", 0)
        producer.commit_transaction(LIMIT_S)
        expected[b"second"] = b"committed"
    else:
        for i in (1, 2):
            cluster.configure_on(i, (BROKER_RESOURCE, str(i)), "producer.id.expiration.ms", "1")
    cluster.purge_after(2, 1, 2)
    cluster.start(3)
    eq(cluster.values_from(3), expected, "the values")
    assert COPIES_AGAIN in cluster[3].output()


def test_a_new_replica_finds_a_divergence_in_an_epoch_without_records(tmp_path, replayed):
    cluster = Replicas(tmp_path, COMPACTED, count=4)
    cluster.stop(4, 3)
    cluster.write(b"key", b"committed")
    cluster.await_isr(1, 2)
    cluster.stop(2)
    diverged = cluster.write(b"key", b"never committed", acks=1)
    cluster.kill(1)
    cluster.start(2, 3)
    cluster.await_isr(2, 3)
    eq(cluster.write(b"filler", b""), diverged, "the first offset of the next epoch")
    last = cluster.write(b"filler", b"")
    cluster.elect(3)

    def has_only_the_header() -> bool:
        # A consumer does not get the header.
        try:
            segments = [file.read_bytes() for file in sorted((cluster[3].dirs[0] / f"{TOPIC}-0").glob("*.log"))]
        except FileNotFoundError:  # a segment is being replaced
            return False
        found = [(batch.base_offset, batch.record_count) for data in segments for batch in parse_batches(data) if batch.base_offset >= diverged]
        return len(found) > 1 and found[0] == (diverged, 0) and found[1][0] > last
    cluster.compact_until("the records of the epoch are removed", has_only_the_header)
    cluster.start(4)
    cluster.elect(4)
    cluster.start(1)
    eq(cluster.values_from(1), {b"key": b"committed"}, "the values")


def test_a_copy_starts_again_under_another_leader(tmp_path, replayed):
    """The first leader holds its purges back for the copy. The next one has made them as a follower."""
    cluster = Replicas(tmp_path, COMPACTED)
    cluster.stop(3)
    # For broker 1 it has just been in sync, and would not be throttled.
    cluster.elect(2)
    cluster.configure_on(2, (BROKER_RESOURCE, "2"), "leader.replication.throttled.rate", "1")
    cluster.write(b"account", b"open")
    # Broker 3 will receive one of these batches in 10 s.
    expected = {b"key %d" % number: b"value" for number in range(LIMIT_S // 5)}
    for key, value in expected.items():
        cluster.write(key, value)
    cluster.purge_after(cluster.write(b"other", None), 2)
    cluster.configure_on(2, (TOPIC_RESOURCE, TOPIC), "leader.replication.throttled.replicas", "*")
    cluster[3].configure(replica_fetch_max_bytes=1)
    cluster.start(2, 3)
    first_segment = cluster[3].dirs[0] / f"{TOPIC}-0" / f"{0:020}.log"
    until("broker 3 has the account", lambda: first_segment.exists() and b"account" in first_segment.read_bytes())
    eq(cluster.purged_end(3), cluster.purged_end(2), "the purges that the copy has inherited")

    tombstone = cluster.write(b"account", None)
    cluster.purge_after(tombstone, 1)
    assert cluster.purged_end(2) <= tombstone
    assert COPIES_AGAIN not in cluster[3].output()
    cluster.elect(1)
    eq(cluster.values_from(3), expected, "the values")
    assert COPIES_AGAIN in cluster[3].output()


def test_deleted_records_stay_deleted(tmp_path, replayed):
    cluster = Replicas(tmp_path, {})
    for number in range(10):
        cluster.write(b"%d" % number, b"value")

    def delete(timeout_ms: int) -> tuple[int, int]:
        topics = [{"Name": TOPIC, "Partitions": [{"PartitionIndex": 0, "Offset": 6}]}]
        deleted = cluster.send(1, "DeleteRecords", 2, Topics=topics, TimeoutMs=timeout_ms)["Topics"][0]["Partitions"][0]
        return deleted["ErrorCode"], deleted["LowWatermark"]
    until("all records are committed", lambda: cluster.fetch(1, 0)["HighWatermark"] == 10)
    cluster.stop(3)
    cluster.await_isr(1, 2)
    cluster.stop(2)
    cluster.await_isr(1)
    eq(delete(100), (REQUEST_TIMED_OUT, -1), "the response while a replica that is down can be elected")
    eq(cluster.fetch(1, 6)["LogStartOffset"], 6, "the leader's log start offset")

    cluster.start(2)
    eq(delete(LIMIT_S * 1000), (0, 6), "the response once the replica that is down cannot be elected")
    cluster.stop(1)
    cluster.start(3)
    cluster.await_isr(2, 3)
    assert f"{TOPIC} 0 6\n" in (cluster[3].dirs[0] / "log-start-offset-checkpoint").read_text()
    eq(sorted(cluster.values_from(3)), [b"6", b"7", b"8", b"9"], "the keys")
