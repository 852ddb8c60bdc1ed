"""kraftig's console producer and consumer as clients of test_histories.py. They run as processes, and
have their own topic and history. The operations are described in console_anomalies.py."""
import json
import random
import re
import signal
import subprocess
import threading
import time
from pathlib import Path
from typing import IO, Any

from confluent_kafka.admin import AdminClient

from tests.faults.histories.anomalies import FINAL
from tests.faults.histories.clients import CODECS, PARTITIONS, Client, History, Reader, wait
from tests.harness.assertions import one_line
from tests.harness.cleanup import kill_at_end
from tests.harness.end_offsets import end_offsets
from tests.harness.programs import KRAFTIG
from tests.harness.waiting import LIMIT_S

TOPIC = "lines"
KEYS = 7
PATIENT = {"delivery.timeout.ms": LIMIT_S * 500, "max.block.ms": LIMIT_S * 500, "retries": 1_000_000, "request.timeout.ms": 3000, "linger.ms": 5}
# Gives up during most faults, while the results of its requests are unknown.
IMPATIENT = {"delivery.timeout.ms": 3000, "max.block.ms": 3000, "retries": 3, "request.timeout.ms": 1000, "linger.ms": 5}


class Tool(Client):
    """Runs a tool again and again. The standard error of each run is stored beside the history."""

    def __init__(self, history: History, name: str, servers: str, seed: int, properties: dict[str, Any]):
        super().__init__(history, name, servers)
        self.servers, self.properties, self.rng = servers, properties, random.Random(f"{name} {seed}")

    def run(self) -> None:
        while not self.stopping.is_set():
            self.new_incarnation()
            self.once(f"{self.name}/{self.incarnation}", Path(self.history.file.name).with_name(f"{self.name}.{self.incarnation}.log"))

    def once(self, run: str, log: Path) -> None:
        raise NotImplementedError

    def spawn(self, log: Path, *args: str, **pipes: Any) -> subprocess.Popen:
        properties = [word for key, value in self.properties.items() for word in ("--command-property", f"{key}={value}")]
        with log.open("w") as stderr:
            process = subprocess.Popen([KRAFTIG, *args, "--bootstrap-server", self.servers, "--topic", TOPIC, *properties], stderr=stderr, text=True, **pipes)
        kill_at_end(process)
        return process


class ConsoleProducer(Tool):
    """Each run writes numbered lines for some seconds."""

    succeeded_at = 0.0  # the start of the last run with exit status 0

    def once(self, run: str, log: Path) -> None:
        begun, count = self.history.now(), 0
        flags = ["--reader-property", "parse.key=true", "--compression-codec", self.rng.choice(CODECS)]
        process = self.spawn(log, "console-producer", *flags, stdin=subprocess.PIPE)
        end = time.monotonic() + self.rng.uniform(2, 15)
        try:
            with process.stdin:
                while time.monotonic() < end and not self.stopping.wait(0.03):
                    count += 1
                    print(f"{count % KEYS}\t{run}.{count}", file=process.stdin, flush=True)
        except BrokenPipeError:
            pass  # the tool has failed, which its status must show
        status = process.wait(LIMIT_S)
        self.history.add("wrote", run=run, count=count, status=status, stderr=one_line(log.read_text()[-400:]))
        if status == 0 and count:
            self.succeeded_at = begun


class ConsoleConsumer(Tool):
    """Without a group, one run reads all partitions. A member of a group is stopped in different
    ways, and started again."""

    def __init__(self, *args: Any):
        super().__init__(*args)
        self.is_member = "group.id" in self.properties
        self.following = dict.fromkeys(PARTITIONS, 0)

    def once(self, run: str, log: Path) -> None:
        stop, end, flags = signal.SIGTERM, float("inf"), []
        if self.is_member:
            stop = self.rng.choice([signal.SIGINT, signal.SIGINT, signal.SIGTERM, signal.SIGTERM, signal.SIGKILL])
            end = time.monotonic() + self.rng.uniform(8, 40)
            flags = self.rng.choice([[], ["--max-messages", str(self.rng.randint(100, 800))]])
        process = self.spawn(log, "console-consumer", "--from-beginning", "--json", *flags, stdout=subprocess.PIPE)
        reading = threading.Thread(target=self.read, args=(run, process.stdout), daemon=True)
        reading.start()
        while process.poll() is None and time.monotonic() < end and not self.stopping.wait(0.1):
            pass
        # The last run may have just started. In a background job, it ignores SIGINT until it has a handler.
        process.send_signal(signal.SIGTERM if self.stopping.is_set() else stop)
        status = process.wait(LIMIT_S)
        reading.join()
        stderr = log.read_text()
        uncommitted = sorted({int(p) for p in re.findall(rf"{TOPIC}-(\d+) is revoked, and its offset \d+ is not committed", stderr)})
        lost_cluster = re.search(r"^(Cannot commit the offsets|No node could be reached|\S+: No (answer|response) within).*\n\Z", stderr, re.MULTILINE) is not None
        self.history.add("read", run=run, member=self.is_member, status=status, uncommitted=uncommitted, lost_cluster=lost_cluster, stderr=one_line(stderr[-400:]))

    def read(self, run: str, output: IO[str]) -> None:
        with output:
            # A killed process may leave half a line.
            for record in (json.loads(line) for line in output if line.endswith("\n")):
                p, offset = record["partition"], record["offset"]
                self.history.add("printed", run=run, partition=p, offset=offset, value=record["value"])
                self.following[p] = max(self.following[p], offset + 1)


class Consoles:
    """Two producers, a consumer without a group, and two members of a group."""

    def __init__(self, directory: Path, servers: str, seed: int):
        directory.mkdir(parents=True)
        self.history, self.servers = History(directory / "history.jsonl"), servers
        # With the guarantees, which alternate with the seeds, this gives all four combinations.
        protocol = "classic" if seed % 4 in (0, 1) else "consumer"
        reading = {"request.timeout.ms": 5000, "fetch.max.wait.ms": 200}
        member = {**reading, "group.id": "consoles", "group.protocol": protocol, "session.timeout.ms": 6000, "heartbeat.interval.ms": 500,
                  "auto.commit.interval.ms": 1000}
        self.producers = [ConsoleProducer(self.history, name, servers, seed, how) for name, how in (("patient", PATIENT), ("impatient", IMPATIENT))]
        self.reader = ConsoleConsumer(self.history, "reader", servers, seed, reading)
        self.members = [ConsoleConsumer(self.history, f"member-{i}", servers, seed, member) for i in (1, 2)]
        self.clients: list[Client] = [*self.producers, self.reader, *self.members]

    def start(self) -> None:
        for client in self.clients:
            client.start()

    def stop_writing(self) -> None:
        since = self.history.now()
        assert wait("a console producer succeeds", lambda: self.producers[0].succeeded_at > since), "no console producer succeeds after the last fault"
        for producer in self.producers:
            producer.end()

    def finish(self) -> None:
        """Waits until the consumers have printed all records. librdkafka reads them for comparison."""
        ends = end_offsets(AdminClient({"bootstrap.servers": self.servers, "log_level": 0}), TOPIC, PARTITIONS)
        final = Reader(self.history, FINAL, self.servers, topic=TOPIC).start()
        self.clients.append(final)
        for name, readers in ((FINAL, [final]), ("the console consumer", [self.reader]), ("the group of console consumers", self.members)):
            wait(f"{name} has all lines", lambda: all(max(one.following[p] for one in readers) >= end for p, end in ends.items()))
        for one in self.clients:
            one.end()
