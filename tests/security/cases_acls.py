"""ACLs, and the log lines that operators search for."""

from tests.security.access import (
    ALL,
    ALTER,
    ALTER_CONFIGS,
    CLUSTER,
    CLUSTER_ACTION,
    CREATE,
    DELETE,
    DENY,
    DESCRIBE,
    DESCRIBE_CONFIGS,
    GROUP,
    IDEMPOTENT_WRITE,
    PREFIXED,
    READ,
    TOPIC,
    WRITE,
)
from tests.security.checks import errors, eventually, same
from tests.harness.messages import batch
from tests.security.registry import case, refuses


def denied(m, user, op, name="known", **more):
    """Whether an operation on a topic is denied. Each request needs exactly that operation."""
    with m.login(user, **more) as c:
        one = [{"Name": name, "Partitions": [{"PartitionIndex": 0, "Timestamp": -1}]}]
        if op == READ:
            answer = c.send("DescribeProducers", 0, Topics=[{"Name": name, "PartitionIndexes": [0]}])
        elif op == WRITE:
            answer = c.send("Produce", 12, Acks=1, TopicData=[{"Name": name, "PartitionData": [{"Index": 0, "Records": batch()}]}])
        elif op == DESCRIBE:
            answer = c.send("ListOffsets", 7, ReplicaId=-1, Topics=one)
        elif op == DESCRIBE_CONFIGS:
            answer = c.send("DescribeConfigs", 4, Resources=[{"ResourceType": 2, "ResourceName": name}])
        elif op == DELETE:
            answer = c.send("DeleteRecords", 2, Topics=[{"Name": name, "Partitions": [{"PartitionIndex": 0, "Offset": 0}]}])
        return 29 in errors(answer)


def table(m, user, *rows):
    m.settle()
    for op, name, expected in rows:
        found = "denied" if denied(m, user, op, name) else "allowed"
        assert found == expected, f"operation {op} on {name} is {found}, not {expected}"


@case("acl literal and wildcard resources")
def _(m):
    m.allow("u000", (TOPIC, "one", READ))
    m.allow("u001", (TOPIC, "*", READ))
    table(m, "u000", (READ, "one", "allowed"), (READ, "one.more", "denied"), (READ, "on", "denied"), (WRITE, "one", "denied"))
    table(m, "u001", (READ, "one", "allowed"), (READ, "known", "allowed"), (WRITE, "one", "denied"))


@case("acl prefixed resources, several of which match")
def _(m):
    m.allow("u002", (TOPIC, "foobar", READ), (TOPIC, "f", WRITE), pattern=PREFIXED)
    m.allow("u003", (TOPIC, "fooa", READ), (TOPIC, "foo", DELETE), pattern=PREFIXED)
    table(m, "u002", (WRITE, "foobar", "allowed"), (READ, "foobar.x", "allowed"), (READ, "fooba", "denied"), (WRITE, "f", "allowed"), (WRITE, "g", "denied"))
    table(m, "u003", (DELETE, "foobar", "allowed"), (READ, "foobar", "denied"))


@case("acl DENY takes precedence for any pattern type")
def _(m):
    m.allow("u005", (TOPIC, "*", ALL))
    m.allow("u005", (TOPIC, "known", READ), permission=DENY)
    m.allow("u005", (TOPIC, "se", ALL), permission=DENY, pattern=PREFIXED)
    m.allow("u005", (TOPIC, "secret", READ))
    table(
        m,
        "u005",
        (READ, "known", "denied"),
        (WRITE, "known", "allowed"),
        (DESCRIBE, "known", "allowed"),
        (READ, "secret", "denied"),
        (DESCRIBE, "secret", "denied"),
        (READ, "open", "allowed"),
    )


@case("acl implied operations, for ALLOW only")
def _(m):
    for i, (op, described, configs) in enumerate(
        [
            (READ, "allowed", "denied"),
            (WRITE, "allowed", "denied"),
            (DELETE, "allowed", "denied"),
            (ALTER, "allowed", "denied"),
            (ALTER_CONFIGS, "denied", "allowed"),
            (CREATE, "denied", "denied"),
            (DESCRIBE, "allowed", "denied"),
        ]
    ):
        user = f"u01{i}"
        m.allow(user, (TOPIC, "known", op))
        table(m, user, (DESCRIBE, "known", described), (DESCRIBE_CONFIGS, "known", configs))


@case("acl hosts are literal addresses")
def _(m):
    for user, host, expected in (
        ("u020", "127.0.0.1", "allowed"),
        ("u021", "localhost", "denied"),
        ("u022", "127.0.0.2", "denied"),
        ("u023", "*", "allowed"),
        ("u024", "127.0.0.*", "denied"),
    ):
        m.allow(user, (TOPIC, "known", READ), host=host)
        table(m, user, (READ, "known", expected))


@case("acl address ranges are refused, or match no client in Kafka")
def _(m):
    entry = {"ResourceType": TOPIC, "ResourceName": "known", "Principal": "User:u021", "Operation": READ, "PermissionType": 3}
    creations = [{**entry, "Host": host} for host in ("127.0.0.0/8", "::/0")]
    results = m.admin.send("CreateAcls", 3, Creations=creations)["Results"]
    same([result["ErrorCode"] for result in results], [0 if m.nodes.is_stock else 42] * len(creations))
    table(m, "u021", (READ, "known", "denied"))


@case("acl principals: wildcard, case, type")
def _(m):
    m.allow("*", (TOPIC, "for-all", READ))
    m.allow("U025", (TOPIC, "known", READ))
    m.allow("Group:u026", (TOPIC, "known", READ))
    m.allow("user:u027", (TOPIC, "known", READ))
    table(m, "u025", (READ, "for-all", "allowed"), (READ, "known", "denied"))
    table(m, "u026", (READ, "known", "denied"))
    table(m, "u027", (READ, "known", "denied"))


@case("acl super users bypass DENY")
def _(m):
    m.allow("admin", (TOPIC, "known", ALL), permission=DENY)
    table(m, "admin", (READ, "known", "allowed"), (DELETE, "known", "allowed"))
    found = m.admin.send("DeleteAcls", 3, Filters=[acl_filter(PrincipalFilter="User:admin")])["FilterResults"][0]
    same(len(found["MatchingAcls"]), 1)


def acl_filter(**more):
    return {
        "ResourceTypeFilter": 1,
        "ResourceNameFilter": None,
        "PatternTypeFilter": 1,
        "PrincipalFilter": None,
        "HostFilter": None,
        "Operation": 1,
        "PermissionType": 1,
        **more,
    }


@case("acl filters: any, match, literal, prefixed")
def _(m):
    m.allow("u030", (TOPIC, "abc", READ), (TOPIC, "*", READ), (GROUP, "abc", READ))
    m.allow("u030", (TOPIC, "ab", READ), (TOPIC, "x", READ), pattern=PREFIXED, settle=True)

    def names(**more):
        found = m.admin.send("DescribeAcls", 3, **acl_filter(PrincipalFilter="User:u030", **more))
        return sorted((r["ResourceType"], r["ResourceName"], r["PatternType"]) for r in found["Resources"])

    same(names(), [(2, "*", 3), (2, "ab", 4), (2, "abc", 3), (2, "x", 4), (3, "abc", 3)])
    same(names(ResourceTypeFilter=2, ResourceNameFilter="abc", PatternTypeFilter=2), [(2, "*", 3), (2, "ab", 4), (2, "abc", 3)])
    same(names(ResourceTypeFilter=2, ResourceNameFilter="abc", PatternTypeFilter=3), [(2, "abc", 3)])
    same(names(PatternTypeFilter=4), [(2, "ab", 4), (2, "x", 4)])
    same(names(PatternTypeFilter=4, ResourceNameFilter="abc"), [])
    deleted = m.admin.send(
        "DeleteAcls", 3, Filters=[acl_filter(PrincipalFilter="User:u030", ResourceNameFilter="abc", PatternTypeFilter=2), acl_filter(PrincipalFilter="User:none")]
    )
    same([len(r["MatchingAcls"]) for r in deleted["FilterResults"]], [4, 0])
    eventually(lambda: same(names(), [(2, "x", 4)]))


@case("acl changes apply to open connections")
def _(m):
    m.allow("u039", (TOPIC, "known", WRITE), settle=True)
    with m.login("u039") as c:

        def produce():
            return errors(c.send("Produce", 12, Acks=1, TopicData=[{"Name": "known", "PartitionData": [{"Index": 0, "Records": batch()}]}]))

        same([produce(), produce()], [[], []])
        m.admin.send("DeleteAcls", 3, Filters=[acl_filter(PrincipalFilter="User:u039")])
        m.settle()
        same(produce(), [29])


@case("acl invalid creations fail individually")
def _(m):
    good = {"ResourceType": 2, "ResourceName": "t", "Principal": "User:u031", "Host": "*", "Operation": 3, "PermissionType": 3}
    wrong: list[dict] = [{"ResourceType": 4, "ResourceName": "other-name"}, {"ResourceName": ""}, {"Principal": "u031"}]
    results = m.admin.send("CreateAcls", 3, Creations=[good, *({**good, **w} for w in wrong), good])["Results"]
    same([r["ErrorCode"] for r in results], [0, 42, 42, 42, 0])
    m.settle()
    same(len(m.admin.send("DescribeAcls", 3, **acl_filter(PrincipalFilter="User:u031"))["Resources"][0]["Acls"]), 1)


@case("acl unauthorized requests do not reveal topic names")
def _(m):
    with m.login("outsider") as c:
        ask = lambda **t: [(x["ErrorCode"], x["Name"], x["TopicId"]) for x in c.send("Metadata", 12, Topics=t["Topics"], AllowAutoTopicCreation=False)["Topics"]]
        same(ask(Topics=[{"Name": "known"}]), [(29, "known", bytes(16))])
        same(ask(Topics=[{"Name": "unknown"}]), [(29, "unknown", bytes(16))])
        same([x[1] for x in ask(Topics=None) if x[1] != "open"], [])
        ids = m.ids(["known"])
        same(ask(Topics=[{"TopicId": ids["known"], "Name": None}]), [(29, None, ids["known"])])
        answer = c.send("DeleteTopics", 6, Topics=[{"TopicId": ids["known"], "Name": None}, {"Name": "unknown"}])["Responses"]
        same(sorted((r["ErrorCode"], r["Name"] or "") for r in answer), [(29, ""), (29, "unknown")])


@case("acl ListGroups and ListTransactions are filtered")
def _(m):
    for group in ("seen", "hidden"):
        eventually(
            lambda: same(
                errors(m.admin.send("OffsetCommit", 9, GroupId=group, Topics=[{"Name": "known", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 0}]}])), []
            ),
            20,
        )
    m.allow("u040", (GROUP, "seen", DESCRIBE))
    m.allow("u041", (CLUSTER, "kafka-cluster", DESCRIBE), settle=True)
    for user, expected in (("u040", ["seen"]), ("u041", ["hidden", "seen"]), ("outsider", [])):
        with m.login(user) as c:
            same(sorted(g["GroupId"] for g in c.send("ListGroups", 4)["Groups"] if g["GroupId"] in ("seen", "hidden")), expected)
            same(c.send("ListTransactions", 0)["TransactionStates"], [])


@case("acl authorized operations as a bit field")
def _(m):
    m.allow("u042", (TOPIC, "known", READ), (CLUSTER, "kafka-cluster", DESCRIBE), settle=True)
    bits = lambda *ops: sum(1 << o for o in ops)
    with m.login("u042") as c:
        found = c.send("Metadata", 10, Topics=[{"Name": "known"}], IncludeTopicAuthorizedOperations=True, IncludeClusterAuthorizedOperations=True)
        same((found["Topics"][0]["TopicAuthorizedOperations"], found["ClusterAuthorizedOperations"]), (bits(READ, DESCRIBE), bits(DESCRIBE)))
        same(c.send("DescribeCluster", 1, IncludeClusterAuthorizedOperations=True)["ClusterAuthorizedOperations"], bits(DESCRIBE))
        same(c.send("DescribeCluster", 1)["ClusterAuthorizedOperations"], -1 << 31)
    with m.login("outsider") as c:
        same(c.send("DescribeCluster", 1, IncludeClusterAuthorizedOperations=True)["ClusterAuthorizedOperations"], 0)
    found = m.admin.send("Metadata", 10, Topics=[{"Name": "known"}], IncludeTopicAuthorizedOperations=True, IncludeClusterAuthorizedOperations=True)
    same(found["Topics"][0]["TopicAuthorizedOperations"], bits(READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS))
    same(found["ClusterAuthorizedOperations"], bits(CREATE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE))


@case("log has an audit line for a denied request")
def _(m):
    m.settle()
    assert denied(m, "u048", WRITE)
    line = "Principal = User:u048 is Denied operation = WRITE from host = 127.0.0.1 on resource = Topic:LITERAL:known for request = Produce"
    eventually(lambda: same(line in m.nodes.log("main"), True))


@case("log has a line for a failed authentication")
def _(m):
    refuses(lambda: m.login("alice", password="wrong"), 58)
    eventually(lambda: same("Failed authentication with" in m.nodes.log("main"), True))
