"""Injects faults into the links, processes, disks and clocks of controllers, determined by a seed, while topics are created.

The cluster has three or five controllers and a broker with default timeouts. Every connection uses a proxy on loopback that can be cut, or each node
has its own network namespace. Topics are created through the broker continuously, and snapshots of the metadata are taken every few seconds. Every kind
of fault occurs once, one or two at a time; the seed determines the order and the nodes. If a fault leaves a majority, a creation that is sent during the
fault must be acknowledged. After all faults are repaired, another creation must be acknowledged. Once, a controller is killed or paused until the logs
of all others start after the end of its own, so that it must load a snapshot. Meanwhile clocks are set an hour forward and back, which must neither end
a leadership nor fail a creation, and the broker loses its disk.

At the end, every acknowledged topic must be in the snapshot or the log of each controller exactly once, the common parts of the logs must be equal up
to the high watermark, a voter and the broker must have loaded snapshots, and `kraftig-check replay` must accept the traces of all nodes together. Then
these checks must detect planted errors.

Disks are filled only if a tmpfs can be mounted, clocks are set only if libfaketime is available; otherwise a warning names the faults that are left out.
"""

import re

import pytest

from tests.faults.nemesis.nemesis import TRIES, Nemesis
from tests.harness import namespaces
from tests.harness.assertions import has
from tests.harness.records import parse_batches
from tests.harness.steps import failures_of

pytestmark = pytest.mark.slow
needs_namespaces = pytest.mark.skipif("not namespaces.are_permitted()", reason="network namespaces are not permitted")


def missing_trace_line_is_refused(nemesis):
    """The last lines before a kill are not used, as they may be missing anyway."""
    file = nemesis.controllers[0].traces()[0]
    lines = file.read_text().splitlines(keepends=True)
    at = next(i for i in range(len(lines) // 2, len(lines)) if '"record":"effect"' in lines[i] and '"record":"start"' not in "".join(lines[i:i + 10]))
    file.write_text("".join(lines[:at] + lines[at + 1:]))
    with pytest.raises(AssertionError):
        nemesis.cluster.replay()


def lost_topic_is_refused(nemesis):
    with pytest.raises(AssertionError, match="never-created"):
        nemesis.check_topics("never-created")


def flipped_bit_is_refused(nemesis):
    """The bit is in the records of a batch in the middle of one controller's log."""
    file = max(nemesis.controllers[1].segments(), key=lambda file: file.stat().st_size)
    data = bytearray(file.read_bytes())
    end = next(end for batch in parse_batches(data) if (end := batch.position + len(batch.data)) > len(data) // 2)
    data[end - 1] ^= 1
    file.write_bytes(data)
    with pytest.raises(AssertionError):
        nemesis.check_topics()


def scenario(nemesis, step):
    if step("start", nemesis.start) and step("faults and progress", nemesis.inject_all) and step("all voters catch up, all nodes stop", nemesis.stop):
        results = [
            step("topics, logs and snapshots", nemesis.check_topics),
            step("snapshots were loaded", nemesis.check_snapshots_were_loaded),
            step("the traces of all nodes refine the model", nemesis.cluster.replay),
        ]
        if all(results):
            step("refused: a trace without a line", missing_trace_line_is_refused, nemesis)
            step("refused: a lost topic", lost_topic_is_refused, nemesis)
            step("refused: a log with another bit", flipped_bit_is_refused, nemesis)


@pytest.mark.seeds(1)
def test_a_quorum_of_three_refines_the_model(tmp_path, step, seed):
    scenario(Nemesis(tmp_path, seed), step)


@needs_namespaces
@pytest.mark.seeds(20)
def test_a_quorum_of_five_refines_the_model(tmp_path, step, seed):
    scenario(Nemesis(tmp_path, seed, voters=5, network=namespaces.Links), step)


@needs_namespaces
@pytest.mark.seeds(2)
def test_a_quorum_with_changing_voters_refines_the_model(tmp_path, step, seed):
    """Voters are added and removed alternately during the other faults, and a voter loses its disk and is replaced by its new directory. Such a voter
    has one address for all nodes, so proxies cannot cut its links."""
    scenario(Nemesis(tmp_path, seed, network=namespaces.Links, dynamic=True), step)


def test_detects_a_lost_topic(tmp_path):
    class LosesATopic(Nemesis):
        def stop(self):
            super().stop()
            self.load.acknowledged["never-created"] = 0

    has(failures_of(lambda step: scenario(LosesATopic(tmp_path, 1), step)), "never-created")


def test_detects_a_leader_that_restarts_when_a_clock_is_set(tmp_path):
    class RestartsTheLeader(Nemesis):
        def set_clock(self, *nodes):
            super().set_clock(*nodes)
            leader = self.leader()
            leader.kill()
            self.cluster.spawn(leader.node_id)

    assert re.search(rf"set_clocks?_of_\w+, {TRIES} times", failures_of(lambda step: scenario(RestartsTheLeader(tmp_path, 1), step)))
