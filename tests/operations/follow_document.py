"""Runs the commands on standard input, a part of documents.txt, in the folder that is its argument. It must be the first process of new namespaces."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from tests.harness.assertions import eq, has
from tests.harness.node import STOPPED_BY_SIGTERM
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import LIMIT_S

DATA = Path("/tmp/kraft-combined-logs")
STOP = "./bin/kafka-server-stop.sh"


def new_machine() -> None:
    run("ip", "link", "set", "lo", "up")
    DATA.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "tmpfs", DATA)


def on_terminal(command: str) -> str:
    """Runs a command on a terminal of its own. Returns its output."""
    r = subprocess.run(["script", "--quiet", "--return", "--command", command, "/dev/null"], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                       timeout=LIMIT_S, check=False)
    eq(r.returncode, 0, f"status of {command} ({r.stdout})")
    return r.stdout


def follow(lines: list[str]) -> None:
    uuid = ""
    server: subprocess.Popen[bytes] | None = None
    for line in lines:
        command, _, prints = line.partition("# prints: ")
        command = command.strip().replace("<uuid>", uuid)
        if "server-start" in command and "-daemon" not in command:
            # The documents continue in a second terminal.
            server = subprocess.Popen(["sh", "-c", f"exec {command}"], stderr=subprocess.DEVNULL)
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
    Path("server").write_text("import time\ntime.sleep(1000)\n")
    other = subprocess.Popen(["kraftig", "server", "start", "config/kraft/server.properties"], executable=sys.executable)
    for flag in ("--node-id=7", "--process-role=broker"):
        eq(run(STOP, flag, ok=False).returncode, 1, f"status of {STOP} {flag}")
    # A daemon is a child of the first process in the namespace, which is this program.
    pid = server.pid if server else daemon()
    on_terminal(command)
    status = server.wait(LIMIT_S) if server else os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    eq(status, STOPPED_BY_SIGTERM, "status of the node")
    eq(run(STOP, ok=False).stdout, "No kafka server to stop\n", "output without a node")
    other.kill()
    eq(other.wait(), -signal.SIGKILL, "status of the other program")


def daemon() -> int:
    """Returns the process id of the node that runs in the background."""
    def is_node(process: Path) -> bool:
        program = process / "exe"
        return program.exists() and program.resolve().name == KRAFTIG.name
    (pid,) = (int(process.name) for process in Path("/proc").iterdir() if process.name.isdigit() and is_node(process))
    return pid


if __name__ == "__main__":
    new_machine()
    os.chdir(sys.argv[1])
    follow(sys.stdin.read().splitlines())
