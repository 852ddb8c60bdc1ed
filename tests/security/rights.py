"""The operations that each API requires. A row sends one request as a user without any ACL, then again after each ACL that it adds.

A row is (API, version, request, the first errors, and then pairs of an ACL and the errors that remain). Only authorization errors count.
"""

from tests.security.access import (
    ALTER,
    ALTER_CONFIGS,
    CLUSTER,
    CLUSTER_ACTION,
    CREATE,
    CREATE_TOKENS,
    DELETE,
    DESCRIBE,
    DESCRIBE_CONFIGS,
    GROUP,
    IDEMPOTENT_WRITE,
    READ,
    TOPIC,
    TXN,
    USER,
    WRITE,
)
from tests.harness.messages import batch

T, G, C, X, D = 29, 30, 31, 53, 65  # topic, group, cluster, transactional id, delegation token
ERRORS = {T, G, C, X, D}
topic = lambda op: (TOPIC, "known", op)
group = lambda op: (GROUP, "gr", op)
txn = lambda op: (TXN, "tx", op)
cluster = lambda op: (CLUSTER, "kafka-cluster", op)


def brokers(ids):
    """Requests to a broker; `ids` are topic ids by name."""
    known, member = ids["known"], "AAAAAAAAAAAAAAAAAAAAAA"
    offsets = [{"Name": "known", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 0, "CommittedMetadata": ""}]}]
    fetch = {"MaxWaitMs": 0, "MinBytes": 0, "MaxBytes": 1 << 20, "SessionId": 0, "SessionEpoch": -1}
    part = {"Partition": 0, "CurrentLeaderEpoch": -1, "FetchOffset": 0, "PartitionMaxBytes": 1000}
    txn_of = {"TransactionalId": "tx", "ProducerId": 1, "ProducerEpoch": 0}
    return [
        ("Produce", 12, dict(Acks=1, TopicData=[{"Name": "known", "PartitionData": [{"Index": 0, "Records": batch()}]}]), {T}, (topic(WRITE), {})),
        ("Produce by id", 13, dict(Acks=1, TopicData=[{"TopicId": known, "PartitionData": [{"Index": 0, "Records": batch()}]}]), {T}, (topic(WRITE), {})),
        (
            "Produce in a transaction",
            12,
            dict(
                TransactionalId="tx",
                Acks=-1,
                TopicData=[{"Name": "known", "PartitionData": [{"Index": 0, "Records": batch(producer=1, epoch=0, sequence=0, transactional=True)}]}],
            ),
            {X},
            (txn(WRITE), {T}),
            (topic(WRITE), {}),
        ),
        ("Fetch", 12, dict(ReplicaId=-1, **fetch, Topics=[{"Topic": "known", "Partitions": [part]}]), {T}, (topic(READ), {})),
        ("Fetch by id", 17, dict(**fetch, Topics=[{"TopicId": known, "Partitions": [part]}]), {T}, (topic(READ), {})),
        (
            "Fetch of a follower",
            12,
            dict(ReplicaId=7, **fetch, Topics=[{"Topic": "known", "Partitions": [part]}]),
            {T},
            (topic(READ), {T}),
            (cluster(CLUSTER_ACTION), {}),
        ),
        ("ListOffsets", 7, dict(ReplicaId=-1, Topics=[{"Name": "known", "Partitions": [{"PartitionIndex": 0, "Timestamp": -1}]}]), {T}, (topic(DESCRIBE), {})),
        ("Metadata", 12, dict(Topics=[{"Name": "known"}], AllowAutoTopicCreation=False), {T}, (topic(DESCRIBE), {})),
        ("Metadata that creates", 12, dict(Topics=[{"Name": "auto"}], AllowAutoTopicCreation=True), {T}, ((TOPIC, "auto", DESCRIBE), {T}), ((TOPIC, "auto", CREATE), {})),
        ("OffsetCommit", 9, dict(GroupId="gr", Topics=offsets), {G}, (group(READ), {T}), (topic(READ), {})),
        ("OffsetFetch", 8, dict(Groups=[{"GroupId": "gr", "Topics": [{"Name": "known", "PartitionIndexes": [0]}]}]), {G}, (group(DESCRIBE), {T}), (topic(DESCRIBE), {})),
        ("FindCoordinator of a group", 4, dict(KeyType=0, CoordinatorKeys=["gr"]), {G}, (group(DESCRIBE), {})),
        (
            "JoinGroup",
            9,
            dict(GroupId="gr", SessionTimeoutMs=6000, RebalanceTimeoutMs=6000, MemberId="", ProtocolType="consumer", Protocols=[{"Name": "range", "Metadata": b""}]),
            {G},
            (group(READ), {}),
        ),
        ("Heartbeat", 4, dict(GroupId="gr", GenerationId=1, MemberId="m"), {G}, (group(READ), {})),
        ("LeaveGroup", 5, dict(GroupId="gr", Members=[{"MemberId": "m"}]), {G}, (group(READ), {})),
        ("DescribeGroups", 5, dict(Groups=["gr"]), {G}, (group(DESCRIBE), {})),
        ("CreateTopics", 7, dict(Topics=[{"Name": "made", "NumPartitions": 1, "ReplicationFactor": 1}], validateOnly=True), {T}, ((TOPIC, "made", CREATE), {})),
        ("DeleteTopics", 6, dict(Topics=[{"Name": "gone"}]), {T}, ((TOPIC, "gone", DESCRIBE), {}), ((TOPIC, "gone", DELETE), {})),
        ("DeleteRecords", 2, dict(Topics=[{"Name": "known", "Partitions": [{"PartitionIndex": 0, "Offset": 0}]}]), {T}, (topic(DELETE), {})),
        ("InitProducerId", 4, dict(TransactionalId="tx", TransactionTimeoutMs=60000), {X}, (txn(WRITE), {})),
        ("InitProducerId without a transaction, by the cluster's right", 4, dict(TransactionalId=None, TransactionTimeoutMs=0), {C}, (cluster(IDEMPOTENT_WRITE), {})),
        (
            "AddPartitionsToTxn",
            3,
            dict(V3AndBelowTransactionalId="tx", V3AndBelowProducerId=1, V3AndBelowTopics=[{"Name": "known", "Partitions": [0]}]),
            {X},
            (txn(WRITE), {T}),
            (topic(WRITE), {}),
        ),
        ("EndTxn", 3, txn_of, {X}, (txn(WRITE), {})),
        ("WriteTxnMarkers", 1, dict(Markers=[{"ProducerId": 1, "Topics": [{"Name": "known", "PartitionIndexes": [0]}]}]), {C}, (cluster(ALTER), {})),
        ("TxnOffsetCommit", 3, dict(**txn_of, GroupId="gr", Topics=offsets), {X}, (txn(WRITE), {G}), (group(READ), {T}), (topic(READ), {})),
        (
            "DescribeAcls",
            3,
            dict(ResourceTypeFilter=1, ResourceNameFilter=None, PatternTypeFilter=1, PrincipalFilter=None, HostFilter=None, Operation=1, PermissionType=1),
            {C},
            (cluster(DESCRIBE), {}),
        ),
        (
            "CreateAcls",
            3,
            dict(Creations=[{"ResourceType": 2, "ResourceName": "n", "Principal": "User:n", "Host": "*", "Operation": 3, "PermissionType": 3}]),
            {C},
            (cluster(ALTER), {}),
        ),
        (
            "DeleteAcls",
            3,
            dict(
                Filters=[
                    {
                        "ResourceTypeFilter": 2,
                        "ResourceNameFilter": "n",
                        "PatternTypeFilter": 3,
                        "PrincipalFilter": None,
                        "HostFilter": None,
                        "Operation": 1,
                        "PermissionType": 1,
                    }
                ]
            ),
            {C},
            (cluster(ALTER), {}),
        ),
        ("DescribeConfigs of a topic", 4, dict(Resources=[{"ResourceType": 2, "ResourceName": "known", "ConfigurationKeys": None}]), {T}, (topic(DESCRIBE_CONFIGS), {})),
        ("DescribeConfigs of a broker", 4, dict(Resources=[{"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": None}]), {C}, (cluster(DESCRIBE_CONFIGS), {})),
        ("AlterConfigs", 2, dict(Resources=[{"ResourceType": 2, "ResourceName": "known", "Configs": []}], ValidateOnly=True), {T}, (topic(ALTER_CONFIGS), {})),
        (
            "IncrementalAlterConfigs of a topic",
            1,
            dict(Resources=[{"ResourceType": 2, "ResourceName": "known", "Configs": []}], ValidateOnly=True),
            {T},
            (topic(ALTER_CONFIGS), {}),
        ),
        (
            "IncrementalAlterConfigs of a group",
            1,
            dict(Resources=[{"ResourceType": 32, "ResourceName": "gr", "Configs": []}], ValidateOnly=True),
            {G},
            (group(ALTER_CONFIGS), {}),
        ),
        ("CreatePartitions", 3, dict(Topics=[{"Name": "known", "Count": 2, "Assignments": None}], ValidateOnly=True), {T}, (topic(ALTER), {})),
        (
            "CreateDelegationToken for another one",
            3,
            dict(OwnerPrincipalType="User", OwnerPrincipalName="bob", MaxLifetimeMs=60000),
            {D},
            ((USER, "User:bob", CREATE_TOKENS), {}),
        ),
        ("DeleteGroups", 2, dict(GroupsNames=["none"]), {G}, ((GROUP, "none", DELETE), {})),
        ("ElectLeaders", 2, dict(ElectionType=0, TopicPartitions=[{"Topic": "known", "Partitions": [0]}]), {C}, (cluster(ALTER), {})),
        ("AlterPartitionReassignments", 0, dict(Topics=[{"Name": "known", "Partitions": [{"PartitionIndex": 0, "Replicas": None}]}]), {C}, (cluster(ALTER), {})),
        ("ListPartitionReassignments", 0, dict(Topics=None), {C}, (cluster(DESCRIBE), {})),
        ("DescribeClientQuotas", 1, dict(Components=[], Strict=False), {C}, (cluster(DESCRIBE_CONFIGS), {})),
        (
            "AlterClientQuotas",
            1,
            dict(
                Entries=[{"Entity": [{"EntityType": "user", "EntityName": "zz"}], "Ops": [{"Key": "producer_byte_rate", "Value": 0.0, "Remove": True}]}],
                ValidateOnly=True,
            ),
            {C},
            (cluster(ALTER_CONFIGS), {}),
        ),
        ("DescribeUserScramCredentials", 0, dict(Users=[{"Name": "zz"}]), {C}, (cluster(DESCRIBE), {})),
        ("AlterUserScramCredentials", 0, dict(Deletions=[{"Name": "zz", "Mechanism": 1}], Upsertions=[]), {C}, (cluster(ALTER), {})),
        ("DescribeQuorum", 2, dict(Topics=[{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]), {C}, (cluster(DESCRIBE), {})),
        ("UpdateFeatures", 1, dict(FeatureUpdates=[{"Feature": "nope", "MaxVersionLevel": 1}], ValidateOnly=True), {C}, (cluster(ALTER), {})),
        ("DescribeProducers", 0, dict(Topics=[{"Name": "known", "PartitionIndexes": [0]}]), {T}, (topic(READ), {})),
        (
            "ConsumerGroupHeartbeat",
            1,
            dict(GroupId="cg", MemberId=member, MemberEpoch=0, RebalanceTimeoutMs=5000, SubscribedTopicNames=["known"], TopicPartitions=[]),
            {G},
            ((GROUP, "cg", READ), {T}),
            (topic(DESCRIBE), {}),
        ),
        ("ConsumerGroupDescribe", 0, dict(GroupIds=["none"]), {G}, ((GROUP, "none", DESCRIBE), {})),
        ("ListConfigResources", 1, dict(ResourceTypes=[]), {C}, (cluster(DESCRIBE_CONFIGS), {})),
        ("AddRaftVoter", 1, dict(ClusterId="other", VoterId=9, Listeners=[]), {C}, (cluster(ALTER), {})),
        ("RemoveRaftVoter", 0, dict(ClusterId="other", VoterId=9), {C}, (cluster(ALTER), {})),
    ]


def controllers():
    """Requests to a controller. They name another cluster or nothing, so they change nothing if they are authorized."""
    quorum = lambda **more: dict(ClusterId="other", Topics=[{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0, **more}]}])
    return [
        ("Vote", 2, quorum(), {C}),
        ("BeginQuorumEpoch", 1, quorum(), {C}),
        ("EndQuorumEpoch", 1, quorum(), {C}),
        ("Fetch", 17, dict(ClusterId="other", MaxWaitMs=0, MinBytes=0, Topics=[]), {C}),
        ("AlterPartition", 3, dict(BrokerId=9, Topics=[]), {C}),
        ("Envelope", 0, dict(RequestData=b"", RequestPrincipal=b"", ClientHostAddress=b"\x7f\0\0\1"), {C}),
        ("BrokerRegistration", 4, dict(BrokerId=9, ClusterId="other", Listeners=[], Features=[]), {C}),
        ("BrokerHeartbeat", 1, dict(BrokerId=9), {C}),
        ("ControllerRegistration", 0, dict(ControllerId=9, Listeners=[], Features=[]), {C}),
        ("AssignReplicasToDirs", 0, dict(BrokerId=9, Directories=[]), {C}),
        ("UpdateRaftVoter", 0, dict(ClusterId="other", VoterId=9, Listeners=[], KRaftVersionFeature={}), {C}),
        ("DescribeQuorum", 2, dict(Topics=quorum()["Topics"]), {C}),
    ]
