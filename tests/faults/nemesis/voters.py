"""Changes of voters (KIP-853): an operator adds and removes them with the tool, and repeats commands until they succeed."""
import subprocess
import threading
import time

from tests.harness.assertions import one_line
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import LIMIT_S

CALL_S = 15  # limit for one call of the tool


class Operator:
    """Maintains the target set of voters. A quorum of n voters has one more controller, or none just after one was added."""

    def __init__(self, cluster, rng):
        self.cluster, self.rng = cluster, rng
        self.controllers = list(cluster.controllers.values())
        self.voters = {i: node.directory for i, node in cluster.voters.items()}
        self.thread = None
        self.outputs = []

    def begin(self, *changes):
        """Executes the changes one after the other, concurrently with other faults."""
        assert self.thread is None
        self.thread = threading.Thread(target=lambda: [self._until_done(*change) for change in changes], daemon=True)
        self.changes = changes
        self.thread.start()

    def change(self):
        """Adds the controller that is not a voter, or if there is none, removes a random voter. The quorum therefore survives the failure of any
        single node."""
        observers = [node for node in self.controllers if node.node_id not in self.voters]
        self.begin(("add", observers[0]) if observers else ("remove", self.rng.choice(self.controllers)))

    def replace(self, node):
        """Replaces a voter that lost its disk: removes the old directory id, and adds the new one."""
        self.begin(("remove", node), ("add", node))

    def end(self):
        """Waits until the voters are the target set."""
        if self.thread is not None:
            limit = LIMIT_S * len(self.changes)
            self.thread.join(limit)
            names = [(what, node.node_id) for what, node in self.changes]
            assert not self.thread.is_alive(), f"voters were not changed within {limit} s: {names}, {self.outputs[-3:]}"
            self.thread = None

    def _until_done(self, what, node):
        """Repeats a command until its result is certain, as a response may be lost or late. If a repeated command is rejected because the change
        exists already, the change is committed: a leader first checks that the last change is committed. The current voters alone do not prove that,
        as an uncommitted change may be reverted."""
        removal = ["remove-controller", "-i", node.node_id, "-d", self.voters.get(node.node_id, "")]
        already = "is already part of the set of voters" if what == "add" else "Cannot remove voter"
        args = ["--command-config", node.file, "add-controller"] if what == "add" else removal
        while True:
            try:
                r = run(KRAFTIG, "metadata-quorum", "--bootstrap-controller", self.cluster.at(), *args, ok=False, limit=CALL_S)
                self.outputs.append(one_line(r.stdout + r.stderr, 200))
                if r.returncode == 0 or already in r.stderr:
                    break
            except subprocess.TimeoutExpired:
                self.outputs.append(f"no response within {CALL_S} s")
            time.sleep(0.2)
        if what == "add":
            self.voters[node.node_id] = node.directory
        else:
            del self.voters[node.node_id]
