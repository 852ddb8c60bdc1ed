"""A search that is killed and resumed repeatedly has the same result as an uninterrupted one."""

import json
import shutil
import signal
import subprocess
import tempfile
import time

import pytest

from tests.harness.assertions import eq, has
from tests.harness.cleanup import temp_dir
from tests.harness.programs import KRAFTIG_CHECK
from tests.harness.steps import failures_of

pytestmark = pytest.mark.slow
CLEAN = "--nodes 3 --epochs 2 --values 1 --crashes 0"
VIOLATED = "--nodes 3 --epochs 2 --values 0 --crashes 1 --mutant vote-claims-unflushed"
TRIES = 10
SAME = "verdict complete unique generated depth levels properties witnesses counterexamples".split()


def check(bounds, *flags, is_due=lambda: False):
    """Returns the report of a check, or None if it was killed because `is_due` returned true."""
    arguments: list = [KRAFTIG_CHECK, "check", "quorum", *bounds.split(), "--json", *map(str, flags)]
    with tempfile.TemporaryFile("w+") as out, subprocess.Popen(arguments, stdout=out, stderr=out) as search:
        while search.poll() is None:
            if is_due():
                search.kill()
            time.sleep(0.001)
        out.seek(0)
        text = out.read().strip()
    assert search.returncode in (0, 1, -signal.SIGKILL), f"status {search.returncode}: {text[-300:]}"
    return json.loads(text.splitlines()[-1]) if search.returncode >= 0 else None


def written(directory):
    """Returns the checkpoint's number, and its number of states, which have 21 bytes each."""
    try:
        state = json.loads((directory / "state.json").read_text().splitlines()[0])
    except FileNotFoundError:  # there is none yet, or the search has ended and removed it
        state = {"number": 0, "seen": 0}
    return state["number"], state["seen"] // 21


def damage(directory, what, older):
    """Changes a byte of the visited (`seen`) or the `waiting` states, or combines an `older` file of visited states with the current state.json."""
    path = directory / (f"waiting-{written(directory)[0]}" if what == "waiting" else "seen")
    content = bytearray((older if what == "older" else path).read_bytes())
    content[len(content) // 3] ^= 0 if what == "older" else 4
    path.write_bytes(content)


def kill_and_resume(bounds, expected, flags, damaged):
    """Kills the search at every checkpoint until half of its states are written, and compares the final result. Returns False if the search ended before
    its second kill, because the machine is busy. Without a minimum time between checkpoints, each run writes one after its first block."""
    base, kills, found = temp_dir(), 0, None
    directory, older = base / "checkpoint", base / "older"
    while not found:
        before, states = written(directory)
        is_due = lambda: 2 * states < expected["unique"] and written(directory)[0] > before
        found = check(bounds, "--checkpoint", directory, "--checkpoint-every", 0, *flags, is_due=is_due)
        kills += found is None
        if damaged and kills == 2:
            damage(directory, damaged, older)
        elif found is None:
            shutil.copy(directory / "seen", older)
    for key in SAME:
        eq(found[key], expected[key], key)
    assert {path.name for path in directory.iterdir()} <= {"lock"}
    if kills >= 2:
        assert found["resumed"] == kills
        assert (found["spilled_bytes"] > 0) == ("--memory" in flags)
    return kills >= 2


def resume_each_way(step, bounds, damaged=None):
    """Runs with one thread, with two, and with a memory limit that moves the waiting states to a disk."""
    def resumes(flags):
        assert any(kill_and_resume(bounds, expected, flags.split(), damaged) for _ in range(TRIES)), "the search always ended too soon"

    expected = check(bounds, "--threads", 2)
    seen_kib = -(-expected["seen_bytes"] // 1024)
    for flags in ("--threads 1", "--threads 2", f"--threads 2 --memory {seen_kib}KiB"):
        step(flags, resumes, flags)


@pytest.mark.parametrize("bounds", [CLEAN, VIOLATED], ids=["clean", "violated"])
def test_resumed_search_has_the_same_result(step, bounds):
    resume_each_way(step, bounds)


@pytest.mark.parametrize("damaged", ["seen", "waiting", "older"])
def test_detects_a_damaged_checkpoint(damaged):
    has(failures_of(lambda step: resume_each_way(step, VIOLATED, damaged)), "status 2")
