"""Prints the results as tables in Markdown."""

from collections.abc import Callable, Iterable
from statistics import median

from benches.measuring import Result
from benches.report import print_table, show
from benches.requests.cases import CASES, Case

COSTS = {"per_s": "requests/s", "cpu_us": "CPU, µs", "instructions": "instructions"}
LATENCIES = {"p50_us": "p50, µs", "p99_us": "p99, µs"}
GENERATOR_CPU = "generator_cpu_us"

Rounds = dict[str, list[Result]]  # the figures of each round, by side


def summary(rounds: Rounds, sides: list[str], figure: str) -> list[float | None]:
    """Returns a figure of each side: the median of its rounds, or the lowest count of instructions, since disturbances only add to it."""
    of_rounds: Callable[[Iterable[float]], float] = min if figure == "instructions" else median
    return [of_rounds(one[figure] for one in rounds[side]) if figure in rounds[side][0] else None for side in sides]


def comparison(measured: dict[Case, Rounds], sides: list[str], figures: dict[str, str]) -> tuple[list[str], list[list[str]]]:
    """Returns the head and the rows of a table with those of the figures that were measured."""
    head, rows = ["request", "connections x in flight"], [[case.what, case.concurrency] for case in measured]
    for figure, title in figures.items():
        values = [summary(rounds, sides, figure) for rounds in measured.values()]
        if all(ours is None for ours, *_ in values):
            continue
        head += [f"{title}: {sides[0]}"] + [sides[-1], "ratio"] * (len(sides) - 1)
        for row, (ours, *others) in zip(rows, values):
            row.append(show(ours))
            for other in others:
                row += [show(other), f"{ours / other:.2f}" if other else ""]
    return head, rows


def report(results: dict[str, Rounds], sides: list[str], require: bool) -> list[bool]:
    """Prints the results, which are by the names of their cases. With `require` it shows the marks, and returns whether each is met."""
    measured, met = {case: results[case.name] for case in CASES if case.name in results}, []
    if not measured:
        return met
    head, rows = comparison(measured, sides, COSTS)
    generator = [summary(rounds, sides, GENERATOR_CPU)[0] for rounds in measured.values()]
    if any(generator):
        head, rows = [*head, "CPU of the generator, µs"], [[*row, show(cpu)] for row, cpu in zip(rows, generator)]
    if require:
        head.append("required")
        for row, (case, rounds) in zip(rows, measured.items()):
            verdicts = {f"{COSTS[figure]}: {mark}": mark.is_met(*summary(rounds, sides, figure)) for figure, mark in case.marks.items()}
            row.append("; ".join(text if is_met else f"{text}: **missed**" for text, is_met in verdicts.items()))
            met += verdicts.values()
    print_table(head, rows)
    # With more requests in flight, the latency is mostly the time in a queue.
    if one_at_a_time := {case: rounds for case, rounds in measured.items() if case.connections == case.in_flight == 1 and "p50_us" in rounds[sides[0]][0]}:
        print_table(*comparison(one_at_a_time, sides, LATENCIES))
    return met
