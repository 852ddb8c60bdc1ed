"""A cluster of three nodes."""

import time

from tests.security.access import CREATE, PREFIXED, TOPIC
from tests.security.checks import errors, eventually, same
from tests.security.connection import Connection
from tests.harness.messages import batch
from tests.security.registry import case, closes


def brokers(cluster):
    with cluster.login("admin", 2) as c:
        return sorted(broker["NodeId"] for broker in c.send("Metadata", 12, Topics=[])["Brokers"])


@case("cluster starts with mutual TLS to the controller and SCRAM between brokers", "cluster")
def _(cluster):
    eventually(lambda: same(brokers(cluster), [2, 3]), 30)


@case("cluster replicates records", "cluster")
def _(cluster):
    with cluster.login("admin", 2) as two, cluster.login("admin", 3) as three:
        same(errors(two.send("CreateTopics", 7, Topics=[{"Name": "copied", "NumPartitions": 2, "ReplicationFactor": 2}])), [])

        def in_sync():
            found = two.send("Metadata", 12, Topics=[{"Name": "copied"}], AllowAutoTopicCreation=False)["Topics"][0]["Partitions"]
            same(sorted(len(partition["IsrNodes"]) for partition in found), [2, 2])
            return found

        for partition in eventually(in_sync, 20):
            leader = two if partition["LeaderId"] == 2 else three
            data = [{"Index": partition["PartitionIndex"], "Records": batch()}]
            same(errors(leader.send("Produce", 12, Acks=-1, TopicData=[{"Name": "copied", "PartitionData": data}])), [])


@case("cluster forwards the client's principal to the controller", "cluster")
def _(cluster):
    entry = {"ResourceType": TOPIC, "ResourceName": "alice-", "ResourcePatternType": PREFIXED, "Principal": "User:alice", "Host": "127.0.0.1", "Operation": CREATE}
    with cluster.login("admin", 2) as c:
        same(errors(c.send("CreateAcls", 3, Creations=[{**entry, "PermissionType": 3}])), [])
    for broker in (2, 3):
        topics = [{"Name": f"alice-{broker}", "NumPartitions": 1, "ReplicationFactor": 1}]

        def create(user, broker=broker, topics=topics):
            with cluster.login(user, broker) as c:
                return errors(c.send("CreateTopics", 7, Topics=topics))

        same(create("bob"), [29])
        eventually(lambda: same(create("alice"), []))


@case("cluster controller rejects unauthorized peers", "cluster")
def _(cluster):
    def connect(tls):
        return Connection(cluster.messages, cluster.port[1, "CONTROLLER"], tls)

    closes(lambda: connect(cluster.certificates.client()).send("ApiVersions", 3, ClientSoftwareName="test", ClientSoftwareVersion="1"))
    with connect(cluster.certificates.client("alice")) as c:
        same(errors(c.send("BrokerHeartbeat", 1, BrokerId=2)), [31])
        same(errors(c.send("Envelope", 0, RequestData=b"", RequestPrincipal=b"", ClientHostAddress=b"\x7f\0\0\1")), [31])


@case("cluster broker without CLUSTER_ACTION does not register", "cluster")
def _(cluster):
    cluster.nodes.run("node-4", cluster.properties(4))
    time.sleep(6)
    same(brokers(cluster), [2, 3])
    cluster.nodes.stop("node-4")
