#!/usr/bin/env python3
"""Bad input and load on a kraftig node, while another client continues to work.

    limits.py [--only PATTERN] [--break HOW] [--breaks] [--keep]

Each case sends malformed, false or very many requests to a node that this script starts on loopback; it connects to nothing else. Meanwhile a
client produces records and asks for metadata, and its latency is measured. Afterwards the node must still run, lead in the same epoch, and create
a topic; its memory must have stayed below LIMIT_MIB, and no request of the client may have failed or taken longer than LIMIT_MS. The last lines are
a table for docs/limits.md.

--break makes a case fail, to show that it can: `memory` removes the node's limit of memory, `stall` stops the process for a while, `end` kills it,
`depose` restarts it, which starts another epoch. --breaks runs each of them and requires that the right case fails.
"""
import argparse
import os
import re
import resource
import signal
import socket
import struct
import subprocess
import sys
import threading
import time

from tests.harness import wire
from tests.faults.limits.cases import CASES
from tests.faults.limits.clients import MeasuringClient
from tests.harness.assertions import one_line
from tests.harness.cleanup import temp_dir
from tests.harness.node import Checks, Node
from tests.harness.programs import KRAFTIG
from tests.harness.waiting import LIMIT_S

LIMIT_MS = 5000  # detects a client that is shut out; no measure of speed
TRIES = 3  # on a busy machine the client may be slow by chance; if the node shuts it out, every try fails
LIMIT_MIB = 640  # twice the limit for requests and responses, as freed memory is not returned at once, and room for 10,000 connections
BREAKS = {"memory": "partial_requests", "stall": "old_epochs", "end": "sizes", "depose": "other_log"}


class LimitedNode(Node):
    """A node that may open `descriptors` files, if that is set."""

    descriptors = None

    def command(self, *args):
        limit = ["prlimit", f"--nofile={self.descriptors}:{self.descriptors}"] if self.descriptors and args[:2] == ("server", "start") else []
        return limit + super().command(*args)


class Suite:
    """A node that this script started, and what the cases found."""

    def __init__(self, directory, broken=None):
        self.directory, self.broken, self.nodes = directory, broken, 0
        self.node = self.client = self.own_listener = None
        self.rows, self.wrong, self.notes = {}, [], []

    # ---------- the node
    @property
    def ports(self):
        """The ports of the node for clients and for controllers. There are none once it has ended."""
        if not self.node.alive():
            raise ConnectionError("the node has ended")
        return self.node.port, self.node.controller_port

    @property
    def broker(self):
        return self.ports[0]

    @property
    def controller(self):
        return self.ports[1]

    def fresh(self, descriptors=None):
        self.end()
        self.nodes += 1
        properties = {"auto.create.topics.enable": "false", "socket.listen.backlog.size": 4096}
        if self.broken == "memory":
            properties["queued.max.request.bytes"] = 1 << 40
        # The address that false leaders give. A node that believed them would connect to it, so it stays open for as long as the node runs.
        self.own_listener = socket.create_server((wire.LOOPBACK, 0))
        self.node = LimitedNode("kraftig", self.directory / f"node-{self.nodes}", **properties)
        self.node.descriptors = descriptors
        self.node.format()
        self.node.start()
        for name, partitions in (("good", 1), ("big", 1), ("wide", 100)):
            self.create(name, partitions)
        self.fill("good", 0)
        self.leader, self.epoch = wire.leadership(self.controller)
        self.client = MeasuringClient(self.broker, "good")
        self.topics = 0

    def end(self):
        if self.client:
            self.client.end()
        if self.node and self.node.alive():
            self.node.kill()
        if self.own_listener:
            self.own_listener.close()
        self.client = self.node = self.own_listener = None

    def create(self, name, partitions=1):
        answer = wire.ask(self.broker, wire.create_topic(name, partitions), LIMIT_S)
        error = struct.unpack_from(">h", answer, 4 + 4 + 4 + 2 + len(name))[0]
        if error not in (0, 36):
            raise AssertionError(f"creating topic {name}: error {error}")

    def fill(self, topic, megabytes):
        """Produces records of 900 kB, or one byte. Repeats them until they are accepted, as a topic may have no leader just after its creation."""
        frame = wire.produce(topic, wire.plain_batch(bytes(900_000 if megabytes else 1)))
        end = time.monotonic() + LIMIT_S
        with wire.connect(self.broker, LIMIT_S) as s:
            for _ in range(max(megabytes, 1)):
                while True:
                    s.sendall(frame)
                    if struct.unpack_from(">h", wire.receive(s), 4 + 4 + 2 + len(topic) + 4 + 4)[0] == 0:
                        break
                    if time.monotonic() > end:
                        raise AssertionError(f"{topic} accepts no records")

    def memory(self, what="VmRSS"):
        """In MiB."""
        status = open(f"/proc/{self.node.process.pid}/status").read()
        return int(re.search(rf"^{what}:\s+(\d+)", status, re.M)[1]) / 1024

    # ---------- what the cases use
    def ask(self, port, frame, limit=60):
        """The answer; None if the node closed the connection, did not answer in time, or has ended."""
        if not self.node.alive():
            return None
        try:
            return wire.ask(port, frame, limit)
        except (ConnectionError, TimeoutError):
            return None

    def want(self, what, got, *wanted):
        """Checks an answer; several may be right."""
        if got not in wanted:
            self.wrong.append(f"{what}: {got}, not {' or '.join(map(str, wanted))}")

    def note(self, text):
        self.notes.append(text)

    def count(self, groups):
        counted = [group.result() for group in groups]
        made, closed, answers = (sum(c[k] for c in counted) for k in ("connections", "closed", "answers"))
        self.note(f"{made:,} connections, {closed:,} closed by the node" + (f", {answers:,} answers" if answers else ""))

    def served(self, port):
        answer = wire.ask(port, wire.api_versions())
        count = struct.unpack_from(">i", answer, 6)[0]
        return [struct.unpack_from(">hhh", answer, 10 + 6 * i) for i in range(count)]

    # ---------- one case
    def run(self, name, case, seconds=1, descriptors=None):
        """Runs a case. Returns the row for the table, the errors of the node, and those of the measuring client."""
        if self.node is None or not self.node.alive() or self.node.descriptors != descriptors:
            self.fresh(descriptors)
        self.wrong, self.notes = [], []
        self.client.mark()
        before = self.memory()
        with open(f"/proc/{self.node.process.pid}/clear_refs", "w") as f:
            f.write("5")  # resets VmHWM
        began = time.monotonic()
        breaking = threading.Thread(target=self.break_it)
        if BREAKS.get(self.broken) == name:
            breaking.start()
        try:
            case(self)
        except (OSError, struct.error) as e:
            self.wrong.append(f"{type(e).__name__}: {one_line(str(e))}")
        time.sleep(max(0.0, began + seconds - time.monotonic()))
        if breaking.ident:
            breaking.join()
        outcome = self.outcome()
        latencies, errors = self.client.mark()
        alive = self.node.alive()
        peak, after = (self.memory("VmHWM"), self.memory()) if alive else (None, None)
        if alive and outcome == "serves":
            try:
                self.topics += 1
                self.create(f"after-{self.nodes}-{self.topics}")
            except (OSError, AssertionError, TypeError) as e:
                outcome = f"creates no topic: {one_line(str(e), 60)}"
        latencies.sort()
        at = lambda share: latencies[min(int(len(latencies) * share), len(latencies) - 1)] if latencies else float("nan")
        row = {"outcome": outcome, "before": before, "peak": peak, "after": after, "p50": at(0.5), "p99": at(0.99), "max": at(1),
               "operations": len(latencies), "errors": len(errors), "notes": list(self.notes)}
        self.rows[name] = row
        wrong = list(self.wrong)
        if outcome != "serves":
            wrong.insert(0, outcome)
        slow = []
        if errors:
            slow.append(f"{len(errors)} of the client's {len(latencies)} requests failed: {one_line(errors[0], 80)}")
        if not latencies or row["max"] > LIMIT_MS:
            slow.append(f"the client waited {row['max']:.0f} ms")
        if peak and peak > LIMIT_MIB:
            wrong.append(f"{peak:.0f} MiB")
        if outcome != "serves":
            self.end()
        return row, wrong, slow

    def outcome(self):
        """The word `serves` if the node runs and leads as before, otherwise what has changed."""
        if not self.node.alive():
            return f"ended ({self.node.process.returncode})"
        began = time.monotonic()
        seen = None
        while time.monotonic() < began + 60:
            if not self.node.alive():
                return f"ended ({self.node.process.returncode})"
            try:
                seen = wire.leadership(self.controller)
                if seen == (self.leader, self.epoch):
                    return "serves"
                if seen[0] == self.leader:
                    return f"deposed; leads again in epoch {seen[1]}"
            except (OSError, TypeError, struct.error) as e:
                seen = (type(e).__name__, None)
            time.sleep(0.1)
        return f"no longer leads: leader {seen[0]}, epoch {seen[1]}"

    def break_it(self):
        """Does what --break asks for, while the case runs."""
        pid = self.node.process.pid
        if self.broken == "stall":
            os.kill(pid, signal.SIGSTOP)
            time.sleep(LIMIT_MS / 1000 + 1)
            os.kill(pid, signal.SIGCONT)
        elif self.broken == "end":
            self.node.kill()
        elif self.broken == "depose":
            self.node.kill()
            self.node.start()


def mib(value):
    return "–" if value is None else f"{value:.0f}"


def described(row):
    memory = " → ".join(mib(row[k]) for k in ("before", "peak", "after"))
    latency = f"p50 {row['p50']:.2f}, p99 {row['p99']:.2f}, max {row['max']:.1f} ms of {row['operations']}, {row['errors']} failed"
    return "; ".join([row["outcome"], f"memory {memory} MiB", f"client {latency}", *row["notes"]])


def idle(suite):
    """The measuring client alone."""


def table(rows, cases):
    print("\n| load | node | peak memory, MiB | latency of the client: p50 / p99 / max, ms | failed |\n|---|---|---:|---:|---:|")
    for name, what in cases:
        if row := rows.get(name):
            latency = f"{row['p50']:.2f} / {row['p99']:.1f} / {row['max']:.0f}"
            print(f"| {what} | {row['outcome']} | {mib(row['peak'])} | {latency} | {row['errors']} of {row['operations']} |")
    print(flush=True)


def breaks(check):
    """Runs each --break in a process of its own, on the case that must fail."""
    for how, name in BREAKS.items():
        def fails(how=how, name=name):
            r = subprocess.run([sys.executable, __file__, "--break", how, "--only", f"^{name}$"], text=True, capture_output=True, timeout=600, check=False)
            found = re.findall(r"^FAILED (\w+)", r.stdout, re.M)
            if r.returncode != 1 or found != [name]:
                raise AssertionError(f"status {r.returncode}, failed: {found}: {one_line(r.stdout + r.stderr)}")
            print("as provoked:", one_line(next(line for line in r.stdout.splitlines() if line.startswith("FAILED"))[len("FAILED "):], 200))
        check(f"--break {how} fails {name}", fails)


def arguments():
    """Those of node.py without --server: this script tests kraftig only."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", metavar="PATTERN", help="run the cases whose names match")
    parser.add_argument("--break", dest="broken", choices=BREAKS, help="make a case fail")
    parser.add_argument("--breaks", action="store_true", help="show that each --break makes its case fail")
    parser.add_argument("--keep", action="store_true", help="leave the temporary directory behind and print its name")
    a = parser.parse_args()
    if not KRAFTIG.is_file():
        sys.exit(f"{KRAFTIG} is not there: build it with `cargo build --release -p kraftig`, or name it in KRAFTIG")
    return a


def main():
    a = arguments()
    check = Checks()
    if a.breaks:
        breaks(check)
        check.finish()
    directory = temp_dir(a.keep)
    if a.keep:
        print(f"keeping {directory}", flush=True)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    cases = [("idle", "none", idle, {"seconds": 3})] + [c for c in CASES if re.search(a.only, c[0])]
    suite = Suite(directory, a.broken)
    for name, _, case, options in cases:
        def judged(name=name, case=case, options=options):
            for _ in range(TRIES):
                row, wrong, slow = suite.run(name, case, **options)
                print(f"   {described(row)}")
                if wrong or not slow:
                    break
            if wrong + slow:
                raise AssertionError("; ".join(wrong + slow))
        check(name, judged)
    suite.end()
    table(suite.rows, [(name, what) for name, what, *_ in cases])
    check.finish()


if __name__ == "__main__":
    main()
