"""The three nodes of docs/start.md, on which a test follows one section of docs/troubleshooting.md."""

import re
import shlex
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.harness.node_client import Client
from tests.harness.programs import KRAFTIG, ROOT, output_when_ready, run
from tests.harness.waiting import LIMIT_S, until
from tests.operations.page_shell import Block, Shell, sections

PAGE = "docs/troubleshooting.md"
BOOTSTRAP = "localhost:9292,localhost:9294,localhost:9296"
NODES = (1, 2, 3)
# The page's commands are for the machine of node 3. There, a node has a terminal of its own, and is ready before the next command is typed.
ON_NODE_3 = {
    r"server start server.properties( &)?$": "server start server.properties 2>>node-3.log & pids[3]=$!; until curl -sf localhost:9403/ready; do sleep 0.2; done",
    r"server\.properties": "node-3.properties",
    r"--cluster-id ID": '--cluster-id "$cluster_id"',
    r"(?<= )/data\b": "/tmp/data",
}


def symptom_of(title: str) -> str:
    """Returns the first lines that a section quotes before its commands."""
    section = (ROOT / PAGE).read_text().split(f"\n## {title}\n")[1]
    found = re.search(r"^    .*|^```text\n((?s:.*?))^```", section, re.M)
    return found and found[1] or ""


def replaced(text: str, replacements: dict[str, str]) -> str:
    for pattern, value in replacements.items():
        text = re.sub(pattern, value, text, flags=re.M)
    return text


class Reader:
    """Types the commands of a section in their order. The page's `/data` is `self.disk`, at which `mount` can put a file system."""

    def __init__(self, base: Path, title: str, mount: Callable[[Path], Any] | None):
        self.title, self.remaining = title, sections(PAGE)[title]
        self.work, self.disk = base / "tmp" / "clone" / "cluster", base / "tmp" / "data"
        self.disk.parent.mkdir()
        self.mounted = mount and mount(self.disk)  # the shell does not see later mounts
        self.shell = Shell(base)

    def directory(self, node: int) -> Path:
        return self.shell.tmp / "kraftig-replicated" / f"node-{node}"

    def start_cluster(self, *settings: str, of_node_3: tuple[str, ...] = ()) -> None:
        prepare, start, *_ = sections("docs/start.md")["Three nodes"]
        self.shell.follow(prepare)
        for node in NODES:
            self.configure(node, *settings, *(of_node_3 if node == 3 else ()))
        self.shell.run(start.commands)

    def configure(self, node: int, *settings: str) -> None:
        with (self.work / f"node-{node}.properties").open("a") as file:
            file.writelines(f"{setting}\n" for setting in settings)

    def log(self, node: int) -> str:
        return (self.work / f"node-{node}.log").read_text()

    def kill(self, *nodes: int) -> None:
        self.shell.run("\n".join(f'kill -9 "${{pids[{node}]}}"; wait "${{pids[{node}]}}" || true' for node in nodes))

    def tool(self, command: str) -> str:
        name, *arguments = shlex.split(command)
        return output_when_ready(KRAFTIG, name, "-b", BOOTSTRAP, *arguments)

    def create(self, topic: str, replicas: str, *settings: str) -> None:
        self.tool(f"topics --create --if-not-exists --topic {topic} --replica-assignment {replicas} {' '.join(f'--config {it}' for it in settings)}")

    def write(self, topic: str, numbers: range, partition: int = 0, width: int = 0) -> None:
        """Each number is a batch."""
        run("kcat", "-m", LIMIT_S, "-b", BOOTSTRAP, "-P", "-t", topic, "-p", partition, "-X", "batch.num.messages=1", "-X", "enable.idempotence=true",
            stdin="".join(f"{number:<{width}}\n" for number in numbers))

    def client(self, node: int) -> Client:
        return Client(9290 + 2 * node, "localhost", LIMIT_S)

    def sees(self, text: str, flags: str = "") -> None:
        """Waits until `status` prints these lines among others."""
        self.shell.follow(Block(f"kraftig status {flags}", f"...\n{text}\n..."))

    def sees_symptom(self, flags: str = "", **instead: str) -> None:
        """`instead` has the patterns of figures and names that differ here."""
        symptom = symptom_of(self.title)
        assert symptom, f"{self.title} quotes nothing"
        for line in replaced(symptom, ON_NODE_3 | dict.fromkeys(instead.values(), "...")).splitlines():
            self.sees(line, flags)

    def sees_health(self) -> None:
        self.sees("Cluster ... is healthy.")

    def next_block(self, **values: str) -> Block:
        """`values` replace the words in capitals."""
        block = self.remaining.pop(0)
        return block._replace(commands=replaced(block.commands, ON_NODE_3 | {rf"\b{word}\b": value for word, value in values.items()}))

    def types(self, **values: str) -> str:
        """Runs the next block, which must succeed and print what the page shows."""
        block = self.next_block(**values)
        block.check(output := self.shell.run(block.commands))
        return output

    def repeats(self, shown: str = "", **values: str) -> None:
        """Runs the next block, which changes nothing, until it prints these lines among others, or else what the page shows."""
        block = self.next_block(**values)
        block = block._replace(shown=f"...\n{shown}\n...") if shown else block
        until(f"{block.commands} prints {block.shown!r} in {self.shell.log}",
              lambda: block.shows(self.shell.run(f"{{\n{block.commands}}} || true")), every_s=0.2)
