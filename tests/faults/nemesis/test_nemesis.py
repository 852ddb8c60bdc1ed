#!/usr/bin/env python3
"""Injects faults into the links, processes, disks and clocks of controllers, determined by a seed, while topics are created.

    nemesis.py [--seed N] [--seeds 1] [--controllers 3|5] [--rounds 1] [--namespaces] [--dynamic] [--break promise|trace|log|clock|snapshot]

The cluster has three or five controllers and a broker with default timeouts, on loopback. Every connection uses a proxy that can be cut, or each node
has its own network namespace. Topics are created through the broker continuously, and snapshots of the metadata are taken every few seconds. Each round
contains every kind of fault once, one or two at a time; the seed determines the order and the nodes. If a fault leaves a majority, a creation that is
sent during the fault must be acknowledged. After all faults are repaired, another creation must be acknowledged. Once per round a controller is killed
or paused until the logs of all others start after the end of its own, so that it must load a snapshot. Meanwhile clocks are set an hour forward and
back, which must neither end a leadership nor fail a creation, and the broker loses its disk. With --dynamic there is one more controller, and dynamic
voters: they are added and removed alternately during the other faults, and a voter loses its disk and is replaced by its new directory.

At the end, every acknowledged topic must be in the snapshot or the log of each controller exactly once, the common parts of the logs must be equal up
to the high watermark, a voter and the broker must have loaded snapshots, and `kraftig-check replay` must accept the traces of all nodes together. After
the first seed, each of these checks must fail with a planted error.

Disks are filled only if a tmpfs can be mounted, clocks are set only if libfaketime is available; otherwise a line lists the faults that are left out.
Environment: KRAFTIG_CHECK (default target/release/kraftig-check), and KRAFTIG as in node.py. Needs confluent-kafka.
"""
import collections
import random
import struct
import time

from tests.harness import clocks as nemesis_clocks
from tests.harness import links as nemesis_links
from tests.harness import namespaces as nemesis_namespaces
from tests.harness.cluster import Cluster
from tests.faults.nemesis.faults import Faults
from tests.faults.nemesis.metadata import begins, judge
from tests.faults.nemesis.load import PROGRESS_S, Load
from tests.faults.nemesis.voters import Operator
from tests.harness.assertions import one_line
from tests.harness.node import Checks, arguments
from tests.harness.waiting import LIMIT_S, until

a = arguments(
    __doc__,
    seed={"type": int, "default": 1},
    seeds={"type": int, "default": 1, "help": "how many, from --seed on"},
    controllers={"type": int, "default": 3, "choices": [3, 5]},
    rounds={"type": int, "default": 1},
    every_ms={"type": float, "default": 20.0, "help": "a creation this often"},
    namespaces={"action": "store_true", "help": "a network namespace for each node, instead of proxies"},
    dynamic={"action": "store_true", "help": "voters come and go; a voter has one address for all, so this has --namespaces"},
    **{"break": {
        "choices": ["promise", "trace", "log", "clock", "snapshot"],
        "help": "plant a fault that must be detected, with exit status 1: an acknowledged topic that was never created, a missing line of a trace, a changed bit of a log, a leader that restarts when a clock is set, no snapshots",
    }},
)
a.namespaces |= a.dynamic
if a.namespaces:
    nemesis_namespaces.enter(a.dir)
spoiled = getattr(a, "break")
check = Checks()
# Small values, so that snapshots are taken constantly and each cleaning, once a minute, deletes part of the log.
SMALL: dict = {
    "metadata_log_max_record_bytes_between_snapshots": 100_000,
    "metadata_max_retention_bytes": 100_000,
    "internal_metadata_log_segment_bytes": 524_288,
}
HOLD_S = (0.1, 3.5)  # duration of a fault: shorter and longer than the timeouts of elections, fetches and check-quorum
CLEAN_S = 400  # until a log is cleaned: Kafka checks once a minute, and on a busy machine there is less to clean
TRIES = 6  # a leadership may end by chance on a busy machine; if a clock change ends it, every try fails
faults = collections.Counter()
waits = []  # (seconds until progress, during or after which fault); a killed broker is accepted again when its session has expired
loaded = collections.Counter()  # number of loaded snapshots per node
left_out = {}  # fault -> reason


class Run(Faults):
    """The run of one seed."""

    def __init__(self, seed):
        base, rng = a.dir / str(seed), random.Random(seed)
        links = (nemesis_namespaces if a.namespaces else nemesis_links).Links
        voters = range(1, a.controllers + 1) if a.dynamic else None
        super().__init__(Cluster(base, controllers="k" * (a.controllers + a.dynamic), brokers="k", voters=voters, links=links, traced=True, **SMALL), rng)
        self.nodes = self.cluster.nodes
        (self.only_broker,) = self.cluster.brokers.values()
        if spoiled == "snapshot":
            for node in self.nodes.values():
                node.configure(metadata_log_max_record_bytes_between_snapshots=1 << 30)
        try:
            rng.choice(self.controllers).on_disk()
        except OSError as error:
            left_out["filling a disk"] = str(error)
        if nemesis_clocks.WHY_NOT:
            left_out["setting clocks"] = nemesis_clocks.WHY_NOT
        else:
            for node in self.nodes.values():
                node.clock = nemesis_clocks.Clock(node.base / "clock")
        self.load = Load(self.only_broker.bootstrap, a.every_ms)
        self.operator = None

    def start(self):
        self.cluster.spawn()
        if a.dynamic:
            self.operator = Operator(self.cluster, self.rng)
        self.load.thread.start()
        assert self.load.progress(time.monotonic()), "no topic was created at the start: " + self.state()
        # The node that loses its disk later must have a snapshot to load from any leader.
        until("all controllers have a snapshot", lambda: all(node.snapshots() for node in self.controllers))

    def wipe_voter(self):
        node = self.rng.choice([node for node in self.controllers if node.node_id in self.operator.voters])
        self.wipe(node)
        self.operator.replace(node)

    def change_voters(self):
        self.operator.change()

    FATAL = {Faults.cut_all, Faults.kill_all, Faults.kill_broker, Faults.wipe_broker}  # no topic can be created during these
    OF_VOTERS = [change_voters, change_voters, change_voters, change_voters, wipe_voter]

    def mend(self):
        super().mend()
        if self.operator:
            self.operator.end()

    def disturb(self):
        kinds = (self.KINDS + [Faults.fill_disk] * any(node.disk for node in self.controllers) + self.OF_VOTERS * a.dynamic) * a.rounds
        self.rng.shuffle(kinds)
        left_behind = self.rng.sample(range(len(kinds)), a.rounds)
        while kinds:
            together = [kinds.pop() for _ in range(min(len(kinds), self.rng.choice([1, 1, 2])))]
            if all(kind in self.OF_VOTERS for kind in together):
                kinds += together[1:]
                del together[1:]
            self.disturb_by(*together)
            while left_behind and left_behind[-1] >= len(kinds):
                left_behind.pop()
                self.leave_behind()

    def disturb_by(self, *together):
        names = " + ".join(kind.__name__ for kind in together)
        for kind in together:
            kind(self)
            faults[kind.__name__] += 1
            begun = time.monotonic()
            time.sleep(self.rng.uniform(*HOLD_S) / len(together))  # duration of the fault
        if len(together) == 1 and together[0] not in self.FATAL:
            self.await_progress(begun, "during " + names)
        self.mend()
        self.await_progress(time.monotonic(), "after " + names)

    def leave_behind(self):
        """Keeps a node offline until all others have deleted the next records that it needs."""
        late = self.late = self.follower()
        begun = time.monotonic()
        how = self.rng.choice(["kill", "pause"])
        late.kill() if how == "kill" else late.pause()
        faults["leave_behind_by_" + how] += 1
        end = self.quorum()[2]
        kinds = [Faults.wipe_broker, *(self.CLOCKS if late.clock else [])]
        self.rng.shuffle(kinds)
        for kind in kinds:
            (self.set_and_back if kind in self.CLOCKS else self.disturb_by)(kind)
        others = [node for node in self.controllers if node is not late]
        while min(begins(node) for node in others) <= end:
            assert time.monotonic() < begun + CLEAN_S, f"the logs still start at {[*map(begins, others)]}, before {end}"
            time.sleep(0.1)
        self.late = None
        self.mend()
        waiting = time.monotonic()
        while begins(late) <= end:
            assert time.monotonic() < waiting + LIMIT_S, f"node {late.node_id} ended at {end} and did not load a snapshot: {self.state()}"
            time.sleep(0.05)
        print(f"    node {late.node_id} was away for {waiting - begun:.0f} s from {end} on, and loaded a snapshot in {time.monotonic() - waiting:.1f} s", flush=True)
        self.await_progress(waiting, "after leave_behind")

    def set_and_back(self, kind):
        """Sets a clock and resets it; this must have no effect."""
        for _ in range(TRIES):
            before = self.quorum()
            begun = time.monotonic()
            kind(self)
            faults[kind.__name__] += 1
            if spoiled == "clock":
                leader = self.leader()
                leader.kill()
                self.cluster.spawn(leader.node_id)
            time.sleep(self.rng.uniform(*HOLD_S))
            self.await_progress(begun, "during " + kind.__name__)
            self.mend()
            until = time.monotonic()
            self.await_progress(until, "after " + kind.__name__)
            after, failures = self.quorum(), self.load.failures(begun, until)
            if after[:2] == before[:2] and not failures:
                return
        raise AssertionError(f"{kind.__name__}, {TRIES} times: leader and epoch {before[:2]} became {after[:2]}, failed: {failures}")

    def quorum(self):
        """Waits until all voters, except for one that is kept offline, have almost caught up. Returns the leader's state."""
        end = time.monotonic() + LIMIT_S
        while True:
            found = next((f for n in self.controllers if n is not self.late and (f := n.quorum(1))), None)
            ends = [end for i, end in found[3].items() if self.nodes[i] is not self.late] if found else []
            if ends and set(found[3]) == self.voters() and min(ends) >= found[2] - 20:
                return found
            assert time.monotonic() < end, f"some voters lag: {found}; {self.state()}"
            time.sleep(0.05)

    def voters(self):
        return set(self.operator.voters if self.operator else (node.node_id for node in self.controllers))

    def await_progress(self, since, when):
        assert self.load.progress(since), f"no creation was acknowledged for {PROGRESS_S} s {when}: {self.state()}"
        waits.append((self.load.first(since) - since, when))

    def state(self):
        said = [f"{i}: {'alive' if n.alive() else n.process.returncode}, {n.quorum(1)}, {one_line(n.output(), 200)}" for i, n in self.nodes.items()]
        return "; ".join(said) + f"; failed {self.load.why_failed()}"

    # ---------- checks at the end
    def settle(self):
        """Waits until all voters have all records, then stops all nodes. Returns the high watermark."""
        self.load.end()
        if self.operator and len(self.operator.voters) < len(self.controllers):
            self.operator.change()
            self.operator.end()
        end = time.monotonic() + LIMIT_S
        # The response comes from the controller; the broker fetches the record a moment later.
        while lost := sorted(set(self.load.acknowledged) - set(self.load.clients[0].list_topics(timeout=LIMIT_S).topics)):
            assert time.monotonic() < end, f"{len(lost)} acknowledged topics that the broker lacks: {lost[:5]}"
            time.sleep(0.1)
        self.only_broker.stop()
        end = time.monotonic() + LIMIT_S
        while True:
            found = next((f for n in self.controllers if (f := n.quorum(1))), None)
            if found and set(found[3]) == self.voters() and min(found[3].values()) >= found[2] >= max(found[3].values()) - 3:
                break
            assert time.monotonic() < end, f"not all voters caught up: {found}; {self.state()}"
            time.sleep(0.05)
        for node in self.controllers:
            node.stop()
        return found[2]

    def history(self, high):
        histories = judge(self.controllers, high, self.load.acknowledged, self.load.sent)
        print(f"    {len(self.load.acknowledged)} acknowledged of {len(self.load.sent)}, {len(histories[0].topics)} created, high watermark {high}, failures {self.load.why_failed()}", flush=True)
        print(f"    logs start at {[min(h.batches) for h in histories]}, the last snapshots end at {[h.end for h in histories]}", flush=True)

    def loads(self):
        """Checks that at least one voter loaded a snapshot, and that each replaced disk did."""
        by = {i: [file.read_text().count('"effect":"installSnapshot"') for file in node.traces()] for i, node in self.nodes.items()}
        for i, times in by.items():
            loaded["brokers" if i in self.cluster.brokers else "voters"] += sum(times)
            assert all(times[1:]), f"snapshots that node {i} loaded with each of its disks: {times}"
        assert any(sum(by[node.node_id]) for node in self.controllers), "no voter loaded a snapshot"

    def replay(self):
        print("    " + one_line(self.cluster.replay()), flush=True)

    # ---------- faults that the checks must detect
    def promise(self):
        """Records a topic as acknowledged that was never created."""
        self.load.acknowledged["never-created"] = (0, 0)

    def log(self):
        """Changes one bit of one controller's log, in the records of a batch in the middle."""
        file = max(self.controllers[1].segments(), key=lambda file: file.stat().st_size)
        data, end = bytearray(file.read_bytes()), 0
        while end <= len(data) // 2:
            end += 12 + struct.unpack_from(">i", data, end + 8)[0]
        data[end - 1] ^= 1
        file.write_bytes(data)

    def trace(self):
        """Removes one line of one trace. The last line before a kill is not used, as it may be missing anyway."""
        file = self.controllers[0].traces()[0]
        lines = file.read_text().splitlines(keepends=True)
        at = next(i for i in range(len(lines) // 2, len(lines)) if '"record":"effect"' in lines[i] and all('"record":"start"' not in line for line in lines[i:i + 10]))
        file.write_text("".join(lines[:at] + lines[at + 1:]))

    BREAKS: dict = {"promise": (promise, history), "log": (log, history), "trace": (trace, replay)}

    def broken(self, name, *args):
        spoil, judged = self.BREAKS[name]
        spoil(self)
        try:
            judged(self, *args)
        except AssertionError as e:
            print("    " + one_line(str(e), 200), flush=True)
        else:
            raise AssertionError("it was not seen")

    def clear(self):
        self.load.over.set()
        self.cluster.kill()
        self.links.close()


def seed(number):
    r = Run(number)
    if check(f"seed {number}: start", r.start) and check(f"seed {number}: faults and progress", r.disturb):
        high = check(f"seed {number}: all voters catch up, all nodes stop", r.settle)
        if high:
            if spoiled in r.BREAKS:
                r.BREAKS[spoiled][0](r)
            good = check(f"seed {number}: topics, logs and snapshots", r.history, high)
            good = check(f"seed {number}: snapshots were loaded", r.loads) and good
            good = check(f"seed {number}: the traces of all replay together", r.replay) and good
            if good and number == a.seed:
                check("refused: a trace without a line", r.broken, "trace")
                check("refused: a promise that was not kept", r.broken, "promise", high)
                r.load.acknowledged.pop("never-created")
                check("refused: a log with another bit", r.broken, "log", high)
    r.clear()


begun = time.monotonic()
for number in range(a.seed, a.seed + a.seeds):
    seed(number)
print(f"{sum(faults.values())} faults: " + ", ".join(f"{n} {name}" for name, n in sorted(faults.items())))
print(f"snapshots loaded: {loaded['voters']} by voters, {loaded['brokers']} by brokers")
waits.sort(reverse=True)
if waits:
    slowest = ", ".join(f"{seconds:.1f} s {when}" for seconds, when in waits[:5])
    print(f"until progress: p50 {waits[len(waits) // 2][0] * 1000:.0f} ms, slowest {slowest}; {time.monotonic() - begun:.0f} s in all")
for what, why in left_out.items():
    print(f"left out: {what}: {why}")
check.finish()
