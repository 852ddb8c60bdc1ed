"""The committed golden files are what Kafka's classes write."""

import pytest

from tests.kafka.golden.generate import HERE, PRINTED_BY, captured_messages, generate

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
FILES = sorted({*PRINTED_BY, *(path.name for path in HERE.glob("*.golden"))})


@pytest.fixture(scope="module")
def generated():
    return generate(captured_messages())


def test_no_file_is_missing(generated):
    assert sorted(generated) == FILES


@pytest.mark.parametrize("name", FILES)
def test_kafka_writes_the_same(generated, name):
    assert (HERE / name).read_bytes().split(b"\n") == generated[name].encode().split(b"\n")
