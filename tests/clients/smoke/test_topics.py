"""Metadata, topics and their configurations."""

import pytest
from confluent_kafka import KafkaError
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic

from tests.clients.smoke.clients import TIMEOUT_S, error_of, numbered, result, unique_name


def test_cluster_metadata(clients):
    metadata = clients.admin.list_topics(timeout=TIMEOUT_S)
    assert metadata.cluster_id and metadata.controller_id in metadata.brokers


def test_create_topic(clients):
    clients.create_topic(3)


def test_create_topic_errors(clients, topic):
    for new, code in [(NewTopic(topic, 1, 1), KafkaError.TOPIC_ALREADY_EXISTS), (NewTopic("bad name!", 1, 1), KafkaError.TOPIC_EXCEPTION),
                      (NewTopic(unique_name(), 1, 99), KafkaError.INVALID_REPLICATION_FACTOR)]:
        assert error_of(result, clients.admin.create_topics([new])).code() == code


def test_validate_only_creates_no_topic(clients):
    result(clients.admin.create_topics([NewTopic("validated", 1, 1)], validate_only=True))
    assert "validated" not in clients.topics()


def test_delete_topic(clients):
    clients.delete_topic(clients.create_topic(2))


def test_delete_unknown_topic(clients):
    assert error_of(clients.delete_topic, "unknown").code() == KafkaError.UNKNOWN_TOPIC_OR_PART


def test_recreated_topic_is_empty(clients, topic):
    clients.write(topic, numbered(5))
    clients.delete_topic(topic)
    clients.create_topic(name=topic)
    assert clients.watermarks(topic) == (0, 0)


def test_create_partitions(clients, topic):
    result(clients.admin.create_partitions([NewPartitions(topic, 4)], operation_timeout=TIMEOUT_S))
    clients.wait_for_leaders(topic, 4)
    clients.write(topic, numbered(3), partition=3)
    assert clients.values(topic, 3, partition=3) == numbered(3)


def configs(clients, name, kind="topic"):
    return result(clients.admin.describe_configs([ConfigResource(kind, name)]))


def alter_retention(clients, topic, operation, value):
    entry = ConfigEntry("retention.ms", value, incremental_operation=operation)
    result(clients.admin.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=[entry])]))


def test_describe_topic_configs(clients):
    described = configs(clients, clients.create_topic(config={"retention.ms": "12345678"}))
    assert described["retention.ms"].value == "12345678" and not described["retention.ms"].is_default
    assert {"cleanup.policy", "max.message.bytes", "segment.bytes", "min.insync.replicas", "retention.bytes"} <= set(described)


def test_describe_broker_configs(node, clients):
    assert configs(clients, str(node.node_id), "broker")


@pytest.mark.filterwarnings("ignore:alter_configs has been deprecated")
def test_legacy_alter_configs(clients, topic):
    result(clients.admin.alter_configs([ConfigResource("topic", topic, set_config={"retention.ms": "777000"})]))
    assert configs(clients, topic)["retention.ms"].value == "777000"


def test_incremental_alter_configs(clients):
    topic = clients.create_topic(config={"segment.bytes": "2000000"})
    for operation, value in [(AlterConfigOpType.SET, "888000"), (AlterConfigOpType.DELETE, None)]:
        alter_retention(clients, topic, operation, value)
        described = configs(clients, topic)
        assert (described["retention.ms"].value == "888000") == (operation == AlterConfigOpType.SET)
        assert described["segment.bytes"].value == "2000000"


def test_invalid_config_value_is_rejected(clients, topic):
    assert error_of(alter_retention, clients, topic, AlterConfigOpType.SET, "pear").code() == KafkaError.INVALID_CONFIG
