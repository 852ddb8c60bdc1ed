"""`kraftig playground`: all steps without pauses, and on a terminal until Ctrl-C."""

import os
import pty
import re
import signal
import subprocess
from contextlib import suppress
from pathlib import Path

from tests.harness.assertions import eq, has
from tests.harness.cleanup import kill_at_end
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import LIMIT_S

FIRST_SEGMENT = "00000000000000000000.log"


def nothing_is_left(directory):
    eq(list(directory.iterdir()), [], "files")
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it has ended, or belongs to another user
            assert not os.readlink(process / "cwd").startswith(str(directory)), f"process {process.name} still runs"


def test_all_steps(tmp_path):
    """Takes a minute, in which it waits for the cleaner."""
    out = run("env", f"TMPDIR={tmp_path}", KRAFTIG, "playground", limit=10 * LIMIT_S).stdout
    start, snapshot, comparison, failure, cleaning = re.split(r"^## \d\. .*$", out, flags=re.M)[1:]
    eq((start.count("Leader"), start.count("Follower"), start.count("Observer")), (1, 2, 3), "roles")
    before, after = (set(re.findall(r"\S+\.checkpoint", files)) for files in snapshot.split("Created topic"))
    (first,) = after - before
    has(comparison, first)
    eq(re.findall(r"(\d+) TOPIC_RECORD", comparison), ["1", "2"], "topics in the snapshots")
    alive, dead = failure.split("kill -9")
    has(alive, "Leader: 6")
    has(dead, '"type":"BROKER_REGISTRATION_CHANGE_RECORD"', '"type":"PARTITION_CHANGE_RECORD"')
    assert "Leader: 6" not in dead, dead
    waiting, cleaned = cleaning.split("Waiting for the cleaner")
    has(waiting, "Created topic")
    has(cleaned, ".checkpoint\n", ".log\n")
    assert first not in cleaned and FIRST_SEGMENT not in cleaned, cleaned
    nothing_is_left(tmp_path)


def test_pauses_and_ctrl_c(tmp_path):
    keyboard, terminal = pty.openpty()
    # A shell lets its background jobs ignore SIGINT.
    process = subprocess.Popen([KRAFTIG, "playground"], stdin=terminal, stdout=subprocess.PIPE, text=True, env={**os.environ, "TMPDIR": str(tmp_path)},
                               preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    kill_at_end(process)

    def until_pause():
        return "".join(iter(lambda: process.stdout.readline() or "Press Enter for the next step.\n", "Press Enter for the next step.\n"))

    has(until_pause(), "## 1. ")
    os.write(keyboard, b"\n")
    has(until_pause(), "## 2. ")
    process.send_signal(signal.SIGINT)
    eq((process.stdout.read(), process.wait(LIMIT_S)), ("", 130), "output and status")
    nothing_is_left(tmp_path)
