"""Compares kraftig with Apache Kafka under the same load, in one run. Prints a table in Markdown after each test.

    python -m benches.compare [--messages 1000000] [--tests LIST] [--repeat N] [--require] [--json FILE]
    python -m benches.compare --from FILE [--swap] [--require]

Each node gets a new directory on the same disk and the same server.properties, and flushes as Kafka does by default. Both kinds alternate --repeat times,
and the tables show the best results of each. The modules of this package describe the tests. If one fails, the others still run, and the exit status is 1.

Memory is the anonymous resident memory of the processes (RssAnon), without pages of the program's file. On a shared machine, rates and latencies vary by
tens of per cent. CPU seconds vary less, because only the processes' own time counts, without the compiler threads of a JVM.
"""

import argparse
import json
import os
import sys
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from benches.compare import acls, creations, groups, load, one_node, replication, shares, tiering, tls, tools, transactions
from benches.compare.rows import TABLES
from benches.measuring import KAFKA_JVM, Result, has_errors
from benches.report import KINDS, MACHINE, attempt, check_built, command_line, finish, print_comparison, save
from tests.harness.programs import KRAFTIG

SIDES = {"kraftig": "ours", "kafka": "kafka"}  # the keys of their results
# `topics` is late: Kafka serves no new topic until it has deleted the 10,000 partitions of that test.
ON_ONE_NODE = "start,idle,warmup,produce,consume,read,produce:1024,consume:1024,read:1024,acklat,e2e,groups,topics,memory"
# The arguments are the kind of the nodes, their directory, and --messages.
Measure = Callable[[str, Path, int], Iterable[Result]]
WITH_OWN_NODES: dict[str, Measure] = {
    "creations": creations.measure,
    "group_offsets": groups.measure,
    "copies": replication.measure,
    "transactions": transactions.measure,
    "shares": shares.measure,
    "tiering": tiering.measure,
    "tls": tls.measure,
    "acls": acls.measure,
    "tools": tools.measure,
}


def best(results: list[Result], test: str, field: str) -> float | None:
    name, _, size = test.partition(":")
    values = [result[field] for result in results if result["test"] == name and size in ("", str(result.get("size"))) and result.get(field) is not None]
    return (max if field.endswith("per_s") else min)(values, default=None)


def report(table: str, figures: Result, args: argparse.Namespace) -> list[bool]:
    """Prints a table if it has figures. Returns whether its marks are met."""
    title, rows = TABLES[table]
    ours, kafka = (figures["results"][side] for side in (("kafka", "ours") if args.swap else ("ours", "kafka")))
    rows = [(what, unit, best(ours, test, field), best(kafka, test, field), mark) for what, unit, test, field, mark in rows]
    if not (rows := [row for row in rows if row[2:4] != (None, None)]):
        return []
    print(f"### {title}\n")
    return print_comparison(KINDS.values(), rows, args.require)


def measure(args: argparse.Namespace, base: Path, figures: Result, failures: list[str]) -> list[bool]:
    """Adds the results of the tests to `figures`. Returns whether the marks are met."""
    on_one_node = [test for test in args.tests if test not in WITH_OWN_NODES]
    tests: dict[str, Measure] = {"one node": partial(one_node.measure, on_one_node)} if on_one_node else {}
    tests |= {"trace": one_node.measure_trace} if "topics" in args.tests else {}
    tests |= {test: WITH_OWN_NODES[test] for test in args.tests if test in WITH_OWN_NODES}
    marks = []
    for test, function in tests.items():
        for i, kind in enumerate(args.kinds * args.repeat):
            with attempt(f"{test} on {kind}", failures):
                for result in function(kind, base / f"{test.replace(' ', '-')}-{i}", args.messages):
                    if has_errors(result):
                        print(f"{kind}: {result}", file=sys.stderr)
                        failures.append(f"{result['test']} on {kind}")
                    else:
                        figures["results"][SIDES[kind]].append(result)
                        save(args.json, figures)
        marks += report(test, figures, args)
    return marks


def main() -> None:
    parser = command_line(__doc__, has_marks=True)
    parser.add_argument("--messages", type=int, default=1_000_000, help="records of 100 B, and as many bytes in records of 1 KiB")
    parser.add_argument("--repeat", type=int, default=1, help="nodes of each kind; on each, producing, consuming and acknowledgements are measured three times")
    parser.add_argument("--tests", type=lambda text: text.replace("one_node", ON_ONE_NODE).split(","), default=",".join(["one_node", *WITH_OWN_NODES]),
                        help=f"default: %(default)s; one_node stands for {ON_ONE_NODE}")
    parser.add_argument("--kinds", type=lambda text: text.split(","), default="kafka,kraftig", help="default: %(default)s")
    parser.add_argument("--dir", type=Path, help="for the nodes' directories (default: the system's temporary directory)")
    args = parser.parse_args()
    if unknown := {test for test in args.tests if not load.is_test(test)} - {"start", *WITH_OWN_NODES} | {*args.kinds} - {*KINDS}:
        parser.error(f"unknown: {', '.join(sorted(unknown))}; --help lists the tests and kinds")
    failures: list[str] = []
    if args.earlier:
        figures = json.loads(args.earlier.read_text())
        marks = [met for table in TABLES for met in report(table, figures, args)]
    else:
        check_built(KRAFTIG)
        os.environ.update(KAFKA_JVM)
        figures = {"machine": MACHINE, "messages": args.messages, "results": {side: [] for side in SIDES.values()}}
        # The directories are removed only at the end: ext4 checks each inode that was recently deleted before it creates a new one.
        with TemporaryDirectory(prefix="kraftig-compare-", dir=args.dir) as base:
            marks = measure(args, Path(base), figures, failures)
    print(f"{figures['machine']}; {figures['messages']:,} messages")
    finish(failures, marks)


if __name__ == "__main__":
    main()
