"""Fixtures, which pytest finds through the wheel's entry point."""

from collections.abc import Iterator

import pytest

from . import Cluster

_shared: list[Cluster] = []  # that of `kraftig_broker`, while it exists


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "kraftig(...): the arguments of kraftig.Cluster for kraftig_cluster")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    for cluster in _shared:
        cluster._recover()


@pytest.fixture(scope="session")
def kraftig_broker() -> Iterator[Cluster]:
    """A cluster with one broker, which all tests share. Its nodes run again before each test."""
    with Cluster(brokers=1) as cluster:
        _shared.append(cluster)
        yield cluster
        _shared.remove(cluster)


@pytest.fixture
def kraftig_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A new cluster for this test, with the arguments of the closest marker `kraftig`."""
    marker = request.node.get_closest_marker("kraftig")
    with Cluster(*marker.args, **marker.kwargs) if marker else Cluster() as cluster:
        yield cluster
