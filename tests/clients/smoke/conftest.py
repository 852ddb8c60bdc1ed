import signal

import pytest

from tests.clients.smoke.clients import Clients
from tests.harness.waiting import LIMIT_S


@pytest.fixture
def clients(node):
    return Clients(node)


@pytest.fixture(autouse=True)
def time_limit():
    """Fails a test that hangs: kafka-python has calls without a timeout."""
    signal.signal(signal.SIGALRM, lambda *_: pytest.fail(f"no end within {LIMIT_S} s"))
    signal.alarm(LIMIT_S)
    yield
    signal.alarm(0)


@pytest.fixture
def topic(clients):
    """The name of a new topic with one partition."""
    return clients.create_topic()
