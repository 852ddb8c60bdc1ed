"""Replays the traces of nodes with the models."""

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Protocol

from tests.harness.programs import KRAFTIG_CHECK, run

LIMIT_S = 900


class Traced(Protocol):
    """A node, as far as its traces are concerned."""

    kind: str

    def traces(self, of: str) -> list[Path]: ...

    def alive(self) -> bool: ...

    def kill(self) -> None: ...


_recordings: list[list[Traced]] = []


def replay(nodes: Collection[Traced]) -> str:
    """Replays the traces of a cluster's nodes together. With Kafka nodes in the cluster, only the traces of brokers."""
    kinds = ("partitions",) if any(node.kind == "kafka" for node in nodes) else ("quorum", "controller", "partitions")
    files = [file for of in kinds for node in nodes for file in node.traces(of)]
    assert files or "quorum" not in kinds, "no node has written a trace"
    return str(run(KRAFTIG_CHECK, "replay", *files, limit=LIMIT_S).stdout) if files else ""


@contextmanager
def replayed() -> Iterator[None]:
    """All nodes that start within it write traces. At its end they are killed, and their traces are replayed as those of one cluster."""
    nodes: list[Traced] = []
    _recordings.append(nodes)
    try:
        yield
    finally:
        _recordings.pop()
    for node in nodes:
        if node.alive():
            node.kill()
    if nodes:
        print(replay(nodes))


def record(node: Traced) -> bool:
    """Adds a starting node to the enclosing `replayed`. Returns whether there is one."""
    if _recordings and node not in _recordings[-1]:
        _recordings[-1].append(node)
    return bool(_recordings)
