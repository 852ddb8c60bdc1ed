"""The output of `kraftig quorum explain` with controllers that are running, stopped, paused, of another cluster, or have a full disk.

The output is compared literally; if a quorum needs time to reach the expected state, the command is repeated until the sentence matches.
"""

import json
import re
import time

import pytest

from tests.harness.assertions import has
from tests.harness.cluster import Cluster, new_id
from tests.harness.programs import KAFKA, KRAFTIG, output_when_ready
from tests.harness.waiting import LIMIT_S, unless_changed, until
from tests.quorum.tools import explain

pytestmark = pytest.mark.slow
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


@pytest.fixture
def quorum(tmp_path):
    """Three kraftig controllers with static voters, which do not run yet."""
    return Cluster(tmp_path, controllers="kkk")


def explain_json(quorum):
    return json.loads(explain(quorum.at(), "--json")[1])


def prints(quorum, pattern, at=(), others=()):
    """Repeats the command until its sentence matches; until then it must be one of the `others`, if there are any. Returns the match."""
    def matches():
        status, text = explain(quorum.at(*at))
        sentence = text.splitlines()[-1]
        if found := re.fullmatch(pattern, sentence):
            assert status == (0 if sentence.startswith("Node ") else 1), sentence
        assert found or not others or any(re.fullmatch(other, sentence) for other in others), sentence
        return found
    return until(f"it prints {pattern!r}", matches)


def leads(quorum, at=()):
    """Waits until all voters follow a leader. Returns the leader and its epoch."""
    found = prints(quorum, ALL, at)
    return int(found[1]), int(found[2])


def refuses(*ids):
    return f"{ids[0]} refuses connections" if len(ids) == 1 else f"nodes {min(ids)} and {max(ids)} refuse connections"


def tool_agrees(quorum, tool, leader):
    output = output_when_ready(tool, "metadata-quorum", "--bootstrap-controller", quorum.at(1), "describe", "--status")
    has(output, f"LeaderId:               {leader[0]}\n", f"LeaderEpoch:            {leader[1]}\n")


def all_up(quorum):
    def committed_leader():
        leader = leads(quorum)
        return all(one.get("highWatermark") is not None for one in explain_json(quorum)["controllers"]) and leader

    quorum.spawn()
    unless_changed(lambda: until("all voters have the high watermark", committed_leader), lambda leader: all_agree(quorum, leader))


def all_agree(quorum, leader):
    lead, epoch = leader
    for at in ((1,), (2,), (3,), (1, 2, 3)):  # each of them returns all voters
        assert leads(quorum, at) == leader
    tool_agrees(quorum, KRAFTIG, leader)
    status, text = explain(quorum.at(), "--json")
    report = json.loads(text)
    assert (status, report["leaderId"], report["leaderEpoch"]) == (0, lead, epoch)
    for one in report["controllers"]:
        assert (one["role"], one["reachable"], one["voter"]) == ("Leader" if one["id"] == lead else "Follower", "answers", True)
        assert (one["epoch"], one["leaderId"], one["clusterId"], one["directoryId"]) == (epoch, lead, quorum.id, quorum[one["id"]].directory)
        assert 0 <= one["highWatermark"] <= one["logEndOffset"] and one["flushedOffset"] <= one["logEndOffset"]
    assert lead in [one["votedId"] for one in report["controllers"] if one["id"] != lead]


def one_down(quorum):
    lead, _ = leads(quorum)
    gone = next(i for i in quorum.nodes if i != lead)
    quorum.kill(gone)
    # On a busy machine another node may have become leader.
    lead = int(prints(quorum, rf"Node ([^{gone}]) leads epoch \d+; {refuses(gone)}\.")[1])
    (stays,) = set(quorum.nodes) - {lead, gone}
    return lead, gone, stays


def two_down(quorum):
    lead, gone, stays = one_down(quorum)
    quorum.kill(lead)
    want = rf"No leader: 2 of 3 voters cannot be reached \({refuses(gone, lead)}\), so there is no majority\."
    if quorum[stays].kind == "kafka":  # only the leader returns the voters
        want = (rf"No leader (of epoch \d+ is reported by {stays}|can be seen: node {lead}, which led epoch \d+, refuses connections); "
                rf"1 of 3 registered controllers can be reached \({refuses(gone, lead)}\), and it is unknown which of them are voters\.")
    prints(quorum, want, at=(stays,))
    prints(quorum, want)
    assert explain_json(quorum)["leaderId"] is None


def majority_just_died(quorum):
    """The leader has recently received messages of both voters, and may continue to lead for 3 s."""
    lead, _ = leads(quorum)
    gone = [i for i in quorum.nodes if i != lead]
    quorum.kill(*gone)
    status, text = explain(quorum.at())
    quorum.spawn(*gone)
    leads(quorum)
    sentence = text.splitlines()[-1]
    assert status == 1 and sentence.startswith("No ") and "majority" in sentence


def all_down(quorum):
    stays = next(i for i, node in quorum.nodes.items() if node.alive())
    quorum.kill(stays)
    at = ", ".join(f"{at} refuses connections" for at in sorted(quorum.at().split(",")))
    prints(quorum, re.escape(f"No leader can be seen: no controller responds ({at})."))
    quorum.spawn()
    leads(quorum)


def leader_killed(quorum):
    lead, epoch = leads(quorum)
    quorum.kill(lead)
    found = prints(quorum, rf"Node (\d) leads epoch (\d+); {refuses(lead)}\.", others=ELECTION)
    assert int(found[1]) != lead and int(found[2]) > epoch
    quorum.spawn(lead)
    leads(quorum)


def paused(quorum, which):
    """On a busy machine, an unrelated election may occur; it will not occur every time."""
    end = time.monotonic() + LIMIT_S
    while paused_once(quorum, which) != (which == "follower"):
        assert which == "follower" and time.monotonic() < end, f"the leader is {'another' if which == 'follower' else 'the same'}"


def paused_once(quorum, which):
    """Returns whether the leader did not change meanwhile."""
    lead, epoch = leads(quorum)
    others = [i for i in quorum.nodes if i != lead]
    stopped = {"follower": others[:1], "leader": [lead], "two": [lead, others[0]]}[which]
    for i in stopped:
        quorum[i].pause()
    silent = f"nodes {min(stopped)} and {max(stopped)} do not answer" if which == "two" else f"{stopped[0]} does not answer"
    if which == "two":
        prints(quorum, rf"No leader: 2 of 3 voters cannot be reached \({silent}\), so there is no majority\.")
        same = False
    else:
        found = prints(quorum, rf"Node (\d) leads epoch (\d+); {silent}\.", others=ELECTION)
        same = (int(found[1]), int(found[2])) == (lead, epoch)
    for i in stopped:
        quorum[i].resume()
    leads(quorum)
    return same


@pytest.mark.kafka
def test_quorum_of_kraftig(quorum, step):
    step("all are up", all_up, quorum)
    step("Kafka's tool skips our additional fields", unless_changed, lambda: leads(quorum), lambda leader: tool_agrees(quorum, KAFKA, leader))
    step("a majority has just died", majority_just_died, quorum)
    step("one is down, then two", two_down, quorum)
    step("all are down", all_down, quorum)
    step("the leader is killed", leader_killed, quorum)
    for which in ("follower", "leader", "two"):
        step(f"paused: {which}", paused, quorum, which)


@pytest.mark.kafka
def test_quorum_of_kafka(tmp_path, step):
    def all_report(leader):
        lead, epoch = leader
        found = {one["id"]: (one["role"], one["epoch"], one["leaderId"], one["clusterId"]) for one in explain_json(quorum)["controllers"]}
        assert found == {i: ("Leader" if i == lead else None, epoch, lead, quorum.id) for i in (1, 2, 3)}

    quorum = Cluster(tmp_path, controllers="aaa")
    quorum.spawn()
    step("all are up", unless_changed, lambda: leads(quorum), all_report)
    step("one is down, then two", two_down, quorum)


def test_voter_of_another_cluster(quorum):
    """Node 3 belongs to another cluster, and node 1 is down: there is no majority."""
    other = quorum[3].format(new_id())
    quorum.spawn(2, 3)
    prints(quorum, re.escape(f"No leader: 2 of 3 voters cannot take part (1 refuses connections, 3 is of another cluster, {other}), so there is no majority."))


@pytest.mark.usefixtures("replayed")
def test_full_disks(quorum):
    """File systems of 64 MiB; a node needs 16 MiB of free space. Needs the permission to mount."""
    for node in quorum.nodes.values():
        node.on_disk()
    quorum.spawn()
    first, _ = leads(quorum)
    quorum[first].disk.fill(1 << 20)
    # It reports the full disk a moment before it resigns.
    second = int(prints(quorum, rf"Node ([^{first}]) leads epoch \d+; the disk of {first} is full\.", others=[ALL, *ELECTION])[1])
    quorum[second].disk.fill(1 << 20)
    both = sorted((first, second))
    prints(quorum, rf"No leader: only 1 of 3 voters can be reached and have enough disk space \(full: {both[0]}, {both[1]}\), so there is no majority\."
           rf"|No majority: only 1 of 3 voters are with node \d, which leads epoch \d+ and is about to resign "
           rf"\(the disk of {both[0]} is full, the disk of {both[1]} is full\)\.")
    for i in both:
        quorum[i].disk.free()
    leads(quorum)
