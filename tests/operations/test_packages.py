#!/usr/bin/env python3
"""The installable packages run on any system: the image's root file system, the Debian package, and `cargo install`.

    packages.py [--only rootfs|deb|cargo] [--debug]

Builds each of them from this clone. The root file system and the package run in otherwise empty directories, to detect dependencies on other files. Needs
kcat, dpkg-deb, musl-gcc, and root or user namespaces for chroot.
"""
import json
import os
import subprocess

from tests.harness.assertions import eq, has
from tests.harness.node import Checks, Node, arguments
from tests.harness.ports import free_ports
from tests.harness.programs import ROOT, run
from tests.harness.waiting import LIMIT_S

BUILD_S = 2400
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"

a = arguments(__doc__, only={"choices": ["rootfs", "deb", "cargo"]}, debug={"action": "store_true", "help": "build quickly, without optimizations"})
flags = ["--debug"] if a.debug else []
check = Checks()


def chroot(root, *command):
    """Returns a command that can only access files of a directory."""
    return [*([] if os.geteuid() == 0 else ["unshare", "-r"]), "chroot", str(root), *command]


class Packaged(Node):
    """A node that is started with another command than `kraftig server start`, with variables."""

    def __init__(self, name, start, **variables):
        super().__init__("kraftig", a.dir / name)
        self.start_command, self.variables = start, variables

    def command(self, *_):
        return ["env", *(f"{key}={value}" for key, value in self.variables.items()), *self.start_command(self)]


def serves(node):
    """Produced records can be read, also after a restart."""
    kcat = ("kcat", "-m", LIMIT_S, "-b", node.bootstrap)
    node.start()
    run(*kcat, "-P", "-t", "hello", "-p", "0", stdin="world\n")
    node.stop()
    node.start()
    eq(run(*kcat, "-C", "-q", "-t", "hello", "-p", "0", "-o", "beginning", "-e").stdout, "world\n", "consumed after a restart")
    node.stop()


def rootfs():
    """Uses the variables of the official image's compose file."""
    root = a.dir / "rootfs"
    run(ROOT / "packaging" / "rootfs", root, *flags, limit=BUILD_S)
    eq([str(path.relative_to(root)) for path in root.rglob("*")], ["kraftig"], "files of the image")
    port, controller = free_ports(2)
    node = Packaged("container", lambda _: chroot(root, "/kraftig", "container"), CLUSTER_ID=CLUSTER_ID, KAFKA_NODE_ID=1,
                    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
                    KAFKA_ADVERTISED_LISTENERS=f"PLAINTEXT_HOST://127.0.0.1:{port}", KAFKA_PROCESS_ROLES="broker,controller",
                    KAFKA_CONTROLLER_QUORUM_VOTERS=f"1@127.0.0.1:{controller}",
                    KAFKA_LISTENERS=f"CONTROLLER://127.0.0.1:{controller},PLAINTEXT_HOST://127.0.0.1:{port}",
                    KAFKA_INTER_BROKER_LISTENER_NAME="PLAINTEXT_HOST", KAFKA_CONTROLLER_LISTENER_NAMES="CONTROLLER",
                    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1, KAFKA_LOG_DIRS="/tmp/kraft-combined-logs")
    node.port, node.bootstrap = port, f"127.0.0.1:{port}"
    serves(node)
    has((root / "tmp" / "kraft-combined-logs" / "meta.properties").read_text(), CLUSTER_ID)


def deb():
    package = run(ROOT / "packaging" / "deb", a.dir, *flags, limit=BUILD_S).stdout.strip()
    root = a.dir / "deb"
    run("dpkg-deb", "-x", package, root)
    run("dpkg-deb", "-e", package, root / "DEBIAN")
    unit = (root / "lib" / "systemd" / "system" / "kraftig.service").read_text()
    command = next(line for line in unit.splitlines() if line.startswith("ExecStart=")).removeprefix("ExecStart=").split()

    def start(node):
        ports = (f"listeners=PLAINTEXT://127.0.0.1:{node.port},CONTROLLER://127.0.0.1:{node.controller_port}",
                 f"advertised.listeners=PLAINTEXT://127.0.0.1:{node.port}", f"controller.quorum.voters=1@127.0.0.1:{node.controller_port}")
        return chroot(root, *command, *(f"--override={one}" for one in ports))
    node = Packaged("package", start)
    serves(node)
    node.start()
    topics = run(*chroot(root, "/usr/share/kraftig/bin/kafka-topics.sh", "--bootstrap-server", node.bootstrap, "--list"))
    eq(topics.stdout, "hello\n", "topics that a health check lists")
    node.stop()
    assert (root / "var" / "lib" / "kraftig" / "meta.properties").exists(), "the data is not where the unit keeps it"


def cargo():
    run("cargo", "install", "-q", "--locked", "--git", f"file://{ROOT}", "--root", a.dir / "installed", *flags, "kraftig", limit=BUILD_S)
    command = [a.dir / "installed" / "bin" / "kraftig", "dev"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, cwd=a.dir) as node:
        bootstrap = json.loads(node.stdout.readline())["bootstrap_servers"]
        has(run("kcat", "-m", LIMIT_S, "-b", bootstrap, "-L").stdout, bootstrap)
        node.terminate()


for f in (rootfs, deb, cargo):
    if a.only in (None, f.__name__):
        check(f.__name__, f)
check.finish()
