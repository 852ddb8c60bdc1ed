"""Kafka's kafka-configs, with a cluster of Kafka and one of kraftig: configurations of topics, brokers, groups, client metrics subscriptions, users, clients
and hosts are described, set, deleted and rejected."""

from tests.kafka.compare.table import ASSIGNMENT_INTERVAL, Difference, Row, Table

TOPIC = "--entity-type topics --entity-name orders"
BROKER = "--entity-type brokers --entity-name 1"
BROKERS = "--entity-type brokers --entity-default"
GROUP = "--entity-type groups --entity-name readers"
METRICS = "--entity-type client-metrics --entity-name latency"
USER = "--entity-type users --entity-name alice"
CLIENT = "--entity-type clients --entity-name app"
IP = "--entity-type ips --entity-name 127.0.0.1"
ALL = "--describe --all"

COMMANDS: dict[str, list[Row]] = {
    "topics": [
        f"configs {ALL} {TOPIC}",
        f"configs --alter {TOPIC} --add-config retention.ms=777000,cleanup.policy=[compact,delete]",
        f"configs --describe {TOPIC}",
        f"configs --alter {TOPIC} --delete-config retention.ms",
        f"configs --describe {TOPIC}",
        f"configs --alter {TOPIC} --delete-config retention.ms",
        f"configs --alter {TOPIC} --add-config retention.ms=pear",
        f"configs --alter {TOPIC} --add-config no.such=1",
        f"configs --alter {TOPIC} --add-config min.compaction.lag.ms=9,max.compaction.lag.ms=8",
        f"configs --alter {TOPIC} --add-config remote.storage.enable=true",
        "configs --alter --entity-type topics --entity-name nope --add-config retention.ms=1",
        "configs --describe --entity-type topics --entity-name nope",
        "configs --describe --entity-type topics",
    ],
    "one by one": [
        "alter-configs TOPIC orders APPEND:cleanup.policy=compact",
        f"configs --describe {TOPIC}",
        "alter-configs TOPIC orders SUBTRACT:cleanup.policy=delete",
        f"configs --describe {TOPIC}",
        "alter-configs TOPIC orders APPEND:retention.ms=1",
        "alter-configs TOPIC orders validate SET:retention.ms=1",
        "alter-configs TOPIC orders validate SET:retention.ms=pear",
        "alter-configs TOPIC orders SET:retention.ms",
        "alter-configs TOPIC orders SET:retention.ms=1 SET:retention.ms=2",
        "alter-configs TOPIC orders DELETE:cleanup.policy DELETE:flush.ms",
        f"configs --describe {TOPIC}",
        "alter-configs GROUP readers APPEND:consumer.session.timeout.ms=1",
        "alter-configs CLIENT_METRICS latency APPEND:metrics=1",
        "alter-configs BROKER 1 APPEND:log.retention.ms=1",
        "alter-configs BROKER_LOGGER 1 SET:no.such.logger=INFO",
        "alter-configs BROKER_LOGGER 1 SET:root=LOUD",
        "alter-configs BROKER_LOGGER 1 DELETE:root",
        "alter-configs BROKER_LOGGER 1 APPEND:root=INFO",
        "alter-configs BROKER_LOGGER 1 validate SET:root=INFO",
    ],
    "brokers": [
        f"configs {ALL} {BROKER}",
        f"configs --alter {BROKER} --add-config log.retention.ms=700000,max.connections=500",
        f"configs --alter {BROKERS} --add-config log.retention.ms=800000,log.cleaner.backoff.ms=9000,message.max.bytes=2000000",
        f"configs --describe {BROKER}",
        f"configs --describe {BROKERS}",
        f"configs {ALL} {BROKER}",
        f"configs {ALL} {TOPIC}",
        f"configs --alter {BROKER} --delete-config log.retention.ms",
        f"configs {ALL} {TOPIC}",
        f"configs --alter {BROKER} --add-config leader.replication.throttled.rate=1000,my.plugin.key=1",
        f"configs --describe {BROKER}",
        f"configs --alter {BROKER} --add-config num.io.threads=17",
        f"configs --alter {BROKER} --add-config log.cleaner.threads=3",
        f"configs --alter {BROKER} --add-config broker.rack=a",
        f"configs --alter {BROKER} --add-config log.retention.ms=pear",
        f"configs --alter {BROKER} --add-config log.segment.bytes=1",
        f"configs --alter {BROKERS} --add-config ssl.keystore.type=JKS",
        f"configs --alter {BROKERS} --add-config listener.name.plaintext.ssl.keystore.type=JKS",
        "configs --describe --entity-type brokers --entity-name 9",
        "configs --describe --entity-type brokers",
    ],
    "controllers": [
        f"controller configs --alter {TOPIC} --add-config flush.ms=9",
        f"controller configs --describe {TOPIC}",
        f"controller configs --alter {TOPIC} --add-config flush.ms=pear",
        f"controller configs --alter {BROKERS} --add-config log.retention.ms=pear,log.roll.hours=1,log.cleaner.backoff.ms=8000",
        f"controller configs --describe {BROKERS}",
        f"configs {ALL} {BROKER}",
        f"configs {ALL} {TOPIC}",
    ],
    "groups": [
        f"configs --describe {GROUP}",
        f"configs {ALL} {GROUP}",
        f"configs --alter {GROUP} --add-config consumer.session.timeout.ms=50000",
        f"configs --describe {GROUP}",
        f"configs {ALL} {GROUP}",
        f"configs --alter {GROUP} --add-config consumer.session.timeout.ms=1",
        f"configs --alter {GROUP} --add-config consumer.heartbeat.interval.ms=99999",
        f"configs --alter {GROUP} --add-config share.isolation.level=none",
        f"configs --alter {GROUP} --add-config no.such=1",
        "configs --describe --entity-type groups",
    ],
    "client metrics": [
        f"configs --describe {METRICS}",
        f"configs --alter {METRICS} --add-config interval.ms=9000,metrics=[org.a,org.b],match=[client_id=a.*]",
        f"configs --describe {METRICS}",
        f"configs {ALL} {METRICS}",
        f"configs --alter {METRICS} --add-config interval.ms=1",
        f"configs --alter {METRICS} --add-config interval.ms=pear",
        f"configs --alter {METRICS} --add-config match=[pear=a]",
        f"configs --alter {METRICS} --add-config no.such=1",
        "list-configs CLIENT_METRICS",
        "list-configs",
        "list-configs BROKER GROUP",
        f"configs --alter {METRICS} --delete-config interval.ms,metrics,match",
        "list-configs CLIENT_METRICS",
    ],
    "quotas": [
        f"configs --alter {USER} --add-config producer_byte_rate=1024,request_percentage=12.5",
        f"configs --describe {USER}",
        f"configs --alter {CLIENT} --add-config consumer_byte_rate=2048",
        f"configs --alter {USER} --entity-type clients --entity-default --add-config controller_mutation_rate=3",
        "configs --alter --entity-type users --entity-default --add-config producer_byte_rate=1",
        f"configs --alter {IP} --add-config connection_creation_rate=9",
        "configs --describe --entity-type users",
        "configs --describe --entity-type clients",
        "configs --describe --entity-type users --entity-type clients",
        "configs --describe --entity-type ips",
        f"configs --alter {USER} --delete-config producer_byte_rate",
        f"configs --describe {USER}",
        f"configs --alter {USER} --add-config producer_byte_rate=0",
        f"configs --alter {USER} --add-config producer_byte_rate=1.5",
        f"configs --alter {IP} --add-config connection_creation_rate=1e12",
    ],
    "credentials": [
        f"configs --alter {USER} --add-config SCRAM-SHA-256=[iterations=8192,password=secret]",
        f"configs --alter {USER} --add-config SCRAM-SHA-512=[password=secret]",
        f"configs --describe {USER}",
        f"configs --alter {USER} --delete-config SCRAM-SHA-256",
        f"configs --describe {USER}",
        f"configs --alter {USER} --delete-config SCRAM-SHA-256",
        f"configs --alter {USER} --add-config SCRAM-SHA-256=[iterations=16385,password=secret]",
        "configs --describe --entity-type users --entity-name bob",
    ],
}


ALLOWED = (
    ASSIGNMENT_INTERVAL,
    Difference(
        "Kafka's tool wraps one error in another one, as if the first one were a value",
        r"Invalid value org.apache.kafka.common.config.ConfigException: (.*) for configuration Invalid dynamic configuration",
        r"\1",
    ),
    Difference("Kafka 4.4 prints a set as Java does, and kraftig like Kafka 4.2", r"\b(?:Hash)?Set\((.*?)\)", r"[\1]"),
    Difference("Kafka's text is that of a failed assertion", "requirement failed: "),
)

PLANTED = {"topics": f"configs --alter {TOPIC} --add-config flush.ms=1"}
TABLES = [Table(f"configs: {name}", commands, ALLOWED, PLANTED.get(name, "")) for name, commands in COMMANDS.items()]

# With a controller and a broker of different kinds, the broker applies its part of a request, and the controller the rest.
FORWARDED = Table(
    "configs: controller and broker of different kinds",
    [
        "alter-configs TOPIC orders SET:flush.ms=9",
        ("alter-configs TOPIC orders SET:flush.ms=pear", "Invalid value pear for configuration flush.ms: Not a number of type LONG"),
        "alter-configs BROKER 2 SET:log.cleaner.backoff.ms=9000",
        ("alter-configs BROKER 2 SET:log.cleaner.threads=3", "Log cleaner threads cannot be increased to more than double the current value 1"),
        f"configs --alter {GROUP} --add-config consumer.session.timeout.ms=50000",
        f"configs --alter {USER} --add-config producer_byte_rate=1024",
        f"configs --alter {USER} --add-config SCRAM-SHA-512=[password=secret]",
        (f"configs --describe {TOPIC}", "flush.ms=9 "),
        ("configs --describe --entity-type brokers --entity-name 2", "log.cleaner.backoff.ms=9000 "),
        (f"configs --describe {GROUP}", "consumer.session.timeout.ms=50000 "),
        (f"configs --describe {USER}", "producer_byte_rate=1024.0"),
        (f"configs --describe {USER}", "SCRAM-SHA-512=iterations=4096"),
    ],
    ALLOWED,
)
