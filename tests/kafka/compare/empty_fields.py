"""The errors of responses, and which of their fields are null or empty: raw requests, and the results of Kafka in empty_fields.json.

The grammar often allows both null and an empty value, but clients expect the one that Kafka sends. Tools print both alike.
"""

import gzip
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from tests.harness.codec import Message
from tests.harness.node import Node
from tests.harness.node_client import METADATA_TOPIC, Client
from tests.harness.records import batch, batch_of, record_prefix
from tests.harness.schemas import Schema, schemas
from tests.harness.waiting import until
from tests.kafka.compare.sides import Side, kafka_tools
from tests.kafka.compare.table import Case, Table

RECORDED = Path(__file__).with_suffix(".json")
NOT_THERE = bytes(15) + b"\xff"
TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = 2, 3, 4, 5  # resources of ACLs
ANY, LITERAL, PREFIXED = 1, 3, 4
ALL, READ, CLUSTER_ACTION = 2, 3, 9
DENY, ALLOW = 2, 3
TOPIC_CONFIG, BROKER_CONFIG, GROUP_CONFIG = 2, 4, 32
MEMBER_ID_REQUIRED = 79
# A partition or a coordinator is not ready yet.
TRANSIENT_ERRORS = {5, 6, 14, 15, 16, 51}
MEMBER = "AAAAAAAAAAAAAAAAAAAAAg"
GZIP, TRANSACTIONAL, CONTROL = 1, 16, 32  # attributes of batches

Choice = Callable[[range], int]  # selects a version of an API


def fitted(schema: Schema, struct: str, version: int, message: Message) -> Message:
    """Returns a message without the fields that other versions have."""
    fields = {field.name: field for field in schema.structs[struct]}

    def value(name: str) -> Any:
        inner, given = fields[name].type.removeprefix("[]"), message[name]
        if inner not in schema.structs or given is None:
            return given
        return [fitted(schema, inner, version, one) for one in given] if isinstance(given, list) else fitted(schema, inner, version, given)

    return {name: value(name) for name in message if version in fields[name].versions}


def leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Returns the innermost values with their paths. The elements of an array have the same path."""
    if value and isinstance(value, dict):
        for name, inner in value.items():
            yield from leaves(inner, f"{path}.{name}")
    elif value and isinstance(value, list):
        for inner in value:
            yield from leaves(inner, path)
    else:
        yield path[1:], value


def errors(response: Message) -> set[int]:
    return {value for path, value in leaves(response) if path.endswith("ErrorCode") and value}


def outline(response: Message) -> str:
    """Returns the errors, and the fields that are null or empty."""
    found = set()
    for path, value in leaves(response):
        if path.endswith("ErrorCode") and value:
            found.add(f"{path}={value}")
        elif value in (None, "", b"", []):
            found.add(f"{path}={'null' if value is None else 'empty'}")
    return " ".join(sorted(found))


class Probe(Client):
    """Collects the outlines of responses. `name` is that of a group or a transactional id."""

    def __init__(self, port: int, choice: Choice, topic: str, topic_id: bytes, name: str):
        super().__init__(port)
        self.choice, self.topic, self.topic_id, self.name = choice, topic, topic_id, name
        self.outlines: dict[str, str] = {}

    def version(self, api: str) -> int:
        return self.choice(schemas()[api + "Request"].versions)

    def request(self, api: str, **fields: Any) -> Message:
        """Sends a request with those of the fields that its version has, and repeats it after transient errors."""
        schema, version = schemas()[api + "Request"], self.version(api)
        send = partial(self.send, api, version, **fitted(schema, schema.name, version, fields))
        return until(f"{api} has a final response", lambda: not errors(response := send()) & TRANSIENT_ERRORS and response)

    def note(self, label: str, **fields: Any) -> Message:
        """Sends a request, and stores the outline of its response. The label begins with the API."""
        response = self.request(label.split()[0], **fields)
        self.outlines[label] = outline(response)
        return response


def records(p: Probe) -> None:
    def produce(label: str, data: bytes, **fields: str) -> None:
        p.note(label, Acks=-1, TopicData=[{"Name": p.topic, "TopicId": p.topic_id, "PartitionData": [{"Index": 0, "Records": data}]}], **fields)

    def fetch(label: str, offset: int, partition: int = 0, **fields: int) -> None:
        partitions = [{"Partition": partition, "FetchOffset": offset, "PartitionMaxBytes": 1000}]
        p.note(label, Topics=[{"Topic": p.topic, "TopicId": p.topic_id, "Partitions": partitions}], **fields)

    fetch("Fetch without records", 0)
    fetch("Fetch committed without records", 0, IsolationLevel=1)
    produce("Produce", batch(b"a"))
    produce("Produce corrupt", batch(b"a")[:-2] + b"b\0")
    produce("Produce too large", batch(bytes(2000)))
    produce("Produce two batches", batch(b"a") * 2)
    produce("Produce control batch", batch(b"a", attributes=CONTROL))
    produce("Produce large record", batch_of(gzip.compress(record_prefix(2000, 0) + bytes(2001)), attributes=GZIP))
    produce("Produce future timestamp", batch(b"a", age_s=-100000))
    if p.version("Produce") < 12:  # later versions add the partition
        producer = p.request("InitProducerId", TransactionalId=p.name, TransactionTimeoutMs=60000)
        header = {"producer_id": producer["ProducerId"], "producer_epoch": producer["ProducerEpoch"], "sequence": 0}
        produce("Produce without a transaction", batch(b"a", attributes=TRANSACTIONAL, **header), TransactionalId=p.name)
    for level, isolation in enumerate(("uncommitted", "committed")):
        for where, offset in (("at the start", 0), ("at the end", 1), ("out of range", 9)):
            fetch(f"Fetch {isolation} {where}", offset, IsolationLevel=level)
    fetch("Fetch unknown partition", 0, partition=9)
    p.note("ListOffsets", ReplicaId=-1, Topics=[{"Name": p.topic, "Partitions": [{"Timestamp": -1}]}])
    p.note("OffsetForLeaderEpoch", Topics=[{"Topic": p.topic, "Partitions": [{}]}])
    p.note("DescribeProducers", Topics=[{"Name": p.topic, "PartitionIndexes": [0]}])
    p.note("DescribeProducers unknown partition", Topics=[{"Name": p.topic, "PartitionIndexes": [9]}])
    p.note("DeleteRecords", Topics=[{"Name": p.topic, "Partitions": [{"Offset": 1}]}])


def topics(p: Probe) -> None:
    p.note("Metadata", Topics=[{"Name": p.topic}], AllowAutoTopicCreation=False)
    if p.version("Metadata") >= 12:
        p.note("Metadata by id", Topics=[{"Name": None, "TopicId": p.topic_id}])
    p.note("DescribeTopicPartitions", Topics=[{"Name": p.topic}])
    resource = {"ResourceType": TOPIC_CONFIG, "ResourceName": p.topic}
    p.note("DescribeConfigs", Resources=[resource | {"ConfigurationKeys": ["retention.ms", "leader.replication.throttled.replicas"]}])
    p.note("DescribeConfigs with synonyms", Resources=[resource | {"ConfigurationKeys": ["max.message.bytes"]}], IncludeSynonyms=True)
    for api in ("AlterConfigs", "IncrementalAlterConfigs"):
        p.note(api, Resources=[resource | {"Configs": [{"Name": "retention.ms", "Value": "1000000"}]}])
        p.note(f"{api} invalid", Resources=[resource | {"Configs": [{"Name": "retention.ms", "Value": "x"}]}])
    p.note("DescribeLogDirs", Topics=[{"Topic": p.topic, "Partitions": [0]}])
    p.note("AlterReplicaLogDirs", Dirs=[{"Path": "/nowhere", "Topics": [{"Name": p.topic, "Partitions": [0]}]}])
    p.note("ElectLeaders", TopicPartitions=[{"Topic": p.topic, "Partitions": [0]}])
    for label, replicas in (("", [1]), (" unknown broker", [9]), (" cancel", None)):
        p.note(f"AlterPartitionReassignments{label}", Topics=[{"Name": p.topic, "Partitions": [{"Replicas": replicas}]}])
    p.note("ListPartitionReassignments", Topics=[{"Name": p.topic, "PartitionIndexes": [0]}])
    p.note("CreatePartitions", Topics=[{"Name": p.topic, "Count": 2, "Assignments": None}])
    p.note("CreatePartitions fewer", Topics=[{"Name": p.topic, "Count": 1, "Assignments": None}])
    topic = {"Name": p.topic, "NumPartitions": 1, "ReplicationFactor": 1}
    p.note("CreateTopics validated", Topics=[topic], validateOnly=True)
    p.note("CreateTopics", Topics=[topic | {"Name": f"{p.topic}-new"}])
    p.note("CreateTopics invalid", Topics=[topic | {"Name": f"{p.topic}-invalid", "ReplicationFactor": 9}])
    p.note("DeleteTopics", TopicNames=[p.topic], Topics=[{"Name": p.topic}])
    if p.version("DeleteTopics") >= 6:
        p.note("DeleteTopics unknown id", Topics=[{"Name": None, "TopicId": NOT_THERE}])


def offsets(p: Probe) -> None:
    def fetch(label: str, topics: Any) -> None:
        p.note(label, GroupId=p.name, Topics=topics, Groups=[{"GroupId": p.name, "Topics": topics}])

    topic = {"Name": p.topic, "TopicId": p.topic_id}
    wanted = [{"Name": p.topic, "PartitionIndexes": [0]} | (topic if p.version("OffsetFetch") >= 8 else {})]
    p.note("FindCoordinator", Key=p.name, CoordinatorKeys=[p.name])
    fetch("OffsetFetch unknown group", wanted)
    for label, metadata in (("null", None), ("empty", ""), ("text", "a"), ("too large", "a" * 5000)):
        p.note(f"OffsetCommit {label}", GroupId=p.name, Topics=[topic | {"Partitions": [{"CommittedOffset": 1, "CommittedMetadata": metadata}]}])
        fetch(f"OffsetFetch {label}", wanted)
    if p.version("OffsetFetch") >= 2:
        fetch("OffsetFetch all", None)
    p.note("DescribeGroups", Groups=[p.name])
    p.note("OffsetDelete", GroupId=p.name, Topics=[{"Name": p.topic, "Partitions": [{}]}])
    p.note("DeleteGroups", GroupsNames=[p.name])


def classic_group(p: Probe) -> None:
    group = {"GroupId": p.name}
    join = group | {"SessionTimeoutMs": 60000, "RebalanceTimeoutMs": 60000, "ProtocolType": "test", "Protocols": [{"Name": "first", "Metadata": b"a"}]}
    p.note("DescribeGroups unknown", Groups=[p.name])
    p.note("DeleteGroups unknown", GroupsNames=[p.name])
    p.note("LeaveGroup unknown group", **group, MemberId="unknown", Members=[{"MemberId": "unknown"}])
    p.note("JoinGroup invalid timeout", **join | {"SessionTimeoutMs": 1})
    p.note("JoinGroup unknown group", **join, MemberId="unknown")
    joined = p.note("JoinGroup", **join)
    if joined["ErrorCode"] == MEMBER_ID_REQUIRED:
        joined = p.note("JoinGroup with id", **join, MemberId=joined["MemberId"])
    member = group | {"MemberId": joined["MemberId"], "GenerationId": joined["GenerationId"]}
    p.note("JoinGroup unknown member", **join, MemberId="unknown")
    p.note("JoinGroup other protocol", **join | {"ProtocolType": "other"})
    p.note("DescribeGroups before the assignment", Groups=[p.name])
    sync = member | {"ProtocolType": "test", "ProtocolName": "first"}
    p.note("SyncGroup other generation", **sync | {"GenerationId": 9})
    p.note("SyncGroup", **sync)
    p.note("SyncGroup again", **sync)
    p.note("Heartbeat", **member)
    p.note("DescribeGroups", Groups=[p.name])
    for api in ("ConsumerGroupDescribe", "ShareGroupDescribe", "StreamsGroupDescribe"):
        p.note(f"{api} other type", GroupIds=[p.name])
    p.note("DeleteGroups with a member", GroupsNames=[p.name])
    p.note("LeaveGroup unknown member", **group, MemberId="unknown", Members=[{"MemberId": "unknown"}])
    p.note("LeaveGroup", **group, MemberId=member["MemberId"], Members=[{"MemberId": member["MemberId"]}])
    p.note("DescribeGroups empty", Groups=[p.name])
    if p.version("JoinGroup") >= 5:
        p.note("JoinGroup static", **join, GroupInstanceId="instance")
        p.note("LeaveGroup static", **group, Members=[{"GroupInstanceId": "instance"}])


def heartbeats(p: Probe, kind: str, **join: Any) -> None:
    """A member joins a group of the kind Consumer, Share or Streams, receives its assignment, and leaves."""
    api, member = f"{kind}GroupHeartbeat", {"GroupId": p.name, "MemberId": MEMBER}
    p.note(f"{kind}GroupDescribe unknown", GroupIds=[p.name])
    p.note(f"{api} unknown group", **member, MemberEpoch=1)
    p.note(f"{api} invalid", **member)
    response = p.note(f"{api} join", **member, **join)

    def is_assigned() -> bool:
        nonlocal response
        if errors(response) or p.topic_id == NOT_THERE or response.get("ActiveTasks") or (response.get("Assignment") or {}).get("TopicPartitions"):
            return True
        response = p.request(api, **member, MemberEpoch=response["MemberEpoch"])
        return False

    until("the member has its assignment", is_assigned)
    if not errors(response):
        p.note(api, **member, MemberEpoch=response["MemberEpoch"])
        p.note(f"{api} other epoch", **member, MemberEpoch=99)
    p.note(f"{kind}GroupDescribe", GroupIds=[p.name])
    p.note("DescribeGroups other type", Groups=[p.name])
    p.note(f"{api} leave", **member, MemberEpoch=-1)
    p.note(f"{kind}GroupDescribe empty", GroupIds=[p.name])


def consumer_group(p: Probe) -> None:
    heartbeats(p, "Consumer", RebalanceTimeoutMs=60000, SubscribedTopicNames=[p.topic], TopicPartitions=[])


def streams_group(p: Probe) -> None:
    topology = {"Subtopologies": [{"SubtopologyId": "0", "SourceTopics": [p.topic]}]}
    heartbeats(p, "Streams", RebalanceTimeoutMs=60000, Topology=topology, ProcessId="process", ActiveTasks=[], StandbyTasks=[], WarmupTasks=[])


def share_group(p: Probe) -> None:
    def session(label: str, epoch: int, *acknowledged: int, wait_ms: int = 200) -> None:
        batches = [{"FirstOffset": offset, "LastOffset": offset, "AcknowledgeTypes": [1]} for offset in acknowledged]
        limits = {"MaxWaitMs": wait_ms, "MinBytes": 1, "MaxRecords": 10, "BatchSize": 10} if label.startswith("ShareFetch") else {}
        topics = [{"TopicId": p.topic_id, "Partitions": [{"AcknowledgementBatches": batches}]}]
        p.note(label, GroupId=p.name, MemberId=MEMBER, ShareSessionEpoch=epoch, Topics=topics, **limits)

    heartbeats(p, "Share", SubscribedTopicNames=[p.topic])
    p.note("AlterShareGroupOffsets", GroupId=p.name, Topics=[{"TopicName": p.topic, "Partitions": [{}]}])
    p.note("DescribeShareGroupOffsets", Groups=[{"GroupId": p.name, "Topics": [{"TopicName": p.topic, "Partitions": [0]}]}])
    p.note("DescribeShareGroupOffsets all", Groups=[{"GroupId": p.name, "Topics": None}])
    session("ShareFetch without a session", 1)
    session("ShareAcknowledge without a session", 1, 0)
    session("ShareFetch without records", 0)
    is_written = not p.produce(p.topic, batch(b"a", b"b"))["ErrorCode"]
    session("ShareFetch", 1, wait_ms=p.timeout_ms // 2 if is_written else 0)
    session("ShareAcknowledge", 2, 0)
    session("ShareAcknowledge again", 3, 0)
    session("ShareFetch with an acknowledgement", 4, 1)
    session("ShareFetch with the same acknowledgement", 5, 1)
    p.note("ShareAcknowledge close", GroupId=p.name, MemberId=MEMBER, ShareSessionEpoch=-1)
    p.note("DeleteShareGroupOffsets", GroupId=p.name, Topics=[{"TopicName": p.topic}])
    p.note("DeleteGroups", GroupsNames=[p.name])


def transactions(p: Probe) -> None:
    if p.version("FindCoordinator") >= 1:
        p.note("FindCoordinator", Key=p.name, CoordinatorKeys=[p.name], KeyType=1)
    p.note("DescribeTransactions unknown", TransactionalIds=[p.name])
    created = p.note("InitProducerId", TransactionalId=p.name, TransactionTimeoutMs=60000)
    producer = {"TransactionalId": p.name, "ProducerId": created["ProducerId"], "ProducerEpoch": created["ProducerEpoch"]}
    added = producer | {"Topics": [{"Name": p.topic, "Partitions": [0]}]}
    p.note("AddPartitionsToTxn", Transactions=[added], **{f"V3AndBelow{name}": value for name, value in added.items()})
    p.note("AddOffsetsToTxn", **producer, GroupId=p.name)
    p.note("TxnOffsetCommit", **producer, GroupId=p.name, Topics=[{"Name": p.topic, "TopicId": p.topic_id, "Partitions": [{"CommittedMetadata": None}]}])
    p.note("DescribeTransactions", TransactionalIds=[p.name])
    p.note("ListTransactions", ProducerIdFilters=[created["ProducerId"]])
    p.note("EndTxn", **producer, Committed=True)


def acl(resource: int, name: str, pattern: int, operation: int, permission: int) -> Message:
    entry = {"Principal": "User:ANONYMOUS", "Host": "*", "Operation": operation, "PermissionType": permission}
    return {"ResourceType": resource, "ResourceName": name, "ResourcePatternType": pattern} | entry


def security(p: Probe) -> None:
    acls: Message = {"ResourceTypeFilter": TOPIC, "ResourceNameFilter": p.name, "PatternTypeFilter": ANY}
    acls |= {"PrincipalFilter": None, "HostFilter": None, "Operation": ANY, "PermissionType": ANY}
    p.note("DescribeAcls none", **acls)
    p.note("CreateAcls invalid", Creations=[acl(TOPIC, "", LITERAL, READ, ALLOW)])
    if not errors(p.note("CreateAcls", Creations=[acl(TOPIC, p.name, LITERAL, READ, ALLOW)])):
        until("the ACL exists", lambda: p.request("DescribeAcls", **acls)["Resources"])
    p.note("DescribeAcls", **acls)
    p.note("DeleteAcls", Filters=[acls])
    p.note("DeleteAcls none", Filters=[acls])

    users, credential = [{"Name": p.name}], {"Name": p.name, "Mechanism": 1}
    p.note("DescribeUserScramCredentials unknown", Users=users)
    p.note("AlterUserScramCredentials unknown", Deletions=[credential])
    if not errors(p.note("AlterUserScramCredentials", Upsertions=[credential | {"Iterations": 4096, "Salt": b"salt", "SaltedPassword": bytes(32)}])):
        until("the user exists", lambda: not errors(p.request("DescribeUserScramCredentials", Users=users)))
    p.note("DescribeUserScramCredentials", Users=users)

    entity, quotas = [{"EntityType": "user", "EntityName": p.name}], [{"EntityType": "user", "Match": p.name}]
    p.note("DescribeClientQuotas none", Components=quotas)
    p.note("DescribeClientQuotas invalid", Components=[{"EntityType": "unknown", "Match": "a"}])
    p.note("AlterClientQuotas invalid", Entries=[{"Entity": entity, "Ops": [{"Key": "unknown", "Value": 1}]}])
    if not errors(p.note("AlterClientQuotas", Entries=[{"Entity": entity, "Ops": [{"Key": "producer_byte_rate", "Value": 1000}]}])):
        until("the quota exists", lambda: p.request("DescribeClientQuotas", Components=quotas)["Entries"])
    p.note("DescribeClientQuotas", Components=quotas)

    p.note("SaslHandshake", Mechanism="PLAIN")
    p.note("SaslAuthenticate")
    for api in ("Create", "Renew", "Expire", "Describe"):
        p.note(f"{api}DelegationToken")


def cluster(p: Probe) -> None:
    p.note("ApiVersions", ClientSoftwareName="test", ClientSoftwareVersion="1")
    p.note("DescribeCluster")
    p.note("DescribeCluster of controllers", EndpointType=2)
    p.note("DescribeQuorum", Topics=[{"TopicName": METADATA_TOPIC, "Partitions": [{}]}])
    p.note("DescribeQuorum unknown topic", Topics=[{"TopicName": "unknown", "Partitions": [{}]}])
    for label, kind, name in (("broker", BROKER_CONFIG, "1"), ("other broker", BROKER_CONFIG, "9"), ("group", GROUP_CONFIG, p.name)):
        p.note(f"DescribeConfigs {label}", Resources=[{"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": ["broker.rack", "share.isolation.level"]}])
    change = {"ResourceType": BROKER_CONFIG, "ResourceName": "1", "Configs": [{"Name": "log.retention.ms", "Value": "1000000000"}]}
    for api in ("AlterConfigs", "IncrementalAlterConfigs"):
        p.note(f"{api} broker", Resources=[change], ValidateOnly=True)
    p.note("ListConfigResources", ResourceTypes=[BROKER_CONFIG])
    p.note("ListPartitionReassignments", Topics=None)
    p.note("ElectLeaders", TopicPartitions=[])
    p.note("UpdateFeatures", FeatureUpdates=[{"Feature": "group.version", "MaxVersionLevel": 1}])
    p.note("UpdateFeatures unknown", FeatureUpdates=[{"Feature": "unknown", "MaxVersionLevel": 1}])
    p.note("UnregisterBroker", BrokerId=9)
    p.note("UnregisterController", ControllerId=9)
    voter = {"ClusterId": None, "VoterId": 9, "VoterDirectoryId": NOT_THERE}
    p.note("RemoveRaftVoter", **voter)
    p.note("AddRaftVoter", **voter)


WITH_TOPIC = (records, topics, offsets, consumer_group, streams_group, share_group, transactions)
WITH_NAME = (offsets, classic_group, consumer_group, streams_group, share_group, transactions)
# The denial for the cluster cannot be undone, so it is the last one.
SITUATIONS = {
    "allowed": (*WITH_TOPIC, classic_group, security, cluster),
    "unknown topic": WITH_TOPIC,
    "denied topic": WITH_TOPIC,
    "denied name": WITH_NAME,
    "denied cluster": (topics, security, cluster),
}
# The requests whose responses differ on purpose.
DIFFERENT = {
    # The group is unknown too. Kafka reports that, and kraftig the denial.
    "denied topic": ("OffsetDelete",),
    # Kafka fails the whole request with UNKNOWN_SERVER_ERROR, or omits the topic. kraftig returns an error for the topic.
    "unknown topic": (
        "ShareFetch",
        "ShareFetch without records",
        "ShareFetch with an acknowledgement",
        "ShareFetch with the same acknowledgement",
        "ShareAcknowledge",
        "ShareAcknowledge again",
        "DeleteShareGroupOffsets",
    ),
}
CHOICES: dict[str, Choice] = {"oldest": min, "newest": max}


def outlines(scenario: Callable[[Probe], None], situation: str, choice: Choice, label: str, side: Side) -> dict[str, str]:
    name, topic_id = label.replace(" ", "-"), NOT_THERE
    with Probe(side.target.port, max, name, topic_id, name) as admin:
        if situation != "unknown topic":
            limits = [{"Name": key, "Value": "1000"} for key in ("max.message.bytes", "max.decompressed.message.bytes")]
            topic = {"Name": name, "NumPartitions": 1, "ReplicationFactor": 1, "Configs": limits}
            topic_id = admin.request("CreateTopics", Topics=[topic])["Topics"][0]["TopicId"]
            until(f"{name} has a leader", lambda: not errors(admin.request("ListOffsets", ReplicaId=-1, Topics=[{"Name": name, "Partitions": [{"Timestamp": -1}]}])))
        if situation == "denied topic":
            admin.request("CreateAcls", Creations=[acl(TOPIC, name, PREFIXED, ALL, DENY)])
            until("the topic is denied", lambda: admin.metadata(name)[1][0][0])
        elif situation == "denied name":
            admin.request("CreateAcls", Creations=[acl(resource, name, LITERAL, ALL, DENY) for resource in (TRANSACTIONAL_ID, GROUP)])
            until("the group is denied", lambda: errors(admin.request("FindCoordinator", CoordinatorKeys=[name])))
        elif situation == "denied cluster":
            admin.request("CreateAcls", Creations=[acl(CLUSTER, "kafka-cluster", LITERAL, CLUSTER_ACTION, ALLOW)])
            until("the cluster is denied", lambda: errors(admin.request("ListConfigResources")))
    with Probe(side.target.port, choice, name, topic_id, name) as probe:
        scenario(probe)
    return {label: found for label, found in probe.outlines.items() if label not in DIFFERENT.get(situation, ())}


def table(situation: str) -> Table:
    labels = {f"{situation} {scenario.__name__} {age}": (scenario, choice) for scenario in SITUATIONS[situation] for age, choice in CHOICES.items()}
    return Table(situation, [Case(partial(outlines, scenario, situation, choice, label), name=label) for label, (scenario, choice) in labels.items()])


TABLES = [table(situation) for situation in SITUATIONS]


@contextmanager
def running(kind: str, base: Path) -> Iterator[Side]:
    node = Node(
        kind,
        base / kind,
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        allow_everyone_if_no_acl_found="true",
        auto_create_topics_enable="false",
        transaction_state_log_num_partitions=1,
        share_coordinator_state_topic_num_partitions=1,
        share_coordinator_state_topic_replication_factor=1,
        share_coordinator_state_topic_min_isr=1,
        group_streams_initial_rebalance_delay_ms=0,
        **{f"group.{type}.assignment.interval.ms": 0 for type in ("consumer", "share", "streams")},
    )
    node.release = "4.4"
    node.format()
    node.start()
    with Probe(node.port, max, "", NOT_THERE, "") as probe:
        for key_type, key in enumerate(("group", "transaction", f"group:{MEMBER}:0")):
            probe.request("FindCoordinator", KeyType=key_type, CoordinatorKeys=[key])
    yield Side(kind, kafka_tools, node.base, {}, node)
    node.stop()
