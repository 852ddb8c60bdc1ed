"""Consumers in Java, Go and JavaScript, whose sources are in tests/programs/readers.

For each line `BOOTSTRAP TOPIC ISOLATION_LEVEL END` of its input, a program starts a new consumer of partition 0 at the log start offset. It prints
`record OFFSET KEY MD5_OF_VALUE` for each record, in hexadecimal and with `-` for null, and at last `done` or `failed REASON`. Other lines are its log.
"""

import shutil
import subprocess
import threading
from pathlib import Path

from tests.clients.aged.topic import Record, Records, Topic
from tests.harness.assertions import one_line
from tests.harness.cleanup import kill
from tests.harness.programs import KAFKA, PROGRAMS, run
from tests.harness.waiting import LIMIT_S

SOURCES = PROGRAMS / "readers"
INSTALLATION_LIMIT_S = 1800


def install(client: str, directory: Path) -> list[str | Path]:
    """Fetches the library, builds its program in a directory, and returns the command."""
    if client == "Java":
        run(KAFKA, "install", limit=INSTALLATION_LIMIT_S)
        return [KAFKA, "run", SOURCES / "Reader.java"]
    if client == "kafkajs":
        for name in ("package.json", "package-lock.json", "kafkajs.js"):
            shutil.copy(SOURCES / name, directory)
        run("npm", "ci", "--prefix", directory, "--ignore-scripts", "--no-audit", "--prefer-offline", limit=INSTALLATION_LIMIT_S)
        return ["node", directory / "kafkajs.js"]
    run("go", "-C", SOURCES, "build", "-o", directory / "reader", ".", limit=INSTALLATION_LIMIT_S)
    return [directory / "reader", client]


class Program:
    """One process serves all reads, because a JVM starts slowly. It is replaced after a read that has not ended with `done`."""

    def __init__(self, client: str, directory: Path):
        self.command, self.log = install(client, directory), directory / "errors.log"
        self.process: subprocess.Popen | None = None

    def close(self) -> None:
        kill(self.process)
        self.process = None

    def __call__(self, topic: Topic, level: str, end: int) -> Records:
        if not self.process:
            with self.log.open("w") as log:
                self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        watchdog, is_done = threading.Timer(LIMIT_S, self.process.kill), False
        watchdog.start()
        try:
            print(topic.bootstrap, topic.name, level, end, file=self.process.stdin, flush=True)
            for line in self.process.stdout:
                match line.split():
                    case ["record", offset, key, digest]:
                        yield Record(int(offset), None if key == "-" else bytes.fromhex(key), None if digest == "-" else digest)
                    case ["done"]:
                        is_done = True
                        return
                    case ["failed", *reason]:
                        raise RuntimeError(" ".join(reason))
                    case _:
                        print(line, end="")
            raise RuntimeError(f"the program has ended with {self.process.wait()}: {one_line(self.log.read_text()[:300])}")
        finally:
            watchdog.cancel()
            if not is_done:
                self.close()
