"""Compares keys, certificates, stores and patterns with Kafka's own classes.

Creates the files with openssl and keytool. In each case, a handshake of Kafka with Kafka gives the expected result. Then kraftig is both sides, and the
server and as the client of Kafka. What stays refused must name its cause. Needs openssl 3 and JDK 17.
"""

import argparse
import itertools
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from tests.security.matrix.key_cases import GROUPS, RULES
from tests.security.matrix.key_files import Kit
from tests.security.matrix.key_fixtures import Fixtures
from tests.security.matrix.key_peers import Case, Peer, handshake

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]


def compare(case: Case, version: str, kafka: Peer, kraftig: Peer, fixtures: Fixtures | None) -> Iterator[str]:
    """Yields the differences from Kafka."""
    is_accepted, expected = handshake(kafka, kafka, case, version)
    if fixtures:
        fixtures.add(case, version, expected if is_accepted else None)
    # Kafka's side of a mixed connection could hide that kraftig accepts too much, or rejects silently.
    pairs = [(kraftig, kraftig), *([(kraftig, kafka), (kafka, kraftig)] if is_accepted else [])]
    for server, client in pairs:
        accepts, text = handshake(server, client, case, version)
        if not is_accepted:
            is_right = not accepts or case.lenient
        elif case.refusal:
            is_right = not accepts and case.refusal in text if server is client else True
        else:
            is_right = accepts and text == expected
        if not is_right:
            yield f"{case.name}, {version}, {client.name} to {server.name}: {accepts} ({text}), but Kafka: {is_accepted} ({expected})"


def compare_patterns(kafka: Peer, kraftig: Peer) -> Iterator[str]:
    for line in (ROOT / "impl/security/tests/data/patterns.tsv").read_text().splitlines():
        pattern, text, expected = line.split("\t")
        verdict, _ = kafka.request("match", pattern=pattern, text=text)
        if verdict != expected:
            yield f"{pattern} and {text}: {expected} in patterns.tsv, but Java: {verdict}"
    for rules, name in RULES:
        ours, theirs = (peer.request("map", rules=rules, name=name) for peer in (kraftig, kafka))
        if ours != theirs:
            yield f"{rules} and {name}: {ours}, but Kafka: {theirs}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=[group.__name__ for group in GROUPS], help="run only these groups of cases")
    parser.add_argument("--keep", type=Path, help="write the files to this new directory, and keep them")
    parser.add_argument("--fixtures", action="store_true", help="replace the cases that `cargo test` runs")
    parser.add_argument("--peer", help="the compiled example `peer` of kraftig-security (default: cargo runs it)")
    arguments = parser.parse_args()
    subprocess.run([ROOT / "tests/kafka/apache/kafka", "install"], check=True)
    jars = os.environ.get("KAFKA_JARS", Path.home() / ".cache/apache-kafka" / os.environ.get("KAFKA_VERSION", "4.2.0"))
    java: list[str | Path] = ["java", "-XX:+UseSerialGC", "--add-exports=java.base/sun.security.tools.keytool=ALL-UNNAMED", "-cp", f"{jars}/*", HERE / "Peer.java"]
    cargo: list[str | Path] = ["cargo", "run", "-q", "--manifest-path", ROOT / "Cargo.toml", "-p", "kraftig-security", "--example", "peer"]
    count, differences = 0, 0
    with tempfile.TemporaryDirectory() as temporary:
        directory = (arguments.keep or Path(temporary) / "files").resolve()
        directory.mkdir()
        with closing(Peer("Kafka", java, directory / "kafka.log")) as kafka, \
                closing(Peer("kraftig", [arguments.peer] if arguments.peer else cargo, directory / "kraftig.log")) as kraftig:
            kit = Kit(directory, kafka)
            fixtures = Fixtures(ROOT / "impl/security/tests/data/matrix") if arguments.fixtures else None
            groups = [group for group in GROUPS if not arguments.only or group.__name__ in arguments.only]
            comparisons = (compare(case, version, kafka, kraftig, fixtures) for group in groups for case in group(kit) for version in case.versions)
            for comparison in itertools.chain([compare_patterns(kafka, kraftig)], comparisons):
                count += 1
                for difference in comparison:
                    differences += 1
                    print(difference, flush=True)
    print(f"{count} cases, {differences} differences from Kafka")
    return 1 if differences else 0


if __name__ == "__main__":
    sys.exit(main())
