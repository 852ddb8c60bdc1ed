"""The checks of the matrix detect planted faults."""

import pytest

from tests.clients.aged.matrix import first_difference
from tests.clients.aged.raw import faults_of
from tests.clients.aged.topic import Record
from tests.harness.records import CONTROL, keyed_batch, parse_batches

RECORDS = [Record.of(offset, b"key", b"value") for offset in (2, 3)]


def batch_at(offset, **changes):
    return next(parse_batches(keyed_batch({b"key": b"value"})))._replace(base_offset=offset, **changes)


@pytest.mark.parametrize("delivered", [RECORDS[:1], RECORDS[1:], RECORDS[::-1], RECORDS * 2, [RECORDS[0], Record.of(3, b"key", b"other")]],
                         ids=["stops", "skips", "reorders", "repeats", "changes"])
def test_detects_wrong_records(delivered):
    assert first_difference(RECORDS, RECORDS) is None
    assert first_difference(delivered, RECORDS)


@pytest.mark.parametrize(("fault", "batches"), [
    ("no progress", []),
    ("only empty batches", [batch_at(0, record_count=0)]),
    ("a control batch without its record", [batch_at(0, record_count=0, attributes=CONTROL), batch_at(2)]),
    ("two empty batches in a row", [batch_at(0, record_count=0), batch_at(1, record_count=0), batch_at(2)]),
    ("a batch after the visible end", [batch_at(2), batch_at(3), batch_at(4, record_count=0)]),
    ("wrong records", [batch_at(3)]),
], ids=lambda value: value if isinstance(value, str) else "")
def test_detects_a_wrong_response(fault, batches):
    assert list(faults_of(batches, 0, 4, RECORDS)) == [fault]
