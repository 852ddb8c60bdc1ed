"""A voter is removed, and is the only node that has the record of its removal: the quorum must still elect a leader.

A second controller is added to the leader as a voter, and removed again. Both are killed, and the record is deleted from the leader's log, as if only the
removed voter had flushed it. The former leader needs the vote of the removed voter, which rejects it because its own log is more up to date. Only the
removed voter can be elected, and only to commit its own removal (Ongaro 2014, 4.2.2). In the end the other controller leads alone, and the removed one
becomes a voter again. The traces are not replayed, because the test deletes flushed records.

A removed Kafka controller does not campaign: two Kafka controllers ("aa") never elect a leader again.
"""

import os

import pytest

from tests.harness.cluster import Cluster
from tests.harness.records import CONTROL, parse_batches
from tests.harness.waiting import until

pytestmark = pytest.mark.slow
REMOVED, OTHER = 1, 2
VOTERS_KEY = bytes((0, 0, 0, 6))  # of a VotersRecord: version and type


def voter_batches(node):
    """Returns the batches with a voter set."""
    batches = parse_batches(node.metadata_log.read_bytes())
    return [batch for batch in batches if batch.attributes & CONTROL and any(key == VOTERS_KEY for _, key, _ in batch.records())]


def add(cluster):
    """Returns the epoch in which both are voters."""
    cluster.add(REMOVED)
    return cluster.until("both vote", lambda found: sorted(found.ends) == [REMOVED, OTHER]).epoch


def lose_the_removal(cluster):
    """Leaves both nodes killed, with the record of the removal only in the removed voter's log. Returns the epoch before the removal."""
    cluster.spawn()
    cluster.until("a commit", lambda found: found.high_watermark > 0)
    epoch = add(cluster)
    cluster.remove(REMOVED)
    cluster.until("the other alone", lambda found: list(found.ends) == [OTHER])
    until("the removed voter has the record", lambda: len(voter_batches(cluster[REMOVED])) == 3)
    cluster.kill()
    for node, has_record in ((cluster[REMOVED], True), (cluster[OTHER], False)):
        removal = voter_batches(node)[2]
        os.truncate(node.metadata_log, removal.position + len(removal.data) * has_record)
        # With its marks, a node would detect that flushed records are missing.
        node.metadata_log.with_name("kraftig-history").unlink(missing_ok=True)
        assert not node.snapshots(), "the committed records are already in a snapshot"
        assert len(voter_batches(node)) == 2 + has_record
    return epoch


def other_leads_alone(found):
    return found.leader == OTHER and list(found.ends) == [OTHER] and found.high_watermark > 0


@pytest.mark.parametrize("kinds", ["kk", pytest.param("ka", marks=pytest.mark.kafka)])
def test_removed_voter_commits_its_removal(tmp_path, kinds):
    cluster = Cluster(tmp_path, controllers=kinds, voters=[OTHER])
    epoch = lose_the_removal(cluster)
    cluster.spawn(OTHER, REMOVED)
    assert cluster.until("the other leads alone", other_leads_alone).epoch > epoch
    assert len(voter_batches(cluster[OTHER])) == 3
    add(cluster)


def test_detects_that_no_leader_is_elected_without_the_removed_voter(tmp_path):
    cluster = Cluster(tmp_path, controllers="kk", voters=[OTHER])
    lose_the_removal(cluster)
    cluster.spawn(OTHER)
    with pytest.raises(AssertionError, match="the other leads alone"):
        cluster.until("the other leads alone", other_leads_alone, limit_s=20)
