"""Producers of real client libraries for pauses.py. Each writes to the partitions of one topic in rotation, until the end of its `cleanup.scope`."""

import itertools
import json
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path

import confluent_kafka

from tests.harness.cleanup import defer, kill_at_end, temp_dir
from tests.harness.programs import KAFKA, KRAFTIG, ROOT

EXAMPLE = ROOT / "config" / "fast-failover"
STEADY_ACKS = 20  # for each partition


def read_example(name: str) -> dict[str, str]:
    lines = (EXAMPLE / f"{name}.properties").read_text().splitlines()
    return dict(line.split("=", 1) for line in lines if line and not line.startswith("#"))


def properties_file(properties: dict[str, str]) -> Path:
    file = temp_dir() / "producer.properties"
    file.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
    return file


def spawn(command: list, on_line: Callable[[str], None]) -> subprocess.Popen:
    """Starts a program, and passes the lines of its output to `on_line`."""
    with open(temp_dir() / "stderr", "w") as stderr:
        process = subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr, text=True)
    kill_at_end(process)

    def read() -> None:
        for line in process.stdout or ():
            # The last line of a killed process may be incomplete.
            if line.endswith("\n"):
                on_line(line[:-1])

    threading.Thread(target=read, daemon=True).start()
    return process


class Deliveries:
    """The records of one producer, and their results."""

    def __init__(self, topic: str, partitions: int, interval_ms: int):
        self.topic = topic
        self.partitions = partitions
        self.interval_ms = interval_ms  # between two records
        self.acknowledged_s: list[list[float]] = [[] for _ in range(partitions)]
        self.errors: list[str] = []

    def acknowledge(self, partition: int) -> None:
        self.acknowledged_s[partition].append(time.monotonic())

    def is_steady(self, since_s: float) -> bool:
        assert not self.errors, f"a record for {self.topic} failed: {self.errors[0]}"
        return all(len(times) >= STEADY_ACKS and times[-STEADY_ACKS] > since_s for times in self.acknowledged_s)

    def longest_pause_s(self, since_s: float) -> float:
        """Returns the longest time between two acknowledgements of a partition that ended after `since_s`."""
        return max(after - before for times in self.acknowledged_s for before, after in itertools.pairwise(times[:]) if after > since_s)


class Librdkafka:
    name = f"librdkafka {confluent_kafka.libversion()[0]}"
    example = "librdkafka"

    def start(self, properties: dict[str, str], deliveries: Deliveries) -> None:
        producer = confluent_kafka.Producer({**properties, "log_level": 0})
        is_over = threading.Event()

        def on_delivery(error: object, message: confluent_kafka.Message) -> None:
            if error:
                deliveries.errors.append(str(error))
            else:
                deliveries.acknowledge(message.partition() or 0)

        def write() -> None:
            for partition in itertools.cycle(range(deliveries.partitions)):
                producer.produce(deliveries.topic, b"x", partition=partition, on_delivery=on_delivery)
                producer.poll(0)
                if is_over.wait(deliveries.interval_ms / 1000):
                    producer.purge()
                    return

        thread = threading.Thread(target=write, daemon=True)
        thread.start()
        defer(thread.join)
        defer(is_over.set)


class Java:
    name = "Java"
    example = "producer"

    def __init__(self) -> None:
        self.deliveries: dict[str, Deliveries] = {}
        self.jvm = spawn([KAFKA, "run", Path(__file__).with_name("Producers.java")], self.on_line)

    def on_line(self, line: str) -> None:
        topic, _, result = line.partition(" ")
        if deliveries := self.deliveries.get(topic):
            if result.isdigit():
                deliveries.acknowledge(int(result))
            else:
                deliveries.errors.append(result)

    def start(self, properties: dict[str, str], deliveries: Deliveries) -> None:
        self.deliveries[deliveries.topic] = deliveries
        print(properties_file(properties), deliveries.topic, deliveries.partitions, deliveries.interval_ms, file=self.jvm.stdin, flush=True)
        defer(lambda: print(file=self.jvm.stdin, flush=True))


class Kraftig:
    name = "kraftig"
    example = "producer"

    def start(self, properties: dict[str, str], deliveries: Deliveries) -> None:
        def on_line(line: str) -> None:
            event = json.loads(line)
            if event["name"] == "producer_send_success":
                deliveries.acknowledge(event["partition"])
            elif event["name"] == "producer_send_error":
                deliveries.errors.append(event["message"])

        # Unlike the library, the tool has no retries by default.
        file = properties_file(properties | {"retries": str(2**31 - 1), "partitioner.class": "org.apache.kafka.clients.producer.RoundRobinPartitioner"})
        flags = ["--bootstrap-server", properties["bootstrap.servers"], "--topic", deliveries.topic, "--throughput", 1000 // deliveries.interval_ms]
        spawn([KRAFTIG, "verifiable-producer", *flags, "--command-config", file], on_line)


Library = Librdkafka | Java | Kraftig
LIBRARIES: dict[str, type[Library]] = {"librdkafka": Librdkafka, "java": Java, "kraftig": Kraftig}
