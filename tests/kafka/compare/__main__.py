"""Compares kraftig with Apache Kafka: the same commands and requests must have the same results.

    python tests/kafka/compare [--only WORD ...] [--recorded | --record] [--break]

The cases are in the tables of cases_*.py. A group of cases has a line in the output; the last line has the number of cases.
"""

import sys
import time
from collections.abc import Sequence

from tests.kafka.compare import cases_features
from tests.kafka.compare import cases_fetch
from tests.kafka.compare import cases_files
from tests.kafka.compare import cases_metadata
from tests.kafka.compare import cases_servers
from tests.kafka.compare import cases_storage
from tests.kafka.compare import cases_uneven
from tests.kafka.compare import filled_clusters
from tests.harness.node import arguments, time_limit_s
from tests.kafka.compare.recorded import Recorded
from tests.kafka.compare.sides import Setup, Side, stock_tools
from tests.kafka.compare.table import Case, Group, difference

SETUPS: Sequence[type[Setup]] = (
    *cases_fetch.SETUPS,
    *cases_uneven.SETUPS,
    *cases_storage.SETUPS,
    *cases_files.SETUPS,
    *filled_clusters.SETUPS,
    *cases_servers.SETUPS,
    *cases_metadata.SETUPS,
    *cases_features.SETUPS,
)
SLOW_S = 10  # cases that take longer are listed


class Totals:
    def __init__(self) -> None:
        self.passed = self.failed = 0
        self.stock_seconds: dict[str, float] = {}  # by group

    def group(self, name: str, cases: int, differences: Sequence[str], seconds: float) -> None:
        self.passed += max(cases - len(differences), 0)
        self.failed += len(differences)
        if differences:
            print(f"FAILED {name}: {len(differences)} of {cases} ({seconds:.1f} s): " + "\n    ".join(differences), flush=True)
        else:
            print(f"ok {name}: {cases} ({seconds:.1f} s)", flush=True)

    def finish(self) -> None:
        print(f"{self.passed} passed, {self.failed} failed", flush=True)
        sys.exit(1 if self.failed or not self.passed else 0)


def compare(case: Case, group: Group, setup: Setup, sides: Sequence[Side]) -> str:
    """Returns how the results of a case differ. Reads are repeated for a while."""
    end = time.monotonic() + (0 if setup.broken else setup.patience_s)
    while True:
        found = {}
        for side in sides:
            try:
                if side is sides[0] or side.takes_part(case, found[sides[0].name]):
                    found[side.name] = side.look(case, group, setup.allowed)
            except Exception as error:  # the other cases must still run
                return f"{case.label}: {side.name}: {type(error).__name__}: {error}"
        why = difference(found, case)
        if not why or not case.is_read or time.monotonic() > end:
            return why and f"{case.label}: {why}"
        time.sleep(0.1)


def run_group(group: Group, setup: Setup, sides: Sequence[Side], totals: Totals) -> None:
    began = time.monotonic()
    for side in sides:
        side.seconds = 0
    differences = []
    for case in group.cases:
        case_began = time.monotonic()
        if why := compare(case, group, setup, sides):
            differences.append(why)
        if (case_s := time.monotonic() - case_began) > SLOW_S:
            print(f"   {case_s:.0f} s: {case.label}", flush=True)
    seconds = time.monotonic() - began
    if setup.broken:
        totals.group(f"{group.name}: a planted difference is found", 1, [] if differences else ["no difference"], seconds)
        return
    durations = [side.seconds for side in sides if side.seconds]
    stock_seconds = totals.stock_seconds.setdefault(group.name, durations[0] if durations else 0)
    if durations and max(durations) > time_limit_s(stock_seconds):
        differences.append(f"{max(durations):.1f} s, and {stock_seconds:.1f} s with Kafka")
    totals.group(group.name + (f", {setup.variant}" if setup.variant else ""), len(group.cases), differences, seconds)


def run_setup(setup: Setup, groups: Sequence[Group], totals: Totals) -> None:
    began = time.monotonic()
    try:
        sides = setup.start()
        print(f"   {setup.name}: started in {time.monotonic() - began:.1f} s", flush=True)
        for group in groups:
            if not setup.broken or setup.plant(group, sides):
                run_group(group, setup, sides, totals)
        setup.stop()
    except Exception as error:
        totals.group(setup.name, 1, [f"{type(error).__name__}: {error}"], 0)
        for nodes in setup.running:
            nodes.kill()


def main() -> None:
    flag = {"action": "store_true"}
    options = arguments(
        __doc__,
        only={"nargs": "+", "metavar": "WORD", "help": "only groups whose names contain one of the words"},
        recorded={**flag, "help": "compare with the recorded responses of Kafka; needs no JVM"},
        record={**flag, "help": "record the responses of Kafka"},
        **{"break": {**flag, "help": "plant a difference in each group where that is possible; the comparison must find it"}},
    )
    totals, broken = Totals(), getattr(options, "break")
    for number, kind in enumerate(SETUPS):
        groups = [group for group in kind.groups if not options.only or any(word in group.name for word in options.only)]
        if issubclass(kind, Recorded):
            left_out = (options.recorded or broken) and not kind.servers_without_stock
        else:
            left_out = options.recorded or options.record
        if left_out or not groups:
            continue
        setup = kind(options.dir / str(number))
        setup.broken, setup.ours = broken, options.server[0]
        if isinstance(setup, Recorded):
            setup.only_recorded = options.recorded
        if not options.record:
            run_setup(setup, groups, totals)
        elif isinstance(setup, Recorded):
            setup.record()
    stock_tools.stop()
    if not options.record:
        totals.finish()


if __name__ == "__main__":
    main()
