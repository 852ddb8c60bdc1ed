"""Nodes that restart with each other's addresses, as pods can, while their host names still have the former ones."""

import time

import pytest

from tests.faults.test_system import Faults
from tests.faults.test_topic_case import create, stored, write
from tests.harness.assertions import eq
from tests.harness.cluster import Cluster
from tests.harness.ports import free_ports
from tests.harness.waiting import until

# Longer than the time after which a new node takes wrong addresses for a wrong configuration.
LATE_S = 8
TOPIC_ALREADY_EXISTS = 36


class Pods(Cluster):
    """Node N has the name node-N.test, and at first the address 127.0.0.1N. All have the same ports."""

    def __init__(self, base, **kinds):
        super().__init__(base, **kinds)
        self.ports, self.resolvers = free_ports(2), [Faults(node) for node in self.nodes.values()]
        self.names = {voter: f"node-{voter}.test:{self.ports[1]}" for voter in self.voters}
        for i, node in self.nodes.items():
            if self.dynamic:
                node.configure(controller_quorum_bootstrap_servers=",".join(self.names.values()))
            else:
                node.configure(controller_quorum_voters=",".join(f"{voter}@{name}" for voter, name in self.names.items()))
            self.place(i, f"127.0.0.1{i}")
        self.update_names()

    def format(self, node, joins=False):
        first = ",".join(f"{i}@{self.names[i]}:{directory}" for i, directory in self._first_directories.items())
        node.format(self.id, *(["--initial-controllers", first] if self.dynamic and node.node_id in self.voters else []))

    def place(self, i, address):
        node = self[i]
        node.host, (node.port, node.controller_port) = address, self.ports
        node.bootstrap = f"{address}:{node.port}"
        roles = [("PLAINTEXT", node.port)] * (i in self.brokers) + [("CONTROLLER", node.controller_port)] * (i in self.controllers)
        node.configure(listeners=",".join(f"{name}://{address}:{port}" for name, port in roles),
                       advertised_listeners=",".join(f"{name}://node-{i}.test:{port}" for name, port in roles))

    def rotate(self, *ids):
        """Restarts nodes, each with the address of the next one."""
        self.kill(*ids)
        addresses = [self[i].host for i in ids]
        for i, address in zip(ids, [*addresses[1:], addresses[0]]):
            self.place(i, address)
        self.spawn(*ids)

    def update_names(self):
        for resolver in self.resolvers:
            for i, node in self.nodes.items():
                link = resolver.directory / "new-link"
                link.symlink_to(node.host)
                link.replace(resolver.directory / f"node-{i}.test")


@pytest.mark.long
@pytest.mark.parametrize("moved", ["followers", "all"])
def test_no_voter_stops_because_of_wrong_addresses(tmp_path, moved):
    pods = Pods(tmp_path, controllers="kkk")
    pods.start()
    pods.caught_up()
    leader, _ = pods.leader()
    pods.rotate(*(i for i in pods.voters if moved == "all" or i != leader.node_id))
    until("the former leader finds other nodes", lambda: "answers there" in leader.output())
    time.sleep(LATE_S)
    pods.update_names()
    eq([i for i, node in pods.nodes.items() if not node.alive()], [], "the nodes that have stopped")
    pods.caught_up()


@pytest.mark.long
def test_followers_find_their_leader_once_its_name_is_right(tmp_path):
    pods = Pods(tmp_path, controllers="k", brokers="kkk")
    pods.start()
    pods.rotate(2, 3)
    until("the brokers serve again", lambda: all(len(pods[i].metadata()[0]) == 3 for i in pods.brokers))
    create(pods[4], "moved", replicas=(2, 3, 4))
    pods.await_topics(["moved"])
    eq(write(pods[2], "moved", b"record", acks=1), 0, "the error")
    for i in (3, 4):
        until(f"broker {i} asks the wrong broker", lambda i=i: "from broker 2: NOT_LEADER_OR_FOLLOWER" in pods[i].output())
    pods.update_names()
    until("all replicas have the record", lambda: all(stored(node.dirs[0] / "moved-0") == [b"record"] for node in pods.brokers.values()))


def await_created(node, topic, port=None):
    def is_created():
        with node.connect(port) as client:
            return client.create_topic(topic)["ErrorCode"] in (0, TOPIC_ALREADY_EXISTS)
    until(f"the topic {topic} is created", is_created)


@pytest.mark.long
def test_a_broker_reaches_a_leader_that_it_has_found_under_another_name(tmp_path):
    pods = Pods(tmp_path, controllers="kkk", brokers="k", voters=(1, 2, 3))
    pods.start()
    _, epoch = pods.leader()
    pods.rotate(1, 2, 3)
    leader, _ = pods.leader(after=epoch)
    until("the broker uses a bootstrap server as its leader", lambda: f"Using node {leader.node_id} at" in pods[4].output())
    await_created(leader, "before", leader.controller_port)
    pods.await_topics(["before"])
    # Its link to the leader stays open, but the name with which it was opened now leads elsewhere.
    pods.update_names()
    await_created(pods[4], "after")
