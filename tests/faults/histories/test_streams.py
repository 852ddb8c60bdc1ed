"""Kafka Streams adds up numbers exactly once, while its instances and the nodes are killed.

The cluster has three combined nodes, with three replicas of every partition and min.insync.replicas=2. Two instances of Streams.java write a running total for
each number. They are killed alternately, each together with a node; both are restarted, and leaders move to that node. In the end every number must be in
the committed totals exactly once, and each total must be correct, as must the store: in the two instances, and in a new one that only has the changelog.
"""

import subprocess
import time
from collections import Counter

import pytest
from confluent_kafka import ElectionType
from confluent_kafka.admin import NewTopic

from tests.faults.histories.brokers import THREE_REPLICAS, no_errors_are_logged, start_with_topics
from tests.faults.histories.clients import PARTITIONS, TOPIC, History, Reader, Writer
from tests.harness.assertions import eq, one_line
from tests.harness.cleanup import kill, kill_at_end
from tests.harness.cluster import Cluster
from tests.harness.end_offsets import end_offsets
from tests.harness.programs import KAFKA, PROGRAMS, run
from tests.harness.topic_creations import admin
from tests.harness.waiting import LIMIT_S, until

OUT = "totals"
KILLS = 3
READ_COMMITTED: dict = {"isolation.level": "read_committed", "enable.partition.eof": True}


class Instance:
    """A process of the application, with its own state directory."""

    def __init__(self, servers, directory):
        self.directory, self.log = directory, directory.with_suffix(f".{time.time_ns()}.log")
        command = [KAFKA, "run-streams", PROGRAMS / "Streams.java", servers, directory, "exactly_once_v2"]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        kill_at_end(self.process)

    def output(self):
        output = self.log.read_text(errors="replace")
        assert self.process.poll() is None, f"an instance ended: {one_line(output)}"
        return output

    def await_running(self):
        """Waits until it has its share of the tasks, including their state."""
        until("an instance runs", lambda: "RUNNING" in self.output().splitlines(), every_s=0.1)


def stop_and_read_stores(*instances):
    """Returns the last total of each digit."""
    lines = "".join(instance.process.communicate(timeout=LIMIT_S)[0] for instance in instances).splitlines()
    return dict(line.split() for line in lines)


def records(reader):
    """Returns partition and value of the records that a reader has received so far."""
    return [(op["partition"], value) for op in reader.history.operations if op["op"] == "poll" for _, value in op["records"]]


class Application:
    """The instances, a producer of their input, and readers of input and output."""

    def __init__(self, cluster):
        self.cluster, self.admin = cluster, admin(*cluster.nodes.values())
        self.servers = ",".join(node.bootstrap for node in cluster.nodes.values())

    def start(self):
        histories = {topic: History(self.cluster.base / f"{topic}.jsonl") for topic in (TOPIC, OUT)}
        self.writer = Writer(histories[TOPIC], "writer", self.servers, 0.01).start()
        self.numbers, self.totals = (Reader(history, "reader", self.servers, topic=topic, **READ_COMMITTED).start() for topic, history in histories.items())
        self.instances = [Instance(self.servers, self.cluster.base / name) for name in ("one", "two")]
        for instance in self.instances:
            instance.await_running()
        self.await_progress()

    def await_progress(self):
        before = len(records(self.totals))

        def has_more():
            for instance in self.instances:
                instance.output()
            counts = Counter(partition for partition, _ in records(self.totals)[before:])
            return all(counts[p] >= 20 for p in PARTITIONS)
        until("all partitions have more totals", has_more, every_s=0.1)

    def kill_instance_and_node(self, i):
        instance, node = self.instances.pop(0), self.cluster[i % 3 + 1]
        kill(instance.process)
        if i % 2:
            self.await_progress()  # otherwise the other instance takes over while the node is down
        node.kill()
        self.await_progress()
        self.cluster.start(node.node_id)
        self.instances.append(Instance(self.servers, instance.directory))
        self.instances[-1].await_running()
        self.cluster.in_sync(*self.cluster[1].topics())
        moved = self.admin.elect_leaders(ElectionType.PREFERRED).result()
        assert None in moved.values(), f"no leader moves: {moved}"
        self.await_progress()

    def read_all(self, reader):
        """Returns all committed values, once all transactions have ended."""
        ends = end_offsets(self.admin, reader.topic, PARTITIONS)
        until(f"all of {reader.topic} is read", lambda: reader.following == ends)
        return [value for _, value in records(reader)]

    def finish(self):
        """Waits until processing is complete. Returns the numbers, their totals, and the content of the stores."""
        self.writer.end()
        numbers = [value.rpartition(".")[2] for value in self.read_all(self.numbers)]
        until("there is a total for each number", lambda: len(records(self.totals)) >= len(numbers))
        store = stop_and_read_stores(*self.instances)
        return numbers, self.read_all(self.totals), store


def added_once(numbers, totals, store):
    """Each number has exactly one total, which is the previous total of its digit plus the number; the store contains the latest totals."""
    latest = {}
    added = Counter(total.partition(":")[0] for total in totals)
    eq([*(added - Counter(numbers)).elements()], [], "numbers that were added too often")
    eq([*(Counter(numbers) - added).elements()], [], "numbers that were not added")
    for total in totals:
        number, digit = total.partition(":")[0], total.partition(":")[0][-1]
        eq(total, f"{number}:{int(number) + int(latest.get(digit, ':0').partition(':')[2])}", f"the total after {latest.get(digit)}")
        latest[digit] = total
    eq(store, latest, "the store")


def changes_are_found(numbers, totals, store):
    digit = next(iter(store))
    with pytest.raises(AssertionError, match="added too often"):
        added_once(numbers[1:], totals, store)
    with pytest.raises(AssertionError, match="not added"):
        added_once([*numbers, "0"], totals, store)
    with pytest.raises(AssertionError, match="the store"):
        added_once(numbers, totals, {**store, digit: f"{digit}:0"})


@pytest.mark.slow
@pytest.mark.kafka
@pytest.mark.usefixtures("replayed")
def test_streams_adds_each_number_exactly_once(server, tmp_path, step):
    run(KAFKA, "install", "applications", limit=3 * LIMIT_S)
    cluster = Cluster(tmp_path, "kkk" if server == "kraftig" else "aaa", **THREE_REPLICAS, auto_leader_rebalance_enable="false")
    assert step("start", start_with_topics, cluster, *(NewTopic(topic, len(PARTITIONS), 3) for topic in (TOPIC, OUT)))
    app = Application(cluster)
    survived = step("two instances add numbers", app.start) and all(step(f"an instance and a node die, {i + 1}", app.kill_instance_and_node, i) for i in range(KILLS))
    if survived and (result := step("all clients reach the end", app.finish)):
        if step("every number is added once", added_once, *result):
            step("changes are found", changes_are_found, *result)
        step("a new instance has the store", lambda: eq(stop_and_read_stores(Instance(app.servers, tmp_path / "three")), result[2], "the store"))
    if server == "kraftig":
        step("logs of the nodes", no_errors_are_logged, cluster)
