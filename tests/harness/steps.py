"""Named steps of a long test. Each is a subtest of pytest, so the steps after a failed one still run."""

from collections.abc import Callable
from typing import Any

import pytest

# step(name, function, *args) returns the function's result, True instead of None, and None if the function failed.
Step = Callable[..., Any]


def as_subtests(subtests: pytest.Subtests, failed: list[str]) -> Step:
    """Returns steps that add their names to `failed` if they fail."""

    def step(name: str, function: Callable[..., Any], *args: object) -> Any:
        with subtests.test(name):
            try:
                result = function(*args)
            except (Exception, pytest.fail.Exception):
                failed.append(name)
                raise
            return True if result is None else result
        return None

    return step


def failures_of(scenario: Callable[[Step], object]) -> str:
    """Runs a scenario with a planted fault. Returns a line for each step that detected something: its name, and its message."""
    lines = []

    def step(name: str, function: Callable[..., Any], *args: object) -> Any:
        try:
            result = function(*args)
        except Exception as error:
            lines.append(f"{name}: {' '.join(str(error).split())}")
            return None
        return True if result is None else result

    scenario(step)
    return "\n".join(lines)
