"""Generates the golden files with Kafka's own classes. Needs Java and Maven.

    python -m tests.kafka.golden.generate [FILE]    FILE is the output of `capture`, and replaces the captured messages

A `.golden` file has the messages of one RPC of the quorum or of a node's registration. Each has three lines: its name, version and origin; its fields,
as Kafka's converter to JSON names them; and its bytes without the header. Those marked `written` come from `cases.json`, which has the versions and some
values of each message; `name@2` is a field since version 2. Those marked `caught` were sent between nodes and tools of Kafka.

The `.txt` files have the results of Kafka's assignors and group coordinator for random groups. The Java programs that print them describe their formats.
"""

import json
import re
import sys
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.harness.programs import LATEST_KAFKA, kafka_tool, run

HERE = Path(__file__).resolve().parent
GROUPS_KAFKA = "4.2.0"  # the programs for groups call internal classes, which change between releases
PRINTED_BY = {"assignments.txt": "Assignments", "classic_groups.txt": "ClassicGroups", "consumer_groups.txt": "ConsumerGroups", "mixed_groups.txt": "MixedGroups"}


def in_version(value, version):
    """Removes the fields NAME@N of later versions."""
    if isinstance(value, list):
        return [in_version(one, version) for one in value]
    if not isinstance(value, dict):
        return value
    named = ((name.partition("@"), field) for name, field in value.items())
    return {name: in_version(field, version) for (name, _, since), field in named if int(since or 0) <= version}


def written_messages():
    """Returns name, version, origin and JSON of each case."""
    for name, (versions, *values) in json.loads((HERE / "cases.json").read_text()).items():
        first, last = map(int, versions.split("-"))
        for version in range(first, last + 1):
            for value in values:
                yield name, version, "written", json.dumps(in_version(value, version), separators=(",", ":"))


def captured_messages():
    """Returns name, version and hexadecimal digits of each captured message in the current files."""
    return [found for path in sorted(HERE.glob("*.golden")) for found in re.findall(r"^(\w+) (\d+) caught\n.*\n(.*)$", path.read_text(), re.M)]


@contextmanager
def compiled(kafka_version, sources):
    """Compiles programs with the jars of a version of Kafka. Yields their class path."""
    jars = kafka_tool("install", env={"KAFKA_VERSION": kafka_version}).stdout.strip()
    with TemporaryDirectory() as classes:
        path = f"{classes}:{jars}/*"
        run("javac", "-proc:none", "-cp", path, "-d", classes, *sources)
        yield path


def generate(captured):
    """Returns the text of each file, by its name."""
    messages = [*written_messages(), *((name, version, "caught", digits) for name, version, digits in captured)]
    with compiled(LATEST_KAFKA, [HERE / "Golden.java"]) as path:
        lines = run("java", "-cp", path, "Golden", stdin="".join(f"{name} {version} {value}\n" for name, version, _, value in messages)).stdout.splitlines()
    with compiled(GROUPS_KAFKA, [source for source in HERE.glob("*.java") if source.stem != "Golden"]) as path:
        files = {name: run("java", "-cp", path, program).stdout for name, program in PRINTED_BY.items()}
    for (name, version, origin, value), fields, digits in zip(messages, lines[::2], lines[1::2], strict=True):
        assert origin == "written" or digits == value, f"{name} {version}: Kafka does not write the captured bytes {value}"
        file, block = re.sub("(Request|Response)$", ".golden", name), f"{name} {version} {origin}\n{fields}\n{digits}\n\n"
        if block not in files.setdefault(file, ""):
            files[file] += block
    return files


if __name__ == "__main__":
    generated = generate([line.split() for line in Path(sys.argv[1]).read_text().splitlines()] if sys.argv[1:] else captured_messages())
    for old in HERE.glob("*.golden"):
        old.unlink()
    for file_name, text in generated.items():
        (HERE / file_name).write_text(text)
