"""Runs the Rust tests that compare our code with Kafka's classes. `cargo test` ignores them, as they need Java and Kafka's jars."""

import pytest

from tests.harness.programs import ROOT, kafka_tool, run

pytestmark = [pytest.mark.slow, pytest.mark.kafka]


def run_ignored_test(name, *target):
    env = {"KAFKA_JARS": kafka_tool("install").stdout.strip()}
    result = run("cargo", "test", "-q", "--manifest-path", ROOT / "Cargo.toml", *target, "--", "--ignored", name, env=env, limit=None)  # it may compile
    assert "test result: ok. 1 passed" in result.stdout


def test_codec():
    """Kafka's classes decode and encode the output of our codec, for each message and version."""
    run_ignored_test("kafka_agrees", "-p", "kraftig-wire", "--test", "wire")


def test_authorizer():
    """Our decisions by random ACLs are those of Kafka's StandardAuthorizer."""
    run_ignored_test("kafkas_authorizer_agrees", "-p", "kraftig-spec", "--lib")
