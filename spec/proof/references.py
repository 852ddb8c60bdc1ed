"""Checks the tables in papers/ that link the rules of a proof to functions: files and functions exist, and no rule is missing."""
import re
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path

from .protocol import Protocol, State
from .prover import Check

ROOT = Path(__file__).resolve().parents[2]


def checks(pages: Mapping[str, Sequence[Protocol]]) -> Iterator[Check]:
    for page, protocols in pages.items():
        yield Check(f"papers/{page} has every rule", partial(missing_rules, protocols, page))
    for path in sorted((ROOT / "papers").glob("*.md")):
        if rows := list(functions(path.read_text())):
            yield Check(f"the functions in papers/{path.name} exist", partial(unknown, rows))


def missing_rules(protocols: Sequence[Protocol], page: str) -> list[str]:
    """Returns the steps and rules that the page does not name."""
    text = (ROOT / "papers" / page).read_text().lower()
    steps = [step for protocol in protocols for step in protocol.steps(State(protocol.relations), State(protocol.relations)).items()]
    names = [name for step, (rules, _) in steps for name in (step, *rules)]
    return [f"no row for '{name}'" for name in dict.fromkeys(names) if name.lower() not in text]


def unknown(rows: list[tuple[str, str]]) -> list[str]:
    return [f"no {file} {function}".rstrip() for file, function in rows if not exists(file, function)]


def functions(text: str) -> Iterator[tuple[str, str]]:
    """The files and functions in the last column of each table whose heading begins with "function"."""
    in_table = False
    for line in text.splitlines():
        last = line.strip("| ").split(" | ")[-1]
        in_table = line.startswith("|") and (in_table or last.startswith("function"))
        file = ""
        for name in re.findall(r"`([^`]+)`", last) if in_table else []:
            if name.endswith(".rs"):
                file = name
                yield file, ""
            elif file:
                yield file, name.split("::")[-1]


def exists(file: str, function: str) -> bool:
    """Files are relative to spec/src or to the root of the repository."""
    found = [path for path in (ROOT / "spec" / "src" / file, ROOT / file) if path.is_file()]
    return bool(found) and (not function or re.search(rf"\bfn {function}\b", found[0].read_text()) is not None)
