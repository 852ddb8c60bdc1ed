"""What the cases check responses with."""

import time

from tests.security.connection import Closed, Refused

PATIENCE = 6  # factor for the time limits of conditions that a node fulfils with a delay: they detect that it never does


def same(found, expected):
    assert found == expected, f"{found!r}, not {expected!r}"


def eventually(check, seconds=10, pause=0.05):
    """Repeats `check` until it no longer fails, as brokers apply committed metadata with a delay."""
    end = time.monotonic() + seconds * PATIENCE
    while True:
        try:
            return check()
        except (AssertionError, Refused, Closed):
            if time.monotonic() > end:
                raise
            time.sleep(pause)


def errors(response):
    """Returns all error codes in a response but 0, in order."""
    if isinstance(response, list):
        return [code for one in response for code in errors(one)]
    if not isinstance(response, dict):
        return []
    own = [value for key, value in response.items() if key in ("ErrorCode", "PartitionErrorCode") and value]
    return own + [code for value in response.values() for code in errors(value)]
