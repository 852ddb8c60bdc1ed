#!/usr/bin/env python3
"""Checks that a search that is killed and resumed repeatedly has the same result as an uninterrupted one.

    KRAFTIG_CHECK=target/release/kraftig-check tests/checker/test_checkpoints.py [--break seen|waiting|older]

Runs with one thread, with two, and with a memory limit that moves waiting states to a disk. --break damages the checkpoint before the
search is resumed: a byte of the visited or the waiting states, or an older `seen` with a newer state.json. Every check must then fail.
"""

import argparse
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

CHECK = os.environ.get("KRAFTIG_CHECK", "target/release/kraftig-check")
CHECKS = {"clean": "--nodes 3 --epochs 2 --values 1 --crashes 0",
          "violated": "--nodes 3 --epochs 2 --values 0 --crashes 1 --mutant vote-claims-unflushed"}
TRIES = 10
SAME = "verdict complete unique generated depth levels properties witnesses counterexamples".split()


def run(bounds, *more, killed=lambda: False):
    """Returns the report of a check, or None if it was killed."""
    arguments = [CHECK, "check", "quorum", *bounds.split(), "--json", *map(str, more)]
    with tempfile.TemporaryFile("w+") as out, subprocess.Popen(arguments, stdout=out, stderr=out) as search:
        while search.poll() is None:
            if killed():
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
    path = directory / (f"waiting-{written(directory)[0]}" if what == "waiting" else "seen")
    content = bytearray((older if what == "older" else path).read_bytes())
    content[len(content) // 3] ^= 0 if what == "older" else 4
    path.write_bytes(content)


class TooSoon(Exception):
    """The search ended before it was killed twice, because the machine is busy."""


def judge(bounds, expected, broken, more):
    """Kills the search at every checkpoint until half of its states are written, and compares the final result. Returns the number
    of kills. Without a minimum time between checkpoints, each run writes one after its first block, regardless of the machine's speed."""
    with tempfile.TemporaryDirectory() as name:
        directory, older, kills, found = pathlib.Path(name) / "checkpoint", pathlib.Path(name) / "older", 0, None
        while not found:
            before, states = written(directory)
            due = lambda: 2 * states < expected["unique"] and written(directory)[0] > before
            found = run(bounds, "--checkpoint", directory, "--checkpoint-every", 0, *more, killed=due)
            kills += found is None
            if broken and kills == 2:
                damage(directory, broken, older)
            elif found is None:
                shutil.copy(directory / "seen", older)
        left = {path.name for path in directory.iterdir()} - {"lock"}
    differ = [f"{key}: {found[key]}, not {expected[key]}" for key in SAME if found[key] != expected[key]]
    assert not differ, ", ".join(differ)
    assert not left, f"left behind: {left}"
    if kills < 2:
        raise TooSoon(f"killed {kills} times")
    assert found["resumed"] == kills, f"says that it went on {found['resumed']} times, and did {kills} times"
    assert (found["spilled_bytes"] > 0) == ("--memory" in more), f"{found['spilled_bytes']} bytes on disk"
    return kills


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--break", dest="broken", choices=("seen", "waiting", "older"))
    broken, passed, failed = parser.parse_args().broken, 0, 0
    for name, bounds in list(CHECKS.items())[1 if broken else 0:]:
        expected = run(bounds, "--threads", 2)
        little = f"{-(-expected['seen_bytes'] // 1024)}KiB"  # enough for the visited states
        for more in (["--threads", 1], ["--threads", 2], ["--threads", 2, "--memory", little]):
            for left in reversed(range(TRIES)):
                try:
                    kills = judge(bounds, expected, broken, more)
                    passed += 1
                    print("ok  ", name, *more, f"killed {kills} times, {expected['unique']:,} states", flush=True)
                    break
                except TooSoon as error:
                    print("again" if left else "FAIL", name, *more, f"ended too soon: {error}", flush=True)
                    failed += not left
                except AssertionError as error:
                    failed += 1
                    print("FAIL", name, *more, error, flush=True)
                    break
    print(f"{passed} passed, {failed} failed")
    return failed != 0


if __name__ == "__main__":
    raise SystemExit(main())
