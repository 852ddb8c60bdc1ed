"""Every type of metadata record that Kafka writes: kraftig must read the log, and write all records to a snapshot.

The snapshots are compared record by record, without the changes of a restart: registrations, and epochs and directories of partitions.
"""

import json
import re
import time

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import (AclBinding, AclBindingFilter, AclOperation, AclPermissionType, AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource,
                                   NewTopic, ResourcePatternType, ResourceType, ScramCredentialInfo, ScramMechanism, UserScramCredentialDeletion,
                                   UserScramCredentialUpsertion)

from tests.harness.assertions import eq, in_time
from tests.harness.cluster import Member, new_id
from tests.harness.ports import free_ports
from tests.harness.programs import kafka_release, kafka_tool, output_when_ready
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.directories.aging import wait_all

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
# Fields of records that change when a node starts. For replicas from before directories had ids, the broker reports the directory.
CHANGES = {"leaderEpoch", "partitionEpoch", "leaderRecoveryState", "directories"}
REGISTRATIONS = {"REGISTER_BROKER_RECORD", "REGISTER_CONTROLLER_RECORD"}
KINDS = {
    "FEATURE_LEVEL_RECORD",
    "TOPIC_RECORD",
    "PARTITION_RECORD",
    "CONFIG_RECORD",
    "CLIENT_QUOTA_RECORD",
    "PRODUCER_IDS_RECORD",
    "ACCESS_CONTROL_ENTRY_RECORD",
    "USER_SCRAM_CREDENTIAL_RECORD",
    "DELEGATION_TOKEN_RECORD",
}
REMOVALS = {"REMOVE_ACCESS_CONTROL_ENTRY_RECORD", "REMOVE_USER_SCRAM_CREDENTIAL_RECORD", "REMOVE_DELEGATION_TOKEN_RECORD", "REMOVE_TOPIC_RECORD", "CLEAR_ELR_RECORD"}


@pytest.fixture
def node(tmp_path):
    """A Kafka node that is not formatted yet, and takes snapshots often."""
    return Member("kafka", tmp_path, metadata_log_max_record_bytes_between_snapshots=2000)


def records(file):
    """Returns (type, version, data) of each record of a log or a snapshot, decoded by Kafka's tool."""
    output = kafka_tool("dump-log", "--cluster-metadata-decoder", "--files", file).stdout
    assert "isvalid: false" not in output, output[-500:]
    found = (json.loads(r) for r in re.findall(r" payload: (\{.*\})$", output, re.M))
    return [(r["type"], r["version"], r["data"]) for r in found]


def next_snapshot(node):
    """Waits for a snapshot with all previous changes: no-op records are written every half second, so one is due soon."""
    status = output_when_ready(*node.command("metadata-quorum", "--bootstrap-server", node.bootstrap, "describe", "--status"))
    log_end = int(re.search(r"HighWatermark:\s+(\d+)", status)[1])
    return until(f"there is a snapshot after {log_end}", lambda: [file for (end, _), file in node.snapshots().items() if end > log_end], every_s=0.05)[-1]


def content(snapshot):
    """Returns the snapshot's records by type, each type sorted, as Kafka writes them in the order of hash tables."""
    found = {}
    for kind, version, data in records(snapshot):
        if kind in REGISTRATIONS:
            continue
        if "entity" in data:
            data["entity"].sort(key=lambda part: part["entityType"])
        found.setdefault(kind, []).append(json.dumps([version, {k: v for k, v in data.items() if k not in CHANGES}], sort_keys=True))
    # The partitions of a topic follow it.
    return [(kind, sorted(rows)) for kind, rows in found.items()]


def same(got, want):
    eq([kind for kind, _ in got], [kind for kind, _ in want], "the kinds of records and their order")
    for (kind, ours), (_, kafkas) in zip(got, want):
        missing, more = [r for r in kafkas if r not in ours], [r for r in ours if r not in kafkas]
        assert ours == kafkas, f"{kind}: missing {missing[:3]}, unexpected {more[:3]}"


def run_until_snapshot(node, kind):
    """Runs a node until it has taken a snapshot with all data. Returns its content, and the duration."""
    began = time.monotonic()
    node.kind = kind
    node.start()
    found = content(next_snapshot(node))
    node.stop()
    assert " ERROR " not in node.output() or kind == "kafka", node.output()[-600:]
    return found, time.monotonic() - began


def take_over_and_return(step, node, server, want):
    """The node under test takes a snapshot of Kafka's data. Kafka then starts from that snapshot alone, without the previous log."""
    found, ours_s = run_until_snapshot(node, server)
    step("its snapshot has the records of Kafka's", same, found, want)
    *_, latest = node.snapshots().values()
    for file in set(node.metadata_log.parent.glob("0*.*")) - {latest}:
        file.unlink()
    found, kafka_s = run_until_snapshot(node, "kafka")
    step("Kafka restores all records from that snapshot alone", same, found, want)
    step("it is in time", in_time, ours_s, kafka_s)


def write_with_library(node):
    """Sends the requests that a client library supports; they need no JVM."""
    admin = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
    wait_all(admin.create_topics([NewTopic("kept", 3, 1, config={"retention.ms": "777000"}), NewTopic("gone", 1, 1)]))
    wait_all(admin.delete_topics(["gone"]))
    # Allocates a block of producer ids.
    producer = Producer({"bootstrap.servers": node.bootstrap, "enable.idempotence": True, "log_level": 0})
    producer.produce("kept", b"x")
    eq(producer.flush(LIMIT_S), 0, "records that are not acknowledged")
    for kind, name, key, value in ((ConfigResource.Type.TOPIC, "kept", "min.insync.replicas", "1"), (ConfigResource.Type.BROKER, "1", "log.cleaner.threads", "2")):
        change = ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET)
        wait_all(admin.incremental_alter_configs([ConfigResource(kind, name, incremental_configs=[change])]))
    for mechanism in (ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512):
        wait_all(admin.alter_user_scram_credentials([UserScramCredentialUpsertion("alice", ScramCredentialInfo(mechanism, 5000), b"password")]))
    wait_all(admin.alter_user_scram_credentials([UserScramCredentialDeletion("alice", ScramMechanism.SCRAM_SHA_256)]))
    resource = (ResourceType.TOPIC, "k", ResourcePatternType.PREFIXED, "User:bob", "*")
    wait_all(admin.create_acls([AclBinding(*resource, operation, AclPermissionType.ALLOW) for operation in (AclOperation.READ, AclOperation.WRITE)]))
    wait_all(admin.delete_acls([AclBindingFilter(*resource, AclOperation.READ, AclPermissionType.ALLOW)]))


def write_with_tools(node, sasl_port):
    user = ("--entity-type", "users", "--entity-name", "alice", "--entity-type", "clients", "--entity-default")
    node.kafka("configs", "--alter", *user, "--add-config", "consumer_byte_rate=1234,request_percentage=50.5")
    node.kafka("configs", "--alter", *user, "--delete-config", "consumer_byte_rate")
    node.kafka("configs", "--alter", "--entity-type", "groups", "--entity-name", "g", "--add-config", "consumer.session.timeout.ms=50000")
    node.kafka("client-metrics", "--alter", "--name", "m", "--metrics", "org.apache.kafka.", "--interval", "60000")
    client = node.base / "client.properties"
    client.write_text(f'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN} required username="alice" password="alice-secret";\n')
    tokens = ("delegation-tokens", "--bootstrap-server", f"127.0.0.1:{sasl_port}", "--command-config", client)
    for _ in range(2):
        output = kafka_tool(*tokens, "--create", "--max-life-time-period", "-1", "--renewer-principal", "User:carol").stdout
    kafka_tool(*tokens, "--expire", "--expiry-time-period", "-1", "--hmac", re.search(r"\S{86}==", output)[0])


def test_every_kind_of_record(step, node, server):
    (sasl_port,) = free_ports(1)
    plain = dict(node.properties)
    node.configure(
        listeners=f"{plain['listeners']},SASL://127.0.0.1:{sasl_port}",
        advertised_listeners=f"{plain['advertised.listeners']},SASL://127.0.0.1:{sasl_port}",
        listener_security_protocol_map=f"{plain['listener.security.protocol.map']},SASL:SASL_PLAINTEXT",
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        super_users="User:ANONYMOUS;User:alice",
        delegation_token_secret_key="secret",
        sasl_enabled_mechanisms="PLAIN",
        listener_name_sasl_plain_sasl_jaas_config=f'{PLAIN} required user_alice="alice-secret";',
    )
    node.format()
    node.start()
    write_with_library(node)
    write_with_tools(node, sasl_port)
    want = content(next_snapshot(node))
    node.stop()
    eq(KINDS - {kind for kind, _ in want}, set(), "kinds that Kafka's snapshot lacks")
    eq(REMOVALS - {kind for kind, _, _ in records(node.metadata_log)}, set(), "kinds that Kafka's log lacks")
    node.properties = plain
    node.configure()
    take_over_and_return(step, node, server, want)


@pytest.mark.parametrize("release", ["3.5", "4.1", kafka_release()])
def test_first_controller_writes_the_bootstrap_records(node, server, release):
    """`kafka-storage format` writes them to bootstrap.checkpoint, or since 4.4 to the snapshot at offset 0. Kafka continues with the log that the node under
    test begins."""
    scram = ("--add-scram", "SCRAM-SHA-256=[name=alice,password=a]", "--add-scram", "SCRAM-SHA-512=[name=bob,password=b]")
    node.format(new_id(), "--release-version", release, *scram)
    [file] = node.dirs[0].rglob("*.checkpoint")
    want = records(file)
    assert [kind for kind, _, _ in want].count("USER_SCRAM_CREDENTIAL_RECORD") == 2, want
    node.kind = server
    node.start()
    node.stop()
    got = [r for r in records(node.metadata_log) if r[0] not in ("NO_OP_RECORD", "BEGIN_TRANSACTION_RECORD")]
    eq(got[: len(want)], want, "the first records of the log")
    found, _ = run_until_snapshot(node, "kafka")
    eq(len(dict(found)["USER_SCRAM_CREDENTIAL_RECORD"]), 2, "SCRAM credentials in Kafka's snapshot")


def test_cluster_that_kafka_upgraded(step, node, server):
    """A cluster of the oldest release that Kafka can read, upgraded level by level."""
    node.format(new_id(), "--release-version", "3.3-IV3")
    node.start()
    admin = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
    for release in sorted({"3.4", "3.6-IV1", "3.7-IV0", "3.7-IV2", "4.0-IV1", "4.2", kafka_release()}):
        wait_all(admin.create_topics([NewTopic(f"before-{release}", 2, 1)]))
        output_when_ready(*node.command("features", "--bootstrap-server", node.bootstrap, "upgrade", "--release-version", release))
    want = content(next_snapshot(node))
    node.stop()
    take_over_and_return(step, node, server, want)
