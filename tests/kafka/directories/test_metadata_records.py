#!/usr/bin/env python3
"""Every type of metadata record that Kafka 4.2 writes: kraftig must read the log, and write all records to a snapshot.

  stock makes every kind with its tools -> ours runs on it and takes a snapshot -> stock reads the snapshot and starts from it alone
  stock formats with SCRAM credentials, a release and a feature -> ours begins the cluster -> stock runs on it
  stock upgrades a cluster from the oldest release that it reads to the newest, step by step -> ours takes it over

The snapshots are compared record by record, without the changes of a restart: registrations, and epochs and directories of partitions.
"""

import json
import re
import time

from tests.harness.assertions import eq
from tests.harness.node import Checks, Node, arguments
from tests.harness.ports import free_ports
from tests.harness.programs import kafka_tool, output_when_ready
from tests.harness.waiting import LIMIT_S

from confluent_kafka import Producer
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialDeletion,
    UserScramCredentialUpsertion,
)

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


def done(futures):
    for future in futures.values():
        future.result(LIMIT_S)


def snapshots(node):
    """Returns (end, epoch, file) of each snapshot, oldest first."""
    names = ((re.fullmatch(r"(\d{20})-(\d{10})\.checkpoint", path.name), path) for path in node.metadata_log.parent.iterdir())
    return sorted((int(name[1]), int(name[2]), path) for name, path in names if name and int(name[1]))


def records(file):
    """Returns (type, version, data) of each record of a log or a snapshot, decoded by Kafka's tool."""
    said = kafka_tool("dump-log", "--cluster-metadata-decoder", "--files", file).stdout
    assert "isvalid: false" not in said, said[-500:]
    found = (json.loads(r) for r in re.findall(r" payload: (\{.*\})$", said, re.M))
    return [(r["type"], r["version"], r["data"]) for r in found]


def new_snapshot(node, ends_after=0):
    """Waits for a later snapshot: no-op records are written every half second, so one is due soon."""
    end = time.monotonic() + LIMIT_S
    while not (found := [file for last, _, file in snapshots(node) if last > ends_after]):
        assert time.monotonic() < end, f"no snapshot after {ends_after} within {LIMIT_S} s: {snapshots(node)}"
        time.sleep(0.05)
    return found[-1]


def log_end(node):
    """Returns the current end of the log; a snapshot that ends later contains all previous changes."""
    said = output_when_ready(*Node.command(node, "metadata-quorum", "--bootstrap-server", node.bootstrap, "describe", "--status"))
    return int(re.search(r"HighWatermark:\s+(\d+)", said)[1])


def said_by(snapshot):
    """Returns the snapshot's records by type, each type sorted, as Kafka writes them in the order of hash tables."""
    found, kinds = {}, []
    for kind, version, data in records(snapshot):
        if kind in REGISTRATIONS:
            continue
        if kind not in kinds:
            kinds.append(kind)
        if "entity" in data:
            data["entity"].sort(key=lambda part: part["entityType"])
        found.setdefault(kind, []).append(json.dumps([version, {k: v for k, v in data.items() if k not in CHANGES}], sort_keys=True))
    # The partitions of a topic follow it.
    return [(kind, sorted(found[kind])) for kind in kinds]


def same(got, want):
    eq([kind for kind, _ in got], [kind for kind, _ in want], "the kinds of records and their order")
    for (kind, ours), (_, stocks) in zip(got, want):
        missing, more = [r for r in stocks if r not in ours], [r for r in ours if r not in stocks]
        assert ours == stocks, f"{kind}: not there {missing[:3]}, too much {more[:3]}"


class Takeover:
    """A directory with data of Kafka."""

    def __init__(self, a, check, name, **properties):
        self.a, self.check, self.name = a, check, name
        self.node = Node("kafka", a.dir / name, metadata_log_max_record_bytes_between_snapshots=2000, **properties)

    def snapshot(self, kind):
        """Runs a node until it has taken a snapshot with all data. Returns its content."""
        self.node.kind = kind
        self.node.start()
        said = said_by(new_snapshot(self.node, log_end(self.node)))
        self.node.stop()
        assert " ERROR " not in self.node.output() or kind == "kafka", self.node.output()[-600:]
        return said

    def from_snapshot_alone(self):
        """Kafka starts from our latest snapshot, without the previous log."""
        *old, (_, _, latest) = snapshots(self.node)
        for file in [*self.node.metadata_log.parent.glob("0*.*"), *(file for _, _, file in old)]:
            if file != latest:
                file.unlink(missing_ok=True)
        return self.snapshot("kafka")

    def judge(self, want):
        server = self.a.server
        ours = self.check(f"{self.name}: {server} takes it over", self.snapshot, server)
        if ours and self.check(f"{self.name}: its snapshot says what stock's said", same, ours, want):
            again = self.check(f"{self.name}: stock starts from that snapshot alone", self.from_snapshot_alone)
            if again:
                self.check(f"{self.name}: and knows all that there was", same, again, want)
                ours, stock = (self.check.seconds[f"{self.name}: {life}"] for life in (f"{server} takes it over", "stock starts from that snapshot alone"))
                self.check.in_time(f"{self.name}: {server} in time", ours, stock)


def every_kind(a, check):
    (sasl,) = free_ports(1)
    of_ours = Takeover(a, check, "every kind")
    node = of_ours.node
    plain = dict(node.properties)
    node.configure(
        **{
            "listeners": f"{plain['listeners']},SASL://127.0.0.1:{sasl}",
            "advertised.listeners": f"{plain['advertised.listeners']},SASL://127.0.0.1:{sasl}",
            "listener.security.protocol.map": f"{plain['listener.security.protocol.map']},SASL:SASL_PLAINTEXT",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS;User:alice",
            "delegation.token.secret.key": "secret",
            "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.sasl.plain.sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice-secret";',
        }
    )
    client = node.base / "client.properties"
    client.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
        'username="alice" password="alice-secret";\n'
    )

    def fill():
        node.format()
        node.start()
        at = ("--bootstrap-server", node.bootstrap)
        admin = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
        done(admin.create_topics([NewTopic("kept", 3, 1, config={"retention.ms": "777000"}), NewTopic("gone", 1, 1)]))
        done(admin.delete_topics(["gone"]))
        # Allocates a block of producer ids.
        producer = Producer({"bootstrap.servers": node.bootstrap, "enable.idempotence": True, "log_level": 0})
        producer.produce("kept", b"x")
        eq(producer.flush(LIMIT_S), 0, "records that are not acknowledged")

        def configs(*change):
            kafka_tool("configs", *at, "--alter", *change)

        # Requests that a client library supports do not need a JVM.
        for kind, name, key, value in ((ConfigResource.Type.TOPIC, "kept", "min.insync.replicas", "1"), (ConfigResource.Type.BROKER, "1", "log.cleaner.threads", "2")):
            change = ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET)
            done(admin.incremental_alter_configs([ConfigResource(kind, name, incremental_configs=[change])]))
        for mechanism in (ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512):
            done(admin.alter_user_scram_credentials([UserScramCredentialUpsertion("alice", ScramCredentialInfo(mechanism, 5000), b"password")]))
        done(admin.alter_user_scram_credentials([UserScramCredentialDeletion("alice", ScramMechanism.SCRAM_SHA_256)]))

        def acl(binding, operation):
            return binding(ResourceType.TOPIC, "k", ResourcePatternType.PREFIXED, "User:bob", "*", operation, AclPermissionType.ALLOW)

        done(admin.create_acls([acl(AclBinding, operation) for operation in (AclOperation.READ, AclOperation.WRITE)]))
        done(admin.delete_acls([acl(AclBindingFilter, AclOperation.READ)]))

        user = ("--entity-type", "users", "--entity-name", "alice", "--entity-type", "clients", "--entity-default")
        configs(*user, "--add-config", "consumer_byte_rate=1234,request_percentage=50.5")
        configs(*user, "--delete-config", "consumer_byte_rate")
        configs("--entity-type", "groups", "--entity-name", "g", "--add-config", "consumer.session.timeout.ms=50000")
        kafka_tool("client-metrics", *at, "--alter", "--name", "m", "--metrics", "org.apache.kafka.", "--interval", "60000")
        token = ("delegation-tokens", "--bootstrap-server", f"127.0.0.1:{sasl}", "--command-config", client)
        for _ in range(2):
            said = kafka_tool(*token, "--create", "--max-life-time-period", "-1", "--renewer-principal", "User:carol").stdout
        hmac = re.search(r"(\S{86}==)", said)[1]
        kafka_tool(*token, "--expire", "--expiry-time-period", "-1", "--hmac", hmac)
        want = said_by(new_snapshot(node, log_end(node)))
        node.stop()
        eq(KINDS - {kind for kind, _ in want}, set(), "kinds that stock's snapshot lacks")
        eq(REMOVALS - {kind for kind, _, _ in records(node.metadata_log)}, set(), "kinds that stock's log lacks")
        node.properties = plain
        node.configure()
        return want

    if want := check("every kind: stock writes it", fill):
        of_ours.judge(want)


def formatted(a, check):
    """The first controller, kraftig or Kafka, writes the records of bootstrap.checkpoint, which `kafka-storage format` created."""
    for release in ("3.5", "4.1"):
        begun = Takeover(a, check, f"formatted with {release}")
        node = begun.node

        def begin(node=node, release=release):
            node.storage(
                "format",
                "-t",
                node.random_uuid(),
                "-c",
                node.file,
                "--release-version",
                release,
                "--add-scram",
                "SCRAM-SHA-256=[name=alice,password=a]",
                "--add-scram",
                "SCRAM-SHA-512=[name=bob,password=b]",
            )
            want = records(node.dirs[0] / "bootstrap.checkpoint")
            assert [kind for kind, _, _ in want].count("USER_SCRAM_CREDENTIAL_RECORD") == 2, want
            node.kind = a.server
            node.start()
            node.stop()
            got = [r for r in records(node.metadata_log) if r[0] not in ("NO_OP_RECORD", "BEGIN_TRANSACTION_RECORD")]
            eq(got[: len(want)], want, "the first records of the log")

        def goes_on(begun=begun):
            credentials = dict(begun.snapshot("kafka"))["USER_SCRAM_CREDENTIAL_RECORD"]
            eq(len(credentials), 2, "SCRAM credentials in stock's snapshot")

        if check(f"{begun.name}: {a.server} begins with all of it", begin):
            check(f"{begun.name}: stock goes on", goes_on)


def upgraded(a, check):
    """A cluster of the oldest release that 4.2 can read, upgraded level by level."""
    of_ours = Takeover(a, check, "upgraded from 3.3")
    node = of_ours.node

    def fill():
        node.storage("format", "-t", node.random_uuid(), "-c", node.file, "--release-version", "3.3-IV3")
        node.start()
        admin = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
        for release in ("3.4", "3.6-IV1", "3.7-IV0", "3.7-IV2", "4.0-IV1", "4.2"):
            done(admin.create_topics([NewTopic(f"before-{release}", 2, 1)]))
            output_when_ready(*node.command("features", "--bootstrap-server", node.bootstrap, "upgrade", "--release-version", release))
        want = said_by(new_snapshot(node, log_end(node)))
        node.stop()
        return want

    if want := check("upgraded from 3.3: stock does it", fill):
        of_ours.judge(want)


CASES = {"every-kind": every_kind, "formatted": formatted, "upgraded": upgraded}

if __name__ == "__main__":
    wanted, checks = arguments(__doc__, only={"nargs": "+", "choices": CASES, "default": [*CASES]}), Checks()
    for case in wanted.only:
        CASES[case](wanted, checks)
    checks.finish()
