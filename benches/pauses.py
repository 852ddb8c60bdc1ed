"""Measures how long producers with acks=all wait when a node of three fails, on kraftig and on Apache Kafka in one run.

    python -m benches.pauses [--kinds kraftig,kafka] [--faults killed,stopped,frozen,unplugged] [--rounds N] [--json FILE]

Three combined nodes have three replicas of each partition (min.insync.replicas=2, default timeouts), each node in a network namespace of
its own. Three topics of one partition are each led by another node. A writer for each topic sends one record after the other. Then
one node fails: first one that does not lead the metadata quorum, then the active controller.

    killed      SIGKILL
    stopped     SIGTERM
    frozen      SIGSTOP: connections are accepted by the kernel, and nothing responds
    unplugged   its network device is down: packets are lost without a reset

A figure is the longest time between two acknowledgements, in seconds: of the partition that the node led, and the longer one of the two
others. With several rounds it is the median. A writer gives up on a request after 0.3 s and sends the record again to the leader that the
other nodes name, so a figure has no delays of a client library.

Needs root, Java and Maven, and the Debian packages iproute2 and nftables.
"""

import json
import statistics
import sys
import threading
import time
from collections.abc import Iterator

from benches.measuring import LETTERS, Result
from benches.report import KINDS, attempt, check_built, command_line, finish, print_table, save
from tests.harness import namespaces
from tests.harness.assertions import eq
from tests.harness.cleanup import defer, temp_dir
from tests.harness.cluster import Cluster, Member
from tests.harness.codec import decode_response, encode_request
from tests.harness.programs import KRAFTIG
from tests.harness.node_client import Client, produce_fields
from tests.harness.records import batch
from tests.harness.waiting import LIMIT_S, until

FAULTS = {"killed": "killed (`SIGKILL`)", "stopped": "stopped (`SIGTERM`)", "frozen": "frozen (`SIGSTOP`)", "unplugged": "network lost"}
COLUMNS = {"led_s": "partition that it led", "other_s": "other partitions"}
THREE_REPLICAS: dict = {"default_replication_factor": 3, "min_insync_replicas": 2, "offsets_topic_replication_factor": 3}
REQUEST_S = 0.3
STEADY_ACKS = 100  # before a fault, and after it


class Writer(threading.Thread):
    """Writes records to a topic, one at a time, and notes when each is acknowledged."""

    def __init__(self, cluster: Cluster, topic: str):
        super().__init__(daemon=True)
        self.nodes = list(cluster.nodes.values())
        self.topic = topic
        self.request = encode_request("Produce", 7, TimeoutMs=LIMIT_S * 1000, **produce_fields(topic, batch(b"x")))
        self.acknowledged_s: list[float] = []
        self.is_over = threading.Event()
        self.start()
        defer(self.is_over.set)

    def run(self) -> None:
        while not self.is_over.is_set():
            try:
                with self.connect_to_leader() as client:
                    while not self.is_over.is_set() and self.write(client):
                        self.acknowledged_s.append(time.monotonic())
            except (OSError, StopIteration):
                # Another node may have the new leader in its metadata.
                self.nodes.append(self.nodes.pop(0))
                time.sleep(0.01)

    def connect_to_leader(self) -> Client:
        with Client(self.nodes[0].port, self.nodes[0].host, REQUEST_S) as client:
            brokers, [(_, _, _, [partition])] = client.metadata(self.topic)
        host, port = next((host, port) for id, host, port, _ in brokers if id == partition.leader)
        return Client(port, host, REQUEST_S)

    def write(self, client: Client) -> bool:
        return not decode_response("Produce", 7, client.exchange(self.request))["Responses"][0]["PartitionResponses"][0]["ErrorCode"]

    def longest_pause_s(self, since_s: float) -> float:
        times = [at for at in self.acknowledged_s if at >= since_s]
        return max(after - before for before, after in zip([since_s, *times], times))

    def is_steady(self, since_s: float) -> bool:
        return len(self.acknowledged_s) >= STEADY_ACKS and self.acknowledged_s[-STEADY_ACKS] > since_s


def inject(cluster: Cluster, node: Member, fault: str) -> None:
    {"killed": node.kill, "stopped": node.terminate, "frozen": node.pause, "unplugged": lambda: cluster.links.plug(node.node_id, False)}[fault]()


def recover(cluster: Cluster, node: Member, fault: str) -> None:
    node.resume()
    cluster.links.plug(node.node_id, True)
    if fault in ("killed", "stopped"):
        node.process.wait(LIMIT_S)
        node.start()


def pause(cluster: Cluster, fault: str, is_controller: bool, round_: int) -> tuple[float, float]:
    """Returns the pause of the partition that the failed node led, and the longer one of the others."""
    leader, _ = cluster.leader()
    node = next(node for node in cluster.nodes.values() if (node is leader) == is_controller)
    ids = list(cluster.nodes)
    topics = {id: f"{fault}-{is_controller}-{round_}-{id}".lower() for id in ids}
    with Client(leader.port, leader.host) as client:
        for place, topic in enumerate(topics.values()):
            eq(client.create_topic(topic, replicas=ids[place:] + ids[:place])["ErrorCode"], 0, f"the error of creating {topic}")
    cluster.in_sync(*topics.values())
    writers = {id: Writer(cluster, topic) for id, topic in topics.items()}
    until("records are acknowledged", lambda: all(writer.is_steady(0) for writer in writers.values()))
    failed_s = time.monotonic()
    inject(cluster, node, fault)
    until("all partitions accept records again", lambda: all(writer.is_steady(failed_s) for writer in writers.values()))
    # A partition may accept a few records before it misses the failed follower.
    until("the node is out of every ISR", lambda: all(node.node_id not in in_sync(cluster, node, topic) for topic in topics.values()))
    until("all partitions accept records again", lambda: all(writer.is_steady(time.monotonic() - 1) for writer in writers.values()))
    pauses = {id: writer.longest_pause_s(failed_s) for id, writer in writers.items()}
    for writer in writers.values():
        writer.is_over.set()
    for writer in writers.values():
        writer.join()
    recover(cluster, node, fault)
    cluster.in_sync(*topics.values())
    return pauses.pop(node.node_id), max(pauses.values())


def in_sync(cluster: Cluster, failed: Member, topic: str) -> list[int]:
    """Returns the ISR of a topic's partition, as the nodes that did not fail have it."""
    other = next(node for node in cluster.nodes.values() if node is not failed)
    with Client(other.port, other.host) as client:
        return client.metadata(topic)[1][0][3][0].in_sync


def measure(kind: str, faults: list[str], rounds: int) -> Iterator[Result]:
    with Cluster(temp_dir(), combined=LETTERS[kind] * 3, links=namespaces.Links, **THREE_REPLICAS) as cluster:
        for fault in faults:
            for is_controller in (False, True):
                pauses = [pause(cluster, fault, is_controller, round_) for round_ in range(rounds)]
                led_s, other_s = (round(statistics.median(column), 2) for column in zip(*pauses))
                yield {"kind": kind, "fault": fault, "is_controller": is_controller, "led_s": led_s, "other_s": other_s}


def report(results: list[Result], kinds: list[str]) -> None:
    cells = {(r["fault"], r["is_controller"], field, r["kind"]): f"{r[field]:.2f} s" for r in results for field in COLUMNS}
    columns = [(field, kind) for field in COLUMNS for kind in kinds]
    cases = dict.fromkeys(key[:2] for key in cells)
    rows = [[FAULTS[case[0]], "yes" if case[1] else "no", *(cells.get(case + column, "") for column in columns)] for case in cases]
    print_table(["failure of a node", "active controller", *(f"{COLUMNS[field]}: {KINDS[kind]}" for field, kind in columns)], rows)


def main() -> None:
    parser = command_line(__doc__)
    parser.add_argument("--kinds", default=",".join(KINDS))
    parser.add_argument("--faults", default=",".join(FAULTS))
    parser.add_argument("--rounds", type=int, default=1)
    args = parser.parse_args()
    kinds, faults = args.kinds.split(","), args.faults.split(",")
    if unknown := {*kinds} - {*KINDS} | {*faults} - {*FAULTS}:
        parser.error(f"unknown: {', '.join(sorted(unknown))}")
    check_built(KRAFTIG)
    results, failures = [], []
    for kind in kinds:
        with attempt(kind, failures):
            for result in measure(kind, faults, args.rounds):
                print(json.dumps(result), file=sys.stderr)
                results.append(result)
                save(args.json, results)
    report(results, kinds)
    finish(failures)


if __name__ == "__main__":
    main()
