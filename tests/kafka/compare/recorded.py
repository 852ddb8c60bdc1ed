"""Responses of Kafka that are stored in a file, so that a server can be compared with them without a JVM."""

import json
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from tests.kafka.compare.sides import Setup, Side, stock_tools
from tests.kafka.compare.table import Case, Difference, Group


class Known(Side):
    """The recorded responses, by the name of the case."""

    def __init__(self, file: Path, base: Path):
        super().__init__("recorded", stock_tools, base, {})
        self.responses = json.loads(file.read_text())

    def look(self, case: Case, group: Group, common: Iterable[Difference]) -> Any:
        return self.responses[case.label]


class Recorded(Setup):
    """A setup with recorded responses, and with servers that are named by their kind."""

    file: Path
    servers: Sequence[str] = ()
    servers_without_stock: Sequence[str] = ()
    reference = ""  # the server whose responses are recorded
    only_recorded = False  # whether servers of Kafka are left out

    def server(self, kind: str) -> Side:
        raise NotImplementedError

    def start(self) -> list[Side]:
        kinds = self.servers_without_stock if self.only_recorded or self.broken else self.servers
        return [Known(self.file, self.base / "recorded"), *map(self.server, kinds)]

    def record(self) -> None:
        if not self.reference:
            return
        side = self.server(self.reference)
        found = {case.label: side.look(case, group, ()) for group in self.groups for case in group.cases}
        self.stop()
        self.file.write_text("{\n" + ",\n".join(f"{json.dumps(name)}: {json.dumps(value)}" for name, value in found.items()) + "\n}\n")
        print(f"recorded {len(found)} responses in {self.file.name}", flush=True)
