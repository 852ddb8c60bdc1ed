"""Waits for conditions. No test waits for a fixed time."""

import time

LIMIT_S = 240  # limit for one tool, start or stop, to detect hangs, not to measure speed; a JVM may take minutes on a busy machine


def unless_changed(state, probe):
    """Returns the result of `probe`. If it fails and the state has changed meanwhile, it is called again: on a busy machine, a leader may resign at
    any time, which invalidates earlier results."""
    end = time.monotonic() + LIMIT_S
    while True:
        before = state()
        try:
            return probe(before)
        except AssertionError:
            if state() == before or time.monotonic() > end:
                raise


def until(what, probe, limit=LIMIT_S, every_s=0.02):
    """Calls `probe` until its result is true, and returns it."""
    end = time.monotonic() + limit
    while not (found := probe()):
        assert time.monotonic() < end, f"timed out after {limit} s waiting until {what}"
        time.sleep(every_s)
    return found
