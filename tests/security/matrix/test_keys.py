"""Compares keys, certificates, stores and patterns with Kafka's own classes.

Creates the files with openssl and keytool. In each case, a handshake of Kafka with Kafka gives the expected result. Then kraftig is both sides, the
server of Kafka, and its client. If kraftig refuses what Kafka accepts, it must name the cause. Needs openssl 3 and JDK 25.

KRAFTIG_PEER names the compiled example `peer` of kraftig-security; by default cargo runs it. A run of the whole module with UPDATE_FIXTURES=1 replaces
the recorded cases that `cargo test` runs.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.harness.programs import ROOT, kafka_tool
from tests.security.matrix.cases import GROUPS, RULES
from tests.security.matrix.files import Kit
from tests.security.matrix.fixtures import Fixtures
from tests.security.matrix.peers import Case, Peer, handshake

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
DATA = ROOT / "impl/security/tests/data"


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    jars = kafka_tool("install").stdout.strip()
    java = ["java", "-XX:+UseSerialGC", "--add-exports=java.base/sun.security.tools.keytool=ALL-UNNAMED", "-cp", f"{jars}/*"]
    java.append("-Djdk.tls.server.maxInboundCertificateChainLength=10")  # Kafka also runs on Java 17, which has this limit
    return Peer("Kafka", [*java, Path(__file__).with_name("Peer.java")], tmp_path_factory.mktemp("kafka") / "log")


@pytest.fixture(scope="module")
def kraftig(tmp_path_factory):
    cargo = ["cargo", "run", "-q", "--manifest-path", ROOT / "Cargo.toml", "-p", "kraftig-security", "--example", "peer"]
    return Peer("kraftig", [os.environ["KRAFTIG_PEER"]] if "KRAFTIG_PEER" in os.environ else cargo, tmp_path_factory.mktemp("kraftig") / "log")


@pytest.fixture(scope="module")
def kit(tmp_path_factory, kafka):
    return Kit(tmp_path_factory.mktemp("files"), kafka)


@pytest.fixture(scope="module")
def fixtures():
    return Fixtures(DATA / "matrix") if os.environ.get("UPDATE_FIXTURES") else None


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


@pytest.mark.parametrize("group", GROUPS)
def test_handshakes_end_as_with_kafka(group, kit, kafka, kraftig, fixtures):
    differences = [line for case in group(kit) for version in case.versions for line in compare(case, version, kafka, kraftig, fixtures)]
    assert not differences, "\n".join(differences)


def test_recorded_matches_are_those_of_java(kafka):
    for line in (DATA / "patterns.tsv").read_text().splitlines():
        pattern, text, expected = line.split("\t")
        assert kafka.request("match", pattern=pattern, text=text)[0] == expected, line


@pytest.mark.parametrize(("rules", "name"), RULES)
def test_mapping_rules(kafka, kraftig, rules, name):
    assert kraftig.request("map", rules=rules, name=name) == kafka.request("map", rules=rules, name=name)
