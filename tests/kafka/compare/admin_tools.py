"""Calls of the tools for administrators, for test_tools.py.

`$MY` is a name for each tool, for what a call creates.
"""

import json
from dataclasses import replace

from tests.kafka.compare.table import Case, Row, case


def wrong(command: str, named: str) -> Case:
    """A call that must fail with a message that names the problem. Its text is that of kraftig: Kafka prints a stack trace or all flags."""
    return Case(command, named, own_message=True)


def unnoticed(row: Row) -> Case:
    """A failure after which Kafka's tool exits with 0, and ours with 1."""
    return replace(case(row), statuses=(0, 1))


def wrong_usage(command: str, named: str) -> Case:
    """A wrong call of `features` or `metadata-quorum`. They exit with 2, as in earlier releases of kraftig, and Kafka's with 1."""
    return replace(wrong(command, named), statuses=(1, 2))


def refused(command: str, reason: str) -> Case:
    """A call that the cluster refuses. Kafka's tool also prints the exceptions of Java to its standard error."""
    return Case(command, reason, own_stderr=True)


DOWN = "--bootstrap-server 127.0.0.1:$PORT3 --command-config $IMPATIENT"


def down(command: str) -> Case:
    """The only known broker does not run. Kafka's tool repeats its connections until a timeout, and reports only that."""
    tool, *args = command.split(" ", 1)
    command = " ".join([tool, *args, DOWN] if tool == "cluster" else [tool, DOWN, *args])
    return Case(command, "(?i)time(d ?)?out|refused|failed to find brokers|failed on brokers|not present in metadata", own_message=True)


def delete_records(topic: str, offset: int) -> str:
    wanted = {"partitions": [{"topic": topic, "partition": 0, "offset": offset}], "version": 1}
    return f"delete-records --offset-json-file '{json.dumps(wanted)}'"


TOPICS: list[Row] = [
    ("topics --list", "orders"),
    "topics --list --exclude-internal",
    "topics --list --topic 'ord.*'",
    ("topics -list --list word --topic orders", "orders"),
    ("topics --list --topic orders --bootstrap-server PLAINTEXT://$BROKER", "orders"),
    ("topics --describe", "Leader: none"),
    ("topics --describe --topic orders", "PartitionCount: 2"),
    ("topics --describe --topic 'ord.*|lost'", "lost"),
    "topics --describe --topics-with-overrides",
    ("topics --describe --unavailable-partitions", "lost"),
    "topics --describe --under-replicated-partitions",
    "topics --describe --under-min-isr-partitions",
    "topics --describe --at-min-isr-partitions",
    ("topics --create --topic $MY.sized --partitions 3 --replication-factor 2", "Created topic"),
    ("topics --describe --topic $MY.sized", "PartitionCount: 3"),
    ("topics --create --topic $MY --replica-assignment 1:2,2:1 --config retention.ms=5", "Created topic"),
    ("topics --create --topic $MY", "already exists"),
    "topics --create --topic $MY --if-not-exists",
    ("topics --describe --topic $MY", "retention.ms=5"),
    "topics --alter --topic $MY --partitions 3 --replica-assignment 1:2,2:1,1:2",
    ("topics --alter --topic $MY --partitions 2", "would not be an increase"),
    ("topics --describe --topic $MY", "PartitionCount: 3"),
    ("topics --create --topic $MY.placed --replica-assignment 2:1,1:2", "Created topic"),
    wrong("topics --create --topic $MY --replica-assignment 2:2", "duplicate|two replicas"),
    ("topics --create --topic $MY.many --replication-factor 9", "replication factor"),
    ("topics --create --topic $MY-config --config retention.ms=pear", "pear"),
    ("topics --create --topic $MY-config --config no.such=1", "no.such"),
    ("topics --create --topic 'a name'", "a name"),
    ("topics --create --topic $MY_placed", "collides"),
    "topics --delete --topic $MY",
    "topics --delete --topic $MY.placed",
    ("topics --describe --topic nope", "Topic 'nope' does not exist as expected"),
    "topics --describe --topic nope --if-exists",
    ("topics --delete --topic nope", "Topic 'nope' does not exist as expected"),
    "topics --delete --topic nope --if-exists",
    ("topics --alter --topic nope --partitions 2", "Topic 'nope' does not exist as expected"),
    wrong("topics", "--list"),
    wrong("unaddressed topics --list", "bootstrap-server"),
    wrong("topics --list --nope", "nope"),
    wrong("topics --create", "topic"),
    wrong("topics --create --topic a --partitions pear", "pear"),
    wrong("topics --describe --topic orders --topic lost", "topic"),
    wrong("topics --list --describe", "--list"),
    down("topics --list"),
]

CONFIGS: list[Row] = [
    ("configs --describe --entity-type topics --entity-name orders", "retention.ms=777000"),
    "configs --describe --entity-type topics --entity-name orders --all",
    "configs --describe --topic orders",
    "configs --describe --entity-type topics",
    ("configs --alter --entity-type topics --entity-name orders --add-config flush.ms=9,cleanup.policy=[compact,delete]", "Completed updating config"),
    refused("configs --alter --entity-type topics --entity-name orders --add-config flush.ms=pear", "Invalid value pear"),
    ("configs --alter --entity-type topics --entity-name orders --delete-config no.such", "Completed updating config"),
    "configs --describe --entity-type brokers --entity-name 1",
    "configs --describe --entity-type brokers --entity-name 1 --all",
    "configs --alter --entity-type brokers --entity-default --add-config log.cleaner.backoff.ms=9000",
    ("configs --describe --entity-type brokers --entity-default", "log.cleaner.backoff.ms=9000"),
    "configs --alter --entity-type groups --entity-name readers --add-config consumer.session.timeout.ms=50000",
    "configs --describe --entity-type groups --entity-name readers",
    "configs --alter --entity-type client-metrics --entity-name latency --add-config interval.ms=9000",
    "configs --describe --entity-type client-metrics --entity-name latency",
    "configs --alter --entity-type users --entity-name alice --add-config producer_byte_rate=1024",
    "configs --describe --entity-type users --entity-name alice",
    "configs --describe --entity-type users",
    wrong("configs --alter --entity-type topics --entity-name nope --add-config flush.ms=1", "UnknownTopic|does not host"),
    "configs --describe --entity-type topics --entity-name nope",
    wrong("configs --describe", "entity.type"),
    wrong("configs --entity-type topics", "--alter"),
    wrong("configs --describe --entity-type pears", "pears"),
    wrong("configs --alter --entity-type topics --entity-name orders", "--add-config"),
    wrong("configs --describe --entity-type topics --nope", "nope"),
    down("configs --describe --entity-type topics --entity-name orders"),
]

CONSUMER_GROUPS: list[Row] = [
    ("consumer-groups --list", "readers"),
    ("consumer-groups --list --state", "Stable"),
    "consumer-groups --list --state Empty",
    "consumer-groups --list --type",
    "consumer-groups --list --type classic",
    ("consumer-groups --describe --group readers", "Consumer group 'readers' has no active members."),
    ("consumer-groups --describe --group live", "orders"),
    "consumer-groups --describe --group live --verbose",
    "consumer-groups --describe --group live --members",
    "consumer-groups --describe --group live --members --verbose",
    "consumer-groups --describe --group live --state",
    "consumer-groups --describe --group live --state --verbose",
    "consumer-groups --describe --all-groups",
    "consumer-groups --describe --all-groups --state",
    "consumer-groups --reset-offsets --group readers --topic orders --to-earliest --dry-run",
    "consumer-groups --reset-offsets --group readers --topic orders:0 --shift-by 2 --dry-run",
    "consumer-groups --reset-offsets --group readers --topic orders --to-offset 99 --dry-run",
    "consumer-groups --reset-offsets --group readers --all-topics --to-current --dry-run",
    "consumer-groups --reset-offsets --group readers --topic orders --by-duration PT1H --dry-run",
    "consumer-groups --reset-offsets --group readers --topic orders --to-datetime 2020-01-01T00:00:00.000 --dry-run",
    "consumer-groups --reset-offsets --group readers --topic orders --to-latest --export --dry-run",
    "consumer-groups --reset-offsets --group $MY --topic orders --to-latest --execute",
    ("consumer-groups --describe --group $MY", "orders"),
    "consumer-groups --delete-offsets --group $MY --topic orders:0",
    unnoticed("consumer-groups --delete-offsets --group $MY --topic nope"),
    ("consumer-groups --delete --group $MY", "was successful"),
    unnoticed(("consumer-groups --reset-offsets --group live --topic orders --to-latest --execute", "inactive")),
    unnoticed("consumer-groups --delete --group live"),
    unnoticed(refused("consumer-groups --describe --group nope", "Group nope not found")),
    unnoticed("consumer-groups --delete --group nope"),
    unnoticed(wrong("consumer-groups --reset-offsets --group readers --topic nope --to-latest --dry-run", "does not host|does not exist")),
    wrong("consumer-groups", "--list"),
    wrong("consumer-groups --describe", "--group"),
    wrong("consumer-groups --list --nope", "nope"),
    wrong("consumer-groups --list --state pear", "pear"),
    wrong("consumer-groups --reset-offsets --group readers --to-latest", "--topic"),
    wrong("unaddressed consumer-groups --list", "bootstrap-server"),
    unnoticed(down("consumer-groups --list --timeout 2000")),
]

GET_OFFSETS: list[Row] = [
    ("get-offsets --topic orders", "orders:0:10"),
    ("get-offsets --topic orders --time max-timestamp", "orders:0:9"),
    ("get-offsets --topic orders --time earliest", "orders:0:0"),
    "get-offsets --topic orders --time -1",
    "get-offsets --topic orders --time -2",
    "get-offsets --topic orders --time 0",
    "get-offsets --topic orders --time 99999999999999",
    "get-offsets --topic orders --partitions 0",
    "get-offsets --topic-partitions orders:1",
    "get-offsets --topic-partitions 'ord.*:0-1'",
    "get-offsets --exclude-internal-topics --topic 'ord.*'",
    ("get-offsets --topic nope", "Could not match any topic-partitions"),
    ("get-offsets --topic orders --partitions 9", "Could not match any topic-partitions"),
    wrong("get-offsets --topic orders --time pear", "pear"),
    wrong("get-offsets --topic orders --nope", "nope"),
    wrong("get-offsets --topic orders --topic-partitions orders", "topic-partitions"),
    wrong("unaddressed get-offsets --topic orders", "bootstrap-server"),
    down("get-offsets --topic orders"),
]

DELETE_RECORDS: list[Row] = [
    (delete_records("old", 4), "low_watermark: 4"),
    (delete_records("old", 2), "low_watermark: 4"),
    unnoticed((delete_records("old", 11), "error")),
    (delete_records("old", -1), "low_watermark: 10"),
    unnoticed(wrong(f"{delete_records('nope', 1)} --command-config $IMPATIENT", "nope-0")),
    wrong("delete-records", "offset-json-file"),
    wrong("delete-records --offset-json-file $DIR/nope", "nope"),
    wrong("delete-records --offset-json-file '{\"pear\": 1}'", "partitions"),
    wrong("delete-records --nope", "nope"),
    unnoticed(down(delete_records("old", 1))),
]

LOG_DIRS: list[Row] = [
    ("log-dirs --describe", "orders-0"),
    "log-dirs --describe --broker-list 1",
    "log-dirs --describe --broker-list 1,2 --topic-list orders",
    "log-dirs --describe --topic-list nope",
    ("log-dirs --describe --broker-list 9 --command-config $IMPATIENT", "9"),
    wrong("log-dirs --nope", "nope"),
    wrong("log-dirs --describe --broker-list pear", "pear"),
    wrong("unaddressed log-dirs --describe", "bootstrap-server"),
    down("log-dirs --describe"),
]

BROKER_API_VERSIONS: list[Row] = [
    ("broker-api-versions", "Produce(0): "),
    wrong("broker-api-versions --nope", "nope"),
    wrong("unaddressed broker-api-versions", "bootstrap-server"),
    down("broker-api-versions"),
]

CLUSTER: list[Row] = [
    ("cluster cluster-id", "Cluster ID: "),
    ("cluster list-endpoints", "$PORT1"),
    ("cluster list-endpoints --include-fenced-brokers", "$PORT3"),
    ("controller cluster cluster-id", "Cluster ID: "),
    ("controller cluster list-endpoints", "$CONTROLLER_PORT1"),
    refused("cluster unregister --id 9", "Broker ID 9 is not currently registered"),
    ("cluster api-versions", "Produce(0): "),
    ("controller cluster api-versions", "Vote(52): "),
    refused("cluster unregister-controller --id 9", "9"),
    refused("controller cluster unregister-controller --id 1", "active"),
    wrong("cluster unregister-controller", "--id"),
    wrong("cluster", "cluster-id"),
    wrong("cluster nope", "nope"),
    wrong("cluster cluster-id --nope", "nope"),
    wrong("cluster unregister", "--id"),
    wrong("cluster unregister --id pear", "pear"),
    down("cluster cluster-id"),
]

GROUPS: list[Row] = [
    ("groups --list", "readers"),
    "groups --list --group-type classic",
    "groups --list --group-type share",
    "groups --list --protocol consumer",
    "groups --list --consumer",
    "groups --list --share",
    wrong("groups", "--list"),
    wrong("groups --list --nope", "nope"),
    wrong("groups --list --group-type pear", "group.type"),
    wrong("unaddressed groups --list", "bootstrap-server"),
    down("groups --list"),
]

ELECT = "leader-election --election-type preferred"
LEADER_ELECTION: list[Row] = [
    (f"{ELECT} --topic elect-$MY --partition 0", "Successfully completed leader election (PREFERRED)"),
    (f"{ELECT} --topic elect-$MY --partition 0", "Valid replica already elected"),
    f"{ELECT} --path-to-json-file '" + json.dumps({"partitions": [{"topic": "orders", "partition": 0}, {"topic": "orders", "partition": 1}]}) + "'",
    ("leader-election --election-type unclean --topic orders --partition 0", "Valid replica already elected"),
    refused(f"{ELECT} --topic lost --partition 0 --command-config $IMPATIENT", "lost-0"),
    refused(f"{ELECT} --topic nope --partition 0 --command-config $IMPATIENT", "nope-0"),
    wrong(f"{ELECT}", "all-topic-partitions"),
    wrong(f"{ELECT} --topic orders", "partition"),
    wrong("leader-election --election-type pear --all-topic-partitions", "pear"),
    wrong(f"{ELECT} --all-topic-partitions --nope", "nope"),
    down(f"{ELECT} --topic orders --partition 0"),
]

FEATURES: list[Row] = [
    ("features describe", "metadata.version"),
    "features describe --node-id 2",
    "controller features describe",
    "features upgrade --release-version 4.4 --dry-run",
    "features downgrade --feature transaction.version=1 --dry-run",
    ("features upgrade --feature no.such=1", "no.such"),
    ("features disable --feature metadata.version", "metadata.version"),
    wrong_usage("features", "describe|too few arguments"),
    wrong_usage("features nope", "nope"),
    wrong_usage("features describe --nope", "nope"),
    wrong_usage("unaddressed features describe", "bootstrap-server"),
    down("features describe"),
]

TOOLS = {
    "topics": TOPICS,
    "configs": CONFIGS,
    "consumer-groups": CONSUMER_GROUPS,
    "get-offsets": GET_OFFSETS,
    "delete-records": DELETE_RECORDS,
    "log-dirs": LOG_DIRS,
    "broker-api-versions": BROKER_API_VERSIONS,
    "cluster": CLUSTER,
    "groups": GROUPS,
    "leader-election": LEADER_ELECTION,
    "features": FEATURES,
}
