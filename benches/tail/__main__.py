"""Measures the tail of the latency on a disk: under a steady load, and while something else happens. Also the rates of writing and of reading old data.

    python -m benches.tail [--against OTHER/kraftig] [--require]      beside Apache Kafka, one cluster after the other
    python -m benches.tail --servers kraftig --only '^with' [--set KEY=VALUE]
    python -m benches.tail --from FILE [--swap] [--require]

Three nodes, each broker and controller, have a replica of every partition. They share the disk of --directory, and the cores with the load generator
(benches/load, compiled with rustc). Their keys have the defaults, except that retention, compaction and the removal of files start within a second.
Kafka is warmed up first. The CPU time of its compiler threads ("JIT") is not counted as that of the nodes. 100 % is one core.

The steady load is an open loop of records of 1 KB with acks=all. As with linger.ms=1 and a sticky partitioner, the records of a millisecond form one
batch, which goes to the leader of a random partition. A connection has at most 5 requests in flight; beyond that, batches grow, up to 1 MB a request.
The latency of a record counts from the time at which it was due. So it includes up to 1 ms of lingering, and any delay of the generator ("late").
Every response must be successful, the end offsets must show every record, and all replicas must be in sync at the end.

The light load has only every tenth of these batches. On 2 cores Kafka needs more than one for the steady load, and often waits for a core.

Each case starts on a quiet disk without dirty pages. The load runs for 2 s before its window. The window of a disturbance lasts from its cause until a
second after its end, and at least 3 s. Its mark is relative to the lower of two medians: in the window, and in the second before it.

The highest rate is that of batches of 1 MB in a closed loop, after a third of the data. Rates count one copy. Old data is evicted from the page cache
before it is read; the host of a virtual machine may still cache it. kraftig counts it as verified, because the same process has written it.
Only kraftig runs the cases with a scrub and a repair.

Each result is printed to standard error and saved when it arrives. The JSON has series with a value for each 100 ms: `maxima_us` and
`overslept_maxima_us` begin `lead_in_s` before the window, and `dirty_mb` with it, at the Unix time `started_s`. After a failed case, the others continue
on a new cluster.
"""

import argparse
import json
import re
import sys
import tempfile
import time
from contextlib import redirect_stdout
from pathlib import Path

from benches.measuring import Result
from benches.report import KINDS, MACHINE, attempt, check_built, command_line, finish, print_table, save
from benches.requests.cases import LARGE
from benches.requests.generator import PROGRAM, load_generator
from benches.requests.servers import Side
from benches.tail.cases import CASES, MAX_WARM_UP_S, Case, warm_up
from benches.tail.disk import GB, Disk
from benches.tail.nodes import Nodes, Sizes
from benches.tail.plot import plot
from benches.tail.steady import TICKS_PER_S
from benches.tail.tables import OTHER_BUILD, print_marks, print_results, print_summary
from tests.harness import cleanup
from tests.harness.programs import KRAFTIG


def run_cluster(side: Side, pending: list[Case], args: argparse.Namespace, figures: Result, failures: list[str]) -> None:
    """Starts a cluster, and removes cases from `pending` as it runs them. Returns after the first one that fails."""
    with tempfile.TemporaryDirectory(prefix="kraftig-tail-", dir=args.directory) as base, cleanup.scope():  # the nodes end before their files are removed
        nodes = Nodes(side, Path(base), args.sizes, args.properties if side.name == KINDS["kraftig"] else {})
        if not side.program:
            warm_up(nodes, MAX_WARM_UP_S * args.scale if args.warm_up is None else args.warm_up)
        earlier_failures = len(failures)
        while pending and len(failures) == earlier_failures:
            case = pending.pop(0)
            with attempt(f"{side.name}: {case.name}", failures):
                for topic in nodes.topics - {case.topic}:
                    nodes.delete(topic)
                result = figures["results"][case.name][side.name] = case.measure(nodes)
                save(args.json, figures)
                with redirect_stdout(sys.stderr):
                    print_results({case.name: {side.name: result}}, [side.name])
        if len(failures) > earlier_failures:
            print(f"the last output of the nodes: {nodes.cluster.output()}", file=sys.stderr)


def measure(sides: list[Side], args: argparse.Namespace, failures: list[str]) -> Result:
    load_generator()
    sizes = {"records a second": f"{args.rate:,}", "partitions of a disturbed load": str(args.partitions), "scale": f"{args.scale:g}"}
    settings = {"machine": MACHINE} | Disk(args.directory).describe() | sizes | {f"kraftig: {key}": value for key, value in args.properties.items()}
    figures: Result = {"settings": settings, "sides": [side.name for side in sides], "results": {case.name: {} for case in args.cases}}
    for side in sides:
        pending = [case for case in args.cases if side.name != OTHER_BUILD or args.against_only.search(case.name)]
        pending = [case for case in pending if case.is_compared or side.name == KINDS["kraftig"]]
        with attempt(f"{side.name}: start", failures):
            while pending:
                run_cluster(side, pending, args, figures, failures)
    return figures


def check_disk(parser: argparse.ArgumentParser, args: argparse.Namespace) -> None:
    if not args.directory.is_dir():
        parser.error(f"{args.directory} is not a directory")
    disk, needed_bytes = Disk(args.directory), max(case.needed_bytes(args.sizes) for case in args.cases)
    if disk.is_in_memory and args.require:
        parser.error(f"the marks are for a disk, but {args.directory} is in memory: use --directory")
    if disk.is_in_memory:
        print(f"warning: {args.directory} is in memory, so no disk is measured: use --directory", file=sys.stderr)
    if disk.free_bytes() < needed_bytes:
        parser.error(f"{args.directory} has {disk.free_bytes() / GB:.1f} GB free, and the cases need {needed_bytes / GB:.1f}: lower --seconds or --scale")


def parse_arguments() -> argparse.Namespace:
    parser = command_line(__doc__, has_marks=True)
    parser.epilog = "cases:\n" + "\n".join(f"  {case.name}" for case in CASES)
    parser.add_argument("--only", type=re.compile, default="", metavar="REGEX", help="the cases whose names contain this")
    parser.add_argument("--servers", default=",".join(KINDS), help="those to measure (default: %(default)s)")
    parser.add_argument("--against", type=Path, metavar="OTHER", help="also measure this other binary of kraftig")
    parser.add_argument("--against-only", type=re.compile, default="", metavar="REGEX", help="limits the cases of the other binary further")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a key for the nodes of kraftig, but not for those of --against")
    parser.add_argument("--directory", type=Path, default=Path(tempfile.gettempdir()), help="on the disk to measure (default: %(default)s)")
    parser.add_argument("--seconds", type=float, default=180, help="of each undisturbed load (default: %(default)s)")
    parser.add_argument("--rate", type=int, default=40_000, help=f"records a second, a multiple of {TICKS_PER_S} (default: %(default)s)")
    parser.add_argument("--partitions", type=int, default=2, help="of the load beside a disturbance (default: %(default)s)")
    parser.add_argument("--scale", type=float, default=1, help="reduces the data of disturbances and rates, their windows, and Kafka's warm-up")
    parser.add_argument("--warm-up", type=float, metavar="SECONDS", help=f"the limit for Kafka's warm-up (default: {MAX_WARM_UP_S} times --scale)")
    parser.add_argument("--plot", type=Path, metavar="FILE", help=f"for the SVG (default: beside the JSON, which by default is in {PROGRAM.parent})")
    args = parser.parse_args()
    args.servers, args.cases = args.servers.split(","), [case for case in CASES if args.only.search(case.name)]
    if not args.cases:
        parser.error("--only matches no case; --help lists them")
    if not set(args.servers) <= set(KINDS):
        parser.error(f"--servers takes a list of {' and '.join(KINDS)}")
    if args.require and "kraftig" not in args.servers:
        parser.error("the marks are for kraftig, which --servers lacks")
    if args.swap and not args.earlier:
        parser.error("--swap needs --from")
    if args.rate % TICKS_PER_S or not 0 < args.rate <= LARGE.records * TICKS_PER_S:
        parser.error(f"--rate takes a multiple of {TICKS_PER_S} up to {LARGE.records * TICKS_PER_S}")
    if args.seconds < 0.1 or args.partitions < 1 or not 0.01 <= args.scale <= 1:
        parser.error("--seconds must be at least 0.1, --partitions at least 1, and --scale between 0.01 and 1")
    if not all("=" in setting for setting in args.set):
        parser.error("--set takes KEY=VALUE")
    args.properties = dict(setting.split("=", 1) for setting in args.set)
    args.sizes = Sizes(args.rate, args.seconds, args.partitions, args.scale)
    args.json = args.json or PROGRAM.with_name(time.strftime("tail-%Y%m%d-%H%M%S.json"))
    args.plot = args.plot or (args.earlier or args.json).with_suffix(".svg")
    if not args.earlier:
        check_disk(parser, args)
    return args


def main() -> None:
    args, failures = parse_arguments(), []
    if args.earlier:
        figures = json.loads(args.earlier.read_text())
    else:
        sides = [Side(name, KRAFTIG if kind == "kraftig" else None) for kind, name in KINDS.items() if kind in args.servers]
        sides += [Side(OTHER_BUILD, args.against.absolute())] if args.against else []
        for side in sides:
            if side.program:
                check_built(side.program)
        for file in (args.json, args.plot):
            file.parent.mkdir(parents=True, exist_ok=True)
        print(f"saving the figures in {args.json}", file=sys.stderr)
        figures = measure(sides, args, failures)
    results, names = figures["results"], figures["sides"]
    if args.swap:
        others = dict(zip(names, names[1::-1] + names[2:]))
        results = {name: {others[side]: one for side, one in by_side.items()} for name, by_side in results.items()}
    print_table(["setting", "value"], figures["settings"].items(), "Settings of the disk")
    print_results(results, names)
    print_summary(results, names)
    marks = print_marks(results, names) if KINDS["kraftig"] in names else []
    if picture := plot(results, names):
        args.plot.write_text(picture)
        print(f"the plot is in {args.plot}", file=sys.stderr)
    finish(failures, marks if args.require else [])


if __name__ == "__main__":
    main()
