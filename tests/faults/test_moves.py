"""kill -9 while a replica moves between log directories under a producer: the move resumes, and no acknowledged record is lost."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from tests.faults.consumers import read_partition
from tests.harness.assertions import eq
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, run
from tests.harness.topic_creations import admin
from tests.harness.waiting import LIMIT_S, until


def produce(node, acknowledged, done):
    def on_delivery(error, record):
        if error is None:
            acknowledged[record.offset()] = record.value()
    producer = Producer({"bootstrap.servers": node.bootstrap, "enable.idempotence": True, "reconnect.backoff.max.ms": 200, "log_level": 0})
    number = 0
    while not done.wait(0.002):
        if len(producer) < 50:
            producer.produce("t", b"%0200d" % number, partition=0, on_delivery=on_delivery)
            number += 1
        producer.poll(0)
    eq(producer.flush(LIMIT_S), 0, "records without a response")


@pytest.mark.usefixtures("replayed")
def test_a_move_survives_kill(tmp_path):
    node = Node("kraftig", tmp_path / "node", dirs=("a", "b"), broker_heartbeat_interval_ms=200, broker_session_timeout_ms=2000)
    node.format()
    client = admin(node.start())
    client.create_topics([NewTopic("t", 1, 1)])["t"].result(LIMIT_S)
    acknowledged, done, plan = {}, threading.Event(), tmp_path / "plan.json"

    def reassign(*args):
        return run(KRAFTIG, "reassign-partitions", "--bootstrap-server", node.bootstrap, "--reassignment-json-file", plan, *args).stdout

    def more_records():
        before = len(acknowledged)
        until("records are acknowledged", lambda: len(acknowledged) > before + 100)

    def completes(directory):
        until("the move completes", lambda: "completed successfully" in reassign("--verify"))
        eq([d for d in node.dirs if (d / "t-0").exists()], [directory], "directories with the replica")
        more_records()

    with ThreadPoolExecutor() as threads:
        producer = threads.submit(produce, node, acknowledged, done)
        try:
            more_records()
            source, target = sorted(node.dirs, key=lambda d: not (d / "t-0").exists())
            plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1], "log_dirs": [str(target)]}]}))
            output = reassign("--execute", "--replica-alter-log-dirs-throttle", 100)
            rollback = next(line for line in output.splitlines() if line.startswith("{"))
            node.kill()
            node.start()
            more_records()
            reassign("--execute", "--additional", "--replica-alter-log-dirs-throttle", 10**9)
            completes(target)

            plan.write_text(rollback)
            reassign("--execute")
            node.kill()
            node.start()
            completes(source)
        finally:
            done.set()
    producer.result()
    values = read_partition(node.bootstrap, "t", 0)
    eq([offset for offset, value in acknowledged.items() if values[offset:offset + 1] != [value]], [], "offsets of lost records")
    eq(len(set(values)), len(values), "distinct records")
    node.stop()
