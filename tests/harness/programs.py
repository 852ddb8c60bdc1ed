"""The programs under test, and running them.

The variables KRAFTIG and KRAFTIG_CHECK name the binaries; by default they are in target/release.
KAFKA_VERSION selects the version of Kafka's nodes and tools; a test can set it with `monkeypatch.setenv`.
"""

import os
import subprocess
import time
from pathlib import Path

from tests.harness.assertions import one_line
from tests.harness.waiting import LIMIT_S

ROOT = Path(__file__).resolve().parents[2]
KAFKA = ROOT / "tests" / "kafka" / "apache" / "kafka"
KRAFTIG = Path(os.environ.get("KRAFTIG", ROOT / "target" / "release" / "kraftig")).absolute()
KRAFTIG_CHECK = Path(os.environ.get("KRAFTIG_CHECK", ROOT / "target" / "release" / "kraftig-check")).absolute()
PROGRAMS = ROOT / "tests" / "programs"  # clients in Java, Go and JavaScript
LATEST_KAFKA = "4.4.0"
os.environ.setdefault("KAFKA_VERSION", LATEST_KAFKA)


def kafka_release():
    """Returns the `--release-version` with which the selected Kafka formats by default, such as "4.4"."""
    return os.environ["KAFKA_VERSION"].rpartition(".")[0]


def run(*command, ok=True, stdin="", limit=LIMIT_S, env=None):
    """Runs a command to completion. With `ok`, an exit status other than 0 raises an error with the command's output."""
    line = [str(c) for c in command]
    r = subprocess.run(line, input=stdin, text=True, capture_output=True, timeout=limit, env={**os.environ, **(env or {})}, check=False)
    if ok and r.returncode != 0:
        raise AssertionError(f"{' '.join(line)}: status {r.returncode}: {one_line(r.stderr or r.stdout)}")
    return r


def kafka_tool(*args, **kw):
    """Runs a tool of Apache Kafka, given the name of its script."""
    return run(KAFKA, *args, **kw)


def output_when_ready(*command):
    """Returns the output of a tool as soon as it succeeds: a new leader needs a moment to become the active controller, and there is none during an
    election."""
    end = time.monotonic() + LIMIT_S
    while (r := run(*command, ok=False)).returncode:
        assert time.monotonic() < end, f"{' '.join(map(str, command))}: status {r.returncode}: {one_line(r.stderr or r.stdout)}"
        time.sleep(0.1)
    return r.stdout
