"""Quorums with dynamic voters (KIP-853), of kraftig and Kafka.

Three voters are formatted with --initial-controllers, a fourth controller with --no-initial-controllers; no node has
controller.quorum.voters. Topics are created through the broker continuously. Leaders are killed and stopped, so that the leadership moves between
kraftig and Kafka; directories are also switched between them. The fourth controller becomes a voter; the leader is removed and
added again; a voter and the leader are killed during these changes; all other voters are replaced while one is down; a voter loses its disk, is
removed, and is added again from a snapshot; a voter moves to another port; and a kraftig controller adds itself, but not after it was removed. At
the end every acknowledged topic must exist, the metadata logs must be identical, and all snapshots must contain the same voters.
"""

import re
import shutil
import time

import pytest

from tests.harness.assertions import eq, has
from tests.harness.ports import free_ports
from tests.harness.programs import KAFKA, KRAFTIG, output_when_ready
from tests.harness.records import parse_batches
from tests.harness.waiting import until
from tests.quorum.mixed import MixedQuorum
from tests.quorum.tools import DYNAMIC_VERSION, as_voter, dump, voter_sets

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
JOINER = 4


class Dynamic(MixedQuorum):
    def __init__(self, base, controllers, broker):
        super().__init__(base, controllers, broker, voters=(1, 2, 3), metadata_log_max_record_bytes_between_snapshots=20000)

    def votes(self):
        """Checks that the leader reports the expected voters."""
        eq(sorted(self.until("led").ends), sorted(self.voters), "the voters")

    def first_batch(self):
        first = dump(self.voters[1].metadata_log).split("baseOffset: ")[1]
        has(first, "lastOffset: 2 count: 3", "isControl: true", "LeaderChange: ", DYNAMIC_VERSION)
        assert voter_sets(first) == [list(map(as_voter, self.voters.values()))]

    def add(self, i):
        super().add(i)
        self.load.more()
        self.caught_up()
        self.votes()

    def remove(self, i, directory=""):
        super().remove(i, directory)
        self.load.more()

    def all_replaced(self):
        """All voters in the node's log are gone. It can find the only remaining voter, the fourth controller, only through
        controller.quorum.bootstrap.servers."""
        down = next(node for node in self.voters.values() if node.kind == "kraftig")
        down.kill()
        self.leader_other_than(down.node_id)
        # A record that the leader acknowledged is committed in its epoch; it rejects changes of voters before that.
        self.load.more()
        was = list(self.voters)
        super().add(JOINER)
        for i in sorted(was, key=lambda i: i != down.node_id):
            self.remove(i)
            self.leader_other_than(i)
        for i in was:
            if i != down.node_id:
                self.controllers[i].kill()
        self.load.more()
        down.spawn()
        self.observes(down.node_id)
        for i in was:
            if i != down.node_id:
                self.controllers[i].spawn()
            self.add(i)
        self.remove(JOINER)
        self.leader_other_than(JOINER)
        self.caught_up()

    def removed_while_one_is_down(self):
        leader, _ = self.leader()
        down = next(node for node in self.voters.values() if node is not leader and node.node_id != 1)
        gone = self.voters[1]
        if gone is leader:
            self.remove(1)
            self.leader_other_than(1)
        else:
            down.kill()
            self.remove(1)
            down.spawn()
        self.caught_up()

    def leader_other_than(self, i):
        return self.until(f"another leader than {i}", lambda found: found.leader != i)

    def leader_removed(self):
        leader, epoch = self.leader()
        self.last_removed = leader.node_id
        self.remove(leader.node_id)
        found = self.leader_other_than(leader.node_id)
        assert found.epoch > epoch
        self.load.more()
        self.caught_up()
        # It may restart, and is then an observer.
        leader.kill()
        leader.spawn()
        self.load.more()

    def added_and_killed(self):
        self.add(self.last_removed)
        leader, epoch = self.leader()
        leader.kill()
        self.leader(after=epoch)
        self.load.more()
        leader.spawn()
        self.caught_up()

    def disk_lost(self):
        leader, _ = self.leader()
        lost = next(node for node in self.voters.values() if node is not leader)
        i, was = lost.node_id, lost.directory
        lost.kill()
        self.lose_disk(lost)
        lost.spawn()
        self.remove(i, was)
        self.add(i)

    def moved(self):
        """A voter moves to another port while it is stopped, so the other nodes only have the old one."""
        leader, _ = self.leader()
        node = next(node for node in self.voters.values() if node is not leader)
        node.stop()
        (node.controller_port,) = free_ports(1)
        node.configure(listeners=f"CONTROLLER://{node.controller}")
        node.spawn()
        until("the voters have the new port", lambda: f"CONTROLLER://{node.controller}" in self.quorum_tool("describe", "--status").stdout)
        self.load.more()
        self.caught_up()

    def joins_by_itself(self, node):
        """Kafka adds a controller again after an operator has removed it."""
        i = node.node_id
        node.configure(controller_quorum_auto_join_enable="true")
        if i not in self.voters:
            self.add(i)
        node.stop()
        node.spawn()
        self.caught_up()
        self.remove(i)
        self.leader_other_than(i)
        for _ in range(2):
            self.observes(i)
            time.sleep(3)  # a wrong change would happen within a second
            self.observes(i)
            node.kill()
            # Then only the file prevents that.
            for file in node.metadata_log.parent.iterdir():
                if file.name != "kraftig-once-voter":
                    file.unlink()
            node.spawn()
        self.observes(i)
        node.kill()
        self.lose_disk(node)
        node.spawn()
        self.voters[i] = node
        self.caught_up()
        # And with another id, while the voter set still contains the old one.
        node.kill()
        self.lose_disk(node)
        node.spawn()
        until("it replaces the previous directory", lambda: node.directory in self.quorum_tool("describe", "--status").stdout.split("CurrentObservers")[0])
        self.load.more()
        self.caught_up()

    def snapshots(self):
        """Each node's last snapshot contains the voters of the log at its end offset."""
        nodes = (*self.voters.values(), self.broker)
        latest = {str(file): end for node in nodes for (end, _), file in [*node.snapshots().items()][-1:]}
        assert latest, "there is no snapshot"
        logs = dump(*(file for node in nodes for file in node.segments()))
        in_logs = {int(re.search(r"offset: (\d+)", line)[1]): voter_sets(line) for line in logs.splitlines() if "KRaftVoters {" in line}
        for file, output in (part.split("\n", 1) for part in dump(*latest).split("Dumping ")[1:]):
            has(output, DYNAMIC_VERSION, "SnapshotFooter")
            assert all(voter_sets(output))
            eq(voter_sets(output), in_logs[max(offset for offset in in_logs if offset < latest[file])], f"the voters in {file}")


@pytest.mark.usefixtures("replayed")
def test_dynamic_quorum(tmp_path, step):
    quorum = Dynamic(tmp_path, controllers="aaka", broker="k")
    if not step("start", quorum.begin):
        return
    step("the log starts like Kafka's", quorum.first_batch)
    step("the fourth controller observes", quorum.observes, JOINER)
    quorum.move_leadership(step)
    step("a voter that is down while all others are replaced finds the leader", quorum.all_replaced)
    step("the fourth controller becomes a voter", quorum.add, JOINER)
    step("a voter is killed, and another one is removed meanwhile", quorum.removed_while_one_is_down)
    step("it becomes a voter again", quorum.add, 1)
    step("the leader is removed", quorum.leader_removed)
    step("it is a voter again, and the leader is killed just after", quorum.added_and_killed)
    step("a voter loses its disk, and is replaced", quorum.disk_lost)
    step("a voter with another address is found", quorum.moved)
    step("controller 3 that is removed stays so, and joins by itself with another disk", quorum.joins_by_itself, quorum[3])
    quorum.finish(step)
    step("the snapshots name the voters", quorum.snapshots)


# ---------- static voters become dynamic ones
def upgrade(quorum):
    """The upgrade fails until the leader has received the directory ids of all voters."""
    leader = ("--bootstrap-controller", quorum.leader()[0].controller)
    assert output_when_ready(KAFKA, "features", *leader, "upgrade", "--feature", "kraft.version=1").strip() == "kraft.version was upgraded to 1."
    quorum.load.more()
    output = output_when_ready(KRAFTIG, "metadata-quorum", *leader, "describe", "--status")
    for i, node in quorum.voters.items():
        has(output, f'{{"id": {i}, "directoryId": "{node.directory}", "endpoints": ["CONTROLLER://{node.controller}"]}}')
    quorum.caught_up()


def votes_have_directories(quorum):
    for node in quorum.voters.values():
        has((node.metadata_log.parent / "quorum-state").read_text(), '"data_version":1')


@pytest.mark.usefixtures("replayed")
def test_upgrade_of_static_voters(tmp_path, step):
    quorum = MixedQuorum(tmp_path, controllers="aak", broker="k")
    if not step("start", quorum.begin):
        return
    if quorum.leader()[0].kind != "kafka":
        step("Kafka leads", quorum.to_kind, "kafka", "killed")
    step("kraft.version is upgraded from 0 to 1", upgrade, quorum)
    step("a controller of ours leads", quorum.to_kind, "kraftig", "killed")
    step("a Kafka controller leads", quorum.to_kind, "kafka", "stopped")
    step("all store votes with their directory", votes_have_directories, quorum)
    quorum.finish(step)


# ---------- planted faults
@pytest.fixture
def four_voters(tmp_path):
    """A running quorum of kraftig that has taken a snapshot since its fourth voter was added."""
    quorum = Dynamic(tmp_path, controllers="kkkk", broker="k")
    quorum.begin()
    quorum.add(JOINER)
    before = quorum[1].snapshots()
    until("there is a new snapshot", lambda: quorum.load.more() or quorum[1].snapshots() != before)
    quorum.load.stop()
    return quorum


def test_detects_a_voter_that_was_not_added(tmp_path):
    quorum = Dynamic(tmp_path, controllers="kkkk", broker="k")
    quorum.begin()
    quorum.observes(JOINER)
    quorum.voters[JOINER] = quorum[JOINER]
    with pytest.raises(AssertionError, match="the voters: got"):
        quorum.votes()


def test_detects_a_changed_byte_in_a_log(four_voters):
    def change_last_committed_byte(committed):
        file = four_voters[2].segments()[-1]
        data = bytearray(file.read_bytes())
        data[sum(len(batch.data) for batch in parse_batches(data) if batch.base_offset < committed) - 1] ^= 1
        file.write_bytes(data)

    with pytest.raises(AssertionError, match="differ at offset"):
        four_voters.logs(change_last_committed_byte)


def test_detects_a_snapshot_with_other_voters(four_voters):
    four_voters.logs()
    *_, latest = four_voters[1].snapshots().values()
    latest.unlink()
    shutil.copy(next(latest.parent.glob("0*-0000000000.checkpoint")), latest)  # the one that `format` wrote
    with pytest.raises(AssertionError, match="the voters in"):
        four_voters.snapshots()
