#!/usr/bin/env python3
"""Switches log directories that Kafka has used for a while to kraftig, and back: consumers must read the same data.

    aged.py [--server kraftig|stock] [--quick] [--seed N] [--only CASE ...] [--break HOW]

Kafka runs twice on two log directories (aged_lives.py): transactions, compaction, DeleteRecords, retention, groups, formats 0 and 1. Each case uses a copy
of them:

  killed    kill -9 of stock, interrupted compactions, deleted, future and stray replicas
  clean     a clean stop, old formats in the active segments
  restored  as killed, with a metadata log that is older than the data
  missing   one log directory cannot be read at first

In each case consumers must read the same data from the node under test as from Kafka (aged_reads.py). The node then gets more records, is killed, is read
again and stops; finally Kafka must return the same data.

  --quick   only `killed`, without the switch back to Kafka
  --from    uses the directories of an earlier run with --keep, instead of running Kafka again
  --break   shows that the check can fail: a batch is missing (`record`), a replica's directory is missing (`partition`), the time limit is 0 (`time`)
"""
import pickle
import time
from dataclasses import replace
from pathlib import Path

from tests.kafka.directories import files as aged_files
from tests.kafka.directories.aging import Life, stock_options
from tests.kafka.directories.reads import ISOLATION, SAMPLES_MS, Partition, Reader, add_records, same_topic
from tests.harness.assertions import eq
from tests.harness.node import Checks, Node, arguments, time_limit_s

CASES = ("killed", "clean", "restored", "missing")
DIRS = ("data", "other")

a = arguments(__doc__, quick={"action": "store_true", "help": "one case, one way"}, seed={"type": int, "default": 1},
              only={"nargs": "+", "choices": CASES, "default": CASES}, **{
                  "from": {"type": Path, "metavar": "DIR"},
                  "break": {"choices": ["record", "partition", "time"]}})
how = getattr(a, "break")
aged = getattr(a, "from") or a.dir  # first/ and second/: the directories after each life
check = Checks()


# ---------- setup with Kafka
def start(node, kind):
    node.kind = kind
    node.start(*(stock_options() if kind == "kafka" else ()))


def first_life():
    node = Node("kafka", a.dir / "second", dirs=DIRS)
    node.format()
    start(node, "kafka")
    life = Life(node, a.seed)
    life.first()
    aged_files.copy(node.dirs[0] / "__cluster_metadata-0", a.dir / "backup")
    node.stop()
    aged_files.put_old_formats(node)
    aged_files.keep(node, "interrupted-*", a.dir / "before")
    (a.dir / "first").mkdir()
    for d in node.dirs:
        aged_files.copy(d, a.dir / "first" / d.name)
    return node


def second_life(node):
    """Runs the second life. Returns (records that consumers read, offsets that groups committed) after the first and the second life, and the time
    that reading took."""
    start(node, "kafka")
    life = Life(node, a.seed + 1)
    first = read(node)[0], life.committed()
    life.compact_interrupted()
    life.second()
    if not a.quick:
        life.guard()
    topics, seconds = read(node)
    second = topics, life.committed()
    node.kill()
    aged_files.keep(node, "interrupted-*", a.dir / "after")
    old, new = first[0]["interrupted"], topics["interrupted"]
    halfway = {p: (new if counts else old).partitions[p] for p, (*_, counts) in enumerate(aged_files.INTERRUPTED)}
    for t, _ in (first, second):
        t["interrupted"] = replace(t["interrupted"], partitions=halfway)
    (a.dir / "read.pickle").write_bytes(pickle.dumps((first, second, seconds)))


# ---------- consumers
def read(node, want=None, limit=None):
    """Returns the data that consumers read from a node, or only the partitions of `want`, and the duration from the election of all leaders: for all
    partitions, and for the log with many segments."""
    reader = Reader(node, **({"limit": limit} if limit else {}))
    missing = reader.wait_for_leaders(want) if want else []
    assert not missing, f"no leader for {' '.join(missing)}"
    began = time.monotonic()
    found = reader.read(want)
    return found, (time.monotonic() - began, reader.seconds_alone("segments") if "segments" in found else 0)


def reads_the_same(name, node, want, seconds):
    """Checks that consumers read the data in `want`, within the time limit."""
    limits = [time_limit_s(s) for s in seconds]
    result = check(f"{name} reads", read, node, want, limits[0])
    if not result:
        return
    got, took = result
    for topic in want:
        check(f"{name} reads {topic}", same_topic, got.get(topic), want[topic], topic)
    check(f"{name} reads from the middle", Reader(node, limits[0]).from_the_middle, want)
    check(f"{name} is in time", in_time, took, (0, 0) if how == "time" else limits, seconds)


def in_time(took, limits, stock):
    for what, t, limit, s in zip(("everything", "many segments"), took, limits, stock):
        assert t <= limit, f"{what}: {t:.1f} s, stock took {s:.1f} s"


def shows(node, want):
    eq(sorted(t for t in Reader(node).topics() if not t.startswith("__")), sorted(want), "topics")


# ---------- the cases
def copy_of(life, case):
    node = Node("kafka", a.dir / case, dirs=DIRS)
    for d in node.dirs:
        aged_files.copy(aged / life / d.name, d)
    return node


def take_over(name, node, want, committed, seconds):
    """Runs the node under test on the directories, and then Kafka again."""
    before = aged_files.internal_logs(node)
    if not check(f"{name}: it starts", start, node, a.server):
        return
    check(f"{name}: it shows the topics", shows, node, want)
    reads_the_same(f"{name}: it", node, want, seconds)
    if not a.quick:
        want = add(node, want, name)
        node.kill()
        if not check(f"{name}: it starts after a kill", start, node, a.server):
            return
        reads_the_same(f"{name}: after a kill it", node, want, seconds)
    check(f"{name}: it stops", node.stop)
    check(f"{name}: groups and transactions are left whole", internal_logs_are_whole, node, before)
    if not a.quick and check(f"{name}: stock starts again", start, node, "kafka"):
        reads_the_same(f"{name}: stock again", node, want, seconds)
        check(f"{name}: stock finds the groups", lambda: eq(Life(node, 0).committed(), committed, "offsets"))
        check(f"{name}: stock stops", node.stop)


def add(node, want, name):
    extended, failed = add_records(node, want, name)
    check(f"{name}: it accepts records", eq, failed[:5], [], "failed")
    return extended


def internal_logs_are_whole(node, before):
    after = aged_files.internal_logs(node)
    cut = [name for name, data in before.items() if not after.get(name, b"").startswith(data)]
    assert before and not cut, f"changed: {cut}"


def killed(_, second, seconds):
    node = copy_of("second", "killed")
    aged_files.interrupt_compactions(node, aged / "before", aged / "after")
    aged_files.put_odd_directories(node)
    if how == "record":
        log = sorted(aged_files.partition_dir(node, "appended-0").glob("*.log"))[-1]
        log.write_bytes(log.read_bytes()[:-1])
    elif how == "partition":
        aged_files.shutil.rmtree(aged_files.partition_dir(node, "compacted-0"))
    take_over("killed", node, second[0], second[1], seconds)


def clean(first, _, seconds):
    node = copy_of("first", "clean")
    aged_files.interrupt_compactions(node, aged / "before", aged / "after")
    take_over("clean", node, first[0], first[1], seconds)


def restored(first, second, seconds):
    """The restored metadata contains a topic that was deleted after the backup, which is recreated, and lacks a topic that was created after it,
    whose records remain on the disk."""
    node = copy_of("second", "restored")
    aged_files.restore_metadata(node, aged / "backup")
    aged_files.interrupt_compactions(node, aged / "before", aged / "after")
    aged_files.raise_epochs(node, 10)
    unknown = aged_files.logs(node, "late-*")
    empty = Partition(0, 0, 0, (-1,) * (len(SAMPLES_MS) + 1), {i: [] for i in ISOLATION})
    gone = first[0]["gone-in-second-life"]
    want = {**second[0], "gone-in-second-life": replace(gone, partitions={p: empty for p in gone.partitions})}
    del want["late"]
    take_over("restored", node, want, second[1], seconds)
    check("restored: partitions that are missing in the metadata are preserved", lambda: eq(sorted(aged_files.logs(node, "late-*")), sorted(unknown), "logs"))


def missing(first, second, seconds):
    """One log directory cannot be read: its partitions are offline and are not created elsewhere. Later it is available again. A killed Kafka node
    does recreate some partitions (its first storage error aborts the first pass over all partitions), so this is tested after a clean stop."""
    life, (topics, committed) = ("first", first) if a.server == "kafka" else ("second", second)
    node = copy_of(life, "missing")
    aged_files.interrupt_compactions(node, aged / "before", aged / "after")
    here = {n: replace(t, partitions={i: p for i, p in t.partitions.items() if (node.dirs[0] / f"{n}-{i}").exists()}) for n, t in topics.items()}
    here = {n: t for n, t in here.items() if t.partitions}
    directories = aged_files.partition_names(node.dirs[0])
    away = aged_files.make_unreadable(node.dirs[1])
    if check("missing: it starts without a directory", start, node, a.server):
        reads_the_same("missing: without a directory it", node, here, seconds)
        check("missing: the others are offline", offline, node, topics, here)
        check("missing: it stops without a directory", node.stop)
        check("missing: nothing is recreated", lambda: eq(aged_files.partition_names(node.dirs[0]) - directories, set(), "new directories"))
    aged_files.make_readable(node.dirs[1], away)
    take_over("missing", node, topics, committed, seconds)


def offline(node, topics, here):
    shown = Reader(node).topics()
    wrong = [f"{n}-{i}" for n, t in topics.items() for i in t.partitions if (n not in here or i not in here[n].partitions) and shown[n][i] >= 0]
    eq(wrong, [], "partitions with a leader")


def main():
    if aged == a.dir:
        node = check("first run of stock", first_life)
        if not (node and check("second run of stock", second_life, node)):
            check.finish()
    read_by_stock = pickle.loads((aged / "read.pickle").read_bytes())
    for case in CASES[:1] if a.quick else a.only:
        globals()[case](*read_by_stock)
    check.finish()


main()
