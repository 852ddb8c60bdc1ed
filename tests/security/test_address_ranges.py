"""Address ranges as the hosts of ACLs. All clients connect from 127.0.0.1."""

import pytest

from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, kafka_release, run
from tests.security.acls import AUTHORIZER, Op, creation, topic
from tests.security.checks import INVALID_REQUEST, TOPIC_DENIED, becomes, errors

UNSUPPORTED_VERSION = 35


def start(server, base, release):
    if server == "kafka" and kafka_release() == "4.2":
        pytest.skip("Kafka 4.2 has no address ranges")
    node = Node(server, base, authorizer_class_name=AUTHORIZER, allow_everyone_if_no_acl_found="true")
    node.format(None, "--release-version", release)
    return node.start()


def create(node, *hosts):
    """Returns the result of an ACL for each host."""
    with node.connect() as client:
        return client.send("CreateAcls", 3, Creations=[creation("*", topic(Op.ALL, "other"), host=host) for host in hosts])["Results"]


def acls(node, *args):
    return run(KRAFTIG, "acls", "--bootstrap-server", node.bootstrap, "--topic", "t", *args).stdout


def is_allowed(client):
    return TOPIC_DENIED not in errors(client.send("ListOffsets", 7, ReplicaId=-1, Topics=[{"Name": "t", "Partitions": [{"Timestamp": -1}]}]))


def test_ranges_are_refused_below_their_level(server, tmp_path):
    for result in create(start(server, tmp_path, "4.2"), "127.0.0.0/8", "::/0"):
        assert result["ErrorCode"] == UNSUPPORTED_VERSION
        assert result["ErrorMessage"].startswith("CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.")
        assert server == "kafka" or "metadata.version=32" in result["ErrorMessage"]


def test_ranges_are_enforced(server, tmp_path):
    node = start(server, tmp_path, "4.4")
    valid, invalid = ["010.1.2.3/08", "0.0.0.0/0", "2001:DB8::1/32"], ["10.0.0.0/33", "10.0.0/8", "::/129", "::ffff:10.0.0.0/104", ""]
    assert [result["ErrorCode"] for result in create(node, *valid, *invalid)] == [0] * len(valid) + [INVALID_REQUEST] * len(invalid)
    deny = ("--deny-principal", "User:*", "--deny-host", "127.0.0.0/31")
    # One connection: a node must not keep a decision that a new ACL changes.
    with node.connect() as client:
        acls(node, "--add", "--allow-principal", "User:*", "--allow-host", "127.0.0.2/31", "--allow-host", "::/0")
        becomes(lambda: is_allowed(client), False)
        acls(node, "--add", "--allow-principal", "User:*", "--allow-host", "127.9.9.9/8")
        becomes(lambda: is_allowed(client), True)
        acls(node, "--add", *deny)
        becomes(lambda: is_allowed(client), False)
        assert "host=127.9.9.9/8" in acls(node, "--list")
        # A filter compares texts, so this one deletes nothing.
        acls(node, "--remove", "--force", "--allow-principal", "User:*", "--allow-host", "127.0.0.0/8")
        acls(node, "--remove", "--force", *deny)
        becomes(lambda: is_allowed(client), True)
