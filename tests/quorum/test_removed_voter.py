#!/usr/bin/env python3
"""A voter is removed, and is the only node that has the record of its removal: the quorum must still elect a leader.

    removed_voter.py [--quorums KINDS ...] [--break]         (default: kk ks; the removed one and the other, s is stock Kafka, k is ours)

A second controller is added to the leader as a voter, and removed again. Both are killed, and the record is deleted from the leader's log, as if only the
removed voter had flushed it. The former leader needs the vote of the removed voter, which rejects it because its own log is more up to date. Only the
removed voter can be elected, and only to commit its own removal (Ongaro 2014, 4.2.2). In the end the other controller leads alone, and the removed one
becomes a voter again.

A removed Kafka controller does not campaign: with --quorums ss there is no leader again, and the exit status is 1 after some minutes. With --break the
removed voter stays down, so that no leader can be elected: the exit status must be 1.

Needs Java and Maven for stock Kafka. Prints "ok NAME" or "FAILED NAME why" for each check, and the totals in the last line.
"""
from tests.harness.cluster import Cluster
from tests.harness.assertions import eq
from tests.harness.node import Checks, arguments
from tests.harness.waiting import LIMIT_S, until

CONTROL = 0x20  # attribute of control batches
VOTERS = bytes((0, 0, 0, 6))  # the key of a VotersRecord: version and type

check = Checks()


class Pair:
    def __init__(self, kinds, base, stays_down):
        self.stays_down = stays_down
        # The other voter starts alone, so that it becomes leader.
        self.cluster = Cluster(base / kinds, controllers=kinds, voters=[2])
        self.removed, self.other = self.both = tuple(self.cluster.nodes.values())

    def start(self):
        self.cluster.spawn()
        self.cluster.until("a commit", lambda found: found.high_watermark > 0)

    def add(self):
        self.cluster.add(1)
        self.epoch = self.cluster.until("both vote", lambda found: sorted(found.ends) == [1, 2]).epoch

    def remove(self):
        """Removes the voter, and waits until it has the record of its removal, which the other one has committed alone."""
        self.cluster.remove(1)
        self.cluster.until("the other alone", lambda found: list(found.ends) == [2])
        until("the removed one gets the record", lambda: len(naming(self.removed)) == 3)
        self.cluster.kill()

    def lose(self):
        for node, holds in ((self.removed, True), (self.other, False)):
            at, batch = naming(node)[2]
            with open(node.metadata_log, "r+b") as file:
                file.truncate(at + len(batch) * holds)
            # The committed records are not in a snapshot yet.
            eq(node.snapshots(), {}, "snapshots")
            eq(len(naming(node)), 2 + holds, "batches that name voters")

    def goes_on(self):
        self.cluster.spawn(*([2] if self.stays_down else [2, 1]))
        alone = lambda found: found.leader == 2 and list(found.ends) == [2] and found.high_watermark > 0
        found = self.cluster.until("the other leads alone", alone, 20 if self.stays_down else LIMIT_S)
        assert found.epoch > self.epoch, found
        eq(len(naming(self.other)), 3, "batches that name voters")

    def comes_back(self):
        self.add()
        self.cluster.kill()


def naming(node):
    """Returns offset and content of the batches with a voter set."""
    at, found = 0, []
    for batch in node.batches().values():
        if batch[22] & CONTROL and VOTERS in batch[61:]:
            found.append((at, batch))
        at += len(batch)
    return found


def main():
    a = arguments(__doc__, quorums={"nargs": "+", "default": ["kk", "ks"], "metavar": "KINDS"},
                  **{"break": {"action": "store_true", "help": "it must be seen, and the status 1"}})
    for kinds in a.quorums:
        pair = Pair(kinds, a.dir, getattr(a, "break"))

        def step(text, function, kinds=kinds):
            return check(f"{kinds}: {text}", function)

        if step("start", pair.start) and step("another is added", pair.add) and step("it is removed", pair.remove) and step("the other loses the record", pair.lose):
            if step("the quorum goes on", pair.goes_on):
                step("the removed one comes back", pair.comes_back)
    check.finish()


if __name__ == "__main__":
    main()
