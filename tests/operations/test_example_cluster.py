#!/usr/bin/env python3
"""The cluster of config/cluster, started as in the README, and then another controller, added by following the program's messages.

    example_cluster.py

The files get other ports and directories. Except for the first ones, each command is taken from a message of the program. Then the same is repeated with
directories that were formatted for static voters, as with earlier releases of these files. Needs only Python.
"""
import re
import shlex

from tests.harness.assertions import eq, has, one_line
from tests.harness.node import Checks, Node, arguments
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, ROOT, run
from tests.harness.voters import change_voters
from tests.harness.waiting import until

a = arguments(__doc__)
check = Checks()
FILES = sorted((ROOT / "config" / "cluster").glob("*.properties"))


class Example:
    """The nodes of config/cluster, by file name."""

    def __init__(self, name):
        self.base = a.dir / name
        self.ports = dict(zip(("9192", "9193", "9194", "9195", "9196"), map(str, free_ports(5))))
        self.nodes = {file.stem: self.node(file.stem, file.read_text()) for file in FILES}

    def node(self, name, text):
        port = int(self.ports[re.search(r"^listeners=.*:(\d+)$", text, re.M)[1]])
        node = Node("kraftig", self.base / name, ports=(port, port))
        text = re.sub(r"\b919[2-6]\b", lambda found: self.ports[found[0]], text)
        node.file.write_text(text.replace("/tmp/kraftig-cluster", str(self.base / "data")))
        return node

    def controllers(self):
        return ",".join(f"localhost:{self.ports[port]}" for port in ("9193", "9194", "9195"))

    def format(self, *files):
        return run(KRAFTIG, "storage", "format", "--cluster-id", run(KRAFTIG, "storage", "random-uuid").stdout.strip(), "--config", *files)

    def start(self):
        for name, node in self.nodes.items():
            if name.startswith("controller"):
                node.spawn()
        self.nodes["broker-4"].start()

    def stop(self):
        for node in sorted(self.nodes.values(), key=lambda node: node is not self.nodes["broker-4"]):
            node.stop()

    def explained(self, sentence):
        def says():
            return re.search(sentence, run(KRAFTIG, "quorum", "explain", "--bootstrap-controller", self.controllers(), ok=False).stdout)
        until(f"it says {sentence!r}", says)


def command(text, file):
    """Returns the first command of the program in a message, with this file."""
    found = re.search(r"kraftig ((?:metadata-quorum|features) .*?)(?:\)|\.?$|, with)", text, re.M)
    assert found, f"no command in {one_line(text)!r}"
    return [KRAFTIG, *shlex.split(found[1].replace("FILE", str(file)))]


def started(example):
    example.format(*(node.file for node in example.nodes.values()))
    example.start()
    example.explained("all 3 voters are with it")


def one_more(example):
    """Starts with a copy of another controller's file."""
    text = (ROOT / "config" / "cluster" / "controller-3.properties").read_text()
    text = text.replace("node.id=3", "node.id=5").replace("controller-3", "controller-5")
    node = example.node("controller-5", re.sub(r"^(listeners=.*:).*", r"\g<1>9196", text, flags=re.M))
    status, said = node.refused()
    eq(status, 1, "status without a formatted directory")
    cluster = re.search(r"^ClusterId: +(\S+)$", run(*command(said, node.file)).stdout, re.M)[1]
    format_it = ("storage", "format", "--cluster-id", cluster, "--config", node.file)
    refused = run(KRAFTIG, *format_it, ok=False)
    has(refused.stderr, "To join a cluster that exists: --no-initial-controllers")
    run(KRAFTIG, *format_it, "--no-initial-controllers")
    node.spawn()
    advice = until("it says how it becomes a voter", lambda: re.search(".*add-controller.*", node.output()))
    add = command(advice[0], node.file)
    change_voters(lambda: run(*add, ok=False), r"Added controller 5 .*\n")
    example.explained("all 4 voters are with it")
    example.nodes["controller-5"] = node


def static(example):
    """Formatted and started with static voters, as with earlier releases, and then started with the current files."""
    today = {name: node.file.read_text() for name, node in example.nodes.items()}
    voters = ",".join(f"{i}@{at}" for i, at in enumerate(example.controllers().split(","), 1))
    for name, node in example.nodes.items():
        node.file.write_text(re.sub("^controller.quorum.bootstrap.servers=.*", f"controller.quorum.voters={voters}", today[name], flags=re.M))
    example.format(*(node.file for node in example.nodes.values()))
    example.start()
    example.explained("all 3 voters are with it")
    example.stop()
    for name, node in example.nodes.items():
        node.file.write_text(today[name])
    example.start()
    example.explained("all 3 voters are with it")


def made_dynamic(example):
    """The error message of the tool contains the required steps."""
    leader = example.nodes["controller-1"]
    add = (KRAFTIG, "metadata-quorum", "--bootstrap-controller", example.controllers(), "--command-config", leader.file, "add-controller")
    refused = run(*add, ok=False)
    has(refused.stderr, "the kraft.version feature is 0")
    upgrade = command(refused.stderr, leader.file)
    until("the voters are dynamic", lambda: "was upgraded to 1" in run(*upgrade, ok=False).stdout)


for name, first in (("dynamic", started), ("static", static)):
    example = Example(name)
    if check(f"{name}: start", first, example):
        if first is static:
            check(f"{name}: let the log name the voters", made_dynamic, example)
        check(f"{name}: one more controller", one_more, example)
        check(f"{name}: stop", example.stop)
check.finish()
