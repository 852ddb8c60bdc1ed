"""A connection with the requests that many tests send."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from tests.harness.codec import Message
from tests.harness.connection import Connection

METADATA_TOPIC = "__cluster_metadata"


class Quorum(NamedTuple):
    """The quorum state that the leader reports."""

    leader: int
    epoch: int
    high_watermark: int
    ends: dict[int, int]  # log end offsets of the voters


class Partition(NamedTuple):
    error: int
    id: int
    leader: int
    replicas: list[int]
    in_sync: list[int]


class Client(Connection):
    def metadata(self, *topics: str, create: bool = False, every: bool = False) -> tuple[list, list]:
        """Returns (id, host, port, rack) of the brokers, and (error, name, internal, partitions) of the given topics, or of all."""
        response = self.send("Metadata", 4, Topics=None if every else [{"Name": name} for name in topics], AllowAutoTopicCreation=create)
        brokers = [tuple(broker.values()) for broker in response["Brokers"]]
        return brokers, [(t["ErrorCode"], t["Name"], t["IsInternal"], [Partition(*p.values()) for p in t["Partitions"]]) for t in response["Topics"]]

    def quorum(self) -> Quorum:
        """Sends DescribeQuorum. Raises a LookupError if the node is not the leader."""
        response = self.send("DescribeQuorum", 0, Topics=[{"TopicName": METADATA_TOPIC, "Partitions": [{"PartitionIndex": 0}]}])
        if response["ErrorCode"]:
            raise LookupError(f"DescribeQuorum error {response['ErrorCode']}")
        state = response["Topics"][0]["Partitions"][0]
        ends = {voter["ReplicaId"]: voter["LogEndOffset"] for voter in state["CurrentVoters"]}
        if state["ErrorCode"] or not ends:
            raise LookupError(f"DescribeQuorum error {state['ErrorCode']}, {len(ends)} voters")
        return Quorum(state["LeaderId"], state["LeaderEpoch"], state["HighWatermark"], ends)

    def create_topic(self, name: str, partitions: int = 1, replicas: Sequence[int] = ()) -> Message:
        """Creates a topic with one replica, or with all partitions on the given brokers. Returns its part of the response."""
        topic = {"Name": name, "NumPartitions": -1 if replicas else partitions, "ReplicationFactor": -1 if replicas else 1}
        assignments = [{"PartitionIndex": index, "BrokerIds": replicas} for index in range(partitions) if replicas]
        return self.send("CreateTopics", 7, Topics=[{**topic, "Assignments": assignments}])["Topics"][0]

    def produce(self, topic: str, records: bytes, partition: int = 0, **fields: Any) -> Message:
        """Returns the partition's part of the response."""
        return self.send("Produce", 7, **produce_fields(topic, records, partition) | fields)["Responses"][0]["PartitionResponses"][0]


def produce_fields(topic: str, records: bytes, partition: int = 0) -> Message:
    """Returns the fields of a Produce request up to version 12, with acks=all."""
    return {"Acks": -1, "TopicData": [{"Name": topic, "PartitionData": [{"Index": partition, "Records": records}]}]}


def fetch_fields(topic: str, offset: int = 0, max_bytes: int = 50 << 20) -> Message:
    """Returns the fields of a consumer's Fetch request up to version 12, for partition 0."""
    partitions = [{"Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": max_bytes}]
    return {"MinBytes": 1, "MaxBytes": max_bytes, "Topics": [{"Topic": topic, "Partitions": partitions}]}
