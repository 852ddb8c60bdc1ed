"""A toy Raft, simulated in one process, that prints its run as steps for `kraftig-check replay`.

    python toy_raft.py SEED [--figure-8] > steps.jsonl

The leader pushes AppendEntries, and appends nothing when it is elected. Messages are lost and reordered, and nodes time out and crash.
With --figure-8, a leader also commits entries of earlier terms by counting replicas: the bug of figure 8 in the Raft paper.
"""

import argparse
import json
import random
from collections.abc import Callable
from functools import partial

VOTERS = [1, 2, 3]
MAJORITY = len(VOTERS) // 2 + 1
TICKS = 2000


class Node:
    """One server. An entry is just its term, and a message is a call that the network makes later, or never."""

    def __init__(self, number: int, network: list[Callable[[], None]], figure_8: bool) -> None:
        self.number, self.network, self.figure_8 = number, network, figure_8
        self.peers: list[Node] = []
        self.term = 0  # The term, the vote and the log survive a crash.
        self.voted_for: int | None = None
        self.log: list[int] = []
        self.role = "follower"
        self.committed = 0
        self.votes: set[int] = set()
        self.next_end: dict[int, int] = {}  # The length of the prefix after which each peer is sent its next entry.
        self.matched: dict[int, int] = {}

    def step(self, step: str, **fields: object) -> None:
        print(json.dumps({"node": self.number, "step": step, **fields}))

    def term_at(self, end: int) -> int:
        return self.log[end - 1] if end else 0

    def position(self) -> tuple[int, int]:
        return self.term_at(len(self.log)), len(self.log)

    def is_current(self, term: int) -> bool:
        """Enters the term of a message if it is later, and tells whether the message is of the present term."""
        if term > self.term:
            self.term, self.voted_for, self.role = term, None, "follower"
            self.step("enter", epoch=term)
        return term == self.term

    def crash(self) -> None:
        self.role, self.committed = "follower", 0
        self.step("crash", end=len(self.log))

    def time_out(self) -> None:
        self.term, self.voted_for, self.role, self.votes = self.term + 1, self.number, "candidate", {self.number}
        self.step("campaign", epoch=self.term)
        self.network += [partial(peer.on_request_vote, self, self.term, self.position()) for peer in self.peers]

    def on_request_vote(self, candidate: Node, term: int, position: tuple[int, int]) -> None:
        if self.is_current(term) and self.voted_for in (None, candidate.number) and position >= self.position():
            self.voted_for = candidate.number
            self.step("vote", epoch=term, candidate=candidate.number)
            self.network.append(partial(candidate.on_vote, self.number, term))

    def on_vote(self, voter: int, term: int) -> None:
        if self.is_current(term) and self.role == "candidate":
            self.votes.add(voter)
            if len(self.votes) >= MAJORITY:
                self.role = "leader"
                self.next_end = {peer.number: len(self.log) for peer in self.peers}
                self.matched = {self.number: len(self.log)}
                self.step("lead", by=sorted(self.votes))
                self.step("acknowledge", end=len(self.log))

    def append(self) -> None:
        self.log.append(self.term)
        self.matched[self.number] = len(self.log)
        for step in ("append", "flush", "acknowledge"):
            self.step(step, end=len(self.log))

    def replicate(self) -> None:
        """Sends each peer one entry, or none as a heartbeat."""
        for peer in self.peers:
            start = self.next_end[peer.number]
            self.network.append(partial(peer.on_append_entries, self, self.term, start, self.term_at(start), self.log[start : start + 1], self.committed))

    def on_append_entries(self, leader: Node, term: int, start: int, start_term: int, entries: list[int], committed: int) -> None:
        if not self.is_current(term) or start > len(self.log) or self.term_at(start) != start_term:
            self.network.append(partial(leader.on_reply, self.number, self.term, False, min(max(start - 1, 0), len(self.log))))
            return
        self.role = "follower"
        end = start + len(entries)
        if self.log[start:end] != entries:
            if start < len(self.log):
                del self.log[start:]
                self.step("truncate", end=start)
            self.log += entries
            self.step("fetch", end=end, last_epoch=self.term_at(end))
            self.step("flush", end=end)
        self.step("acknowledge", end=end)
        self.network.append(partial(leader.on_reply, self.number, term, True, end))
        if min(committed, end) > self.committed:
            self.committed = min(committed, end)
            self.step("learn", end=self.committed)

    def on_reply(self, peer: int, term: int, success: bool, end: int) -> None:
        if not self.is_current(term) or self.role != "leader":
            return
        if success:
            self.matched[peer] = max(end, self.matched.get(peer, 0))
        self.next_end[peer] = max(min(end, len(self.log)), self.matched.get(peer, 0))
        held = sorted((self.matched.get(voter, 0) for voter in VOTERS), reverse=True)[MAJORITY - 1]
        if held > self.committed and (self.term_at(held) == self.term or self.figure_8):  # Here is the bug.
            self.committed = held
            self.step("commit", end=held, by=sorted(voter for voter, matched in self.matched.items() if matched >= held))


def simulate(seed: int, figure_8: bool) -> None:
    rng = random.Random(seed)
    network: list[Callable[[], None]] = []
    nodes = [Node(number, network, figure_8) for number in VOTERS]
    for node in nodes:
        node.peers = [peer for peer in nodes if peer is not node]
    print(json.dumps({"format": "kraftig-steps", "version": 1, "voters": VOTERS}))
    for _ in range(TICKS):
        node, dice = rng.choice(nodes), rng.random()
        if dice < 0.005:
            node.crash()
        elif dice < 0.025 and node.role != "leader":
            node.time_out()
        elif dice < 0.1 and node.role == "leader":
            node.append()
        elif dice < 0.4 and node.role == "leader":
            node.replicate()
        elif dice >= 0.4 and network:
            deliver = network.pop(rng.randrange(len(network)))
            if rng.random() >= 0.2:
                deliver()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Prints a run of a toy Raft in the format of steps.")
    parser.add_argument("seed", type=int)
    parser.add_argument("--figure-8", action="store_true", help="commit entries of earlier terms by counting replicas")
    arguments = parser.parse_args()
    simulate(arguments.seed, arguments.figure_8)
