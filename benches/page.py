"""Puts the tables that the programs print between the markers of a page."""

import re

TABLE = re.compile(r"(?:^### (.+)\n\n)?((?:^\|.*\n)+)", re.M)
BLOCK = re.compile(r"(^<!-- generated: ([^\n]+) -->\n).*?(^<!-- end -->)", re.M | re.S)
MISSING = "Not measured in this run.\n"


def tables_of(outputs: dict[str, str]) -> dict[str, str]:
    """Returns the tables in the outputs of parts by their titles, or else by the names of the parts. Those with the same title are joined."""
    rows: dict[str, list[str]] = {}
    for part, output in outputs.items():
        for title, table in TABLE.findall(output):
            lines = table.splitlines()
            joined = rows.setdefault(title or part, lines[:2])
            if joined[:2] == lines[:2]:
                joined += lines[2:]
    return {title: without_empty_columns(lines) for title, lines in rows.items() if lines[2:]}


def without_empty_columns(lines: list[str]) -> str:
    columns = [column for column in zip(*(line[2:-2].split(" | ") for line in lines)) if any(column[2:])]
    return "".join(f"| {' | '.join(cells)} |\n" for cells in zip(*columns))


def filled(page: str, blocks: dict[str, str]) -> str:
    """Replaces every block, so that no figure of an earlier run remains."""
    return BLOCK.sub(lambda found: f"{found[1]}\n{blocks.get(found[2], MISSING)}\n{found[3]}", page)
