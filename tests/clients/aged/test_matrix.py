"""Each client delivers exactly the records of each aged topic, in order and once. The same tests run with Kafka, where `FAIL_ON_KAFKA` must fail."""

import re
from pathlib import Path

import pytest

from tests.clients.aged import raw
from tests.clients.aged.aging import HISTORIES, RESTARTED, RESTARTED_BROKER, AgedCluster
from tests.clients.aged.matrix import CLIENTS, check
from tests.clients.aged.topic import COMMITTED, LEVELS, MIB, UNCOMMITTED
from tests.harness.programs import LATEST_KAFKA

RESPONSES = "responses"  # in place of a client
# A pattern of the failure for a client, a topic and an isolation level.
FAIL_ON_BOTH = {("kafka-go", "empty_before_open_transaction", COMMITTED): "after 3 of 3 records, it repeats"}
FAIL_ON_KAFKA = FAIL_ON_BOTH | {
    (client, name, level): pattern
    for client, name, levels, pattern in [
        ("kafka-python", "fenced_producer", [COMMITTED], "StopIteration"),
        ("aiokafka", "fenced_producer", [COMMITTED], "Control batch did not contain any records"),
        ("kafkajs", "idle_producers", LEVELS, "no progress"),
        ("kafkajs", "empty_before_open_transaction", [UNCOMMITTED], "no progress"),
        ("kafka-go", "idle_producers", LEVELS, "panic: markRead"),
        ("kafka-go", "empty_before_open_transaction", [UNCOMMITTED], "repeats"),
        (RESPONSES, "idle_producers", LEVELS, "two empty batches in a row"),
        (RESPONSES, "fenced_producer", LEVELS, "a control batch without its record"),
        (RESPONSES, "empty_before_open_transaction", LEVELS, "two empty batches in a row"),
    ]
    for level in levels
}


def each_client(slow=None):
    def marks_of(client):
        is_slow = not client.read or client.name == slow
        return [mark for mark, applies in [(pytest.mark.slow, is_slow), (pytest.mark.kafka, client.name == "Java")] if applies]
    return pytest.mark.parametrize("client", [pytest.param(client, id=client.name, marks=marks_of(client)) for client in CLIENTS])


each_level = pytest.mark.parametrize("level", LEVELS)


@pytest.fixture(scope="module", params=["kraftig", pytest.param("kafka", id="Apache", marks=[pytest.mark.slow, pytest.mark.kafka])])
def cluster(request, tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KAFKA_VERSION", LATEST_KAFKA)
        cluster = AgedCluster(tmp_path_factory.mktemp(request.param), request.param)
        try:
            cluster.age()
            yield cluster
        finally:
            cluster.kill()


def require_known_result(cluster, case, failure):
    if known := (FAIL_ON_KAFKA if cluster.is_kafka else FAIL_ON_BOTH).get(case):
        assert re.search(known, failure or "no failure"), f"{case} must fail with {known!r}: {failure}"
    elif failure:
        pytest.fail(f"{case}: {failure}", pytrace=False)


@each_level
@pytest.mark.parametrize("name", [name for name in HISTORIES if name not in RESTARTED])
@each_client()
def test_client_reads_topic(cluster, reader_of, client, name, level):
    require_known_result(cluster, (client.name, name, level), check(client, reader_of(client), cluster.topics[name], level))


@each_level
# kafka-python computes checksums slowly.
@each_client(slow="kafka-python")
def test_client_reads_right_after_a_restart(cluster, reader_of, client, level):
    read = reader_of(client)
    # Kafka starts slowly, so only one level has the first fetch.
    if level == COMMITTED or not cluster.is_kafka:
        cluster.restart()
    # Each topic is the first one at one level.
    for name in RESTARTED if level == COMMITTED else reversed(RESTARTED):
        require_known_result(cluster, (client.name, name, level), check(client, read, cluster.topics[name], level))


@each_level
def test_the_last_record_after_a_restart_needs_no_read_of_its_segment(cluster, level):
    def read_bytes():
        return int(re.search(r"rchar: (\d+)", Path(f"/proc/{cluster[RESTARTED_BROKER].process.pid}/io").read_text())[1])
    topic = cluster.topics["restarted_large_segment"]
    cluster.restart()
    before = read_bytes()
    with topic.leader.connect() as connection:
        assert raw.fetch(connection, topic, level, topic.end - 1)["Records"]
    assert read_bytes() - before <= 4_000_000


@pytest.mark.slow
def test_kafka_go_delivers_markers_and_aborted_records(cluster, reader_of):
    """For this client, the other tests expect the aborted records and ignore the markers."""
    (client,) = (client for client in CLIENTS if not client.supports_transactions)
    topic = cluster.topics["deleted_transaction_start"]
    end = topic.visible_end(COMMITTED)
    assert [record.offset for record in reader_of(client)(topic, COMMITTED, end)] == list(range(topic.start, end))


@each_level
@pytest.mark.parametrize("name", HISTORIES)
def test_each_response_has_a_record(cluster, name, level):
    faults = raw.check_responses(cluster.topics[name], level, sizes=(1,) if name == "restarted_large_segment" else (1, MIB))
    require_known_result(cluster, (RESPONSES, name, level), "\n".join(faults))
