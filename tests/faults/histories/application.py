"""An application of Kafka Streams that writes a record NUMBER:... to the topic `totals` for each record of the topic `numbers`."""

import subprocess
import time
from collections import Counter

from confluent_kafka import ElectionType

from tests.faults.histories.clients import PARTITIONS, TOPIC, History, Reader, Writer
from tests.harness.assertions import eq, one_line
from tests.harness.cleanup import kill, kill_at_end
from tests.harness.end_offsets import end_offsets
from tests.harness.programs import KAFKA, PROGRAMS
from tests.harness.topic_creations import admin
from tests.harness.waiting import LIMIT_S, until

OUT = "totals"
READ_COMMITTED: dict = {"isolation.level": "read_committed", "enable.partition.eof": True}


class Instance:
    """A process of the application, with its own state directory."""

    def __init__(self, servers, directory, program, argument):
        self.directory, self.log = directory, directory.with_suffix(f".{time.time_ns()}.log")
        command: list = [KAFKA, "run-streams", PROGRAMS / program, servers, directory, argument]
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
    """The instances, a producer of their input, and readers of input and output. `argument` is the last one of the program."""

    def __init__(self, cluster, program, argument):
        self.program, self.argument = program, argument
        self.cluster, self.admin = cluster, admin(*cluster.nodes.values())
        self.servers = ",".join(node.bootstrap for node in cluster.nodes.values())

    def new_instance(self, name):
        return Instance(self.servers, self.cluster.base / name, self.program, self.argument)

    def start(self):
        self.instances = [self.new_instance(name) for name in ("one", "two")]
        for instance in self.instances:
            instance.await_running()
        histories = {topic: History(self.cluster.base / f"{topic}.jsonl") for topic in (TOPIC, OUT)}
        self.writer = Writer(histories[TOPIC], "writer", self.servers, 0.01).start()
        self.numbers, self.totals = (Reader(history, "reader", self.servers, topic=topic, **READ_COMMITTED).start() for topic, history in histories.items())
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
        self.instances.append(self.new_instance(instance.directory.name))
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


def each_has_one_total(numbers, totals):
    added = Counter(total.partition(":")[0] for total in totals)
    eq([*(added - Counter(numbers)).elements()], [], "numbers that were added too often")
    eq([*(Counter(numbers) - added).elements()], [], "numbers that were not added")
