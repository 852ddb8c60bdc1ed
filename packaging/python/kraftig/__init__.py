"""Temporary Kafka clusters for tests, whose nodes can be killed, paused and restarted.

    with kraftig.Cluster(brokers=3, topics={"orders": 6}) as cluster:
        producer = Producer(cluster.client)
        cluster.kill(2)

pytest gets the fixtures `kraftig_broker` and `kraftig_cluster`.
"""

from ._cluster import Cluster, Node
from ._process import Error

__all__ = ["Cluster", "Error", "Node"]
