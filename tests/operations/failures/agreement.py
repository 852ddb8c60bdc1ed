"""Compares the verdicts of `status` with what clients can do."""

import re
import time
from collections.abc import Callable

from tests.harness.waiting import LIMIT_S
from tests.operations.failures import clients
from tests.operations.failures.deployment import Deployment, Status
from tests.operations.failures.failure import Failure

FIRST_TIMEOUT_S, MAX_TIMEOUT_S = 4.0, 30.0


def eventually[T](check: Callable[[float], T]) -> T:
    """Repeats a check until it passes. Its argument is a timeout in seconds, which grows: on a busy machine, a short one looks like a failure."""
    end, timeout_s = time.monotonic() + LIMIT_S, FIRST_TIMEOUT_S
    while True:
        try:
            return check(timeout_s)
        except AssertionError:
            if time.monotonic() > end:
                raise
        timeout_s = min(timeout_s * 1.25, MAX_TIMEOUT_S)
        time.sleep(0.5)


def survey(deployment: Deployment, timeout_s: float, via: list[str] | None = None) -> Status:
    """The first attempt has the default timeout of `status`."""
    return deployment.status("--timeout-ms", round(2500 * timeout_s / FIRST_TIMEOUT_S), via=via)


def working(status: Status) -> set[str]:
    """Returns the actions that work according to `status`. Earlier releases report only a state."""
    found = set()
    for topic in status["topics"]:
        for one in topic["partitions"]:
            is_writable = one.get("writable", one["state"] not in ("offline", "under-min-isr"))
            is_readable = one.get("readable", one["state"] != "offline")
            verdicts = {"write": is_writable, "read": is_readable, "commit": is_writable and is_readable}
            found |= {f"{verb} {topic['name']}-{one['index']}" for verb, works in verdicts.items() if works}
    return found


def try_clients(deployment: Deployment, fails: str, works: str, timeout_s: float) -> dict[str, str]:
    """Returns the errors of the actions that fail, which must fit the two regular expressions."""
    errors = clients.failing(deployment.client_config, deployment.actions, timeout_s)
    unexpected = {action: errors.get(action, "works") for action in deployment.actions if re.fullmatch(works if action in errors else fails, action)}
    assert not unexpected, f"unexpected results of clients: {unexpected}"
    return errors


def await_effect(failure: Failure) -> None:
    eventually(lambda timeout_s: try_clients(failure.deployment, failure.fails, failure.works, timeout_s))


def await_agreement(deployment: Deployment, fails: str = "", works: str = ".*") -> None:
    """Waits until `status` names exactly the actions that fail, both before and after clients try them."""
    def compare(timeout_s: float) -> None:
        before = survey(deployment, timeout_s)
        errors = try_clients(deployment, fails, works, timeout_s)
        for status in (before, survey(deployment, timeout_s)):
            named = set(deployment.actions) - working(status)
            missed, blamed = {action: error for action, error in errors.items() if action not in named}, sorted(named - set(errors))
            assert not missed and not blamed, f"status misses {missed}, and wrongly names {blamed}. It reports {sentences(status)}"
    eventually(compare)


def sentences(status: Status) -> list[str]:
    return [f"{problem['kind']}: {problem['sentence']}" for problem in status["problems"]]
