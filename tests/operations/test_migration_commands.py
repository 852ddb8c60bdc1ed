"""`kraftig migration check` and `wait`, with nodes of kraftig. tests/kafka/mixed/test_migration.py has Kafka's."""

import json

import pytest

from tests.harness.assertions import eq, has
from tests.harness.cluster import Cluster
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, run
from tests.harness.records import batch_of, record_prefix
from tests.harness.waiting import until

STATUS = {"ready": 0, "blocked": 1, "incomplete": 3}


def check(expected, *flags):
    """Returns the findings that are not notes."""
    result = run(KRAFTIG, "migration", "check", "--json", *flags, ok=False)
    report = json.loads(result.stdout)
    eq((report["result"], result.returncode), (expected, STATUS[expected]), f"result ({report['findings']})")
    return json.dumps([finding for finding in report["findings"] if finding["kind"] != "note"])


def files(node):
    return {file: (file.stat().st_mtime_ns, file.stat().st_size) for file in node.dirs[0].rglob("*")}


@pytest.fixture
def stopped(tmp_path):
    """A node that has run."""
    node = Node("kraftig", tmp_path)
    node.format()
    node.start().stop()
    return node


def test_a_running_node_and_its_files_are_ready(node):
    with node.connect() as client:
        client.create_topic("single")
    until("the topic exists", lambda: "single" in run(KRAFTIG, "topics", "-b", node.bootstrap, "--list").stdout)
    output = run(KRAFTIG, "migration", "check", "-b", node.bootstrap, "--config", node.file).stdout
    has(output, "files of node 1", "feature levels", "settings of broker 1", "0 groups", "settings of 1 topic", "NOTE  topic single", "three voters", "Ready")
    assert "not visible to clients" not in output
    has(run(KRAFTIG, "migration", "check", "-b", node.bootstrap).stdout, "not visible to clients")


def test_every_unsupported_key_is_named(stopped):
    before = files(stopped)
    check("ready", "--config", stopped.file)
    keys = {"authorizer.class.name": "com.example.Authorizer", "create.topic.policy.class.name": "com.example.Policy",
            "remote.log.storage.system.enable": "true"}
    stopped.configure(**keys)
    has(check("blocked", "--config", stopped.file), *(f"kraftig refuses {key}={value}" for key, value in keys.items()))
    eq(files(stopped), before, "the files after the checks")


@pytest.mark.parametrize("mechanisms", ["GSSAPI", "GSSAPI,PLAIN"])
def test_kerberos_is_an_obstacle_and_secrets_are_hidden(stopped, mechanisms):
    stopped.configure(**{
        "listeners": stopped.properties["listeners"] + ",SASL://127.0.0.1:1",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": mechanisms,
        "listener.name.sasl.plain.sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required user_a="hunter2";'})
    has(check("blocked", "--config", stopped.file), "GSSAPI")
    assert "hunter2" not in run(KRAFTIG, "migration", "check", "--config", stopped.file, ok=False).stdout


def test_a_key_store_is_loaded(stopped):
    (store := stopped.base / "store.pem").write_text("no key")
    stopped.configure(listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:SSL", ssl_keystore_type="PEM", ssl_keystore_location=store)
    has(check("blocked", "--config", stopped.file), "ssl.keystore")


def test_records_of_a_later_release_are_obstacles(stopped):
    def batch(offset, record):
        return offset.to_bytes(8) + batch_of(record)[8:]
    (segment := stopped.dirs[0] / "__consumer_offsets-0" / f"{0:020}.log").parent.mkdir()
    key, value = b"\0\1\0\1g\0\1t\0\0\0\0", b"\0\x63"  # a committed offset in version 99
    record = bytes([0, 0, 0, 2 * len(key)]) + key + bytes([2 * len(value)]) + value + b"\0"
    segment.write_bytes(batch(0, bytes([2 * len(record)]) + record))
    has(check("blocked", "--config", stopped.file), "__consumer_offsets-0", "offset 0")
    with stopped.metadata_log.open("ab") as log:
        log.write(batch(1000, record_prefix(4) + bytes([1, 99, 0, 0]) + b"\0"))  # the type 99
    has(check("blocked", "--config", stopped.file), "type 99 at offset 1000")


def test_what_cannot_be_checked_does_not_pass(stopped):
    has(check("incomplete", "-b", stopped.bootstrap, "--config", stopped.file), "refuses connections")
    has(check("incomplete", "--config", stopped.base / "missing"), "Cannot read")
    stopped.configure(log_dirs=stopped.base / "elsewhere")
    has(check("incomplete", "--config", stopped.file), "is not formatted")


def wait(broker, node_id, *flags):
    return run(KRAFTIG, "migration", "wait", "-b", broker.bootstrap, "--node", node_id, *flags, ok=False)


def test_the_next_node_may_go_when_the_last_one_is_back(tmp_path):
    with Cluster(tmp_path, controllers="kkk", brokers="kk", broker_session_timeout_ms=600_000) as cluster:
        first, second = cluster.brokers.values()
        with first.connect() as client:
            client.create_topic("orders", replicas=[4, 5])
        cluster.in_sync("orders")

        def blocks(node_id, reason):
            def has_reason():
                result = wait(first, node_id, "--timeout-seconds", 4)
                eq(result.returncode, 1, f"status ({result.stdout})")
                return reason in result.stderr
            until(f"wait reports that {reason}", has_reason)

        def passes(node_id):
            cluster.spawn()
            has(wait(first, node_id).stdout, "The next may go")
            eq(sorted(second.topics()["orders"][0].in_sync), [4, 5], "the ISR")

        # The others list a frozen broker as in sync, as they do after a crash.
        second.pause()
        eq(wait(first, 5, "--timeout-seconds", 3).returncode, 1, "status with a frozen broker")
        second.resume()
        second.stop()
        blocks(4, "not all replicas of orders-0 are in sync")
        has(check("incomplete", "-b", first.bootstrap), "broker 5")
        passes(5)
        cluster.stop(3)
        blocks(3, "controller 3 does not fetch")
        passes(3)
        check("ready", "-b", first.bootstrap)
