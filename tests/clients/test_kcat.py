"""kcat produces, consumes and queries offsets."""

import pytest

from tests.harness.contents import CODECS

LINES = [f"{i} {'x' * 200}" for i in range(500)]


def fill(node, topic, codec="none"):
    node.kcat("-P", "-t", topic, "-p", 0, "-z", codec, "-X", "acks=all", stdin="\n".join(LINES) + "\n")


def consume(node, topic, start):
    return node.kcat("-C", "-q", "-t", topic, "-p", 0, "-o", start, "-e").stdout.splitlines()


@pytest.mark.parametrize("codec", CODECS)
def test_compression(node, codec):
    fill(node, codec, codec)
    assert consume(node, codec, "beginning") == LINES


def test_keys_and_headers(node):
    node.kcat("-P", "-t", "fields", "-p", 1, "-K", ":", "-H", "h=1", "-H", "h=2", stdin="k:v\n")
    assert node.kcat("-C", "-q", "-t", "fields", "-p", 1, "-o", 0, "-c", 1, "-f", "%t %p %o %k %s %h\n").stdout == "fields 1 0 k v h=1,h=2\n"


def test_query_offsets(node):
    fill(node, "query")
    assert "query [0] offset 500" in node.kcat("-Q", "-t", "query:0:-1").stdout
    assert "query [0] offset 0" in node.kcat("-Q", "-t", "query:0:-2").stdout


def test_last_records(node):
    fill(node, "tail")
    assert consume(node, "tail", -3) == LINES[-3:]
