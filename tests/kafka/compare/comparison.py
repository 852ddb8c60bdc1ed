"""Runs the cases of a table on several sides, and compares the results."""

import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

import pytest

from tests.harness.assertions import time_limit_s
from tests.kafka.compare.sides import Side
from tests.kafka.compare.table import Case, Difference, Table, case, difference


def for_each(tables: Iterable[Table]) -> pytest.MarkDecorator:
    """Runs a test once for each table."""
    return pytest.mark.parametrize("table", list(tables), ids=lambda table: table.name)


@dataclass
class Comparison:
    sides: Sequence[Side]  # the first one is the reference
    allowed: Sequence[Difference] = ()  # in all tables
    patience_s: float = 20  # how long reads may differ; only to detect differences that remain
    kafka_seconds: dict[str, float] = field(default_factory=dict)  # for each table, the duration on the first side that ran it

    def check(self, table: Table) -> None:
        """All sides must have the same results, and none may take much longer than Kafka."""
        for side in self.sides:
            side.seconds = 0
        differences = self._differences(table, self.patience_s)
        if durations := [side.seconds for side in self.sides if side.seconds]:
            kafka_s = self.kafka_seconds.setdefault(table.name, durations[0])
            if max(durations) > time_limit_s(kafka_s):
                differences.append(f"{max(durations):.1f} s, and {kafka_s:.1f} s with Kafka")
        assert not differences, "\n".join(differences)

    def check_detects(self, table: Table) -> None:
        """The last side must differ, because of the table's planted command or because of its setup."""
        if table.planted:
            self.sides[-1].run(table.planted)
        assert self._differences(table, patience_s=0), "the planted difference is not found"

    def _differences(self, table: Table, patience_s: float) -> list[str]:
        return [f"{one.label}: {why}" for one in map(case, table.rows) if (why := self._difference(one, table, patience_s))]

    def _difference(self, one: Case, table: Table, patience_s: float) -> str:
        """Returns how the results of a case differ. Reads are repeated for a while."""
        end = time.monotonic() + patience_s
        while True:
            results: dict[str, object] = {}
            for side in self.sides:
                try:
                    if not results or side.takes_part(one, results[self.sides[0].name]):
                        results[side.name] = side.result(one, [*self.allowed, *table.allowed], table.ordered)
                except Exception as error:  # the other cases must still run
                    return f"{side.name}: {type(error).__name__}: {error}"
            why = difference(results, one)
            if not why or not one.is_read or time.monotonic() > end:
                return why
            time.sleep(0.1)
