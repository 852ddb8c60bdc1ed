"""Formats, starts and stops nodes with any configuration: kraftig or Apache Kafka."""

import base64
import os
import subprocess
import time
import uuid

from tests.harness import node
from tests.harness.assertions import one_line
from tests.harness.ports import free_ports
from tests.harness.programs import KAFKA, KRAFTIG
from tests.harness.waiting import LIMIT_S


class NotStarted(Exception):
    """A node cannot be formatted, has ended, or does not respond."""


class Nodes:
    """The nodes of one cluster id, with their files in one directory."""

    def __init__(self, is_stock, directory, messages):
        self.is_stock, self.dir, self.messages, self.running = is_stock, directory, messages, {}
        # A '-' at the beginning would be an option.
        self.cluster = base64.urlsafe_b64encode(b"sec" + uuid.uuid4().bytes[3:]).decode().rstrip("=")

    def ports(self, names):
        return dict(zip(names, free_ports(len(names))))

    def path(self, name):
        return os.path.join(self.dir, name)

    def write(self, name, properties):
        """Writes the configuration of a node. Returns the path of the file."""
        path = self.path(name + ".properties")
        with open(path, "w") as f:
            for key, value in properties.items():
                text = str(value).replace("\\", "\\\\").replace("\n", "\\n")
                f.write(f"{key}={text}\n")
        return path

    def format(self, name, properties, *more):
        command = [KAFKA if self.is_stock else KRAFTIG, "storage", "format", "-t", self.cluster, "-c", self.write(name, properties), *more]
        return subprocess.run(command, capture_output=True, text=True, env={**os.environ, "KAFKA_OPTS": ""}, check=False)

    def start(self, name, options=""):
        """Starts a formatted node. `options` are those of a JVM, as in KAFKA_OPTS."""
        command = [str(KAFKA), "server-start"] if self.is_stock else [str(KRAFTIG), "server", "start"]
        with open(self.path(name + ".log"), "ab") as log:
            environment = {**os.environ, "KAFKA_OPTS": options, "KAFKA_LOG_LEVEL": "INFO"}
            process = subprocess.Popen([*command, self.path(name + ".properties")], stdout=log, stderr=log, env=environment)
        node.kill_at_end(process)
        self.running[name] = process
        return process

    def log(self, name):
        with open(self.path(name + ".log"), errors="replace") as log:
            return log.read()

    def run(self, name, properties, *more, options=""):
        """Formats and starts a node."""
        done = self.format(name, properties, *more)
        if done.returncode:
            raise NotStarted(f"{name} cannot be formatted: {one_line(done.stdout + done.stderr, 1000)}")
        return self.start(name, options)

    def wait(self, name, ready):
        """Waits until `ready` no longer fails, and returns its result."""
        end = time.monotonic() + LIMIT_S
        while True:
            try:
                return ready()
            except Exception as error:
                status = self.running[name].poll()
                if status is not None or time.monotonic() > end:
                    state = "is not ready" if status is None else f"has ended with status {status}"
                    raise NotStarted(f"{name} {state} ({type(error).__name__} {error}): {one_line(self.log(name), 1000)}") from error
                time.sleep(0.1)

    def stop(self, *names):
        """Stops these nodes, or all. The last one stops first: brokers need the controller for a controlled shutdown."""
        for name in reversed(names or list(self.running)):
            process = self.running.pop(name)
            if process.poll() is None:
                process.terminate()
            process.wait(LIMIT_S)
