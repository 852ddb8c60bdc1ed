"""Measures how long a test waits for a cluster of `kraftig dev`.

    python -m benches.dev_start [--rounds 20] [--require] [--json FILE]

The time runs from the start of the process to its first line, when all partitions have leaders and all replicas are in sync.
"""

import json
import statistics
import subprocess
import time

from benches.report import Mark, attempt, check_built, command_line, finish, print_table, save, show
from tests.harness.programs import KRAFTIG

MARK = Mark(bound=1)
REQUIRED = "--brokers 3 --topic orders:6"
CASES = [REQUIRED, "--brokers 3 --controllers 3 --topic orders:6"]


def start_s(flags: str) -> float:
    begun = time.monotonic()
    with subprocess.Popen([str(KRAFTIG), "dev", *flags.split()], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout
            line = process.stdout.readline()
            elapsed_s = time.monotonic() - begun
        finally:
            process.terminate()
    assert line and json.loads(line)["ok"], f"the start has failed: {line!r}"
    return elapsed_s


def main() -> None:
    parser = command_line(__doc__)
    parser.add_argument("--rounds", type=int, default=20, help="starts of each cluster")
    parser.add_argument("--require", action="store_true", help=f"exit with 1 unless the median of `{REQUIRED}` is {MARK} s")
    args = parser.parse_args()
    if args.rounds <= 0:
        parser.error("--rounds takes a positive number")
    check_built(KRAFTIG)
    failures: list[str] = []
    times: dict[str, list[float]] = {}
    for flags in CASES:
        with attempt(flags, failures):
            times[flags] = [start_s(flags) for _ in range(args.rounds)]
    save(args.json, times)
    rows = [[f"`{flags}`", "s", show(statistics.median(all_s)), show(max(all_s))] for flags, all_s in times.items()]
    print_table(["`kraftig dev`", "unit", "median", "maximum"], rows)
    is_required = args.require and REQUIRED in times
    finish(failures, [MARK.is_met(statistics.median(times[REQUIRED]), None)] if is_required else [])


if __name__ == "__main__":
    main()
