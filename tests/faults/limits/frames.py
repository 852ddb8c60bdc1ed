"""Frames for a node under load: requests of the quorum with any content, and the parts of malformed requests."""

import struct
import zlib

from tests.harness.codec import encode_request, framed
from tests.harness.node_client import METADATA_TOPIC, fetch_fields, produce_fields
from tests.harness.records import record_prefix

METADATA_TOPIC_ID = bytes(15) + b"\x01"
NODE, STRANGER = 1, 9  # the only voter, and an id that no node has
API_VERSIONS = encode_request("ApiVersions", 0)
ALL_METADATA = encode_request("Metadata", 4, Topics=None, AllowAutoTopicCreation=False)


def vote(epoch, version=1, cluster=None, voter=NODE, topic=METADATA_TOPIC, **partition):
    partition = {"ReplicaEpoch": epoch, "ReplicaId": STRANGER, "LastOffset": 1 << 40, **partition}
    return encode_request("Vote", version, ClusterId=cluster, Topics=[{"TopicName": topic, "Partitions": [partition]}], **({"VoterId": voter} if version else {}))


def begin_epoch(epoch, leader=STRANGER, version=1, cluster=None, voter=NODE, address=None, **partition):
    topics = [{"TopicName": METADATA_TOPIC, "Partitions": [{"LeaderId": leader, "LeaderEpoch": epoch, **partition}]}]
    endpoints = [{"Name": "CONTROLLER", "Host": address[0], "Port": address[1]}] if address else []
    return encode_request("BeginQuorumEpoch", version, ClusterId=cluster, Topics=topics, **({"VoterId": voter, "LeaderEndpoints": endpoints} if version else {}))


def fetch(epoch, replica=STRANGER, topic_id=METADATA_TOPIC_ID, partition=0, offset=0, last_epoch=0, max_bytes=8 << 20, **fields):
    """A fetch of the metadata log."""
    partitions = [{"Partition": partition, "CurrentLeaderEpoch": epoch, "FetchOffset": offset, "LastFetchedEpoch": last_epoch, "PartitionMaxBytes": max_bytes}]
    return encode_request("Fetch", 17, ReplicaState={"ReplicaId": replica}, MaxBytes=max_bytes, Topics=[{"TopicId": topic_id, "Partitions": partitions}], **fields)


def consumer_fetch(topic, offset=0, **fields):
    return encode_request("Fetch", 11, **fetch_fields(topic, offset) | fields)


def produce(topic, records):
    return encode_request("Produce", 7, TimeoutMs=30_000, **produce_fields(topic, records))


def raw(key, version, body, flexible=False):
    """A valid header for any API key and version, and any bytes after it."""
    return framed(struct.pack(">hhih4s", key, version, 1, 4, b"test") + (b"\0" if flexible else b"") + body)


def gzip_zeros(mebibytes):
    """Returns a record whose value consists of zeros, compressed with gzip."""
    compressor = zlib.compressobj(9, wbits=31)
    return b"".join(map(compressor.compress, (record_prefix(mebibytes << 20), *[bytes(1 << 20)] * mebibytes, b"\0"))) + compressor.flush()


def zstd_zeros(mebibytes):
    """The same with zstd: one raw block, then runs of 128 KiB in 4 bytes each."""
    prefix = record_prefix(mebibytes << 20)
    blocks = (len(prefix) << 3).to_bytes(3, "little") + prefix
    whole, rest = divmod((mebibytes << 20) + 1, 128 << 10)
    run = ((128 << 10) << 3 | 1 << 1).to_bytes(3, "little") + b"\0"
    blocks += run * whole + (rest << 3 | 1 << 1 | 1).to_bytes(3, "little") + b"\0"
    return b"\x28\xb5\x2f\xfd\x00\x38" + blocks  # no content size, a window of 128 KiB
