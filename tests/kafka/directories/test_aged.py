"""Switches log directories that Kafka has used for a while to kraftig, and back: consumers must read the same data.

Kafka runs twice on two log directories (aging.py). The first run ends with a clean stop, the second with kill -9. Each test uses a copy of the directories.
Consumers must read the same data from the node under test as from Kafka. The node then gets more records, is killed, is read again and stops; finally Kafka
must return the same data. At no time may kraftig report damage.
"""

import re
import shutil
import time
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.harness import damage
from tests.harness.assertions import eq, time_limit_s
from tests.harness.node import Node
from tests.harness.records import parse_batches
from tests.harness.steps import failures_of
from tests.harness.waiting import LIMIT_S
from tests.kafka.directories import files
from tests.kafka.directories.aging import OVERRIDES, Workload
from tests.kafka.directories.reads import ISOLATION, SAMPLES_MS, Partition, Reader, Topic, add_records, same_topic

pytestmark = pytest.mark.kafka
DIRS = ("data", "other")


class Run(NamedTuple):
    """The state after a run of Kafka."""

    path: Path  # contains the log directories
    topics: dict[str, Topic]
    committed: dict[str, list]  # the offsets of groups


@dataclass(frozen=True)
class Aged:
    base: Path
    stopped: Run
    killed: Run
    limits_s: list[float]  # for reading everything, and for reading the log with many segments

    def copy(self, run, base):
        """Returns a node with a copy of a run's directories, in which compactions were interrupted."""
        node = Node("kafka", base, dirs=DIRS)
        for directory in node.dirs:
            files.copy(run.path / directory.name, directory)
        files.interrupt_compactions(node, self.base / "before", self.base / "after")
        return node


def start(node, kind):
    node.kind = kind
    overrides = [word for key, value in OVERRIDES.items() for word in ("--override", f"{key}={value}")]
    node.start(*overrides if kind == "kafka" else damage.SCRUB_FLAGS)


def reports_no_damage(node):
    if node.kind == "kraftig":
        damage.check_no_alarm(node)


def read(node, want=None, limit_s=LIMIT_S):
    """Returns the data that consumers read from a node, or only the partitions of `want`, and the duration from the election of all leaders: for all
    partitions, and for the log with many segments."""
    reader = Reader(node, limit_s)
    missing = reader.wait_for_leaders(want) if want else []
    assert not missing, f"no leader for {' '.join(missing)}"
    began = time.monotonic()
    found = reader.read(want)
    return found, (time.monotonic() - began, reader.seconds_alone("segments") if "segments" in found else 0)


def run_and_stop(node, seed, backup):
    """The workload exists until the node has stopped, as one of its producers has an open transaction."""
    start(node, "kafka")
    workload = Workload(node, seed)
    workload.first_run()
    files.copy(node.metadata_log.parent, backup)
    node.stop()


def age(base, config, with_security):
    """Runs Kafka twice. The option --seeds replaces the seed of the workloads."""
    seed = int((config.getoption("seeds") or "1").partition("-")[0])
    node = Node("kafka", base / "killed", dirs=DIRS)
    node.format()
    run_and_stop(node, seed, base / "backup")
    files.put_old_formats(node)
    files.copy_partitions(node, "interrupted-*", base / "before")
    files.copy(node.base, base / "stopped")

    start(node, "kafka")
    workload = Workload(node, seed + 1)
    stopped = Run(base / "stopped", read(node)[0], workload.committed())
    workload.compact_interrupted()
    workload.second_run()
    if with_security:
        workload.write_security_metadata()
    topics, seconds = read(node)
    killed = Run(node.base, topics, workload.committed())
    node.kill()
    files.copy_partitions(node, "interrupted-*", base / "after")

    old, new = stopped.topics["interrupted"], killed.topics["interrupted"]
    halfway = {p: (new if is_effective else old).partitions[p] for p, (*_, is_effective) in enumerate(files.INTERRUPTED)}
    for run in (stopped, killed):
        run.topics["interrupted"] = replace(run.topics["interrupted"], partitions=halfway)
    return Aged(base, stopped, killed, [time_limit_s(s) for s in seconds])


@pytest.fixture(scope="module")
def aged(tmp_path_factory, pytestconfig):
    return age(tmp_path_factory.mktemp("aged"), pytestconfig, with_security=True)


@pytest.fixture(scope="module")
def briefly_aged(tmp_path_factory, pytestconfig):
    """Without the metadata that needs Kafka's tools."""
    return age(tmp_path_factory.mktemp("aged"), pytestconfig, with_security=False)


def reads_the_same(step, name, node, want, limits_s, allowed_s=None):
    """Checks that consumers read the data in `want`, within `allowed_s` or else `limits_s`."""
    if result := step(f"{name} reads", read, node, want, limits_s[0]):
        got, took_s = result
        for topic in want:
            step(f"{name} reads {topic}", same_topic, got.get(topic), want[topic], topic)
        step(f"{name} reads from the middle", Reader(node, limits_s[0]).from_the_middle, want)
        step(f"{name} is in time", is_in_time, took_s, allowed_s or limits_s)


def is_in_time(took_s, limits_s):
    for what, seconds, limit_s in zip(("everything", "many segments"), took_s, limits_s):
        assert seconds <= limit_s, f"{what}: {seconds:.1f} s, the limit is {limit_s:.1f} s"


def shows(node, want):
    eq(sorted(t for t in Reader(node).topics() if not t.startswith("__")), sorted(want), "topics")


def internal_logs_are_whole(node, before):
    after = files.internal_logs(node)
    cut = [name for name, data in before.items() if not after.get(name, b"").startswith(data)]
    assert before and not cut, f"changed: {cut}"


def are_offline(node, partitions):
    leaders = Reader(node).topics()
    eq([(topic, index) for topic, index in partitions if leaders[topic][index] >= 0], [], "partitions with a leader")


def take_over(step, node, server, want, limits_s, allowed_s=None, writes=False):
    """Runs the node under test on the directories. Returns the topics at the end, or None if it did not start."""
    before = files.internal_logs(node)
    step("storage verify finds no damage", damage.check_intact, node)
    if not step("it starts", start, node, server):
        return None
    step("it shows the topics", shows, node, want)
    reads_the_same(step, "it", node, want, limits_s, allowed_s)
    step("it reports no damage", reports_no_damage, node)
    if writes:
        want, failed = add_records(node, want, "added")
        step("it accepts records", eq, failed[:5], [], "failed")
        node.kill()
        if not step("it starts after a kill", start, node, server):
            return None
        reads_the_same(step, "after a kill it", node, want, limits_s)
        step("after a kill it reports no damage", reports_no_damage, node)
    step("it stops", node.stop)
    step("groups and transactions are left whole", internal_logs_are_whole, node, before)
    return want


def no_damage_after_kafka(step, node, server):
    step("storage verify finds no damage after Kafka", damage.check_intact, node)
    if step("it starts after Kafka", start, node, server):
        step("after Kafka it reports no damage", reports_no_damage, node)


def take_over_and_return(step, node, server, run, limits_s, after_kafka=no_damage_after_kafka):
    """Runs the node under test on the directories, and then Kafka again."""
    want = take_over(step, node, server, run.topics, limits_s, writes=True)
    if want and step("Kafka starts again", start, node, "kafka"):
        reads_the_same(step, "Kafka again", node, want, limits_s)
        step("Kafka finds the groups", lambda: eq(Workload(node, 0).committed(), run.committed, "offsets"))
        step("Kafka stops", node.stop)
        after_kafka(step, node, server)


def killed_node(aged, base):
    """Besides the effects of kill -9, the directories have deleted, future and stray replicas."""
    node = aged.copy(aged.killed, base)
    files.put_odd_directories(node)
    return node


@pytest.mark.long
def test_killed_one_way(briefly_aged, step, server, tmp_path):
    take_over(step, killed_node(briefly_aged, tmp_path), server, briefly_aged.killed.topics, briefly_aged.limits_s)


def test_storage_verify_finds_damage_in_the_directories_of_kafka(briefly_aged, tmp_path):
    node = briefly_aged.copy(briefly_aged.stopped, tmp_path)
    damage.check_intact(node)
    segment = files.segment(node, "segments-0", files.bases(node, "segments-0")[1])
    first = next(parse_batches(segment.read_bytes()))
    damage.flip(segment, len(first.data) - 1)
    holes = {name: replica["holes"] for name, replica in damage.verify(node).items()}
    eq(holes, {"segments-0": [{"startOffset": first.base_offset, "endOffset": first.last_offset + 1}]}, "the holes")


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "detected_by"), [("record", "it reads appended"), ("partition", "it reads"), ("time", "it is in time")])
def test_detects_fault(briefly_aged, server, tmp_path, fault, detected_by):
    """A batch is missing; a replica's directory is missing; the time limit is 0."""
    node = killed_node(briefly_aged, tmp_path)
    if fault == "record":
        log = max(files.partition_dir(node, "appended-0").glob("*.log"))
        log.write_bytes(log.read_bytes()[:-1])
    elif fault == "partition":
        shutil.rmtree(files.partition_dir(node, "compacted-0"))
    allowed_s = (0, 0) if fault == "time" else None
    failures = failures_of(lambda step: take_over(step, node, server, briefly_aged.killed.topics, briefly_aged.limits_s, allowed_s))
    assert re.search(f"^{detected_by}", failures, re.M)


@pytest.mark.slow
def test_killed(aged, step, server, tmp_path):
    take_over_and_return(step, killed_node(aged, tmp_path), server, aged.killed, aged.limits_s)


@pytest.mark.slow
def test_stopped_cleanly(aged, step, server, tmp_path):
    """The active segments have old formats."""
    take_over_and_return(step, aged.copy(aged.stopped, tmp_path), server, aged.stopped, aged.limits_s)


@pytest.mark.slow
def test_restored_metadata(aged, step, subtests, server, tmp_path):
    """The metadata log is older than the data. It contains a topic that was deleted after the backup, which is recreated, and lacks a topic that was
    created after it, whose records remain on the disk."""
    node = aged.copy(aged.killed, tmp_path)
    files.restore_metadata(node, aged.base / "backup")
    files.raise_epochs(node, 10)
    unknown = files.logs(node, "late-*")
    empty = Partition(0, 0, 0, (-1,) * (len(SAMPLES_MS) + 1), {i: [] for i in ISOLATION})
    gone = aged.stopped.topics["gone-in-second-run"]
    want = {**aged.killed.topics, "gone-in-second-run": replace(gone, partitions={p: empty for p in gone.partitions})}
    del want["late"]
    take_over_and_return(step, node, server, aged.killed._replace(topics=want), aged.limits_s, after_kafka=only_the_known_false_alarm)
    step("partitions that are missing in the metadata are preserved", eq, sorted(files.logs(node, "late-*")), sorted(unknown), "logs")
    with subtests.test("no false alarm after Kafka"):
        pytest.xfail("a single batch whose leader epoch Kafka has forgotten is a hole: docs/reference/exceptions.md#false-alarms")


def only_the_known_false_alarm(step, node, server):
    """Kafka has led in a lower epoch, and removed the higher one from its checkpoint. That had a single batch for each group: the second commit."""
    expected = {f"__consumer_offsets-{partition}": [(3, 6)] for partition in (0, 3)}

    def verified():
        replicas = damage.verify(node)
        assert not any(one["lostEnd"] or one["error"] for one in replicas.values()), replicas
        return {name: [(hole["startOffset"], hole["endOffset"]) for hole in one["holes"]] for name, one in replicas.items()}

    def reported():
        damage.await_scrub(node)
        found = damage.describe(node)
        partitions = found["Partitions"]
        eq((found["Noticed"], found["SetAside"], {one["LostEndOffset"] for one in partitions}), (len(expected), [], {-1}), "alarms, copies and lost ends")
        return {f"{one['TopicName']}-{one['PartitionIndex']}": [(hole["StartOffset"], hole["EndOffset"]) for hole in one["Holes"]] for one in partitions}

    step("storage verify finds no other damage after Kafka", lambda: eq(verified(), expected, "holes"))
    if step("it starts after Kafka", start, node, server) and server == "kraftig":
        step("after Kafka it reports no other damage", lambda: eq(reported(), expected, "holes"))


@pytest.mark.slow
def test_missing_directory(aged, step, server, tmp_path):
    """One log directory cannot be read: its partitions are offline and are not created elsewhere. Later it is available again. A killed Kafka node
    does recreate some partitions (its first storage error aborts the first pass over all partitions), so Kafka is tested after a clean stop."""
    run = aged.stopped if server == "kafka" else aged.killed
    node = aged.copy(run, tmp_path)
    offline = [(name, i) for name, topic in run.topics.items() for i in topic.partitions if not (node.dirs[0] / f"{name}-{i}").exists()]
    online = {name: replace(t, partitions={i: p for i, p in t.partitions.items() if (name, i) not in offline}) for name, t in run.topics.items()}
    directories = files.partition_names(node.dirs[0])
    away = files.make_unreadable(node.dirs[1])
    if step("it starts without a directory", start, node, server):
        reads_the_same(step, "without a directory it", node, {name: topic for name, topic in online.items() if topic.partitions}, aged.limits_s)
        step("the others are offline", are_offline, node, offline)
        step("it stops without a directory", node.stop)
        step("nothing is recreated", eq, files.partition_names(node.dirs[0]) - directories, set(), "new directories")
    files.make_readable(node.dirs[1], away)
    take_over_and_return(step, node, server, run, aged.limits_s)
