"""Responses of Kafka that are stored in files, so that a server can be compared with them without a JVM.

    python -m tests.kafka.compare.recorded    records them again
"""

import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from tests.harness.cleanup import temp_dir
from tests.kafka.compare import empty_fields, fetch_sessions, uneven_cluster
from tests.kafka.compare.sides import Side, kafka_tools
from tests.kafka.compare.table import Case, Table, case


class Recorded(Side):
    """The recorded responses, by the name of the case."""

    def __init__(self, file: Path):
        super().__init__("recorded", kafka_tools, file.parent, {})
        self.responses = json.loads(file.read_text())

    def result(self, case: Case, allowed: object = (), ordered: bool = False) -> Any:
        return self.responses[case.label]


def record(side: Side, tables: Iterable[Table], file: Path) -> None:
    lines = [f"{json.dumps(one.label)}: {json.dumps(side.result(one))}" for table in tables for one in map(case, table.rows)]
    file.write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    with fetch_sessions.running("kafka", temp_dir()) as kafka:
        record(kafka, fetch_sessions.TABLES, fetch_sessions.RECORDED)
    with empty_fields.running("kafka", temp_dir()) as kafka:
        record(kafka, empty_fields.TABLES, empty_fields.RECORDED)
    with uneven_cluster.running("aaaa", temp_dir()) as kafka:
        record(kafka, uneven_cluster.TABLES, uneven_cluster.RECORDED)
