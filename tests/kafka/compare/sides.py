"""What is compared: Kafka's tools with a server of Kafka or kraftig, and the tools of kraftig."""

import atexit
import json
import os
import re
import select
import shlex
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Sequence
from glob import glob
from pathlib import Path
from typing import Any

from tests.harness.assertions import one_line
from tests.harness.programs import KAFKA, KRAFTIG, run
from tests.harness.waiting import LIMIT_S
from tests.kafka.compare.table import Case, Difference, Group, Result, lines

# A tool, its standard input and arguments -> standard output, standard error, status
Runner = Callable[[str, str, Sequence[str]], tuple[str, str, int]]


class StockTools:
    """Kafka's tools, in one JVM if that is possible."""

    # These print when their JVM ends, or use its terminal.
    WITH_OWN_JVM = ("verifiable-producer", "verifiable-consumer", "metadata-shell", "console-consumer")

    def __init__(self) -> None:
        self._process: subprocess.Popen[str] | None = None
        self._log = tempfile.TemporaryFile("w+")
        atexit.register(self.stop)

    def __call__(self, tool: str, stdin: str, args: Sequence[str]) -> tuple[str, str, int]:
        if tool in self.WITH_OWN_JVM:
            result = run("env", "KAFKA_LOG_LEVEL=OFF", KAFKA, tool, *args, stdin=stdin, ok=False)
            return result.stdout, result.stderr, result.returncode
        if not self._process:
            env = {**os.environ, "KAFKA_LOG_LEVEL": "OFF", "KAFKA_HEAP_OPTS": "-Xmx512M"}
            self._process = subprocess.Popen([str(KAFKA), "tools"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._log, text=True, env=env)
        process = self._process
        assert process.stdin and process.stdout
        process.stdin.write(json.dumps([tool, stdin, *args]) + "\n")
        process.stdin.flush()
        ready, _, _ = select.select([process.stdout], [], [], LIMIT_S)
        response = process.stdout.readline() if ready else ""
        if not response:
            self.stop()
            self._log.seek(0)
            raise AssertionError(f"no response to {tool} {one_line(' '.join(args))}: {one_line(self._log.read())}")
        out, err, status = json.loads(response)
        return out, err, status

    def stop(self) -> None:
        if self._process:
            self._process.kill()
            self._process.wait()
            self._process = None


stock_tools = StockTools()


def own_tool(binary: Path) -> Runner:
    def tool(name: str, stdin: str, args: Sequence[str]) -> tuple[str, str, int]:
        result = run(binary, name, *args, stdin=stdin, ok=False)
        return result.stdout, result.stderr, result.returncode

    return tool


def with_another_line(directory: Path) -> Path:
    """Creates a program that prints a line more than kraftig."""
    directory.mkdir(parents=True, exist_ok=True)
    program = directory / "kraftig"
    program.write_text(f'#!/bin/sh\n"{KRAFTIG}" "$@"\nstatus=$?\necho planted\nexit $status\n')
    program.chmod(0o755)
    return program


class Side:
    """A tool with a server, if it needs one. `values` are specific to the side: `$NAME` in a command line, and also in outputs."""

    def __init__(self, name: str, tool: Runner, base: Path, values: dict[str, str], target: Any = None):
        self.name, self.tool, self.base, self.values, self.target = name, tool, base, {"$DIR": str(base), **values}, target
        self.seconds = 0.0
        base.mkdir(parents=True, exist_ok=True)

    def takes_part(self, case: Case, reference: Any) -> bool:
        """Whether the side is compared in this case, given the result of the reference."""
        return True

    def look(self, case: Case, group: Group, common: Iterable[Difference]) -> Any:
        """Returns the result of a case, in a form that can be compared."""
        began = time.monotonic()
        try:
            if not isinstance(case.action, str):
                return json.loads(json.dumps(case.action(self)))
            out, err, status = self.run(case.action, case.stdin)
            return Result(*(lines(self.named(text), [*common, *group.allowed], group.ordered) for text in (out, err, f"status {status}")))
        finally:
            self.seconds += time.monotonic() - began

    def named(self, text: str) -> str:
        """Returns a text with names instead of values that are specific to the side."""
        for name, value in self.values.items():
            text = re.sub(rf"(?<!\w){re.escape(value)}(?!\w)", name, text)
        return text

    def run(self, command: str, stdin: str = "") -> tuple[str, str, int]:
        """Runs a command line. Returns standard output, standard error and status."""
        tool, *args = self.addressed([self.word(word) for word in shlex.split(command)])
        return self.tool(tool, stdin, args)

    def word(self, word: str) -> str:
        """Returns a word as the tool gets it: see `Case`."""
        for name, value in self.values.items():
            word = word.replace(name, value)
        if word.startswith("{"):
            file = self.base / f"{abs(hash(word)):x}.json"
            file.write_text(word)
            return str(file)
        if "*" in word and word.startswith("/"):
            found = [path for pattern in word.split(",") for path in sorted(glob(pattern))]
            assert found, f"no files {word}"
            return ",".join(found)
        return word

    def addressed(self, words: list[str]) -> list[str]:
        """Adds the address of the server, where the tool expects it."""
        flag, address = "--bootstrap-server", self.values.get("$BROKER")
        if words[0] == "unaddressed":
            return words[1:]
        if words[0] == "controller":
            words, flag, address = words[1:], "--bootstrap-controller", self.values["$CONTROLLER"]
        tool, *args = words
        if not address or tool in ("storage", "dump-log") or any(word.startswith("--bootstrap-") for word in args):
            return words
        if tool.endswith("-configs"):
            return [tool, address, *args]
        return [*words, flag, address] if tool == "cluster" else [tool, flag, address, *args]


class Setup:
    """What groups need. The first side is the reference."""

    name = ""
    variant = ""  # distinguishes setups with the same groups
    groups: Sequence[Group] = ()
    allowed: Sequence[Difference] = ()  # in all groups
    patience_s = 20.0  # how long reads may differ; only to detect differences that remain
    broken = False  # whether the last side must differ
    ours = "k"  # the nodes that are compared with those of Kafka; `s` shows whether a comparison is steady

    def __init__(self, base: Path):
        self.base = base
        self.running: list[Any] = []  # nodes and clusters

    def start(self) -> list[Side]:
        raise NotImplementedError

    def stop(self) -> None:
        """Stops the nodes; each of them must exit by itself."""
        while self.running:
            self.running.pop().stop()

    def plant(self, group: Group, sides: list[Side]) -> bool:
        """Makes the last side differ in a group. Returns whether that is possible."""
        if group.planted:
            sides[-1].run(group.planted)
        return bool(group.planted)


class OwnTools(Setup):
    """Setups for the tools of kraftig."""

    def own_tool(self) -> Runner:
        if self.ours == "s":
            return stock_tools
        return own_tool(with_another_line(self.base / "planted") if self.broken else KRAFTIG)

    def plant(self, group: Group, sides: list[Side]) -> bool:
        return True
