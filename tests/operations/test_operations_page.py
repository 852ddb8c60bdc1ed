"""Runs the commands of docs/operations.md and docs/reference/backups.md on the three nodes of docs/start.md. The cluster must stay quiet."""

import re
import shutil
from collections import Counter
from contextlib import contextmanager

import pytest

from tests.harness import namespaces
from tests.harness.assertions import eq
from tests.harness.node_client import Client
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import LIMIT_S, until
from tests.harness.write_load import WriteLoad, read_numbers
from tests.operations.monitoring.quiet import GroupLoad, Observer
from tests.operations.page_shell import Block, Shell, sections

BOOTSTRAP = "localhost:9292,localhost:9294,localhost:9296"
METRICS = [f"localhost:940{i}" for i in (1, 2, 3)]


def placement():
    """Returns the topic, partition and broker of each replica."""
    with Client(9292, "localhost", LIMIT_S) as client:
        topics = client.metadata(every=True)[1]
    return {(topic, partition.id, broker) for _, topic, _, partitions in topics for partition in partitions for broker in partition.replicas}


def await_replicas(*counts):
    """Waits until the brokers have these numbers of replicas, in any order, and returns the placement."""
    def balanced():
        found = placement()
        return sorted(Counter(broker for *_, broker in found).values()) == sorted(counts) and found
    return until(f"the brokers have {counts} replicas", balanced)


def create(topic, partitions, *settings):
    run(KRAFTIG, "topics", "-b", BOOTSTRAP, "--create", "--topic", topic, "--partitions", partitions, *(f"--config={it}" for it in settings))


def create_tiered(topic):
    create(topic, 1, "remote.storage.enable=true", "segment.bytes=1048576", "local.retention.bytes=1")


def archive(data, topic, numbers):
    """Writes to a tiered topic, whose segments have 20 records. Waits until the complete ones are only in the store."""
    run("kcat", "-m", LIMIT_S, "-b", BOOTSTRAP, "-P", "-t", topic, "-X", "batch.num.messages=1", "-X", "enable.idempotence=true",
        stdin="".join(f"{number:<50000}\n" for number in numbers))
    active = numbers[-1] // 20 * 20
    until("only the active segments are on the disks", lambda: [int(file.stem) for file in data.glob(f"node-[123]/{topic}-0/*.log")] == 3 * [active])


def await_archive(topic, numbers):
    until(f"the tiered topic has the records of {numbers}", lambda: read_numbers(BOOTSTRAP, topic) == set(numbers), every_s=0.5)


def status():
    return run(KRAFTIG, "status", "-b", BOOTSTRAP, "--json", "--timeout-ms", 20_000, ok=False)


@pytest.mark.slow
@pytest.mark.skipif(not namespaces.are_permitted(), reason="needs namespaces")
def test_the_commands_of_the_page(tmp_path):
    shell, remaining = Shell(tmp_path), sections("docs/operations.md") | sections("docs/reference/backups.md")
    work, data = shell.tmp / "clone" / "cluster", shell.tmp / "kraftig-replicated"
    observer = Observer(tmp_path / "prometheus", METRICS, lambda: work.glob("*.log"))

    def take(title):
        eq(title, next(iter(remaining)), "the next section")
        return remaining.pop(title)

    def quietly(blocks, *loads):
        shell.follow(*blocks)
        observer.assert_quiet(blocks[0].commands, *loads)

    def follow(title, *loads):
        quietly(take(title), *loads)

    @contextmanager
    def clients(topic):
        create(topic, 3)
        writes = WriteLoad(BOOTSTRAP, topic, 3)
        reads = GroupLoad(writes)
        yield writes, reads
        reads.stop()
        writes.verify()

    shell.follow(*sections("docs/start.md")["Three nodes"])
    follow("An example cluster")
    create("orders", 11)
    load = WriteLoad(BOOTSTRAP, "orders", 11)
    group = GroupLoad(load)
    observer.assert_quiet("the first clients", load, group)
    follow("Restart the nodes", load, group)
    before = await_replicas(66, 66, 66)  # with the 5 partitions of the pages, and the 50 of __consumer_offsets

    observer.prometheus.set_targets([*METRICS, "localhost:9404"])
    quietly([Block(it.commands) for it in take("Add a broker")], load, group)  # the page shows the plan for one topic
    grown = await_replicas(49, 49, 50, 50)
    eq(len(grown - before), 49, "moves to four brokers")
    shell.follow(*take("Remove a broker"))
    observer.prometheus.set_targets(METRICS)
    observer.assert_quiet("Remove a broker", load, group)
    eq(len(await_replicas(66, 66, 66) - grown), 49, "moves to three brokers")
    follow("Change the replication factor", load, group)
    await_replicas(67, 67, 67)
    for title in ("Replace a disk", "Move a replica to another disk", "Cordon and remove a disk"):
        follow(title, load, group)
    group.stop()
    load.verify()

    with clients("paused") as loads:
        follow("Back up", *loads)
    run("kcat", "-m", LIMIT_S, "-b", BOOTSTRAP, "-P", "-t", "orders", stdin="-1\n")
    until("the later record can be read", lambda: -1 in read_numbers(BOOTSTRAP, "orders"))
    follow("Restore")
    until("the topic has exactly the records of the backup", lambda: read_numbers(BOOTSTRAP, "orders") == load.acknowledged, every_s=0.5)

    add_store, back_up, restore = take("Back up tiered topics")
    with clients("beside-store") as loads:
        quietly([add_store], *loads)
        create_tiered("tiered")
        archive(data, "tiered", range(45))
        objects = set(data.glob("store/tiered-*/0/*"))
        assert objects
        quietly([back_up], *loads)
    archive(data, "tiered", range(45, 65))
    quietly([restore])
    await_archive("tiered", range(45))
    eq(set(data.glob("store/tiered-*/0/*")), objects, "the objects after the restore")
    archive(data, "tiered", range(45, 65))

    # "Missing objects" needs an `archive` whose first segment has 20 records.
    run(KRAFTIG, "topics", "-b", BOOTSTRAP, "--delete", "--topic", "archive")
    until("the replicas of the topic are gone", lambda: not list(data.glob("node-[123]/archive-0")))
    create_tiered("archive")
    archive(data, "archive", range(65))

    convert, add, remove = take("Add or remove a controller")
    with clients("beside-controllers") as loads:
        quietly([convert], *loads)
        observer.prometheus.set_targets([*METRICS, "localhost:9405"])
        quietly([add], *loads)
        observer.prometheus.set_targets(METRICS)
        quietly([remove], *loads)
    eq(re.findall(r"Node (\d) can stop", shell.log.read_text()), list("1234211123123"), "the nodes that were stopped")

    with clients("busy") as (busy, group):
        before_backup = set(busy.acknowledged)
        follow("Back up without a stop", busy, group)
    # All replicas start as after a crash, and do lack acknowledged records.
    observer.permit("KraftigUncleanElection", "Elected leaders that were not in sync", "after an unclean election. Acknowledged records")
    restore_snapshots = take("Restore a backup without a stop")
    quietly(restore_snapshots)

    # The same after an accident: the store loses the topic, and its copy lacks the first segment.
    for directory in data.glob("store/archive-*"):
        shutil.rmtree(directory)
    for file in work.glob(f"store-copy/archive-*/0/{0:020}-*"):
        file.unlink()
    shell.follow(*restore_snapshots)
    until("the topic has the records from before the backup", lambda: before_backup <= read_numbers(BOOTSTRAP, "busy") < busy.acknowledged, every_s=0.5)
    until("the idle topic has all its records", lambda: read_numbers(BOOTSTRAP, "orders") == load.acknowledged, every_s=0.5)

    until("status names the offsets that are gone", lambda: re.search("remote-objects-missing[^}]*archive-0[^}]*0-19", status().stdout), every_s=0.5)
    shell.follow(*take("Missing objects"))
    await_archive("archive", range(20, 65))
    await_archive("tiered", range(65))
    until("the cluster is healthy", lambda: status().returncode == 0, every_s=0.5)
    eq(list(remaining), [], "sections whose commands were not run")
