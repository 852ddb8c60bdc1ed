"""Everyday events. Each gets running nodes, hits broker 1 or all of them, and returns the outcome for each of its topics."""

from pathlib import Path

from tests.faults.events.clients import SEGMENT_RECORDS, Outcome, Reader, Topic
from tests.faults.events.deployment import Deployment
from tests.harness.programs import run
from tests.harness.waiting import until

OFFSETS = "__consumer_offsets"
REMOVED_WHILE_RUNNING = "removed-while-running"


def segments(directory: Path) -> list[Path]:
    return sorted(directory.glob("*.log"))


def remove_oldest(directory: Path, count: int) -> int:
    """Removes segments with their indexes. Returns the offset of the first one that remains."""
    until(f"{directory} has more than {count} segments", lambda: len(segments(directory)) > count)
    for segment in segments(directory)[:count]:
        for file in directory.glob(f"{segment.stem}.*"):
            file.unlink()
    return int(segments(directory)[0].stem)


def free_disk(nodes: Deployment, topic: Topic) -> None:
    """Removes two segments from broker 1. Their records remain required if another broker has them."""
    start = remove_oldest(topic.directory(nodes[1]), 2)
    if not any(topic.directory(node).exists() for i, node in nodes.brokers.items() if i != 1):
        topic.required -= set(range(start))


def segments_removed_while_running(nodes: Deployment) -> dict[str, Outcome]:
    topics = nodes.create_filled(REMOVED_WHILE_RUNNING)
    for topic in topics:
        free_disk(nodes, topic)
    return nodes.observe(topics)


def segments_removed_while_stopped(nodes: Deployment) -> dict[str, Outcome]:
    """`__consumer_offsets` loses a segment too, whose commits have been replaced by later ones."""
    def has_rolled() -> bool:
        for group in groups:
            group.commit()
        return len(segments(offsets)) > 2

    offsets = nodes[1].dirs[0] / f"{OFFSETS}-0"
    topics, groups = nodes.create_filled("removed-while-stopped"), [nodes.create("commits-removed", nodes.brokers)]
    groups[0].write(1)
    until(f"{OFFSETS} has closed segments", has_rolled)
    for topic in topics + groups:
        topic.commit()
    nodes.stop(1)
    for topic in topics:
        free_disk(nodes, topic)
    remove_oldest(offsets, 1)
    return nodes.observe(topics + groups, nodes.starts() and leads_again(nodes))


def leads_again(nodes: Deployment) -> bool:
    """Returns the partitions to broker 1, so that clients meet its files."""
    def leads() -> bool:
        with nodes[1].connect() as client:
            client.send("ElectLeaders", 2, TopicPartitions=None)
        partitions = [one for found in nodes[1].topics().values() for one in found]
        return bool(partitions) and all(one.leader == 1 for one in partitions if one.replicas[0] == 1)
    return bool(until("broker 1 leads its partitions", leads, every_s=0.2))


def copy_of_an_idle_node(nodes: Deployment) -> dict[str, Outcome]:
    """The files after the metadata segment are copied a few NoOpRecords later."""
    def delay(copied: Path) -> None:
        if copied == nodes[1].metadata_log:
            nodes.await_no_ops()

    topics = nodes.create_filled("idle-copy", 2)
    nodes.restore(nodes.without_change(lambda: {1: nodes.copy_running(1, delay)}))
    return nodes.observe(topics, nodes.starts() and leads_again(nodes))


def copy_of_a_busy_node(nodes: Deployment) -> dict[str, Outcome]:
    """Records and commits arrive after their partitions are copied, and before the checkpoints are."""
    def write(copied: Path) -> None:
        if copied == nodes[1].metadata_log:
            nodes.await_no_ops()
        for topic in topics:
            if copied == topic.directory(nodes[1]):
                end = len(topic.written)
                topic.write(2, is_required=topic is topics[0] and len(nodes.brokers) > 1)
                topic.commit(is_required=False)
                for file in ("recovery-point-offset", "replication-offset"):
                    until(f"{file}-checkpoint is ahead of the copy", lambda: nodes.checkpointed(file, topic.name) > end)

    topics = nodes.create_filled("busy-copy", 2)
    nodes.restore(nodes.without_change(lambda: {1: nodes.copy_running(1, write)}))
    return nodes.observe(topics, nodes.starts() and leads_again(nodes))


def staggered_snapshots(nodes: Deployment) -> dict[str, Outcome]:
    """All nodes are restored, each from a later moment than the one before. A controller without a broker is the first."""
    def take() -> dict[int, Path]:
        copies = {}
        before.update({topic.name: len(topic.written) for topic in topics})
        for i in nodes.nodes:
            copies[i] = nodes.snapshot(i)
            for topic in topics:
                topic.write(1, is_required=False)
                topic.commit(is_required=False)
            nodes.await_no_ops()
        return copies

    topics = nodes.create_filled("snapshots", 2)
    before = {topic.name: len(topic.written) for topic in topics}
    at_first = before.copy()
    nodes.restore(nodes.without_change(take))
    outcomes = nodes.observe(topics, nodes.starts())
    for name in before:  # a run that had to repeat the snapshots has written more
        nodes.received[name] -= before[name] - at_first[name]
    return outcomes


def two_passes_of_rsync(nodes: Deployment) -> dict[str, Outcome]:
    """The first pass runs beside the node, and the second one after its stop. Segments that were merged in between remain in the copy."""
    def rsync() -> None:
        result = run("rsync", "-a", f"{nodes[1].dirs[0]}/", copy, ok=False)
        assert result.returncode in (0, 23, 24), result.stderr  # a file may shrink or vanish

    topics, copy = nodes.create_filled("rsync", min_cleanable_dirty_ratio=0.01, min_compaction_lag_ms=0), nodes.new_copy(1)
    rsync()
    for topic in topics:
        merged = segments(topic.directory(nodes[1]))[1:]
        topic.write(2)
        nodes.tool("configs", "--alter", "--topic", topic.name, "--add-config", "cleanup.policy=compact")
        until("compaction has merged the segments", lambda: not any(file.exists() for file in merged))
        topic.required = {*range(0, len(topic.written), SEGMENT_RECORDS), *sorted(topic.written)[-SEGMENT_RECORDS:]}
    nodes.stop(1)
    rsync()
    nodes.restore({1: copy})
    return nodes.observe(topics, nodes.starts() and leads_again(nodes))


def offsets_topic_deleted(nodes: Deployment) -> dict[str, Outcome]:
    """The commits are gone with it. The next request of a group creates it again."""
    topic = nodes.create_filled("offsets-deleted", 1)[0]
    with Reader(nodes, topic.name, "member-of-another-group", joins=True) as member:
        until("the member has joined", lambda: member.poll().is_at_end)
        nodes.tool("topics", "--delete", "--topic", OFFSETS)
        topic.min_commit = None
        (outcome,) = nodes.observe([topic]).values()
        goes_on = member.gets(topic.written[max(topic.written)], nodes.limit_s) and member.commits(len(topic.written), nodes.limit_s)
    return {topic.name: outcome._replace(group_works=outcome.group_works and goes_on and OFFSETS in nodes[1].topics())}


def full_disk(nodes: Deployment) -> dict[str, Outcome]:
    """Another program fills the disk of broker 1, and frees it later. Only Kafka, which exits, is started again."""
    during, after = nodes.create("disk-is-full", nodes.brokers), nodes.create_filled("disk-was-full", 1)
    during.write(1)
    during.commit()
    nodes[1].disk.fill(0)
    # The last page of a segment has space for small records.
    during.required |= set(during.send([bytes(100_000)], nodes.limit_s if len(nodes.brokers) > 1 else 1))
    outcomes = nodes.observe([during]) if len(nodes.brokers) > 1 else {}
    if nodes[1].kind == "kafka":
        nodes.kill(1)  # it may still be exiting
    else:
        assert nodes[1].alive(), nodes.output()
    nodes[1].disk.free()
    return outcomes | nodes.observe(after, nodes.starts())
