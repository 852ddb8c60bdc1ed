"""Servers are fixtures of a class of tests: they start with its first test, and stop before those of the next class start."""

import pytest

from tests.kafka.compare.sides import kafka_tools, kraftig_tools


@pytest.fixture(scope="package", autouse=True)
def stop_kafka_tools():
    yield
    kafka_tools.stop()


@pytest.fixture(scope="session")
def own_tools(server):
    """The tools under test. With `--server kafka`, a comparison shows whether its cases have steady results."""
    return kafka_tools if server == "kafka" else kraftig_tools


@pytest.fixture(scope="class")
def base(tmp_path_factory):
    """A directory for the servers of a class."""
    return tmp_path_factory.mktemp("compare")
