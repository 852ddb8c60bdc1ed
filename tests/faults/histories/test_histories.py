#!/usr/bin/env python3
"""Injects faults into a cluster, determined by a seed, and checks the complete history of its clients.

    histories.py [--seed N] [--seeds 1] [--brokers 3|4|5] [--promise killed|power] [--times 1]

The cluster has three controllers and three to five brokers on loopback; every connection uses a proxy that can be cut. Its clients are idempotent
producers with acks=all, readers of all partitions, one of them from its nearest replica, and a group that commits offsets. Their topic has three replicas
and min.insync.replicas=2; other topics are created and deleted meanwhile. Links are cut (also in one direction, and a broker only from controllers,
brokers or clients), slowed and reset; nodes are killed, paused and stopped; disks are filled, clocks set; one or two faults at a time. The number of
brokers that are killed, or lose unflushed records, is within the guarantees of docs/replication.md: the row of its table is printed, and alternates
with the seeds.

The history of all clients is written to history.jsonl and checked (histories_judge.py): an offset has the same record for all clients, no record is
duplicated, lost, or out of order, no consumer skips or repeats records within an assignment, and no committed offset decreases. After the last fault all
clients must continue, old and new; all replicas must be identical, the traces of all nodes must replay, and no node may have logged an error. After the
first seed, anomalies are planted into the history, which the judge must find.

kraftig's console producers and consumers run as processes, with a second topic (histories_console_judge.py): a producer writes no line twice, and all lines
in their order if it exits with 0. A consumer prints each record once. So does a group whose members are restarted, unless one could not commit.

Disks are filled only if a tmpfs can be mounted, clocks are set only if libfaketime is available; otherwise a line lists the faults that are left out.
Environment: KRAFTIG and KRAFTIG_CHECK as in crash.py. Needs confluent-kafka.
"""
import collections
import random
import re
import struct
import time
from typing import Any

from confluent_kafka.admin import ConfigResource, NewTopic

from tests.faults.histories import console as histories_console
from tests.faults.histories import console_anomalies as console_judge
from tests.faults.histories import anomalies as judge
from tests.harness import clocks as nemesis_clocks
from tests.harness import links as nemesis_links
from tests.harness.cluster import Cluster, batches
from tests.faults.histories.clients import MAX_RECORD_BYTES, PARTITIONS, TOPIC, Churn, Client, Group, History, Reader, Writer, committed, wait
from tests.faults.histories.console import Consoles
from tests.faults.histories.planted import PLANTED
from tests.faults.nemesis.broker_faults import BrokerFaults
from tests.faults.nemesis.metadata import dump
from tests.harness.assertions import one_line
from tests.harness.node import Checks, arguments
from tests.harness.waiting import LIMIT_S, until
from tests.harness.topic_creations import admin

a = arguments(
    __doc__,
    seed={"type": int, "default": 1},
    seeds={"type": int, "default": 1, "help": "how many, from --seed on"},
    brokers={"type": int, "default": 3, "choices": [3, 4, 5]},
    times={"type": int, "default": 1, "help": "how often each kind of fault occurs (1)"},
    promise={"choices": ["killed", "power"], "help": "which row of the table in docs/replication.md"},
)
check = Checks()
ROWS = {
    "killed": "processes are killed, as often as you like, and no machine loses power",
    "power": "fewer than m brokers at a time were killed or lost power; a broker counts until it is in the ISR again",
}
PROPERTIES: dict[str, Any] = {
    "broker_session_timeout_ms": 5000, "broker_heartbeat_interval_ms": 500, "replica_lag_time_max_ms": 4000, "min_insync_replicas": 2,
    "offsets_topic_replication_factor": 3, "offsets_topic_num_partitions": 2, "leader_imbalance_check_interval_seconds": 10,
    "group_consumer_session_timeout_ms": 6000, "group_consumer_min_session_timeout_ms": 6000,
    "replica_selector_class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    # A deleted topic that is recreated by a late request of a client would have one replica, which has no guarantees.
    "auto_create_topics_enable": "false",
}  # fmt: skip
OFFSETS, LINES = "__consumer_offsets", histories_console.TOPIC
HOLD_S = (0.5, 7)  # duration of a fault: shorter and longer than the timeouts of sessions and replicas
# Only if disks can be filled.
FULL = r"The disk of \S+ is full"
faults = collections.Counter()
left_out = {}  # fault -> reason


class Run(BrokerFaults):
    """The run of one seed."""

    def __init__(self, seed: int):
        self.base, rng = a.dir / str(seed), random.Random(seed)
        super().__init__(Cluster(self.base, controllers="kkk", brokers="k" * a.brokers, links=nemesis_links.Links, traced=True, **PROPERTIES), rng)
        self.promise = a.promise or list(ROWS)[seed % 2 - 1]
        self.servers = []
        for i, node in self.cluster.brokers.items():
            front = self.links.front(i, [j for j in self.cluster.brokers if j != i])
            node.configure(advertised_listeners=f"PLAINTEXT://{front}", broker_rack=f"rack-{i}")
            self.servers.append(front)
        try:
            for node in (rng.choice(self.controllers), rng.choice(list(self.cluster.brokers.values()))):
                node.on_disk()
        except OSError as error:
            left_out["filling a disk"] = str(error)
        if nemesis_clocks.WHY_NOT:
            left_out["setting clocks"] = nemesis_clocks.WHY_NOT
        else:
            for node in self.cluster.nodes.values():
                node.clock = nemesis_clocks.Clock(node.base / "clock")
        self.history = History(self.base / "history.jsonl")
        self.clients: list[Client] = []
        self.consoles = Consoles(self.base / "console", ",".join(self.servers), seed)

    def begin(self, kind: type, name: str, *args: object, **how: object) -> Any:
        self.clients.append(kind(self.history, name, ",".join(self.servers), *args, **how).start())
        return self.clients[-1]

    def start(self) -> None:
        print(f"    promised: {ROWS[self.promise]}", flush=True)
        self.cluster.start()
        # Allows brokers whose clock is an hour slow to accept new records.
        config = {"max.message.bytes": str(MAX_RECORD_BYTES), "message.timestamp.after.max.ms": str(1 << 40)}
        new = [NewTopic(topic, len(PARTITIONS), 3, config=config) for topic in (TOPIC, LINES)]
        client = admin(*self.cluster.brokers.values())
        for created in client.create_topics(new, operation_timeout=LIMIT_S).values():
            created.result()
        self.cluster.in_sync(TOPIC, LINES)
        self.consoles.start()
        self.writers = [self.begin(Writer, f"writer-{i}", 0.02) for i in (1, 2, 3)] + [self.begin(Writer, "writer-alone", 0.01, alone=True)]
        self.readers = [self.begin(Reader, "reader-1"), self.begin(Reader, "reader-near", **{"client.rack": f"rack-{max(self.cluster.brokers)}"})]
        self.readers.append(self.begin(Reader, "reader-hops", hops=True))
        protocol = self.rng.choice(["classic", "consumer"])
        self.members = [self.begin(Group, f"member-{i}", protocol) for i in (1, 2)]
        self.begin(Churn, "churn")
        until("the group commits", lambda: self.history.count("commit", outcome="acknowledged"))
        self.cluster.in_sync(OFFSETS)

    # ---------- faults
    def disturb(self) -> None:
        losing = self.KILLS if self.promise == "killed" else self.POWER
        kinds = self.LINKS + self.QUORUM + self.LIVES + losing
        if any(node.disk for node in self.controllers):
            kinds += [Run.fill_disk, Run.fill_disk_of_broker]
        if self.lead.clock:
            kinds += [Run.set_clock_of_broker, Run.set_clock_of_leader]
        kinds *= a.times
        self.rng.shuffle(kinds)
        rounds = 0
        while kinds:
            together = [kinds.pop() for _ in range(min(len(kinds), self.rng.choice([1, 2])))]
            if all(kind in losing for kind in together):
                kinds = together[1:] + kinds
                del together[1:]
            self.history.add("faults", kinds=[kind.__name__ for kind in together])
            for kind in together:
                kind(self)
                faults[kind.__name__] += 1
                time.sleep(self.rng.uniform(*HOLD_S) / len(together))
            self.mend()
            self.history.add("mended")
            rounds += 1
            if self.promise == "power" or rounds % 3 == 0:
                # A killed broker counts until it is back in the ISR. By then, all brokers with a replaced registration have also stopped serving.
                self.cluster.in_sync(TOPIC, LINES, OFFSETS)
                committed(self.history, ",".join(self.servers))
            else:
                time.sleep(self.rng.uniform(0, 3))

    # ---------- afterwards
    def settle(self) -> None:
        """Waits until all clients have received all records. If one has not, the judge reports it."""
        since = self.history.now()
        self.history.add("mended")
        self.writers.append(self.begin(Writer, "writer-new", 0.02))
        for writer in self.writers:
            wait(f"{writer.name} continues", lambda: writer.acknowledged_at > since)
        for writer in self.writers:
            writer.end()
        self.consoles.stop_writing()
        self.cluster.in_sync(TOPIC, LINES, OFFSETS)
        self.ends = self.last_records()
        for p, end in self.ends.items():
            self.history.add("end", partition=p, offset=end)
        for reader in self.readers:
            reader.hops = False
        self.readers.append(self.begin(Reader, judge.FINAL))
        for reader in self.readers:
            wait(f"{reader.name} has everything", lambda: all(reader.following[p] >= end for p, end in self.ends.items()))
        wait("the group has everything", lambda: committed(self.history, ",".join(self.servers)) == self.ends)
        for client in self.clients:
            client.end()
        self.consoles.finish()
        self.cluster.in_sync(TOPIC, OFFSETS)
        self.history.add("settings", **self.settings())
        self.cluster.stop()
        for p in PARTITIONS:
            log = next(iter(self.replicas(TOPIC, p).values()))
            for offset, batch in log.items():
                producer, epoch, sequence, count = struct.unpack_from(">qhii", batch, 43)
                self.history.add("batch", partition=p, offset=offset, count=count, producer=producer, epoch=epoch, sequence=sequence)

    def last_records(self) -> dict[int, int]:
        """There are no other producers any more, so the end of each partition follows the records that are acknowledged now."""
        writer = Writer(self.history, "writer-last", ",".join(self.servers), 0)
        for p in PARTITIONS:
            def told(p: int = p) -> bool:
                writer.send(p)
                return writer.producer.flush(LIMIT_S) == 0 and p in writer.last
            until(f"an acknowledgement contains the last offset of partition {p}", told)
        return {p: offset + 1 for p, offset in writer.last.items()}

    def settings(self) -> dict[str, str]:
        resource = ConfigResource(ConfigResource.Type.TOPIC, TOPIC)
        client = admin(*self.cluster.brokers.values())
        answer = client.describe_configs([resource])[resource].result(LIMIT_S)
        found = {key: entry.value for key, entry in answer.items()}
        controller = self.controllers[0]
        levels = dump(*sorted(controller.metadata_log.parent.glob("*.checkpoint")), *controller.segments())
        elr = "eligible.leader.replicas.version"
        found[elr] = re.findall(rf'"name":"{elr}","featureLevel":(\d+)', levels)[-1]
        return {key: found[key] for key in judge.SAFE}

    # ---------- what must hold at the end
    def seen(self) -> None:
        ops = self.history.operations
        outcomes = collections.Counter(op["outcome"] for op in ops if op["op"] == "sent")
        read = sum(len(op["records"]) for op in ops if op["op"] == "poll")
        lives = {client.name: client.lives for client in self.clients if client.lives > 1 and not isinstance(client, Group)}
        print(f"    {len(ops)} operations; records: {dict(outcomes)}, read {read} times; the partitions end at {[*self.ends.values()]}", flush=True)
        if lives:
            print(f"    clients that lost all brokers and were restarted: {lives}", flush=True)
        by = {op: [one for one in ops if one["op"] == op] for op in ("poll", "batch")}
        if again := judge.sent_again(by):
            print(f"    records that their producers sent again in a new epoch: {len(again)}", flush=True)
        judge.expect_nothing(judge.judge(ops))

    def printed(self) -> None:
        ops = self.consoles.history.operations
        by = judge.by_kind(ops)
        statuses = {kind: dict(collections.Counter(op["status"] for op in by[kind])) for kind in ("wrote", "read")}
        print(f"    {len(console_judge.topic(by))} lines, printed {len(by['printed'])} times; exit statuses: {statuses}", flush=True)
        judge.expect_nothing(judge.judge(ops, console_judge.RULES))

    def replicas(self, topic: str, p: int) -> dict[int, dict[int, bytes]]:
        """Returns the batches of all replicas, up to the high watermark, or up to the shortest log if no replica has stored one."""
        found = {}
        for i, node in self.cluster.brokers.items():
            files = sorted((node.dirs[0] / f"{topic}-{p}").glob("*.log"))
            if files:
                found[i] = {offset: batch for file in files for offset, batch in batches(file.read_bytes())}
        if not found and topic == OFFSETS:
            return {}  # the group was never used: the files of a partition are created with its first record
        assert len(found) == 3, f"{topic}-{p} is on nodes {[*found]}"
        end = self.ends[p] if topic == TOPIC else min(max(log, default=-1) for log in found.values()) + 1
        return {i: {offset: batch for offset, batch in log.items() if offset < end} for i, log in found.items()}

    def same(self) -> None:
        for topic, partitions in ((TOPIC, PARTITIONS), (OFFSETS, range(PROPERTIES["offsets_topic_num_partitions"]))):
            for p in partitions:
                found = self.replicas(topic, p)
                assert all(found.values()), f"a replica of {topic}-{p} is empty"
                judge.expect_nothing(judge.judge_replicas(found) if found else {})

    def replay(self) -> None:
        print("    " + one_line(self.cluster.replay()), flush=True)

    def logs(self) -> None:
        for i, node in self.cluster.nodes.items():
            judge.expect_nothing(judge.judge_log(i, node.output(), FULL if node.disk else "^$"))

    # ---------- planted anomalies
    def planted(self) -> None:
        # One reader is enough for this anomaly.
        few = [op for op in self.history.operations if op.get("client") not in ("reader-near", "reader-hops")]
        for plant, name in PLANTED.items():
            ops = [*few]
            plant(ops)
            judge.must_find(name, judge.judge(ops), plant.__name__)
        for change, name, ops in console_judge.planted(self.consoles.history.operations):
            judge.must_find(name, judge.judge(ops, console_judge.RULES), change)
        replicas = self.replicas(TOPIC, 0)
        log = replicas[max(replicas)]
        at = sorted(log)[len(log) // 2]
        log[at] = log[at][:-1] + bytes([log[at][-1] ^ 1])
        judge.must_find(judge.REPLICAS, judge.judge_replicas(replicas), "a changed byte")
        said = self.controllers[0].output()
        for line in ("2026-01-01T00:00:00Z ERROR kraftig: no", "thread 'main' panicked at src/main.rs:1:1:"):
            judge.must_find(judge.ERROR, judge.judge_log(1, said + line, FULL), line)

    def clear(self) -> None:
        for client in self.clients + self.consoles.clients:
            client.over.set()
        self.cluster.kill()
        self.links.close()
        self.history.flush()
        self.consoles.history.flush()


def seed(number: int) -> None:
    r = Run(number)
    disturbed = check(f"seed {number}: start", r.start) and check(f"seed {number}: faults", r.disturb)
    if disturbed and check(f"seed {number}: all go on and come to the end", r.settle):
        good = check(f"seed {number}: what clients saw", r.seen)
        good = check(f"seed {number}: what the console tools wrote and printed", r.printed) and good
        good = check(f"seed {number}: replicas are the same", r.same) and good
        good = check(f"seed {number}: the traces of all replay together", r.replay) and good
        if good and number == a.seed:
            check("planted anomalies are found", r.planted)
    check(f"seed {number}: no node logged an error", r.logs)
    r.clear()


begun = time.monotonic()
for number in range(a.seed, a.seed + a.seeds):
    seed(number)
print(f"{sum(faults.values())} faults in {time.monotonic() - begun:.0f} s: " + ", ".join(f"{n} {name}" for name, n in sorted(faults.items())))
for what, why in left_out.items():
    print(f"left out: {what}: {why}")
check.finish()
