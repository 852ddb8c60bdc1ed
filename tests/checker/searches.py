"""Repeats the searches of docs/reference/searches.md, and compares or rewrites their rows."""

import argparse
import json
import os
import re
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from tests.harness.programs import KRAFTIG_CHECK, ROOT, run

PAGE = ROOT / "docs" / "reference" / "searches.md"
MAX_CHECKED_STATES = 1_000_000
ROW = re.compile(r"^\| `((?:check|live) [^`]+)` \|([^|]*)\|([^|]*)\|([^|]*)\|$", re.MULTILINE)


class Search(NamedTuple):
    """The cells of a row. A search that ends at a violation has no number of states."""

    command: str
    states: str
    depth: str
    verdict: str

    @property
    def size(self) -> int:
        return int(self.states.replace(",", "") or 0)

    def __str__(self) -> str:
        return f"| `{self.command}` | {self.states} | {self.depth} | {self.verdict} |"


def listed(page: str) -> list[Search]:
    return [Search(*map(str.strip, cells)) for cells in ROW.findall(page)]


def result_of(command: str) -> Search:
    """With one thread, a search always ends at the same violation."""
    result = run(KRAFTIG_CHECK, *command.split(), "--threads", 1, "--json", ok=False, limit=None)
    if not result.stdout:
        raise RuntimeError(f"{command}: {result.stderr}")
    report = json.loads(result.stdout.splitlines()[-1])
    if command.startswith("live"):
        states, violated = report["states"], [name for name, it in report["promises"].items() if it["standing"] == "broken"]
    else:
        states, violated = report["unique"], [name for name, it in report["properties"].items() if it == "violated"]
    verdict = f"violates {', '.join(violated)}" if violated else report["verdict"]
    return Search(command, f"{states:,}" if report["complete"] else "", str(report["depth"]), verdict)


def repeat(searches: list[Search]) -> Iterator[Search]:
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        yield from pool.map(result_of, [search.command for search in searches])


def rewritten(page: str, result: Search) -> str:
    return ROW.sub(lambda row: str(result) if row[1] == result.command else row[0], page)


def why_not_rewritten(row: Search, result: Search) -> str | None:
    """An update must not remove a check."""
    if row.verdict == "clean" and result.verdict != "clean":
        return "the search was clean. Fix the fault"
    if row.states and row.size <= MAX_CHECKED_STATES < result.size:
        return "CI would no longer repeat the search. Make it a step of the part `models`, and edit the row yourself"
    return None


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.checker.searches", description=__doc__)
    parser.add_argument("models", nargs="*", metavar="MODEL", help="default: all")
    parser.add_argument("--max-states", type=int, default=MAX_CHECKED_STATES, metavar="N", help="leave out larger searches; default: %(default)s")
    parser.add_argument("--update", action="store_true", help="write the results to the page")
    args = parser.parse_args()
    searches = [it for it in listed(PAGE.read_text()) if it.size <= args.max_states and (not args.models or it.command.split()[1] in args.models)]
    if not searches:
        parser.error("the page has no such search; check the names of the models, and --max-states")
    searches.sort(key=lambda it: it.size)
    failed = 0
    for search, result in zip(searches, repeat(searches)):
        print(result if result == search else f"{result} DIFFERS from {search}", flush=True)
        if result == search:
            continue
        if not args.update:
            failed += 1
        elif reason := why_not_rewritten(search, result):
            print(f"not written, because {reason}")
            failed += 1
        else:
            PAGE.write_text(rewritten(PAGE.read_text(), result))
    print(f"{len(searches) - failed} passed, {failed} failed")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
