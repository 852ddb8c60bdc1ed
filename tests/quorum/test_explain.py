#!/usr/bin/env python3
"""The output of `kraftig quorum explain` with controllers that are running, stopped, paused, of another cluster, or have a full disk.

    explain.py

Uses three kraftig controllers, then three of Kafka, with static voters. The output is compared literally; if a quorum needs time to reach the expected
state, the command is repeated until the sentence matches. Small disks are tmpfs, so the script must run as root. Needs Java
and Maven for stock. Prints "ok NAME" or "FAILED NAME why" for each check, and the totals in the last line.
"""
import json
import re
import time

from tests.harness.cluster import Cluster, new_id
from tests.harness.assertions import eq, has
from tests.harness.node import Checks, arguments
from tests.harness.programs import KAFKA, KRAFTIG, run, output_when_ready
from tests.harness.waiting import LIMIT_S, unless_changed, until

a = arguments(__doc__)
check = Checks()


def ask(quorum, *args, at=()):
    """Returns (status, output)."""
    r = run(KRAFTIG, "quorum", "explain", "--bootstrap-controller", quorum.at(*at), *args, ok=False)
    eq(r.stderr, "", "standard error")
    return r.returncode, r.stdout


def says(quorum, pattern, at=(), others=()):
    """Repeats the command until its sentence matches; until then it must be one of the `others`, if there are any. Returns the match."""
    def sentence():
        status, text = ask(quorum, at=at)
        said = text.splitlines()[-1]
        if found := re.fullmatch(pattern, said):
            eq(status, 0 if said.startswith("Node ") else 1, f"status of {said!r}")
            print(f"   {said}", flush=True)
        elif others and not any(re.fullmatch(other, said) for other in others):
            raise AssertionError(f"it says {said!r}")
        return found
    return until(f"it says {pattern!r}", sentence)


def leads(quorum):
    found = says(quorum, ALL)
    return int(found[1]), int(found[2])


ALL = r"Node (\d) leads epoch (\d+), and all 3 voters are with it\."
ELECTION = [
    r"No leader: node \d, which led epoch \d+, (refuses connections|does not answer|no longer leads); .* are a majority and elect another\.",
    r"No leader: no majority of pre-votes yet for an election after epoch \d+; requested by \d(, \d)?\.",
    r"No leader: an election is under way in epoch \d+; candidates: \d(, \d)?\.",
    r"No leader: \d, \d(, \d)? are a majority without a leader in epoch \d+, so an election is due\.",
    r"No leader: the votes of epoch \d+ are split \(.*\), so another election follows\.",
    r"No leader: node \d leads epoch \d+, but \d is already in epoch .*",
    r"No majority: only 1 of 3 voters are with node .*",
    r"Node \d leads epoch \d+; .*",
    # On a busy machine.
    r"No leader: \d of 3 voters cannot be reached \(.*\b\d (does|do) not answer.*\), so there is no majority\.",
]


def refuses(*ids):
    return f"{ids[0]} refuses connections" if len(ids) == 1 else f"nodes {min(ids)} and {max(ids)} refuse connections"


def status(tool):
    return output_when_ready(tool, "metadata-quorum", "--bootstrap-controller", ours.at(1), "describe", "--status")


def led():
    """Returns the leader, once the other voters have received its high watermark."""
    def found():
        leader = leads(ours)
        return all(one.get("highWatermark") is not None for one in json.loads(ask(ours, "--json")[1])["controllers"]) and leader
    return until("all know the high watermark", found)


def all_up():
    ours.spawn()
    unless_changed(led, all_say)


def all_say(leader):
    lead, epoch = leader
    for at in ((1,), (2,), (3,), (1, 2, 3)):  # each of them returns all voters
        found = says(ours, ALL, at)
        eq((int(found[1]), int(found[2])), leader, f"the leader and its epoch, asked at {at}")
    has(status(KRAFTIG), f"LeaderId:               {lead}\n", f"LeaderEpoch:            {epoch}\n")
    ended, text = ask(ours, "--json")
    said = json.loads(text)
    eq((ended, said["leaderId"], said["leaderEpoch"]), (0, lead, epoch), "the leader in JSON")
    for one in said["controllers"]:
        i = one["id"]
        directory = ours[i].directory
        eq((one["role"], one["reachable"], one["voter"]), ("Leader" if i == lead else "Follower", "answers", True), f"node {i}")
        eq((one["epoch"], one["leaderId"], one["clusterId"], one["directoryId"]), (epoch, lead, ours.id, directory), f"node {i}")
        eq(0 <= one["highWatermark"] <= one["logEndOffset"] and one["flushedOffset"] <= one["logEndOffset"], True, f"the offsets of node {i}: {one}")
    voted = [one["votedId"] for one in said["controllers"] if one["id"] != lead]
    eq(lead in voted, True, f"that a follower voted for {lead}: {voted}")


def stock_skips_it():
    """Kafka's tool can read the responses of our controllers."""
    def same(leader):
        has(status(KAFKA), f"LeaderId:               {leader[0]}\n", f"LeaderEpoch:            {leader[1]}\n")
    unless_changed(lambda: leads(ours), same)


def one_down(quorum):
    lead, _ = leads(quorum)
    gone = next(i for i in quorum.nodes if i != lead)
    quorum.kill(gone)
    # On a busy machine another node may have become leader.
    lead = int(says(quorum, rf"Node ([^{gone}]) leads epoch \d+; {refuses(gone)}\.")[1])
    (stays,) = set(quorum.nodes) - {lead, gone}
    return lead, gone, stays


def two_down(quorum):
    lead, gone, stays = one_down(quorum)
    quorum.kill(lead)
    want = rf"No leader: 2 of 3 voters cannot be reached \({refuses(gone, lead)}\), so there is no majority\."
    if quorum[stays].kind == "kafka":  # only the leader returns the voters
        want = (rf"No leader (of epoch \d+ is reported by {stays}|can be seen: node {lead}, which led epoch \d+, refuses connections); "
                rf"1 of 3 registered controllers can be reached \({refuses(gone, lead)}\), and it is unknown which of them are voters\.")
    says(quorum, want, at=(stays,))
    says(quorum, want)
    eq(json.loads(ask(quorum, "--json")[1])["leaderId"], None, "the leader in JSON")
    return lead, gone, stays


def majority_just_died(quorum):
    """The leader has recently received messages of both voters, and may continue to lead for 3 s."""
    lead, _ = leads(quorum)
    gone = [i for i in quorum.nodes if i != lead]
    quorum.kill(*gone)
    ended, text = ask(quorum)
    quorum.spawn(*gone)
    leads(quorum)
    sentence = text.splitlines()[-1]
    eq((ended, sentence.startswith("No ")), (1, True), f"status, and that it says so: {sentence!r}")
    has(sentence, "majority")


def all_down(quorum):
    stays = next(i for i, node in quorum.nodes.items() if node.alive())
    quorum.kill(stays)
    at = ", ".join(f"{at} refuses connections" for at in sorted(quorum.at().split(",")))
    says(quorum, re.escape(f"No leader can be seen: no controller responds ({at})."))
    quorum.spawn()
    leads(quorum)


def leader_killed():
    lead, epoch = leads(ours)
    ours.kill(lead)
    found = says(ours, rf"Node (\d) leads epoch (\d+); {refuses(lead)}\.", others=ELECTION)
    eq(int(found[1]) != lead and int(found[2]) > epoch, True, f"that another leads a later epoch than {epoch}: {found[0]}")
    ours.spawn(lead)
    leads(ours)


def paused(which):
    """On a busy machine, an unrelated election may occur; it will not occur every time."""
    end = time.monotonic() + LIMIT_S
    while paused_once(which) != (which == "follower"):
        assert which == "follower" and time.monotonic() < end, f"the leader is {'another' if which == 'follower' else 'the same'}"


def paused_once(which):
    """Returns whether the leader did not change meanwhile."""
    lead, epoch = leads(ours)
    others = [i for i in ours.nodes if i != lead]
    stopped = {"follower": others[:1], "leader": [lead], "two": [lead, others[0]]}[which]
    for i in stopped:
        ours[i].pause()
    silent = f"nodes {min(stopped)} and {max(stopped)} do not answer" if which == "two" else f"{stopped[0]} does not answer"
    if which == "two":
        says(ours, rf"No leader: 2 of 3 voters cannot be reached \({silent}\), so there is no majority\.")
        same = False
    else:
        found = says(ours, rf"Node (\d) leads epoch (\d+); {silent}\.", others=ELECTION)
        same = (int(found[1]), int(found[2])) == (lead, epoch)
    for i in stopped:
        ours[i].resume()
    leads(ours)
    return same


def another_cluster():
    """Node 3 belongs to another cluster, and node 1 is down: there is no majority."""
    mixed, other = Cluster(a.dir / "mixed", controllers="kkk"), new_id()
    mixed[3].format(other)
    mixed.spawn(2, 3)
    says(mixed, re.escape(f"No leader: 2 of 3 voters cannot take part (1 refuses connections, 3 is of another cluster, {other}), so there is no majority."))
    mixed.kill(2, 3)


def stock_all_up():
    stock.spawn()

    def all_say(leader):
        lead, epoch = leader
        said = {one["id"]: one for one in json.loads(ask(stock, "--json")[1])["controllers"]}
        eq(sorted(said), [1, 2, 3], "who votes")
        for i, one in said.items():
            eq((one["role"], one["epoch"], one["leaderId"], one["clusterId"]), ("Leader" if i == lead else None, epoch, lead, stock.id), f"node {i}")
    unless_changed(lambda: leads(stock), all_say)


def full_disks():
    """File systems of 64 MiB; a node needs 16 MiB of free space."""
    full = Cluster(a.dir / "full", controllers="kkk")
    for node in full.nodes.values():
        node.on_disk()
    full.spawn()
    first, _ = leads(full)
    full[first].disk.fill(1 << 20)
    # It reports the full disk a moment before it resigns.
    second = int(says(full, rf"Node ([^{first}]) leads epoch \d+; the disk of {first} is full\.", others=[ALL, *ELECTION])[1])
    full[second].disk.fill(1 << 20)
    both = sorted((first, second))
    says(full, rf"No leader: only 1 of 3 voters can be reached and have enough disk space \(full: {both[0]}, {both[1]}\), so there is no majority\."
         rf"|No majority: only 1 of 3 voters are with node \d, which leads epoch \d+ and is about to resign \(the disk of {both[0]} is full, the disk of {both[1]} is full\)\.")
    for i in both:
        full[i].disk.free()
    leads(full)
    full.kill()


ours = Cluster(a.dir / "ours", controllers="kkk")
check("all are up", all_up)
check("stock's tool skips what ours tells beside", stock_skips_it)
check("a majority has just died", majority_just_died, ours)
check("one is down, then two", two_down, ours)
check("all are down", all_down, ours)
check("the leader is killed", leader_killed)
for who in ("follower", "leader", "two"):
    check(f"paused: {who}", paused, who)
ours.kill()
check("one of another cluster", another_cluster)
check("full disks", full_disks)
stock = Cluster(a.dir / "kafka", controllers="sss")
check("stock: all are up", stock_all_up)
check("stock: one is down, then two", two_down, stock)
check.finish()
