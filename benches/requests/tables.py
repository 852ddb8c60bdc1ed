"""Prints the results as tables in Markdown."""

from collections.abc import Callable, Iterable
from dataclasses import replace
from statistics import median
from typing import NamedTuple

from benches.report import Mark, print_table, show
from benches.requests.cases import CASES, IDLE_MARKS, Case
from benches.requests.everyday import EVERYDAY, FEW, MANY, SESSION_MARKS, SESSIONS
from benches.requests.rounds import Rounds

COSTS = {"per_s": "requests/s", "cpu_us": "CPU, µs", "instructions": "instructions"}
LATENCIES = {"p50_us": "p50, µs", "p99_us": "p99, µs"}
GENERATOR_CPU = "generator_cpu_us"
WITHOUT_IDLE = "without idle partitions"  # a side: further nodes of the first one
CASE_HEAD = ["request", "connections x in flight"]


class Row(NamedTuple):
    labels: list[str]
    rounds: Rounds
    marks: dict[str, Mark]  # by figure


def summary(rounds: Rounds, sides: list[str], figure: str) -> list[float | None]:
    """Returns a figure of each side: the median of its rounds, or the lowest count of instructions, since disturbances only add to it."""
    of_rounds: Callable[[Iterable[float]], float] = min if figure == "instructions" else median
    return [of_rounds(one[figure] for one in rounds[side]) if side in rounds and figure in rounds[side][0] else None for side in sides]


def print_rows(title: str, labels: list[str], rows: list[Row], sides: list[str], figures: dict[str, str], require: bool) -> list[bool]:
    """Prints a table with those of the figures that were measured. With `require` it shows the marks, and returns whether each is met."""
    head, lines, met = list(labels), [list(row.labels) for row in rows], []
    for figure, name in figures.items():
        shown = sides[:1] if figure == GENERATOR_CPU else sides
        values = [summary(row.rounds, shown, figure) for row in rows]
        if all(ours is None for ours, *_ in values):
            continue
        head += [name if figure == GENERATOR_CPU else f"{name}: {shown[0]}"] + [shown[-1], "ratio"] * (len(shown) - 1)
        for line, (ours, *others) in zip(lines, values):
            line.append(show(ours))
            for other in others:
                line += [show(other), f"{ours / other:.2f}" if ours and other else ""]
    if require:
        head.append("required")
        for line, row in zip(lines, rows):
            verdicts = {f"{COSTS[figure]}: {mark}": mark.is_met(*summary(row.rounds, sides, figure)) for figure, mark in row.marks.items()}
            line.append("; ".join(text if is_met else f"{text}: **missed**" for text, is_met in verdicts.items()))
            met += verdicts.values()
    if rows:
        print_table(head, lines, title, text_columns=len(labels))
    return met


def with_actual_idle(case: Case, rounds: Rounds) -> Case:
    return replace(case, idle=max(first.get("idle", 0) for first, *_ in rounds.values()))


def report(results: dict[str, Rounds], sides: list[str], require: bool) -> list[bool]:
    """Prints the results, which are by the names of their cases. With `require` it shows the marks, and returns whether each is met."""
    measured = {with_actual_idle(case, results[case.name]): results[case.name] for case in CASES if case.name in results}
    rows = {case: Row([case.what, case.concurrency], rounds, case.marks) for case, rounds in measured.items()}
    met = print_rows("Requests", CASE_HEAD, list(rows.values()), sides, COSTS | {GENERATOR_CPU: "CPU of the generator, µs"}, require)
    # With more requests in flight, the latency is mostly the time in a queue.
    one_at_a_time = [row for case, row in rows.items() if case.connections == case.in_flight == 1 and summary(row.rounds, sides, "p50_us")[0]]
    print_rows("Latency of requests", CASE_HEAD, one_at_a_time, sides, LATENCIES, require=False)
    beside_idle = [Row([f"{case.idle:,}", case.concurrency], row.rounds, IDLE_MARKS) for case, row in rows.items() if case.idle]
    met += print_rows("Idle partitions", ["idle partitions", CASE_HEAD[1]], beside_idle, [sides[0], WITHOUT_IDLE], COSTS, require)
    everyday = [Row([case.what], results[case.name], case.marks) for case in EVERYDAY if case.name in results]
    met += print_rows("Everyday requests", ["operation"], everyday, sides, COSTS, require)
    if all(case.name in results for case in SESSIONS.values()):
        sizes = {f"{count:,} partitions": results[SESSIONS[count].name] for count in (MANY, FEW)}
        sessions = [Row([side], {size: rounds[side] for size, rounds in sizes.items()}, SESSION_MARKS if side == sides[0] else {}) for side in sides]
        met += print_rows("Sizes of a session", ["server"], sessions, list(sizes), COSTS, require)
    return met
