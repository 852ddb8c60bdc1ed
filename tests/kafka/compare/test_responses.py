"""The responses to raw requests are those that were recorded from Kafka. Kafka itself must still send them."""

from contextlib import ExitStack

import pytest

from tests.kafka.compare import empty_fields, fetch_sessions, uneven_cluster
from tests.kafka.compare.comparison import Comparison, for_each
from tests.kafka.compare.recorded import Recorded


@pytest.fixture(scope="class", params=["kraftig", pytest.param("kafka+kraftig", marks=[pytest.mark.slow, pytest.mark.kafka])])
def nodes(request, tmp_path_factory):
    with ExitStack() as stack:
        sides = [stack.enter_context(fetch_sessions.running(kind, tmp_path_factory.mktemp(kind))) for kind in request.param.split("+")]
        yield Comparison([Recorded(fetch_sessions.RECORDED), *sides])


@pytest.fixture(scope="class", params=["kraftig", pytest.param("kafka", marks=[pytest.mark.slow, pytest.mark.kafka])])
def node_with_acls(request, base):
    with empty_fields.running(request.param, base) as side:
        yield Comparison([Recorded(empty_fields.RECORDED), side])


@pytest.fixture(scope="module")
def kafka_seconds():
    """The durations with the first uneven cluster, which limit those with the later ones."""
    return {}


@pytest.fixture(scope="class")
def uneven(request, base, kafka_seconds):
    with uneven_cluster.running(request.param, base) as side:
        yield Comparison([Recorded(uneven_cluster.RECORDED), side], kafka_seconds=kafka_seconds)


class TestFetchSessions:
    @for_each(fetch_sessions.TABLES)
    def test_same_responses(self, nodes, table):
        nodes.check(table)


class TestEmptyFields:
    @for_each(empty_fields.TABLES)
    def test_same_responses(self, node_with_acls, table):
        node_with_acls.check(table)


@pytest.mark.slow
@pytest.mark.kafka
@pytest.mark.parametrize("uneven", ["aaaa", "akkk", "kkak", "kkkk"], indirect=True)
class TestUnevenClusterBesideKafka:
    @for_each(uneven_cluster.TABLES)
    def test_same_responses(self, uneven, table):
        uneven.check(table)


@pytest.mark.parametrize("uneven", ["kkkk"], indirect=True)
class TestUnevenCluster:
    @for_each(uneven_cluster.TABLES)
    def test_same_responses(self, uneven, table):
        uneven.check(table)


@pytest.mark.slow
def test_detects_fewer_session_slots(step, tmp_path):
    with fetch_sessions.running("kraftig", tmp_path, slots=fetch_sessions.SLOTS - 1) as side:
        for table in fetch_sessions.TABLES:
            step(table.name, Comparison([Recorded(fetch_sessions.RECORDED), side]).check_detects, table)


@pytest.mark.slow
def test_detects_values_of_other_nodes(step, tmp_path):
    with uneven_cluster.running("kkkk", tmp_path, swapped=True) as side:
        for table in uneven_cluster.TABLES:
            if table.name != "producer_ids":  # they do not depend on the configuration
                step(table.name, Comparison([Recorded(uneven_cluster.RECORDED), side]).check_detects, table)
