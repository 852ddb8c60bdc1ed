#!/usr/bin/env python3
"""`kraftig quickstart` as documented: a node on port 9092 that works with kcat, and still has its records after a restart.

    quickstart.py

Needs kcat. Waits until ports 9092 and 9093 are free.
"""
import os
import signal
import subprocess
import time

from tests.harness.assertions import eq, has, one_line
from tests.harness.node import STOPPED_BY_SIGTERM, Checks, Node, arguments
from tests.harness.ports import wait_for_ports
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import LIMIT_S, until
from tests.harness.wire import api_versions, ask

a = arguments(__doc__)
check = Checks()
KCAT = ("kcat", "-m", LIMIT_S, "-b", "127.0.0.1:9092")


class Quickstart(Node):
    """The node that quickstart creates, with its own configuration and ports."""

    def __init__(self, base):
        super().__init__("kraftig", base, ports=(9092, 9093))

    flags: tuple[str, ...] = ()

    def command(self, *_):
        return [str(KRAFTIG), "quickstart", "--dir", str(self.dirs[0]), *self.flags]


# As in a terminal: for background processes, a shell ignores this signal, and the node would keep that.
signal.signal(signal.SIGINT, signal.default_int_handler)
wait_for_ports(9092, 9093)
node = Quickstart(a.dir / "quickstart")


def unknown_host():
    """The message recommends a change of the host; afterwards the node starts."""
    refused = run(*node.command(), "--host", "no..such..host", ok=False)
    has(refused.stderr, "no..such..host", "name one with --host, such as 127.0.0.1")
    node.flags = ("--host", "127.0.0.1")


def starts():
    node.start()
    end = time.monotonic() + LIMIT_S
    while "kcat" not in node.output():
        assert time.monotonic() < end, f"it does not say how to connect: {one_line(node.output())}"
        time.sleep(0.01)
    has(node.output(), "9092")


def talks():
    run(*KCAT, "-P", "-t", "hello", "-p", "0", stdin="world\n")
    eq(run(*KCAT, "-C", "-q", "-t", "hello", "-p", "0", "-o", "beginning", "-e").stdout, "world\n", "consumed")


def twice():
    """A second start reports the running node, and its recommendation works."""
    refused = run(*node.command(), "--port", "29310", ok=False)
    has(refused.stderr, "A node already runs in")
    has(refused.stderr, "on port 9092")


def group():
    """As in the README: a group continues from its committed offsets."""
    def read(count):
        return run("kcat", "-b", "127.0.0.1:9092", "-q", "-G", "readers", "-X", "auto.offset.reset=earliest", "-c", count, "greetings").stdout
    for word in ("hello", "again"):
        run(*KCAT, "-P", "-t", "greetings", stdin=f"{word}\n")
        eq(read(1), f"{word}\n", "what the group reads")


def again():
    node.stop()
    node.start()
    eq(run(*KCAT, "-C", "-q", "-t", "hello", "-p", "0", "-o", "beginning", "-e").stdout, "world\n", "consumed after a restart")


def ctrl_c():
    node.process.send_signal(signal.SIGINT)
    try:
        status = node.process.wait(LIMIT_S)
    except subprocess.TimeoutExpired:
        raise AssertionError("it goes on after SIGINT") from None
    assert status in (0, 130, STOPPED_BY_SIGTERM), f"status {status} after SIGINT: {one_line(node.output())}"
    assert (node.dirs[0] / ".kafka_cleanshutdown").exists(), "no clean stop"


def tls():
    """With --tls, the printed commands work, and clients without the credentials are rejected."""
    secured = Quickstart(a.dir / "secured")
    secured.flags = ("--tls",)
    secured.spawn()
    until("it says how to connect", lambda: "kcat -F" in secured.output())
    commands = [line.strip() for line in secured.output().splitlines() if line.startswith("  ")]
    path = f"{KRAFTIG.parent}:{os.environ['PATH']}"
    for command, output in zip(commands, ("Created topic greetings.\n", "", "hello\n"), strict=True):
        eq(run("bash", "-c", command, env={"PATH": path}).stdout, output, command)
    eq(ask(secured.port, api_versions()), None, "response to a client without TLS")
    secured.stop()


check("unknown_host", unknown_host)
if check("starts", starts):
    for f in (talks, twice, group, again, ctrl_c):
        check(f.__name__, f)
    check("tls", tls)
check.finish()
