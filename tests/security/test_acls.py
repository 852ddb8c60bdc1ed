"""ACLs, and the log lines that operators search for."""

import pytest

from tests.harness.node_client import produce_fields
from tests.harness.records import batch
from tests.security.acls import DENY, GROUP, LITERAL, MATCH, PREFIXED, TOPIC, Op, acl_filter, cluster, creation, group, topic
from tests.security.checks import INVALID_REQUEST, TOPIC_DENIED, assert_refused, becomes, errors
from tests.security.secure_node import OFFSETS


def is_allowed(node, user, operation, name="known"):
    """Sends a request that needs exactly this operation on a topic."""
    api, version, fields = {
        Op.READ: ("DescribeProducers", 0, {"Topics": [{"Name": name, "PartitionIndexes": [0]}]}),
        Op.WRITE: ("Produce", 12, produce_fields(name, batch(b"v"))),
        Op.DESCRIBE: ("ListOffsets", 7, {"ReplicaId": -1, "Topics": [{"Name": name, "Partitions": [{"Timestamp": -1}]}]}),
        Op.DESCRIBE_CONFIGS: ("DescribeConfigs", 4, {"Resources": [{"ResourceType": TOPIC, "ResourceName": name}]}),
        Op.DELETE: ("DeleteRecords", 2, {"Topics": [{"Name": name, "Partitions": [{"Offset": 0}]}]}),
    }[operation]
    with node.login(user) as client:
        return TOPIC_DENIED not in errors(client.send(api, version, **fields))


def assert_access(node, user, allowed=(), denied=()):
    """Each element is an operation and a topic."""
    assert [access for access in (*allowed, *denied) if is_allowed(node, user, *access)] == list(allowed)


def test_literal_and_wildcard_resources(node):
    assert_access(node, node.new_user(topic(Op.READ, "one")), [(Op.READ, "one")], denied=[(Op.READ, "one.more"), (Op.READ, "on"), (Op.WRITE, "one")])
    assert_access(node, node.new_user(topic(Op.READ, "*")), [(Op.READ, "one"), (Op.READ, "known")], denied=[(Op.WRITE, "one")])


def test_several_prefixes_match(node):
    first = node.new_user(topic(Op.READ, "foobar"), topic(Op.WRITE, "f"), pattern=PREFIXED)
    second = node.new_user(topic(Op.READ, "fooa"), topic(Op.DELETE, "foo"), pattern=PREFIXED)
    assert_access(node, first, [(Op.WRITE, "foobar"), (Op.READ, "foobar.x"), (Op.WRITE, "f")], denied=[(Op.READ, "fooba"), (Op.WRITE, "g")])
    assert_access(node, second, [(Op.DELETE, "foobar")], denied=[(Op.READ, "foobar")])


def test_deny_takes_precedence_for_any_pattern_type(node):
    user = node.new_user(topic(Op.ALL, "*"))
    node.allow(user, topic(Op.READ), permission=DENY)
    node.allow(user, topic(Op.ALL, "se"), permission=DENY, pattern=PREFIXED)
    node.allow(user, topic(Op.READ, "secret"))
    allowed = [(Op.WRITE, "known"), (Op.DESCRIBE, "known"), (Op.READ, "open")]
    assert_access(node, user, allowed, denied=[(Op.READ, "known"), (Op.READ, "secret"), (Op.DESCRIBE, "secret")])


@pytest.mark.parametrize("operation", [Op.READ, Op.WRITE, Op.DELETE, Op.ALTER, Op.ALTER_CONFIGS, Op.CREATE, Op.DESCRIBE], ids=lambda operation: operation.name)
def test_implied_operations(node, operation):
    user = node.new_user(topic(operation))
    assert is_allowed(node, user, Op.DESCRIBE) == (operation not in (Op.ALTER_CONFIGS, Op.CREATE))
    assert is_allowed(node, user, Op.DESCRIBE_CONFIGS) == (operation == Op.ALTER_CONFIGS)


@pytest.mark.parametrize(("host", "matches"), [("127.0.0.1", True), ("*", True), ("localhost", False), ("127.0.0.2", False), ("127.0.0.*", False)])
def test_hosts_are_literal_addresses(node, host, matches):
    assert is_allowed(node, node.new_user(topic(Op.READ), host=host), Op.READ) == matches


def test_wildcard_principal(node):
    node.allow("*", topic(Op.READ, "for-all"))
    assert is_allowed(node, node.new_user(), Op.READ, "for-all")


@pytest.mark.parametrize("principal", [str.upper, "Group:{}".format, "user:{}".format], ids=["case of the name", "other type", "case of the type"])
def test_principals_match_exactly(node, principal):
    user = node.new_user()
    node.allow(principal(user), topic(Op.READ))
    assert not is_allowed(node, user, Op.READ)


def delete_acls(node, *filters):
    """Returns the number of ACLs that each filter has deleted."""
    return [len(result["MatchingAcls"]) for result in node.admin.send("DeleteAcls", 3, Filters=filters)["FilterResults"]]


def test_super_users_bypass_deny(node):
    node.allow("admin", topic(Op.ALL), permission=DENY)
    assert_access(node, "admin", [(Op.READ, "known"), (Op.DELETE, "known")])
    assert delete_acls(node, acl_filter("admin")) == [1]


def test_filters(node):
    user = node.new_user(topic(Op.READ, "abc"), topic(Op.READ, "*"), group(Op.READ, "abc"))
    node.allow(user, topic(Op.READ, "ab"), topic(Op.READ, "x"), pattern=PREFIXED)
    wildcard, ab, abc, x = (TOPIC, "*", LITERAL), (TOPIC, "ab", PREFIXED), (TOPIC, "abc", LITERAL), (TOPIC, "x", PREFIXED)

    def described(**conditions):
        resources = node.admin.send("DescribeAcls", 3, **acl_filter(user, **conditions))["Resources"]
        return sorted((resource["ResourceType"], resource["ResourceName"], resource["PatternType"]) for resource in resources)

    assert described() == [wildcard, ab, abc, x, (GROUP, "abc", LITERAL)]
    assert described(resource_type=TOPIC, name="abc", pattern=MATCH) == [wildcard, ab, abc]
    assert described(resource_type=TOPIC, name="abc", pattern=LITERAL) == [abc]
    assert described(pattern=PREFIXED) == [ab, x]
    assert described(pattern=PREFIXED, name="abc") == []
    assert delete_acls(node, acl_filter(user, name="abc", pattern=MATCH), acl_filter("none")) == [4, 0]
    becomes(described, [x])


def test_changes_apply_to_open_connections(node):
    user, request = node.new_user(topic(Op.WRITE)), produce_fields("known", batch(b"v"))
    with node.login(user) as client:
        assert errors([client.send("Produce", 12, **request) for _ in range(2)]) == []
        delete_acls(node, acl_filter(user))
        node.await_acls()
        assert errors(client.send("Produce", 12, **request)) == [TOPIC_DENIED]


def test_invalid_creations_fail_individually(node):
    user = node.new_user()
    valid = creation(user, topic(Op.READ, "t"))
    invalid = [creation(user, cluster(Op.READ)) | {"ResourceName": "other-name"}, valid | {"ResourceName": ""}, valid | {"Principal": user}]
    results = node.admin.send("CreateAcls", 3, Creations=[valid, *invalid, valid])["Results"]
    assert [result["ErrorCode"] for result in results] == [0, *[INVALID_REQUEST] * 3, 0]
    node.await_acls()
    assert len(node.admin.send("DescribeAcls", 3, **acl_filter(user))["Resources"][0]["Acls"]) == 1


def test_unauthorized_requests_do_not_reveal_topic_names(node):
    by_id = {"TopicId": node.known_id, "Name": None}
    with node.login("outsider") as client:
        def metadata(topics):
            response = client.send("Metadata", 12, Topics=topics, AllowAutoTopicCreation=False)
            return [(found["ErrorCode"], found["Name"], found["TopicId"]) for found in response["Topics"]]

        for name in ("known", "unknown"):
            assert metadata([{"Name": name}]) == [(TOPIC_DENIED, name, bytes(16))]
        assert {name for _, name, _ in metadata(None)} <= {"open"}
        assert metadata([by_id]) == [(TOPIC_DENIED, None, node.known_id)]
        results = client.send("DeleteTopics", 6, Topics=[by_id, {"Name": "unknown"}])["Responses"]
        assert sorted((result["ErrorCode"], result["Name"] or "") for result in results) == [(TOPIC_DENIED, ""), (TOPIC_DENIED, "unknown")]


def test_groups_and_transactions_are_listed_only_if_authorized(node):
    groups = {"seen", "hidden"}
    for name in groups:
        becomes(lambda: errors(node.admin.send("OffsetCommit", 9, GroupId=name, Topics=OFFSETS)), [], 120)
    for user, expected in (node.new_user(group(Op.DESCRIBE, "seen")), {"seen"}), (node.new_user(cluster(Op.DESCRIBE)), groups), ("outsider", set()):
        with node.login(user) as client:
            assert sorted(listed["GroupId"] for listed in client.send("ListGroups", 4)["Groups"] if listed["GroupId"] in groups) == sorted(expected)
            assert client.send("ListTransactions", 0)["TransactionStates"] == []


def test_authorized_operations_are_a_bit_field(node):
    def bits(*operations):
        return sum(1 << operation for operation in operations)

    def of_topic_and_cluster(client):
        response = client.send("Metadata", 10, Topics=[{"Name": "known"}], IncludeTopicAuthorizedOperations=True, IncludeClusterAuthorizedOperations=True)
        return response["Topics"][0]["TopicAuthorizedOperations"], response["ClusterAuthorizedOperations"]

    def of_cluster(client, include=True):
        return client.send("DescribeCluster", 1, IncludeClusterAuthorizedOperations=include)["ClusterAuthorizedOperations"]

    with node.login(node.new_user(topic(Op.READ), cluster(Op.DESCRIBE))) as client:
        assert of_topic_and_cluster(client) == (bits(Op.READ, Op.DESCRIBE), bits(Op.DESCRIBE))
        assert of_cluster(client) == bits(Op.DESCRIBE)
        assert of_cluster(client, include=False) == -1 << 31
    with node.login("outsider") as client:
        assert of_cluster(client) == 0
    common = (Op.CREATE, Op.ALTER, Op.DESCRIBE, Op.DESCRIBE_CONFIGS, Op.ALTER_CONFIGS)
    assert of_topic_and_cluster(node.admin) == (bits(*common, Op.READ, Op.WRITE, Op.DELETE), bits(*common, Op.CLUSTER_ACTION, Op.IDEMPOTENT_WRITE))


def test_log_has_an_audit_line_for_a_denied_request(node):
    user = node.new_user()
    assert not is_allowed(node, user, Op.WRITE)
    line = f"Principal = User:{user} is Denied operation = WRITE from host = 127.0.0.1 on resource = Topic:LITERAL:known for request = Produce"
    becomes(lambda: line in node.output(), True)


def test_log_has_a_line_for_a_failed_authentication(node):
    assert_refused(lambda: node.login("alice", password="wrong"))
    becomes(lambda: "Failed authentication with" in node.output(), True)
