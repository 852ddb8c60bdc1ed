"""`kraftig quorum recover`: a controller continues alone after a majority of the controllers is permanently lost.

The first cluster has three dynamic voters and a broker that keeps running, the second one has three static voters. Two of the three voters are
killed and lose their directories, and the third one is recovered: its log must be complete, the broker must continue, and newly formatted
controllers must be able to join. Then the old directories are started again, which an operator must never do: the recovered controller must
ignore their messages. Commands that fail, and dry runs, must not change any file. Finally Kafka reads the log, and leads with the directory.
"""

import json
import re
import shutil
import socketserver
import threading
import time

import pytest

from tests.harness.assertions import eq, has
from tests.harness.cluster import LONG_REQUEST_TIMEOUT, Cluster, Member
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, output_when_ready, run
from tests.harness.topic_creations import admin, create
from tests.harness.waiting import LIMIT_S, unless_changed, until
from tests.quorum.tools import DYNAMIC_VERSION, as_voter, dump, voter_sets

pytestmark = pytest.mark.kafka
LOST = "kraftig-lost-voters"
REFUSED = "the sender was given up in a recovery"


class Quorum(Cluster):
    """Three controllers and a broker. Another controller is added later."""

    def __init__(self, base, dynamic):
        # Ensures that no unexpected records are written to the log.
        quiet = {**LONG_REQUEST_TIMEOUT, "metadata_max_idle_interval_ms": 0}
        super().__init__(base, controllers="kkkk", brokers="k", ids=(1, 2, 3, 4, 10), voters=(1, 2, 3), dynamic=dynamic, **quiet)
        self.broker, self.topics = self[10], []

    def begin(self):
        self.start(1, 2, 3, 10)
        self.client = admin(self.broker)
        self.create(5)
        self.records()
        self.caught_up()

    def create(self, n=1):
        for _ in range(n):
            name = f"t-{len(self.topics)}"
            create(self.client, name)
            self.topics.append(name)

    def listed(self):
        """Checks that the topics are exactly the acknowledged ones."""
        self.await_topics(self.topics, exactly=True)

    def records(self):
        """Checks that a consumer gets the records of a producer."""
        self.listed()
        self.broker.kcat("-P", "-t", self.topics[-1], "-X", "acks=all", stdin="one\ntwo\n")
        eq(self.broker.kcat("-C", "-t", self.topics[-1], "-o", "beginning", "-e", "-q").stdout, "one\ntwo\n", "the records")

    def vote(self, *ids):
        """Waits until these controllers are the voters, and have the same log."""
        self.voters = {i: self[i] for i in ids}
        self.caught_up()

    def recover(self, i, *args, ok=True):
        """Runs `quorum recover`. Returns (standard output, standard error)."""
        r = run(KRAFTIG, "quorum", "recover", "--config", self[i].file, *args, ok=False)
        eq((r.returncode, bool(r.stderr)), (0, False) if ok else (1, True), f"status, and whether there is an error ({r.stdout[-300:]} {r.stderr})")
        return r.stdout, r.stderr

    def refuses(self, i, args, *words):
        """Checks that the command fails, and changes no file except for the lock of a killed node. Returns its standard output."""
        before, end = self.files(), time.monotonic() + LIMIT_S
        while True:
            output, error = self.recover(i, *args, ok=False)
            # On a busy machine, a controller may take long to respond to the check whether it is alive.
            if all(word in error for word in words) or time.monotonic() > end:
                break
        has(error, *words)
        assert [file for file in self.changed_since(before) if file.name != ".lock"] == []
        return output

    def files(self):
        """Returns the content of all files of the stopped nodes."""
        return {file: file.read_bytes() for node in self.controllers.values() if not node.alive() for file in node.dirs[0].rglob("*") if file.is_file()}

    def changed_since(self, before):
        """Returns the files that were created, changed or deleted."""
        return {file for file, _ in before.items() ^ self.files().items()}

    def start_with_new_disk(self, i):
        self.lose_disk(self[i])
        self.spawn(i)

    def is_only_voter(self, i):
        """Checks the last VotersRecord of a node's log, which both tools must dump alike. Returns the dump."""
        output = dump(*self[i].segments())
        eq(dump(*self[i].segments(), tool=KRAFTIG), output, "our tool's dump")
        assert voter_sets(output)[-1] == [as_voter(self[i])]
        return output


def others(one):
    return [i for i in (1, 2, 3) if i != one]


def a_node_runs(quorum):
    has(quorum.recover(2, ok=False)[1], "Failed to acquire lock", str(quorum[2].dirs[0]))
    has(quorum.recover(2, "--dry-run", ok=False)[1], "Failed to acquire lock")


def others_respond(quorum):
    quorum.kill(1)
    quorum.create()
    quorum.refuses(1, [], "The majority is not lost", f"node 2 ({quorum.at(2)}), node 3 ({quorum.at(3)}) answer,", "kraftig server start")
    last = quorum.until("2 and 3 caught up", lambda found: min(found.ends[2], found.ends[3]) >= found.high_watermark).leader
    # The leader is stopped last, so that it has all records that it acknowledged.
    first = 5 - last
    quorum.kill(first)
    quorum.refuses(1, [], "The majority is not lost", f"node {last} ({quorum.at(last)}) answers,")
    quorum.refuses(first, ["--compare", quorum[last].dirs[0]], "a node runs on this directory")
    quorum.kill(last)


def another_holds_more(quorum):
    for more in ([quorum[2].dirs[0]], [quorum[2].file], [quorum[2].metadata_log.parent, quorum[3].dirs[0]]):
        quorum.refuses(1, ["--compare", *more], "Another directory holds more", "Recover that one instead")
    foreign = Node("kraftig", quorum.base / "foreign", 3)
    foreign.format()
    quorum.refuses(1, ["--compare", foreign.dirs[0]], "of another cluster")
    quorum.refuses(1, ["--compare", quorum.base], "there is no meta.properties")
    quorum.refuses(1, ["--compare", quorum.broker.dirs[0]], "a node runs on this directory", "which does not vote")


def best(quorum):
    """Returns the node of 2 and 3 with the most up-to-date log."""
    r = run(KRAFTIG, "quorum", "recover", "--config", quorum[2].file, "--compare", quorum[3].dirs[0], "--dry-run", ok=False)
    return (2, 3) if r.returncode == 0 else (3, 2)


def dry_run(quorum):
    one, other = best(quorum)
    before = quorum.files()
    output, _ = quorum.recover(one, "--dry-run")
    has(output, f"Node {one}, directory.id {quorum[one].directory}, cluster {quorum.id}", "Its log ends at offset ", "the election epoch is ",
        f"{other}  directory.id {quorum[other].directory}  {quorum.at(other)}: refuses connections",
        "Known here to be committed: nothing", "Compared, with this one: 1 of 3 voters", "may be lost", "Nothing was changed.", "format a new directory",
        "Not heard from: node ", f"Asked too: {quorum.at(4)}: refuses connections", "Stop all brokers", "remove __cluster_metadata-0",
        "out of controller.quorum.bootstrap.servers of every node")
    output, _ = quorum.recover(one, "--dry-run", "--compare", quorum[other].dirs[0])
    has(output, "Compared, with this one: 2 of 3 voters", "Nothing that was committed is lost, if these are the directories as they last ran", "Restart the brokers")
    found = json.loads(quorum.recover(one, "--dry-run", "--json")[0])
    assert found.items() >= {"nodeId": one, "recovered": False, "losesNothing": False, "comparedVoters": 1, "voters": 3, "committedOffset": None}.items()
    eq(found["epoch"], found["electionEpoch"] + 1_000_001, "the epoch")
    assert not quorum.changed_since(before)
    return one


def unidentified_node(quorum, one):
    """The recovery must fail if a server responds but does not identify itself, as it may be a controller of this cluster."""
    with socketserver.TCPServer(("127.0.0.1", quorum[4].controller_port), socketserver.BaseRequestHandler) as closes:
        threading.Thread(target=closes.serve_forever, daemon=True).start()
        quorum.refuses(one, [], "Something answers that may be a controller of this cluster", f"{quorum.at(4)} (", "controller.quorum.bootstrap.servers")
        closes.shutdown()


def interrupted(quorum, one):
    """Leaves the state of a crash between the file and the record; a repeated recovery continues from there."""
    node = quorum[one]
    file = node.metadata_log.parent / LOST
    file.write_text("".join(f"{i} {quorum[i].directory}\n" for i in others(one)))
    status, output = node.refused()
    has(output, "the recovery of this controller was interrupted", "Run `kraftig quorum recover` again")
    eq(status, 1, "status")


def recovered(quorum, one):
    old = {i: quorum[i].directory for i in others(one)}
    for i in old:
        shutil.copytree(quorum[i].dirs[0], quorum.base / f"old-{i}")
        shutil.rmtree(quorum[i].dirs[0])
    lost_voters = "lost voters ({}, {})".format(*old)
    output, _ = quorum.recover(one)
    epoch = int(re.search(rf"Done: node {one} is the only voter from epoch (\d+) on", output)[1])
    has(output, "What to do next:", f"storage format --cluster-id {quorum.id}", "add-controller", lost_voters)
    eq(sorted((quorum[one].metadata_log.parent / LOST).read_text().splitlines()), [f"{i} {old[i]}" for i in old], "the lost voters")
    again = quorum.refuses(one, [], f"Node {one} is already the only voter")
    has(again, "was recovered before", "add-controller", lost_voters)
    has(quorum.is_only_voter(one), f"partitionLeaderEpoch: {epoch} ")
    shutil.copytree(quorum[one].dirs[0], quorum.base / "recovered")
    return epoch


def it_leads(quorum, one, epoch):
    quorum[one].spawn()
    if not quorum.broker.alive():
        quorum.broker.start()
    # It is the only voter, so no other node can be elected.
    leader, now, *_ = quorum.until("a leader", lambda found: found.epoch > epoch)
    eq((leader, now), (one, epoch + 1), "the leader, and its epoch")
    quorum.listed()
    quorum.create()
    quorum.records()
    quorum.broker.stop()
    quorum.broker.start()
    quorum.create()
    quorum.records()
    quorum.listed()


def old_directories_start(quorum, one, epoch):
    node, before = quorum[one], quorum.until("a leader", lambda found: found.leader == one)
    for i in others(one):
        shutil.copytree(quorum.base / f"old-{i}", quorum[i].dirs[0])
        quorum[i].spawn()
    try:
        are_ignored(quorum, node, before, epoch, {i: quorum[i].directory for i in others(one)})
    finally:
        for i in others(one):
            quorum[i].kill()
            shutil.rmtree(quorum[i].dirs[0])
    quorum.create()
    quorum.listed()


def are_ignored(quorum, node, before, epoch, old):
    rows = lambda: output_when_ready(KRAFTIG, "metadata-quorum", "--bootstrap-controller", node.controller, "describe", "--replication")
    fetching = lambda: [id for id in old.values() if id in rows()]
    end = time.monotonic() + LIMIT_S
    # They are a majority of the old voters and elect a leader; the recovered node must not follow it.
    while REFUSED not in node.output() or not (second := [found for i in old if (found := quorum[i].quorum())]):
        assert time.monotonic() < end, f"nothing is refused: {node.output()[-600:]}"
        eq(fetching(), [], "old directories that fetch")
        time.sleep(0.1)
    # The two histories have no epoch in common.
    assert second[0].epoch < epoch
    quorum.create(3)
    eq(leads(node)[:2], before[:2], "the leader, and its epoch")
    eq(fetching(), [], "old directories that fetch")
    # Nor after a restart, when it connects to them again.
    node.kill()
    node.spawn()
    eq(leads(node)[:2], (node.node_id, before.epoch + 1), "the leader, and its epoch, after a restart")


def leads(node):
    """Returns the quorum state that a node reports as soon as it is leader."""
    return until(f"node {node.node_id} leads", node.quorum)


def three_again(quorum, one, epoch):
    second, third = others(one)
    quorum.start_with_new_disk(second)
    quorum.add(second)
    quorum[third].configure(controller_quorum_auto_join_enable="true")
    quorum.start_with_new_disk(third)
    quorum.vote(1, 2, 3)
    quorum.create()
    quorum.kill(one)
    quorum.until("one of the others leads", lambda found: found.leader in (second, third) and found.epoch > epoch)
    quorum.create()
    quorum.listed()
    offline_directory_is_not_recovered(quorum, one, second)
    quorum[one].spawn()
    quorum.vote(1, 2, 3)


def offline_directory_is_not_recovered(quorum, one, second):
    """Starts a directory that was offline while all other voters were replaced: the voters in its log no longer exist, but there is a quorum."""
    off = Node("kraftig", quorum.base / "off", second)
    off.properties = {**quorum[second].properties, "log.dirs": quorum.base / f"old-{second}"}
    off.configure()
    for args, words in (([], ("A quorum of this cluster is running", " leads of nodes ")),
                        (["--compare", quorum.base / "recovered"], ("recovered itself", f"node {one} is its only voter"))):
        def refused(_, args=args, words=words):
            r = run(KRAFTIG, "quorum", "recover", "--config", off.file, *args, ok=False)
            eq(r.returncode, 1, "status")
            has(r.stderr, *words)
        unless_changed(quorum.leader, refused)


def kafka_leads(quorum, one, epoch):
    kafka = Member("kafka", quorum.base / "kafka", one)
    kafka.properties = dict(quorum[one].properties)
    kafka.configure(log_dirs=quorum.base / "recovered", listeners=f"CONTROLLER://{kafka.controller}", controller_quorum_bootstrap_servers=kafka.controller)
    found = leads(kafka.spawn())
    assert found.leader == one and found.epoch > epoch and list(found.ends) == [one]
    kafka.stop()


def damaged(quorum, one):
    """A node with a damaged list of ignored voters must not start."""
    node = quorum[one]
    node.stop()
    file = node.metadata_log.parent / LOST
    whole = file.read_bytes()
    file.write_bytes(whole[:-3])
    status, output = node.refused()
    has(output, LOST, "Restore the file from a copy")
    eq(status, 1, "status")
    file.write_bytes(whole)
    node.spawn()
    quorum.vote(1, 2, 3)


def lose_majority_and_recover(quorum, step):
    """Returns the recovered node's id, and the epoch of the recovery."""
    quorum.begin()
    step("a node that runs is not recovered", a_node_runs, quorum)
    step("a majority that responds is not lost", others_respond, quorum)
    step("the directory that holds most is the one to recover", another_holds_more, quorum)
    one = step("a dry run prints everything and changes nothing", dry_run, quorum)
    step("a node that does not identify itself may be a controller", unidentified_node, quorum, one)
    step("it does not start after an interrupted recovery", interrupted, quorum, one)
    epoch = step("recovered, once", recovered, quorum, one)
    step("it leads, and the broker continues", it_leads, quorum, one, epoch)
    return one, epoch


def test_dynamic_voters(tmp_path, step):
    quorum = Quorum(tmp_path, dynamic=True)
    one, epoch = lose_majority_and_recover(quorum, step)
    step("messages of old directories are ignored", old_directories_start, quorum, one, epoch)
    step("three voters again", three_again, quorum, one, epoch)
    step("it does not start with a damaged list of lost voters", damaged, quorum, one)
    step("Kafka leads on the recovered directory", kafka_leads, quorum, one, epoch)


@pytest.mark.slow
def test_detects_accepted_messages_of_lost_voters(tmp_path, step):
    quorum = Quorum(tmp_path, dynamic=True)
    one, epoch = lose_majority_and_recover(quorum, step)
    quorum.kill(one)
    (quorum[one].metadata_log.parent / LOST).unlink()
    quorum.spawn(one)
    with pytest.raises(AssertionError):
        old_directories_start(quorum, one, epoch)


def test_static_voters(tmp_path):
    static = Quorum(tmp_path, dynamic=False)
    static.begin()
    # Of the remaining directories, its log is the least up to date.
    static.kill(1)
    static.create(2)
    # The controllers have acknowledged them; the broker must have fetched them, too.
    static.listed()
    static.broker.stop()
    static.kill(2, 3)
    for i in (2, 3):
        shutil.rmtree(static[i].dirs[0])
    lost = [static.topics.pop() for _ in range(2)]
    static.refuses(1, ["--compare", static.broker.dirs[0]], "Another directory holds more", "(node 10)", "If it is a broker's, put a copy of it in place of")
    own, kept = static[1].metadata_log.parent, tmp_path / "kept"
    own.rename(kept)
    shutil.copytree(static.broker.metadata_log.parent, own)
    report = json.loads(static.recover(1, "--dry-run", "--json", "--compare", static.broker.dirs[0])[0])
    eq((report["refused"], report["logEndOffset"]), (None, report["compared"][0]["logEndOffset"]), "what is recovered from a broker's log")
    shutil.rmtree(own)
    kept.rename(own)
    # A newly formatted directory does not have the data of a voter.
    formatted = static[2]
    formatted.storage("format", "-t", static.id, "-c", formatted.file)
    formatted.metadata_log.parent.mkdir()
    output, _ = static.recover(1, "--dry-run", "--compare", formatted.dirs[0])
    has(output, "Compared, with this one: 1 of 3 voters", "it does not count", "may be lost")
    shutil.rmtree(formatted.dirs[0])
    output, _ = static.recover(1, "--dry-run")
    has(output, "controller.quorum.bootstrap.servers=", "in place of controller.quorum.voters", "new node.id")
    output, _ = static.recover(1)
    epoch = int(re.search(r"Done: node 1 is the only voter from epoch (\d+) on", output)[1])
    has(static.is_only_voter(1), DYNAMIC_VERSION)
    eq((static[1].metadata_log.parent / LOST).read_text(), "2 AAAAAAAAAAAAAAAAAAAAAA\n3 AAAAAAAAAAAAAAAAAAAAAA\n", "the lost voters")
    # With a new id, as messages of 2 and 3 are ignored.
    static.dynamic = True
    for node in (static[1], static[4], static.broker):
        node.configure(**static.quorum_properties(node))
    # Until it starts, the broker has the lost records.
    has(dump(static.broker.metadata_log), *(f'"name":"{name}"' for name in lost))
    it_leads(static, 1, epoch)
    static.start_with_new_disk(4)
    static.add(4)
    static.vote(1, 4)
    static.create()
    static.listed()
