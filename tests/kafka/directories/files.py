"""Modifies log directories while no node runs on them: copies, backups, old formats, and the intermediate states that a kill leaves."""

import os
import shutil
import struct
import uuid
from pathlib import Path

from tests.harness.programs import LATEST_KAFKA, ROOT, kafka_tool, run
from tests.kafka.directories.reads import START_MS

# The segments of each partition of `formats`, as FORMAT:CODEC:RECORDS of their batches.
FORMATS = (
    ("0:none:20", "0:none:20"),
    ("0:gzip:7,0:snappy:7", "0:lz4:9,0:none:1"),
    ("1:none:20", "1:none:20"),
    ("1:gzip:7,1:snappy:7", "1:lz4:9,1:none:1"),
    ("0:none:3,0:gzip:5,1:none:2", "1:gzip:5,2:none:5,1:lz4:4", "2:zstd:9,0:snappy:3"),
    ("2:gzip:5,1:none:3", "1:lz4:5,0:none:5,0:gzip:6"),
)

# The points at which a kill can interrupt the replacement of segments by a compacted one, in the order of LocalLog.replaceSegments, and whether the
# compaction is effective then: (suffix of the new log, of its indexes, number of old segments that have been renamed to .deleted).
NONE, HALF, ALL = 0, 0.5, 1
INTERRUPTED = (
    (".cleaned", ".cleaned", NONE, False),
    (".swap", ".cleaned", NONE, False),
    (".swap", ".swap", NONE, True),
    (".swap", ".swap", HALF, True),
    (".swap", ".swap", ALL, True),
    ("", ".swap", ALL, True),
    ("", "", ALL, True),
)


def copy(source, target):
    """Copies a directory and preserves holes in sparse files, such as indexes."""
    run("cp", "-a", "--sparse=always", source, target)
    return target


def partition_dirs(node, pattern):
    return sorted(d for directory in node.dirs for d in directory.glob(pattern) if d.is_dir())


def partition_dir(node, name):
    found = partition_dirs(node, name)
    assert len(found) == 1, f"{name} is in {len(found)} log directories: {[str(d) for d in found]}"
    return found[0]


def segment(node, partition, base):
    return partition_dir(node, partition) / f"{base:020}.log"


def bases(node, partition):
    return sorted(int(f.stem) for f in partition_dir(node, partition).glob("*.log"))


def cleaned(node, topic, partition):
    """Whether the log has been compacted up to the active segment."""
    directory = partition_dir(node, f"{topic}-{partition}")
    checkpoint = directory.parent / "cleaner-offset-checkpoint"
    lines = checkpoint.read_text().splitlines() if checkpoint.exists() else []
    return any(x.split() == [topic, str(partition), str(bases(node, directory.name)[-1])] for x in lines)


def put_old_formats(node):
    """Replaces the empty logs of `formats`."""
    segments, sizes = [], []
    for p, logs in enumerate(FORMATS):
        directory, offset = partition_dir(node, f"formats-{p}"), 0
        for f in (*directory.glob("0*"), directory / "leader-epoch-checkpoint"):
            f.unlink(missing_ok=True)
        for batches in logs:
            segments.append(f"{directory}/{offset:020}.log={batches}")
            offset += sum(int(b.split(":")[2]) for b in batches.split(","))
            sizes.append(offset)
    # The program uses internal classes, whose names depend on the version.
    ends = kafka_tool("run", ROOT / "tests/kafka/apache/OldFormats.java", START_MS, *segments, env={"KAFKA_VERSION": LATEST_KAFKA}).stdout.split()
    assert ends == [str(s) for s in sizes], ends


def put_odd_directories(node):
    """Adds a replica that is being moved to another log directory, and one that is not in the metadata."""
    source = partition_dir(node, "retained-0")
    other = next(d for d in node.dirs if d != source.parent)
    future = copy(source, other / f"retained-0.{uuid.uuid4().hex}-future")
    for f in sorted(future.glob("*.log"))[2:]:
        for part in future.glob(f"{f.stem}.*"):
            part.unlink()
    copy(source, other / f"unknown-0.{uuid.uuid4().hex}-stray")


def interrupt_compactions(node, old, new):
    """Puts each partition of `interrupted` into one of the states; `old` and `new` contain the partitions before and after compaction."""
    for p, (log_suffix, index_suffix, deleted, _) in enumerate(INTERRUPTED):
        name = f"interrupted-{p}"
        target = partition_dir(node, name)
        before, after = old / name, new / name
        shutil.rmtree(target)
        copy(before, target)
        replaced = sorted(target.glob("*.log"))[:-1]
        for log in replaced[: int(len(replaced) * deleted)]:
            for f in target.glob(f"{log.stem}.*"):
                f.rename(f"{f}.deleted")
        for log in sorted(after.glob("*.log"))[:-1]:
            for f in after.glob(f"{log.stem}.*"):
                if f.suffix not in (".snapshot", ".deleted"):
                    shutil.copy2(f, target / (f.name + (log_suffix if f == log else index_suffix)))
            if log_suffix == ".cleaned":  # the new segment was still being written
                os.truncate(target / (log.name + log_suffix), log.stat().st_size // 2)


def copy_partitions(node, pattern, target):
    target.mkdir(parents=True)
    for d in partition_dirs(node, pattern):
        copy(d, target / d.name)


def internal_logs(node):
    """Returns the content of the logs of groups and transactions."""
    directories = partition_dirs(node, "__consumer_offsets-*") + partition_dirs(node, "__transaction_state-*")
    return {f"{d.name}/{f.name}": f.read_bytes() for d in directories for f in d.glob("*.log")}


def logs(node, pattern):
    """Returns the content of all segments of some partitions, regardless of the names of their directories."""
    return [f.read_bytes() for d in partition_dirs(node, pattern) for f in d.glob("*.log")]


def partition_names(directory):
    return {d.name.split(".")[0] for d in directory.iterdir() if d.is_dir()}


def restore_metadata(node, backup):
    shutil.rmtree(node.dirs[0] / "__cluster_metadata-0")
    copy(backup, node.dirs[0] / "__cluster_metadata-0")


def raise_epochs(node, by):
    """Increases the leader epochs, as after many restarts, from the second epoch on: in each batch of the latest format (its checksum does not cover
    the epoch) and in the epoch checkpoint."""
    for directory in partition_dirs(node, "*-[0-9]"):
        checkpoint = directory / "leader-epoch-checkpoint"
        if directory.name == "__cluster_metadata-0" or not checkpoint.exists():
            continue
        version, count, *epochs = checkpoint.read_text().splitlines()
        raised = [f"{int(epoch) + by * (epoch != '0')} {start}" for epoch, start in map(str.split, epochs)]
        checkpoint.write_text("\n".join((version, count, *raised, "")))
        for log in directory.glob("*.log"):
            data, at = bytearray(log.read_bytes()), 0  # messages of the old formats are shorter than the header of a batch
            while at + 17 <= len(data):
                size, epoch, magic = struct.unpack_from(">iib", data, at + 8)
                if magic == 2 and epoch > 0:
                    struct.pack_into(">i", data, at + 12, epoch + by)
                at += 12 + size
            log.write_bytes(data)


def make_unreadable(directory: Path):
    """Makes the first file of a log directory unreadable, as on a failing disk. Returns the location of the original content."""
    away = directory.with_name(directory.name + "-away")
    directory.rename(away)
    (directory / "meta.properties").mkdir(parents=True)
    return away


def make_readable(directory, away):
    shutil.rmtree(directory)
    away.rename(directory)
