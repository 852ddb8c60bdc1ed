"""A node under test, kraftig or Apache Kafka, with the same functions to format, start, stop and kill it."""

import os
import re
import signal
import subprocess
import time
from pathlib import Path

from tests.harness import traces
from tests.harness.assertions import eq, one_line
from tests.harness.cleanup import defer, kill
from tests.harness.node_client import Client
from tests.harness.ports import free_ports
from tests.harness.programs import KAFKA, KRAFTIG, run
from tests.harness.waiting import LIMIT_S

STOPPED_BY_SIGTERM = 143  # 128 + 15, the exit status of a JVM that was stopped by SIGTERM
# A stopping Kafka controller closes its log before the thread that reads committed records has finished. If that thread still reads, it ends the
# process with status 1. A controller that has just started has many records to read.
STOPPED_WHILE_READING = r"Unhandled fault in MetadataLoader#handleCommit.*\s*java.io.UncheckedIOException: Failed to read records into memory"


class Node:
    """A node, by default both broker and controller. `kind` is "kraftig" or "kafka"; both get the same server.properties."""

    program = KRAFTIG  # the binary, if the kind is "kraftig"
    traced = False  # whether it writes traces, also outside of `traces.replayed`
    release: str | None = None  # the `--release-version` to format with; the defaults of kraftig and Kafka differ
    disks = 1  # number of disks so far

    def __init__(self, kind, base, node_id=1, dirs=("data",), ports=None, roles="broker,controller", host="127.0.0.1", **properties):
        self.kind = kind
        self.base = Path(base)
        self.base.mkdir(parents=True, exist_ok=True)
        self.node_id = node_id
        self.host = host
        self.port, self.controller_port = ports or free_ports(2)
        self.bootstrap = f"{host}:{self.port}"
        listeners = {"broker": f"PLAINTEXT://{self.bootstrap}", "controller": f"CONTROLLER://{host}:{self.controller_port}"}
        self.dirs = [self.base / d for d in dirs]
        self.file = self.base / "server.properties"
        self.log = self.base / "node.log"
        self.process = None
        self.env = {}  # additional environment variables of the process
        defer(lambda: kill(self.process))
        self.properties = {
            "process.roles": roles,
            "node.id": node_id,
            "listeners": ",".join(listeners[role] for role in roles.split(",")),
            "advertised.listeners": listeners["broker"] if "broker" in roles else None,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"{node_id}@{host}:{self.controller_port}",
            "log.dirs": ",".join(map(str, self.dirs)),
            "offsets.topic.replication.factor": 1,
            "offsets.topic.num.partitions": 4,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1,
            "group.initial.rebalance.delay.ms": 0,
            # Time that a broker waits for controllers to start.
            "initial.broker.registration.timeout.ms": LIMIT_S * 1000,
        }
        self.configure(**properties)

    def configure(self, **properties):
        """Sets keys (`_` stands for `.` in a key without dots), removes those with the value None, and writes the file."""
        self.properties.update({k if "." in k else k.replace("_", "."): v for k, v in properties.items()})
        self.properties = {k: v for k, v in self.properties.items() if v is not None}
        self.file.write_text("".join(f"{k}={v}\n" for k, v in self.properties.items()))

    def command(self, *args):
        if self.kind == "kafka":
            args = ("server-start", *args[2:]) if args[:2] == ("server", "start") else args
            return [str(a) for a in (KAFKA, *args)]
        return [str(a) for a in (self.program, *args)]

    def storage(self, *args, **kw):
        return run(*self.command("storage", *args), **kw)

    def random_uuid(self):
        return self.storage("random-uuid").stdout.strip()

    def format(self, cluster_id=None, *args):
        """Formats the log directories with a given or a new cluster id. Returns the id."""
        cluster_id = cluster_id or self.random_uuid()
        if self.release and not {"-r", "--release-version"} & set(args):
            args = (*args, "--release-version", self.release)
        self.storage("format", "-t", cluster_id, "-c", self.file, *args)
        return cluster_id

    def spawn(self, *args):
        """Starts the process without waiting until it is ready."""
        env = os.environ | self.env
        if self.kind == "kafka":
            env.setdefault("KAFKA_HEAP_OPTS", "-Xmx512M")
        if (traces.record(self) or self.traced) and self.kind == "kraftig":
            args = (*args, "--trace-dir", self.base / f"trace-{self.disks}")
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.command("server", "start", self.file, *args), stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env)
        return self

    def start(self, *args):
        """Starts the node and waits until a Metadata response contains a broker."""
        self.spawn(*args)
        end = time.monotonic() + LIMIT_S
        while not self.names_a_broker():
            if self.process.poll() is not None:
                raise AssertionError(f"{self.kind} ended with {self.process.returncode} at its start: {one_line(self.output())}")
            if time.monotonic() > end:
                raise AssertionError(f"{self.kind} is not ready after {LIMIT_S} s: {one_line(self.output())}")
            time.sleep(0.01)
        return self

    def connect(self, port=None, limit_s=LIMIT_S):
        """Connects to one of the node's ports, by default that for clients."""
        return Client(port or self.port, self.host, limit_s)

    def names_a_broker(self):
        """Returns whether the node responds to Metadata with at least one broker."""
        try:
            with self.connect(limit_s=5) as connection:
                return bool(connection.send("Metadata", 1, Topics=[])["Brokers"])
        except OSError:
            return False

    def refused(self, *args):
        """Starts a node that must fail to start. Returns (status, output)."""
        before = len(self.output())
        self.spawn(*args)
        try:
            status = self.process.wait(LIMIT_S)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError(f"{self.kind} started where it must refuse: {one_line(self.output()[before:])}") from None
        return status, self.output()[before:]

    def terminate(self):
        """Sends SIGTERM, once the process has installed its handler: before that, the signal would end it immediately."""
        status, end = Path(f"/proc/{self.process.pid}/status"), time.monotonic() + LIMIT_S
        while self.alive() and not int(re.search(r"^SigCgt:\s+(\w+)", status.read_text(), re.M)[1], 16) >> (signal.SIGTERM - 1) & 1:
            assert time.monotonic() < end, f"{self.kind} does not catch SIGTERM: {one_line(self.output())}"
            time.sleep(0.01)
        self.process.send_signal(signal.SIGTERM)

    def stop(self):
        """Sends SIGTERM; the node must exit by itself, as Kafka does."""
        before = len(self.output())
        self.terminate()
        try:
            status = self.process.wait(LIMIT_S)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError(f"{self.kind} did not stop within {LIMIT_S} s of SIGTERM: {one_line(self.output())}") from None
        if self.kind == "kafka" and status == 1 and re.search(STOPPED_WHILE_READING, self.output()[before:]):
            return
        eq(status, STOPPED_BY_SIGTERM, f"{self.kind}: status after SIGTERM ({one_line(self.output(), 200)})")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def traces(self, of: str = "quorum") -> list[Path]:
        """The trace files, one for each disk that the node ran on; `of` the quorum, the controller or the partitions."""
        return [file for i in range(self.disks) if (file := self.base / f"trace-{i + 1}" / f"{of}.jsonl").exists()]

    def output(self):
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    def meta_properties(self, directory=None):
        """Returns a directory's meta.properties as a dictionary."""
        text = ((directory or self.dirs[0]) / "meta.properties").read_text()
        return dict(re.findall(r"^([^#=\s]+)=(.*)$", text, re.M))

    @property
    def metadata_log(self):
        return Path(self.properties.get("metadata.log.dir", self.dirs[0])) / "__cluster_metadata-0" / "00000000000000000000.log"
