#!/usr/bin/env python3
"""`kraftig quorum recover`: a controller continues alone after a majority of the controllers is permanently lost.

    recover.py [--break lost-voters]

The first cluster has three dynamic voters and a broker that keeps running, the second one has three static voters. Two of the three voters are
killed and lose their directories, and the third one is recovered: its log must be complete, the broker must continue, and newly formatted
controllers must be able to join. Then the old directories are started again, which an operator must never do: the recovered controller must
ignore their messages. Commands that fail, and dry runs, must not change any file. Finally Kafka reads the log, and leads with the directory.

--break lost-voters removes the list of the lost voters before their directories are started again: then the check must fail.

Needs confluent-kafka, kcat, Java and Maven. Prints "ok NAME" or "FAILED NAME why" for each check, and the totals in the last line.
"""
import json
import re
import shutil
import socketserver
import threading
import time

from tests.harness.cluster import PATIENT, Cluster, Member
from tests.harness.topic_creations import admin, create
from tests.harness.assertions import eq, has
from tests.harness.node import Checks, Node, arguments
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, kafka_tool, run, output_when_ready
from tests.harness.waiting import LIMIT_S, unless_changed, until

a = arguments(__doc__, **{"break": {"choices": ["lost-voters"], "help": "make a check fail"}})
check = Checks()
LOST = "kraftig-lost-voters"
REFUSED = "the sender was given up in a recovery"


class Quorum(Cluster):
    """Three controllers and a broker. Another controller is added later."""

    def __init__(self, name, dynamic):
        # Ensures that no unexpected records are written to the log.
        quiet = {**PATIENT, "metadata_max_idle_interval_ms": 0}
        super().__init__(a.dir / name, controllers="kkkk", brokers="k", ids=(1, 2, 3, 4, 10), voters=(1, 2, 3), dynamic=dynamic, **quiet)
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
        self.shows(self.topics, exactly=True)

    def records(self):
        """Checks that a consumer gets the records of a producer."""
        self.listed()
        self.broker.kcat("-P", "-t", self.topics[-1], "-X", "acks=all", stdin="one\ntwo\n")
        eq(self.broker.kcat("-C", "-t", self.topics[-1], "-o", "beginning", "-e", "-q").stdout, "one\ntwo\n", "what was produced")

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
        """Checks that the command fails, and changes no file except for the lock of a killed node."""
        before, end = self.bytes(), time.monotonic() + LIMIT_S
        while True:
            said, why = self.recover(i, *args, ok=False)
            # On a busy machine, a controller may take long to respond to the check whether it is alive.
            if all(word in why for word in words) or time.monotonic() > end:
                break
        has(why, *words)
        self.unchanged({file: bytes for file, bytes in before.items() if not file.endswith("/.lock")}, lock=False)
        return said

    def bytes(self):
        """Returns the content of all files of the stopped nodes."""
        idle = [node.dirs[0] for node in self.controllers.values() if not node.alive() and node.dirs[0].exists()]
        return {str(file): file.read_bytes() for dir in idle for file in sorted(dir.rglob("*")) if file.is_file()}

    def unchanged(self, before, lock=True):
        after = {file: bytes for file, bytes in self.bytes().items() if lock or not file.endswith("/.lock")}
        eq(sorted(before.keys() ^ after.keys()), [], "created and deleted files")
        eq([file for file in before if before[file] != after[file]], [], "files that are not as they were")

    def format_anew(self, i):
        self.lose_disk(self[i])
        self.spawn(i)

    def dumped(self, i):
        """Dumps the log with both tools."""
        files = ",".join(map(str, self[i].segments()))
        ours, stock = (command("dump-log", "--cluster-metadata-decoder", "--files", files).stdout for command in (lambda *args: run(KRAFTIG, *args), kafka))
        eq(ours, stock, "what dump-log shows")
        return ours


def named(said):
    """Returns the voters of the last VotersRecord in the output of dump-log."""
    record = re.findall(r"KRaftVoters (\{.*\})", said)[-1]
    return re.findall(r'"voterId":(\d+),"voterDirectoryId":"([^"]+)","endpoints":\[\{"name":"CONTROLLER","host":"127.0.0.1","port":(\d+)\}\]', record)


dynamic = Quorum("dynamic", dynamic=True)


def a_node_runs():
    _, said = dynamic.recover(2, ok=False)
    has(said, "Failed to acquire lock", str(dynamic[2].dirs[0]))
    _, said = dynamic.recover(2, "--dry-run", ok=False)
    has(said, "Failed to acquire lock")


def others_answer():
    dynamic.kill(1)
    dynamic.create()
    dynamic.refuses(1, [], "The majority is not lost", f"node 2 ({dynamic.at(2)}), node 3 ({dynamic.at(3)}) answer,", "kraftig server start")
    leader = dynamic.until("3 with all of it", lambda d: d[3][2] >= d[2] and d[3][3] >= d[2])[0]
    # The leader is stopped last, so that it has all records that it acknowledged.
    last = leader
    first = 5 - leader
    dynamic.kill(first)
    dynamic.refuses(1, [], "The majority is not lost", f"node {last} ({dynamic.at(last)}) answers,")
    dynamic.refuses(first, ["--compare", dynamic[last].dirs[0]], "a node runs on this directory")
    dynamic.kill(last)


def another_holds_more():
    for more in ([dynamic[2].dirs[0]], [dynamic[2].file], [dynamic[2].metadata_log.parent, dynamic[3].dirs[0]]):
        dynamic.refuses(1, ["--compare", *more], "Another directory holds more", "Recover that one instead")
    foreign = Node("kraftig", a.dir / "foreign", 3)
    foreign.format()
    dynamic.refuses(1, ["--compare", foreign.dirs[0]], "of another cluster")
    dynamic.refuses(1, ["--compare", a.dir], "there is no meta.properties")
    dynamic.refuses(1, ["--compare", dynamic.broker.dirs[0]], "a node runs on this directory", "which does not vote")


def best():
    """Returns the node of 2 and 3 with the most up-to-date log."""
    r = run(KRAFTIG, "quorum", "recover", "--config", dynamic[2].file, "--compare", dynamic[3].dirs[0], "--dry-run", ok=False)
    return (2, 3) if r.returncode == 0 else (3, 2)


def dry_run():
    one, other = best()
    before = dynamic.bytes()
    said, _ = dynamic.recover(one, "--dry-run")
    has(said, f"Node {one}, directory.id {dynamic[one].directory}, cluster {dynamic.id}", "Its log ends at offset ", "the election epoch is ",
        f"{other}  directory.id {dynamic[other].directory}  {dynamic.at(other)}: refuses connections",
        "Known here to be committed: nothing", "Compared, with this one: 1 of 3 voters", "may be lost", "Nothing was changed.", "format a new directory", "Not heard from: node ",
        f"Asked too: {dynamic.at(4)}: refuses connections", "Stop all brokers", "remove __cluster_metadata-0", "out of controller.quorum.bootstrap.servers of every node")
    said, _ = dynamic.recover(one, "--dry-run", "--compare", dynamic[other].dirs[0])
    has(said, "Compared, with this one: 2 of 3 voters", "Nothing that was committed is lost, if these are the directories as they last ran", "Restart the brokers")
    found = json.loads(dynamic.recover(one, "--dry-run", "--json")[0])
    eq((found["nodeId"], found["recovered"], found["losesNothing"], found["comparedVoters"], found["voters"], found["committedOffset"]), (one, False, False, 1, 3, None), "the output of --json")
    eq(found["epoch"], found["electionEpoch"] + 1_000_001, "the epoch")
    dynamic.unchanged(before)
    return one


def unidentified_node(one):
    """The recovery must fail if a server responds but does not identify itself, as it may be a controller of this cluster."""
    with socketserver.TCPServer(("127.0.0.1", dynamic[4].controller_port), socketserver.BaseRequestHandler) as closes:
        threading.Thread(target=closes.serve_forever, daemon=True).start()
        dynamic.refuses(one, [], "Something answers that may be a controller of this cluster", f"{dynamic.at(4)} (", "controller.quorum.bootstrap.servers")
        closes.shutdown()


def interrupted(one):
    """Leaves the state of a crash between the file and the record; a repeated recovery continues from there."""
    node = dynamic[one]
    file = node.metadata_log.parent / LOST
    file.write_text("".join(f"{i} {dynamic[i].directory}\n" for i in (1, 2, 3) if i != one))
    status, said = node.refused()
    has(said, "the recovery of this controller was interrupted", "Run `kraftig quorum recover` again")
    eq(status, 1, "status")


def recovered(one):
    others = [i for i in (1, 2, 3) if i != one]
    old = {i: dynamic[i].directory for i in others}
    for i in others:
        shutil.copytree(dynamic[i].dirs[0], a.dir / f"old-{i}")
        shutil.rmtree(dynamic[i].dirs[0])
    said, _ = dynamic.recover(one)
    epoch = int(re.search(rf"Done: node {one} is the only voter from epoch (\d+) on", said)[1])
    has(said, "What to do next:", f"storage format --cluster-id {dynamic.id}", "add-controller", f"lost voters ({others[0]}, {others[1]})")
    eq(sorted((dynamic[one].metadata_log.parent / LOST).read_text().splitlines()), [f"{i} {old[i]}" for i in others], "those that were given up")
    again = dynamic.refuses(one, [], f"Node {one} is already the only voter")
    has(again, "was recovered before", "add-controller", f"lost voters ({others[0]}, {others[1]})")
    said = dynamic.dumped(one)
    eq(named(said), [(str(one), dynamic[one].directory, str(dynamic[one].controller_port))], "the voters")
    has(said, f"partitionLeaderEpoch: {epoch} ")
    shutil.copytree(dynamic[one].dirs[0], a.dir / "for-stock")
    return epoch


def it_leads(cluster, one, epoch):
    cluster[one].spawn()
    if not cluster.broker.alive():
        cluster.broker.start()
    # It is the only voter, so no other node can be elected.
    leader, now, *_ = cluster.until("a leader", lambda d: d[1] > epoch)
    eq((leader, now), (one, epoch + 1), "the leader, and its epoch")
    cluster.listed()
    cluster.create()
    cluster.records()
    cluster.broker.stop()
    cluster.broker.start()
    cluster.create()
    cluster.records()
    cluster.listed()


def old_directories_start(one, epoch):
    node = dynamic[one]
    others = [i for i in (1, 2, 3) if i != one]
    before = dynamic.until("a leader", lambda d: d[0] == one)
    if vars(a)["break"]:
        node.kill()
        (node.metadata_log.parent / LOST).unlink()
        node.spawn()
        before = dynamic.until("a leader", lambda d: d[0] == one)
    for i in others:
        shutil.copytree(a.dir / f"old-{i}", dynamic[i].dirs[0])
        dynamic[i].spawn()
    try:
        not_heard(node, before, epoch, {i: dynamic[i].directory for i in others})
    finally:
        for i in others:
            dynamic[i].kill()
            shutil.rmtree(dynamic[i].dirs[0])
    dynamic.create()
    dynamic.listed()


def not_heard(node, before, epoch, old):
    rows = lambda: output_when_ready(KRAFTIG, "metadata-quorum", "--bootstrap-controller", f"127.0.0.1:{node.controller_port}", "describe", "--replication")
    fetching = lambda: [id for id in old.values() if id in rows()]
    end = time.monotonic() + LIMIT_S
    # They are a majority of the old voters and elect a leader; the recovered node must not follow it.
    while REFUSED not in node.output() or not (second := [found for i in old if (found := dynamic[i].quorum())]):
        assert time.monotonic() < end, f"nothing is refused: {node.output()[-600:]}"
        eq(fetching(), [], "old directories that fetch")
        time.sleep(0.1)
    # The two histories have no epoch in common.
    assert second[0][1] < epoch, f"they lead epoch {second[0][1]}, and it was recovered in {epoch}"
    dynamic.create(3)
    eq(leads(node)[:2], before[:2], "the leader, and its epoch")
    eq(fetching(), [], "old directories that fetch")
    # Nor after a restart, when it connects to them again.
    node.kill()
    node.spawn()
    eq(leads(node)[:2], (node.node_id, before[1] + 1), "the leader, and its epoch, after a restart")


def leads(node):
    """Returns the quorum state that a node reports as soon as it is leader."""
    return until(f"node {node.node_id} leads", node.quorum)


def three_again(one, epoch):
    second, third = [i for i in (1, 2, 3) if i != one]
    dynamic.format_anew(second)
    dynamic.add(second)
    dynamic[third].configure(controller_quorum_auto_join_enable="true")
    dynamic.format_anew(third)
    dynamic.vote(1, 2, 3)
    dynamic.create()
    dynamic.kill(one)
    dynamic.until("one of the others leads", lambda d: d[0] in (second, third) and d[1] > epoch)
    dynamic.create()
    dynamic.listed()
    not_heard_of(one, second)
    dynamic[one].spawn()
    dynamic.vote(1, 2, 3)


def not_heard_of(one, second):
    """Starts a directory that was offline while all other voters were replaced: the voters that it knows no longer exist, but there is a quorum."""
    off = Node("kraftig", a.dir / "off", second)
    off.properties = {**dynamic[second].properties, "log.dirs": a.dir / f"old-{second}"}
    off.configure()
    for args, words in (([], ("A quorum of this cluster lives", " leads of nodes ")), (["--compare", a.dir / "for-stock"], ("recovered itself", f"node {one} is its only voter"))):
        def refused(_, args=args, words=words):
            r = run(KRAFTIG, "quorum", "recover", "--config", off.file, *args, ok=False)
            eq(r.returncode, 1, "status")
            has(r.stderr, *words)
        unless_changed(lambda: dynamic.until("a leader", lambda d: True)[:2], refused)


def stock_leads(one, epoch):
    node = dynamic[one]
    (port,) = free_ports(1)
    stock = Member("kafka", a.dir / "kafka", one, ports=(port, port))
    stock.properties = {**node.properties, "log.dirs": a.dir / "for-stock", "listeners": f"CONTROLLER://127.0.0.1:{port}", "controller.quorum.bootstrap.servers": f"127.0.0.1:{port}"}
    stock.configure()
    stock.spawn()
    found = leads(stock)
    eq((found[0], found[1] > epoch, sorted(found[3])), (one, True, [one]), "the leader, whether the epoch is later, and the voters")
    stock.stop()


def damaged(one):
    """A node with a damaged list of ignored voters must not start."""
    node = dynamic[one]
    node.stop()
    file = node.metadata_log.parent / LOST
    whole = file.read_bytes()
    file.write_bytes(whole[:-3])
    status, said = node.refused()
    has(said, LOST, "Restore the file from a copy")
    eq(status, 1, "status")
    file.write_bytes(whole)
    node.spawn()
    dynamic.vote(1, 2, 3)


static = Quorum("static", dynamic=False)


def static_quorum():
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
    own, kept = static[1].metadata_log.parent, a.dir / "kept"
    own.rename(kept)
    shutil.copytree(static.broker.metadata_log.parent, own)
    as_said = json.loads(static.recover(1, "--dry-run", "--json", "--compare", static.broker.dirs[0])[0])
    eq((as_said["refused"], as_said["logEndOffset"]), (None, as_said["compared"][0]["logEndOffset"]), "what is recovered from a broker's log")
    shutil.rmtree(own)
    kept.rename(own)
    # A newly formatted directory does not have the data of a voter.
    formatted = static[2]
    formatted.storage("format", "-t", static.id, "-c", formatted.file)
    formatted.metadata_log.parent.mkdir()
    said, _ = static.recover(1, "--dry-run", "--compare", formatted.dirs[0])
    has(said, "Compared, with this one: 1 of 3 voters", "it does not count", "may be lost")
    shutil.rmtree(formatted.dirs[0])
    said, _ = static.recover(1, "--dry-run")
    has(said, "controller.quorum.bootstrap.servers=", "in place of controller.quorum.voters", "new node.id")
    said, _ = static.recover(1)
    epoch = int(re.search(r"Done: node 1 is the only voter from epoch (\d+) on", said)[1])
    said = static.dumped(1)
    eq(named(said), [("1", static[1].directory, str(static[1].controller_port))], "the voters")
    has(said, 'KRaftVersion {"version":0,"kRaftVersion":1}')
    eq((static[1].metadata_log.parent / LOST).read_text(), "2 AAAAAAAAAAAAAAAAAAAAAA\n3 AAAAAAAAAAAAAAAAAAAAAA\n", "those that were given up")
    # With a new id, as messages of 2 and 3 are ignored.
    static.dynamic = True
    for node in (static[1], static[4], static.broker):
        node.configure(**static.quorum_properties(node))
    # Until it starts, the broker has the lost records.
    has(kafka_tool("dump-log", "--cluster-metadata-decoder", "--files", static.broker.metadata_log).stdout, *(f'"name":"{name}"' for name in lost))
    it_leads(static, 1, epoch)
    static.format_anew(4)
    static.add(4)
    static.vote(1, 4)
    static.create()
    static.listed()


if check("dynamic: start", dynamic.begin):
    check("a node that runs is not recovered", a_node_runs)
    check("a majority that answers is not lost", others_answer)
    check("the directory that holds most is the one to recover", another_holds_more)
    one = check("a dry run prints everything and changes nothing", dry_run)
    check("a node that does not identify itself may be a controller", unidentified_node, one)
    check("it does not start after an interrupted recovery", interrupted, one)
    epoch = check("recovered, once", recovered, one)
    check("it leads, and the broker continues", it_leads, dynamic, one, epoch)
    check("messages of old directories are ignored", old_directories_start, one, epoch)
    if vars(a)["break"]:
        check.finish()
    check("three voters again", three_again, one, epoch)
    check("it does not start with a damaged list of lost voters", damaged, one)
    check("stock Kafka leads on what was recovered", stock_leads, one, epoch)
check("static voters", static_quorum)
check.finish()
