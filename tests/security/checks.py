"""Error codes, and assertions about responses."""

import ssl
import time

import pytest

from tests.harness.assertions import eq
from tests.harness.connection import Closed
from tests.security.sasl import Refused

UNKNOWN_TOPIC = 3
TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED, TRANSACTION_DENIED, TOKEN_DENIED = 29, 30, 31, 53, 65
UNSUPPORTED_SASL_MECHANISM, ILLEGAL_SASL_STATE, SASL_AUTHENTICATION_FAILED = 33, 34, 58
INVALID_REQUEST = 42


def eventually(check, limit_s=60, pause_s=0.05):
    """Repeats `check` until it no longer fails, as brokers apply committed metadata with a delay. Returns its result."""
    end = time.monotonic() + limit_s
    while True:
        try:
            return check()
        except (AssertionError, Refused, Closed):
            if time.monotonic() > end:
                raise
            time.sleep(pause_s)


def becomes(probe, expected, limit_s=60):
    eventually(lambda: eq(probe(), expected, "the last result"), limit_s)


def errors(response):
    """Returns all error codes in a response but 0, in order."""
    if isinstance(response, list):
        return [code for element in response for code in errors(element)]
    if not isinstance(response, dict):
        return []
    own = [value for key, value in response.items() if key in ("ErrorCode", "PartitionErrorCode") and value]
    return own + errors(list(response.values()))


def assert_refused(login, message=None):
    """Checks that the node refuses the credentials, with this message."""
    try:
        login()
    except Refused as error:
        assert error.code == SASL_AUTHENTICATION_FAILED
        assert message in (None, error.message)
    else:
        raise AssertionError("authentication succeeded")


def closes():
    """Within this context, the node must close the connection without a response."""
    return pytest.raises((ConnectionError, ssl.SSLError))
