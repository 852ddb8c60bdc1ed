"""The table of cases, and what many of them need."""

import ssl

from tests.security.checks import same
from tests.security.connection import Closed, Refused

CASES = []


def case(name, on="main"):
    """Registers a case. `on` is the node or cluster that it runs on: main, cluster, or own."""

    def add(check):
        CASES.append((name, on, check))
        return check

    return add


def refuses(call, code=None, text=None):
    """Checks that the node refuses credentials, with this error."""
    try:
        call().close()
    except Refused as error:
        if code is not None:
            same(error.code, code)
        if text is not None:
            same(error.text, text)
        return
    raise AssertionError("authentication succeeded")


def closes(call):
    """Checks that the node closes the connection without a response."""
    try:
        answer = call()
    except (Closed, ssl.SSLError, ConnectionError):
        return
    raise AssertionError(f"the response is {str(answer)[:200]}")
