#!/usr/bin/env python3
"""The commands of documents about Kafka (documents.txt), literally, in a folder of `kraftig install-tools --with-config`; `server stop`, and
completions.

    documents.py

Runs in its own namespaces, so that localhost:9092, /tmp/kraft-combined-logs and the list of processes are those of a new machine. Needs root or user
namespaces, and `ip`, `mount` and `unshare`.
"""
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from tests.harness.assertions import eq, has
from tests.harness.node import STOPPED_BY_SIGTERM, Checks, arguments
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import LIMIT_S

INSIDE = "KRAFTIG_DOCUMENTS_INSIDE"
DOCUMENTS = Path(__file__).with_name("documents.txt")
DATA = Path("/tmp/kraft-combined-logs")
STOP = "./bin/kafka-server-stop.sh"

if INSIDE not in os.environ:
    os.environ[INSIDE] = "1"
    namespaces = ["unshare", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    os.execvp("unshare", [*namespaces, sys.executable, *sys.argv])

a = arguments(__doc__)
check = Checks()
folder: Path = a.dir / "kafka"


def new_machine() -> None:
    DATA.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "tmpfs", DATA)


def install() -> None:
    """Changed configurations are kept."""
    for _ in range(2):
        run(KRAFTIG, "install-tools", "--with-config", folder)
    config = folder / "config" / "kraft" / "server.properties"
    original = config.read_text()
    config.write_text("changed")
    run(KRAFTIG, "install-tools", "--with-config", folder)
    eq(config.read_text(), "changed", "the configuration")
    config.write_text(original)


def on_terminal(command: str) -> str:
    """Runs a command in the folder, on a terminal of its own. Returns its output."""
    r = subprocess.run(["script", "--quiet", "--return", "--command", command, "/dev/null"], cwd=folder, stdin=subprocess.DEVNULL,
                       capture_output=True, text=True, timeout=LIMIT_S, check=False)
    eq(r.returncode, 0, f"status of {command} ({r.stdout})")
    return r.stdout


def document(lines: list[str]) -> None:
    new_machine()
    uuid = ""
    server: subprocess.Popen[bytes] | None = None
    for line in lines:
        command, _, prints = line.partition("# prints: ")
        command = command.strip().replace("<uuid>", uuid)
        if "server-start" in command and "-daemon" not in command:
            # The documents continue in a second terminal.
            server = subprocess.Popen(["sh", "-c", f"exec {command}"], cwd=folder, stderr=subprocess.DEVNULL)
            continue
        if command.startswith(STOP):
            stop(command, server)
            continue
        output = on_terminal(command)
        has(output, prints)
        if command.endswith("random-uuid"):
            uuid = output.strip()
            assert re.fullmatch(r"[\w-]{22}", uuid), uuid


def stop(command: str, server: subprocess.Popen[bytes] | None) -> None:
    """Only the node stops, although another program has the same command line."""
    (folder / "server").write_text("import time\ntime.sleep(1000)\n")
    other = subprocess.Popen(["kraftig", "server", "start", "config/kraft/server.properties"], executable=sys.executable, cwd=folder)
    for flag in ("--node-id=7", "--process-role=broker"):
        eq(run("sh", "-c", f"cd {folder} && {STOP} {flag}", ok=False).returncode, 1, f"status of {STOP} {flag}")
    # A daemon is a child of the first process in the namespace, which is this script.
    pid = server.pid if server else daemon()
    on_terminal(command)
    status = server.wait(LIMIT_S) if server else os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    eq(status, STOPPED_BY_SIGTERM, "status of the node")
    eq(run("sh", "-c", f"cd {folder} && {STOP}", ok=False).stdout, "No kafka server to stop\n", "output without a node")
    other.kill()
    eq(other.wait(), -signal.SIGKILL, "status of the other program")


def daemon() -> int:
    """Returns the process id of the node that runs in the background."""
    def is_node(process: Path) -> bool:
        program = process / "exe"
        return program.exists() and program.resolve().name == KRAFTIG.name
    (pid,) = (int(process.name) for process in Path("/proc").iterdir() if process.name.isdigit() and is_node(process))
    return pid


def completions() -> None:
    """Bash completes a flag of a tool."""
    script = f"""
        source <({KRAFTIG} completions bash)
        COMP_WORDS=(kraftig topics --partitio) COMP_CWORD=2
        _kraftig kraftig --partitio topics
        echo "${{COMPREPLY[@]}}" """
    eq(run("bash", "-c", script).stdout.split(), ["--partitions", "--partition-size-limit-per-response"], "completions")
    for shell in ("zsh", "fish"):
        has(run(KRAFTIG, "completions", shell).stdout, "metadata-shell")


run("ip", "link", "set", "lo", "up")
assert shutil.which("script"), "script is not installed"
if check("install", install):
    parts = DOCUMENTS.read_text().strip().split("\n\n")
    for number, part in enumerate(parts[1:], 1):
        check(f"document {number}", document, part.splitlines())
check("completions", completions)
check.finish()
