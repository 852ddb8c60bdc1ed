"""Measures what a request costs a server: the rate of prepared requests, the server's CPU time for each, and their latency.

    python -m benches.requests [--only REGEX] [--rounds 5] [--require] [--json FILE]    beside Apache Kafka
    python -m benches.requests --against OTHER/kraftig                                  beside another build
    python -m benches.requests --against OTHER/kraftig --instructions                   the same on a busy machine
    python -m benches.requests --from FILE [--swap] [--require]

Both sides run at the same time, with the same server.properties and their logs in memory. They receive the same requests in short alternating rounds, so
that changes in the machine's speed affect both. The first round of a case does not count. The tables have the medians.

Kafka is warmed up after its start, and again for each case until its compiler threads are nearly idle. Their CPU time is not counted.

Each round has a new topic. Every response must be successful, and the end offsets must show every record. CPU time is that of all nodes of a side,
including their background work. "16 x 5" means 16 connections with 5 requests in flight on each. Produce requests have acks=1 with one node, and acks=all
with three replicas or idempotence. The load generator (benches/load, compiled with rustc) shares the cores with the servers, so its CPU time is shown too.

Idle partitions have one record each, and leaders on all nodes. Their rounds last a second, and also alternate with those of three more nodes of kraftig
without idle partitions. Kafka gets at most 2,000. If the hard limit of open files allows fewer than a case has, the tables show the actual number.

Everyday requests are sent by Python, in rounds of half a second on one topic, and have no rate.

--instructions runs the nodes in Valgrind's Callgrind, with a twentieth of the requests. The count omits the kernel, and a slowed node finds more
requests that have arrived together. Other work of the machine prolongs a round, and so adds the instructions of the node's timers: the lowest count is shown.
"""

import argparse
import itertools
import json
import math
import re
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from benches.measuring import Result, raise_file_limit
from benches.report import KINDS, MACHINE, attempt, check_built, command_line, finish, save
from benches.requests.cases import CASES, MAX_KAFKA_IDLE, Case
from benches.requests.everyday import EVERYDAY, Everyday, Topic
from benches.requests.rounds import Rounds, measure_everyday, measure_prepared, warm_up
from benches.requests.servers import Servers, Side
from benches.requests.tables import WITHOUT_IDLE, report
from tests.harness.programs import KRAFTIG

CALLGRIND_SCALE = 1 / 20
OTHER_FILES = 200  # that a node has open, in addition to one for each partition
RESERVED_SHARE = 1 / 40  # of the limit of open files; a little more than a node keeps from its segments (docs/reference/limits.md)
ALL_CASES: list[Case | Everyday] = [*CASES, *EVERYDAY]

Measured = Iterator[tuple[str, Rounds]]  # with the name of each case


def run_prepared(running: list[Servers], cases: list[Case], args: argparse.Namespace, failures: list[str]) -> Measured:
    for case in cases:
        with attempt(case.name, failures):
            yield case.name, measure_prepared(running, case, args)


def run_beside_idle(running: list[Servers], cases: list[Case], base: Path, args: argparse.Namespace, failures: list[str]) -> Measured:
    if not cases:
        return
    without = Servers(running[0].side._replace(name=WITHOUT_IDLE), cases[0].setup, base / "without", args.instructions)
    for case in cases:
        if case.idle > MAX_KAFKA_IDLE and not running[-1].side.program:
            running.pop().cluster.kill()
        with attempt(case.name, failures):
            for servers in running:
                servers.grow_idle(min(case.idle, int(raise_file_limit() * (1 - RESERVED_SHARE)) - OTHER_FILES))
            rounds = measure_prepared([without, *running], case, args)
            for servers in running:
                servers.check_idle()
            yield case.name, rounds


def run_everyday(running: list[Servers], cases: list[Everyday], args: argparse.Namespace, failures: list[str]) -> Measured:
    """Cases with many partitions share their topic, which Kafka needs seconds to create."""
    for _, (first, *others) in itertools.groupby(cases, lambda case: case.partitions if case.partitions > 1 else case.name):
        with ExitStack() as stack:
            topics = [Topic(servers, stack.enter_context(servers.topic(first.partitions, first.compression)), first.partitions) for servers in running]
            for servers, name, partitions in topics:
                servers.write_to_each(name, [servers.leader.node_id] * partitions)
            for case in (first, *others):
                with attempt(case.name, failures):
                    yield case.name, measure_everyday(topics, case, args)


def measure(cases: list[Case | Everyday], sides: list[Side], args: argparse.Namespace, failures: list[str]) -> Result:
    figures: Result = {"machine": MACHINE, "sides": [side.name for side in sides], "results": {}}
    for setup in dict.fromkeys(case.setup for case in cases):
        prepared = [case for case in cases if case.setup == setup and isinstance(case, Case)]
        everyday = [case for case in cases if case.setup == setup and isinstance(case, Everyday)]
        with TemporaryDirectory(prefix="kraftig-requests-", dir=args.dir) as base, attempt(f"start {setup.name}", failures):
            running = [Servers(side, setup, Path(base, str(i)), args.instructions) for i, side in enumerate(sides)]
            for servers in running:
                if not servers.side.program:
                    warm_up(servers, setup, args)
            for name, rounds in itertools.chain(
                run_prepared(running, [case for case in prepared if not case.idle], args, failures),
                run_everyday(running, everyday, args, failures),
                run_beside_idle(running, [case for case in prepared if case.idle], Path(base), args, failures),
            ):
                figures["results"][name] = rounds
                save(args.json, figures)
    return figures


def parse_arguments() -> argparse.Namespace:
    parser = command_line(__doc__, has_marks=True)
    parser.epilog = "cases (* only with --only):\n" + "\n".join(f"  {case.name}{' *' * case.is_optional}" for case in ALL_CASES)
    parser.add_argument("--only", type=re.compile, metavar="REGEX", help="the cases whose names contain this; `.` selects all")
    parser.add_argument("--against", default="kafka", metavar="OTHER", help="`kafka` (the default), another binary of kraftig, or `nothing`")
    parser.add_argument("--rounds", type=int, default=5, help="counted rounds of each case on each side (default: %(default)s)")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the requests of a round, and the time of Kafka's warm-up")
    parser.add_argument("--max-warm-up", type=float, default=math.inf, metavar="SECONDS", help="ends Kafka's warm-up for a case after this time")
    parser.add_argument("--instructions", action="store_true", help="count instructions instead of measuring time; needs Valgrind")
    parser.add_argument("--profiles", type=Path, metavar="DIR", help="with --instructions: keep the last profile of each case and node, for callgrind_annotate")
    parser.add_argument("--dir", type=Path, default=Path("/dev/shm"), help="for the nodes' directories (default: %(default)s)")
    args = parser.parse_args()
    if args.rounds < 1 or args.scale <= 0:
        parser.error("--rounds and --scale must be positive")
    if args.instructions and args.against == "kafka":
        parser.error("--instructions needs --against with another binary or `nothing`")
    if args.require and args.against != "kafka":
        parser.error("the required figures are relative to Kafka")
    if args.profiles and not args.instructions:
        parser.error("--profiles needs --instructions")
    args.cases = [case for case in ALL_CASES if (args.only.search(case.name) if args.only else not case.is_optional)]
    if not args.cases:
        parser.error("--only matches no case; --help lists them")
    args.scale *= CALLGRIND_SCALE if args.instructions else 1
    return args


def main() -> None:
    args, failures = parse_arguments(), []
    if args.earlier:
        figures = json.loads(args.earlier.read_text())
    else:
        others = {"kafka": [Side(KINDS["kafka"])], "nothing": []}.get(args.against, [Side("other build", Path(args.against).absolute())])
        sides = [Side(KINDS["kraftig"], KRAFTIG), *others]
        for side in sides:
            if side.program:
                check_built(side.program)
        if args.profiles:
            args.profiles.mkdir(parents=True, exist_ok=True)
        raise_file_limit()
        figures = measure(args.cases, sides, args, failures)
    marks = report(figures["results"], figures["sides"][:: -1 if args.swap else 1], args.require and KINDS["kafka"] in figures["sides"])
    print(figures["machine"])
    finish(failures, marks)


if __name__ == "__main__":
    main()
