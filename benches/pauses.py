"""Measures how long producers with acks=all wait when a node of three fails, on kraftig and on Apache Kafka in one run.

    python -m benches.pauses [--kinds kraftig,kafka] [--faults killed,stopped,frozen,unplugged,stalled] [--rounds N] [--json FILE]
    python -m benches.pauses --kinds kraftig --faults frozen --fast-failover --producers librdkafka,java,kraftig --rounds 20 --max-pause 2
    python -m benches.pauses --kinds kraftig --fast-failover --busy-minutes 20

Three combined nodes have three replicas of each partition (min.insync.replicas=2, default timeouts). Three topics of one partition
are each led by another node. A writer for each topic sends one record after the other. Then one node fails: first one that does not lead
the metadata quorum, then the active controller.

    killed      SIGKILL
    stopped     SIGTERM
    frozen      SIGSTOP: connections are accepted by the kernel, and nothing responds
    unplugged   its network device is down: packets are lost without a reset
    stalled     the file system with its logs and its metadata is frozen for 60 s, and the process runs

A figure is the longest time between two acknowledgements, in seconds: of the partition that the node led, and the longer one of the two
others. With several rounds it is the median. A writer gives up on a request after 0.3 s and sends the record again to the leader that the
other nodes name, so a figure has no delays of a client library.

With --producers, client libraries write instead, 50 records a second. Each round has two new producers of each library: one writes only
to the node that fails, the other to three partitions with different leaders. The node is the first of their bootstrap servers. A figure is
the longest time between two acknowledgements of a partition, from the failure until the node is in sync again. No record may fail.

With --busy-minutes, no node fails. Processes that only compute compete with the nodes for the cores, and a producer writes five records a
second. The exit status is 1 if a controller fences a broker, if a record fails, or if the cores were idle for more than 5% of the time.

Kafka's nodes and producer need Java and Maven. With the fault `unplugged`, each node runs in a network namespace of its own, which needs
root and the Debian packages iproute2 and nftables. With `stalled`, each has an image of ext4 as its disk, which needs root too.
"""

import argparse
import itertools
import json
import os
import random
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Collection, Iterator
from pathlib import Path

from benches.measuring import KAFKA_JVM, LETTERS, Result
from benches.producers import LIBRARIES, Deliveries, Kraftig, Library, read_example
from benches.report import KINDS, attempt, check_built, command_line, finish, print_table, save
from tests.harness import namespaces
from tests.harness.assertions import eq
from tests.harness.cleanup import defer, kill_at_end, scope, temp_dir
from tests.harness.cluster import Cluster, Member
from tests.harness.codec import decode_response, encode_request
from tests.harness.programs import KRAFTIG
from tests.harness.node_client import Client, produce_fields
from tests.harness.records import batch
from tests.harness.waiting import LIMIT_S, until
from tests.operations.failures.freezable_disk import FreezableDisk

STALL_S = 60
FAULTS = {"killed": "killed (`SIGKILL`)", "stopped": "stopped (`SIGTERM`)", "frozen": "frozen (`SIGSTOP`)", "unplugged": "network lost",
          "stalled": f"disk stalled for {STALL_S} s"}
COLUMNS = {"led_s": "partition that it led", "other_s": "other partitions"}
THREE_REPLICAS: dict = {"default_replication_factor": 3, "min_insync_replicas": 2, "offsets_topic_replication_factor": 3}
REQUEST_S = 0.3
STEADY_ACKS = 100  # before a fault, and after it
MAX_IDLE_SHARE = 0.05
DISK_MIB = 2048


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


class Nodes(Cluster):
    """A cluster whose disks can be made to stall."""

    disks: dict[int, FreezableDisk]

    def mount_disks(self) -> None:
        self.disks = {id: FreezableDisk(self.base / f"disk-{id}", DISK_MIB) for id in self.nodes}
        for id, node in self.nodes.items():
            node.dirs = [self.disks[id].path / "data"]
            node.configure(log_dirs=node.dirs[0])

    def stall(self, node: Member) -> None:
        with scope():  # its end thaws the disk
            self.disks[node.node_id].freeze()
            time.sleep(STALL_S)


def inject(cluster: Nodes, node: Member, fault: str) -> None:
    """Returns at once, except for a stall: Kafka may not fail over from one, so it has a fixed duration."""
    {"killed": node.kill, "stopped": node.terminate, "frozen": node.pause, "unplugged": lambda: cluster.links.plug(node.node_id, False),
     "stalled": lambda: cluster.stall(node)}[fault]()


def await_removal(cluster: Cluster, node: Member, fault: str, topics: Collection[str]) -> None:
    if fault != "stalled":
        until("the node is out of every ISR", lambda: all(node.node_id not in in_sync(cluster, node, topic) for topic in topics))


def recover(cluster: Cluster, node: Member, fault: str) -> None:
    node.resume()
    if fault == "unplugged":
        cluster.links.plug(node.node_id, True)
    if fault in ("killed", "stopped"):
        node.process.wait(LIMIT_S)
        node.start()


def pause(cluster: Nodes, fault: str, is_controller: bool, round_: int) -> tuple[float, float]:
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
    await_removal(cluster, node, fault, topics.values())
    removed_s = time.monotonic()
    until("all partitions accept records again", lambda: all(writer.is_steady(removed_s) for writer in writers.values()))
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
    other = next(node for node in cluster.brokers.values() if node is not failed)
    with Client(other.port, other.host) as client:
        return client.metadata(topic)[1][0][3][0].in_sync


def create_topic(cluster: Cluster, topic: str, leaders: list[int]) -> None:
    """Creates a topic with a partition for each leader, and replicas on all brokers."""
    assignments = [{"PartitionIndex": index, "BrokerIds": [id, *cluster.brokers.keys() - {id}]} for index, id in enumerate(leaders)]
    with cluster[leaders[0]].connect() as client:
        response = client.send("CreateTopics", 7, Topics=[{"Name": topic, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": assignments}])
    eq(response["Topics"][0]["ErrorCode"], 0, f"the error of creating {topic}")
    cluster.in_sync(topic)


def start_producer(cluster: Cluster, library: Library, topic: str, leaders: list[int], is_fast: bool, interval_ms: int = 20) -> Deliveries:
    brokers = sorted(cluster.brokers.values(), key=lambda node: node.node_id != leaders[0])
    properties = read_example(library.example) if is_fast else {}
    deliveries = Deliveries(topic, len(leaders), interval_ms)
    library.start(properties | {"bootstrap.servers": ",".join(node.bootstrap for node in brokers)}, deliveries)
    return deliveries


def producer_pauses(cluster: Nodes, libraries: list[Library], fault: str, is_controller: bool, is_fast: bool) -> dict[tuple[str, int], float]:
    """Returns the pause of each producer, by its library and its number of leaders."""
    controller, epoch = cluster.leader()
    node = controller if is_controller else random.choice([node for node in cluster.brokers.values() if node is not controller])
    brokers = sorted(cluster.brokers, key=lambda id: id != node.node_id)
    topics = {f"{fault}-{time.monotonic_ns()}-{count}": brokers[:count] for count in (1, 3)}
    for topic, leaders in topics.items():
        create_topic(cluster, topic, leaders)
    with scope():
        producers = {(it.name, len(leaders)): start_producer(cluster, it, topic, leaders, is_fast) for it in libraries for topic, leaders in topics.items()}

        def await_steady() -> None:
            since_s = time.monotonic()
            until("records are acknowledged", lambda: all(producer.is_steady(since_s) for producer in producers.values()))

        await_steady()
        time.sleep(random.random())  # librdkafka checks its timeouts once a second
        failed_s = time.monotonic()
        inject(cluster, node, fault)
        await_steady()
        if is_controller and fault != "stalled":
            cluster.leader(after=epoch)
        await_removal(cluster, node, fault, topics)
        await_steady()
        recover(cluster, node, fault)
        cluster.in_sync(*topics)
        await_steady()
        return {key: producer.longest_pause_s(failed_s) for key, producer in producers.items()}


def new_cluster(kind: str, args: argparse.Namespace, faults: Collection[str] = ()) -> Nodes:
    nodes = LETTERS[kind] * 3
    roles = {"controllers": nodes, "brokers": nodes} if args.separate else {"combined": nodes}
    links = namespaces.Links if "unplugged" in faults else None
    settings: dict = roles | THREE_REPLICAS | (read_example("node") if args.fast_failover else {})
    cluster = Nodes(temp_dir(), links=links, **settings)
    if "stalled" in faults:
        cluster.mount_disks()
    return cluster


def groups(faults: list[str]) -> list[list[str]]:
    """Returns the faults of each cluster. The disks for a stall flush more slowly, which must not affect the other figures."""
    return [group for is_stall in (False, True) if (group := [fault for fault in faults if (fault == "stalled") == is_stall])]


def measure(kind: str, args: argparse.Namespace) -> Iterator[Result]:
    for faults in groups(args.faults):
        with new_cluster(kind, args, faults) as cluster:
            for fault, is_controller in itertools.product(faults, (False, True)):
                pauses = [pause(cluster, fault, is_controller, round_) for round_ in range(args.rounds)]
                led_s, other_s = (round(statistics.median(column), 2) for column in zip(*pauses))
                yield {"kind": kind, "fault": fault, "is_controller": is_controller, "led_s": led_s, "other_s": other_s}


def measure_producers(kind: str, args: argparse.Namespace) -> Iterator[Result]:
    libraries = [LIBRARIES[name]() for name in args.producers]
    for faults in groups(args.faults):
        with new_cluster(kind, args, faults) as cluster:
            for fault, is_controller in itertools.product(faults, (False, True)):
                rounds = [producer_pauses(cluster, libraries, fault, is_controller, args.fast_failover) for _ in range(args.rounds)]
                for library, leaders in rounds[0]:
                    pauses_s = [round(pauses[library, leaders], 2) for pauses in rounds]
                    yield {"kind": kind, "fault": fault, "is_controller": is_controller, "library": library, "leaders": leaders, "pauses_s": pauses_s}


def cpu_ticks() -> tuple[int, int]:
    """Returns the idle time and the whole time of all cores."""
    user, nice, system, idle, iowait, irq, softirq, steal = map(int, Path("/proc/stat").read_text().split()[1:9])
    return idle + iowait, user + nice + system + idle + iowait + irq + softirq + steal


def measure_busy(kind: str, args: argparse.Namespace) -> Iterator[Result]:
    with new_cluster(kind, args) as cluster:
        create_topic(cluster, "busy", list(cluster.brokers))
        producer = start_producer(cluster, Kraftig(), "busy", list(cluster.brokers), args.fast_failover, interval_ms=200)
        until("records are acknowledged", lambda: producer.is_steady(0))
        # They share the session of the nodes: Linux may divide the cores among sessions first (autogroups), which would protect the nodes.
        for _ in range(args.spinners):
            kill_at_end(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
        (_, first_epoch), ticks = cluster.leader(), cpu_ticks()
        time.sleep(args.busy_minutes * 60)
        idle, total = (after - before for before, after in zip(ticks, cpu_ticks()))
        ended_s = time.monotonic()
        until("records are acknowledged", lambda: producer.is_steady(ended_s))
        yield {
            "kind": kind,
            "idle_share": round(idle / total, 4),
            "fenced": sum(node.output().count("Fencing broker") for node in cluster.controllers.values()),
            "epochs": cluster.leader()[1] - first_epoch,
        }


def report(results: list[Result], kinds: list[str]) -> None:
    cells = {(r["fault"], r["is_controller"], field, r["kind"]): f"{r[field]:.2f} s" for r in results for field in COLUMNS}
    columns = [(field, kind) for field in COLUMNS for kind in kinds]
    cases = dict.fromkeys(key[:2] for key in cells)
    rows = [[FAULTS[case[0]], "yes" if case[1] else "no", *(cells.get(case + column, "") for column in columns)] for case in cases]
    print_table(["failure of a node", "active controller", *(f"{COLUMNS[field]}: {KINDS[kind]}" for field, kind in columns)], rows)


def report_producers(results: list[Result]) -> None:
    rows: dict[tuple[str, ...], list[str]] = {}
    for r in results:
        row = rows.setdefault((KINDS[r["kind"]], FAULTS[r["fault"]], "yes" if r["is_controller"] else "no", r["library"]), [])
        row += [f"{summary(r['pauses_s']):.2f} s" for summary in (statistics.median, max)]
    figures = [f"{leaders}: {summary}" for leaders in ("one leader", "three leaders") for summary in ("median", "maximum")]
    print_table(["nodes", "failure of a node", "active controller", "producer", *figures], [[*case, *row] for case, row in rows.items()])


def report_busy(results: list[Result], minutes: float) -> None:
    rows = [[KINDS[r["kind"]], f"{minutes:g} minutes", f"{r['idle_share']:.1%}", str(r["fenced"]), str(r["epochs"])] for r in results]
    print_table(["nodes", "duration", "cores idle", "brokers fenced", "new epochs of the quorum"], rows)


def arguments() -> argparse.Namespace:
    def names(text: str) -> list[str]:
        return text.split(",")

    parser = command_line(__doc__)
    parser.add_argument("--kinds", type=names, default=list(KINDS))
    parser.add_argument("--faults", type=names, default=list(FAULTS))
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--fast-failover", action="store_true", help="give nodes and producers the timeouts of config/fast-failover")
    parser.add_argument("--separate", action="store_true", help="with --producers or --busy-minutes: three controllers and three brokers")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--producers", type=names, default=[], help=f"write with these libraries: {','.join(LIBRARIES)}")
    mode.add_argument("--busy-minutes", type=float, metavar="N", help="count the brokers that are fenced while all cores are busy")
    parser.add_argument("--max-pause", type=float, metavar="SECONDS", help="with --producers: exit with 1 if a pause is longer")
    parser.add_argument("--spinners", type=int, default=2 * (os.cpu_count() or 1), metavar="N", help="with --busy-minutes: competing processes (two a core)")
    args = parser.parse_args()
    if unknown := {*args.kinds} - {*KINDS} | {*args.faults} - {*FAULTS} | {*args.producers} - {*LIBRARIES}:
        parser.error(f"unknown: {', '.join(sorted(unknown))}")
    if args.max_pause is not None and not args.producers:
        parser.error("--max-pause needs --producers")
    if args.separate and not (args.producers or args.busy_minutes):
        parser.error("--separate needs --producers or --busy-minutes")
    if args.busy_minutes and args.kinds != ["kraftig"]:
        parser.error("--busy-minutes needs --kinds kraftig, as it reads the log of its controllers")
    return args


def main() -> None:
    args = arguments()
    check_built(KRAFTIG)
    os.environ.update(KAFKA_JVM)
    results, failures, marks = [], [], []
    for kind in args.kinds:
        with attempt(kind, failures):
            for result in (measure_busy if args.busy_minutes else measure_producers if args.producers else measure)(kind, args):
                print(json.dumps(result), file=sys.stderr)
                results.append(result)
                save(args.json, results)
    if args.busy_minutes:
        report_busy(results, args.busy_minutes)
        marks = [is_met for r in results for is_met in (r["fenced"] == 0, r["idle_share"] <= MAX_IDLE_SHARE)]
    elif args.producers:
        report_producers(results)
        marks = [max(r["pauses_s"]) <= args.max_pause for r in results if args.max_pause is not None]
    else:
        report(results, args.kinds)
    finish(failures, marks)


if __name__ == "__main__":
    main()
