"""Prints the results and the marks as tables in Markdown."""

from collections.abc import Callable, Iterator
from typing import NamedTuple

from benches.measuring import Result
from benches.report import KINDS, Mark, print_table, show
from benches.tail.cases import CASES, HIGHEST_RATE, LIGHT, Case

OTHER_BUILD = "other build"
LATENCIES = {"p50_us": "p50, µs", "p99_us": "p99, µs", "p999_us": "p99.9, µs", "max_us": "max, µs", "max_at_s": "max at, s", "seconds": "window, s",
             "peak_dirty_mb": "peak Dirty, MB", "overslept_p99_us": "generator late, p99, µs"}
CPU_SHARES = {"cpu_s": "CPU of the nodes, %", "compiling_s": "JIT, %", "generator_cpu_s": "generator, %"}  # of one core
DISTURBANCES = {"p50_before_us": "p50 before, µs", "read_mb": "disk: read, MB", "written_mb": "written, MB", "discarded_mb": "discarded, MB"}
RATES = {"mb_per_s": "MB/s", "gb": "GB", "cpu_s_per_gb": "CPU of the nodes, s/GB", "machine_cpu_s_per_gb": "machine, s/GB", "peak_dirty_mb": "peak Dirty, MB",
         "synced_mb_per_s": "all, with a final sync, MB/s", "disk_mb_per_s": "plain reads, MB/s", "cached_percent": "cached afterwards, %",
         "copy_cached_percent": "of the new replica, %"}

Results = dict[str, dict[str, Result]]  # by case and side


class Requirement(NamedTuple):
    what: str
    ours: float | None
    other: float | None
    mark: Mark
    is_compared: bool = True  # whether the other side was part of the run


def print_results(results: Results, sides: list[str]) -> None:
    rows = [(case, side, results[case.name][side]) for case in CASES for side in sides if side in results.get(case.name, {})]
    if loads := [row for row in rows if row[0].kind != "rate"]:
        print_table(["load", "server", *LATENCIES.values(), *CPU_SHARES.values()],
                    [[case.name, side, *(show(one[name]) for name in LATENCIES), *(f"{100 * one[name] / one['seconds']:.0f}" for name in CPU_SHARES)]
                     for case, side, one in loads])
    if disturbed := [row for row in rows if row[0].kind == "disturbed"]:
        print_table(["load", "verified in the window", *DISTURBANCES.values()],
                    [[case.name, f"{side}: {one['verified']}", *(f"{one[name]:,.0f}" for name in DISTURBANCES)] for case, side, one in disturbed])
    if rates := [row for row in rows if row[0].kind == "rate"]:
        print_table(["rate", "server", *RATES.values()], [[case.name, side, *(show(one.get(name)) for name in RATES)] for case, side, one in rates])


def print_summary(results: Results, sides: list[str]) -> None:
    """Prints the main figures with a row for each case, and the sides next to each other."""
    def print_cases(title: str, label: str, kinds: set[str], columns: dict[str, Callable[[Result], str]], text_columns: int = 1) -> None:
        measured = {case.name: results[case.name] for case in CASES if case.kind in kinds and results.get(case.name)}
        head = [f"{name}: {side}" if side == sides[0] else side for name in columns for side in sides]
        rows = [[name, *(cell(by_side[side]) if side in by_side else "" for cell in columns.values() for side in sides)] for name, by_side in measured.items()]
        if rows:
            print_table([label, *head], rows, title, text_columns)

    def figure(name: str, divisor: float = 1) -> Callable[[Result], str]:
        return lambda one: show(one[name] / divisor) if name in one else ""

    def cores(one: Result) -> str:
        return " + ".join(f"{one[name] / one['seconds']:.2f}" for name in ("cpu_s", "compiling_s") if one[name])

    print_cases("Latency on a disk", "load", {"steady", "disturbed"}, {
        "p50, ms": figure("p50_us", 1000), "p99": figure("p99_us", 1000), "p99.9": figure("p999_us", 1000),
        "p99/p50": lambda one: f"{one['p99_us'] / one['p50_us']:.1f}", "cores": cores,
    })
    print_cases("Disturbances", "load", {"disturbed"}, {"in the window": lambda one: one["verified"]}, text_columns=1 + len(sides))
    print_cases("Rates on a disk", "rate", {"rate"}, {RATES[name]: figure(name) for name in ("mb_per_s", "cpu_s_per_gb", "disk_mb_per_s", "cached_percent")})


def requirements(case: Case, by_side: dict[str, Result], sides: list[str]) -> Iterator[Requirement]:
    """A figure is None if its measurement has failed."""
    ours = by_side.get(KINDS["kraftig"], {})

    def beside(side: str, what: str, figure: str, mark: Mark) -> Requirement:
        return Requirement(f"{what} to that of {side}", ours.get(figure), by_side.get(side, {}).get(figure), mark, side in sides)

    if case in LIGHT:
        yield beside(KINDS["kafka"], "p99 in µs", "p99_us", Mark(1))
    elif case.kind == "steady":
        yield Requirement("p99 to the median, µs", ours.get("p99_us"), ours.get("p50_us"), Mark(4))
        yield Requirement("p99.9 to the median, µs", ours.get("p999_us"), ours.get("p50_us"), Mark(10))
        yield beside(KINDS["kafka"], "p99 in µs", "p99_us", Mark(1 / 20))
    elif case.kind == "disturbed":
        # A disturbance that delays most records must not raise its own limit.
        yield Requirement("p99 to the median, µs", ours.get("p99_us"), min(ours["p50_us"], ours["p50_before_us"]) if ours else None, Mark(10))
    else:
        yield beside(KINDS["kafka"], "MB/s", "mb_per_s", Mark(1, at_least=True))
        if case is HIGHEST_RATE:
            yield beside(OTHER_BUILD, "MB/s", "mb_per_s", Mark(0.95, at_least=True))
        else:
            yield beside(KINDS["kafka"], "CPU in s/GB", "cpu_s_per_gb", Mark(0.5))


def print_marks(results: Results, sides: list[str]) -> list[bool]:
    """Returns whether each mark is met, except for comparisons with a side that was not part of the run."""
    rows, met = [], []
    for case in (case for case in CASES if case.name in results):
        for what, ours, other, mark, is_compared in requirements(case, results[case.name], sides):
            met += [mark.is_met(ours, other)] * is_compared
            verdict = "not measured" if not is_compared else "met" if met[-1] else "**missed**"
            rows.append([case.name, what, show(ours), show(other), show(ours / other) if ours and other else "", str(mark), verdict])
    print_table(["case", "mark", "kraftig", "compared with", "ratio", "required", "result"], rows, "Marks")
    return met
