#!/usr/bin/env python3
"""Quorums with dynamic voters (KIP-853), of kraftig controllers alone, and mixed with Kafka's.

    dynamic_quorum.py [--quorums VOTERS+JOINER+BROKER ...] [--upgrades VOTERS+BROKER ...] [--break add|log|snapshot]
                                   (default: kkk+k+k skk+k+s ssk+s+k, and ssk+kraftig; s is stock Kafka, k is ours)

Three voters are formatted with --initial-controllers, a fourth controller with --no-initial-controllers; no node has
controller.quorum.voters. Topics are created through the broker continuously. Leaders are killed and stopped, so that the leadership moves between
kraftig and Kafka if there are both; directories are also switched between them. The fourth controller becomes a voter; the leader is removed and
added again; a voter and the leader are killed during these changes; all other voters are replaced while one is down; a voter loses its disk, is
removed, and is added again from a snapshot; a voter moves to another port; and a kraftig controller adds itself, but not after it was removed. At
the end every acknowledged topic must exist, the metadata logs must be identical, and all snapshots must contain the same voters.

With --break, a kraftig quorum runs for a short time with a planted fault: the new voter is not added, a byte of a log is changed, or a snapshot is
replaced by the one of `format`, which contains other voters. The last check must fail, with exit status 1.

In addition, a quorum of static voters is upgraded to dynamic ones (kraft.version 1) while a Kafka controller leads; then a kraftig controller leads.

Needs confluent-kafka, Java and Maven. Prints "ok NAME" or "FAILED NAME why" for each check, and the totals in the last line.
"""
import re
import shutil
import time

from tests.harness.cluster import batches
from tests.quorum.test_mixed_quorum import HOWS, Quorum, check
from tests.harness.assertions import eq, has
from tests.harness.node import arguments
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, kafka_tool, output_when_ready
from tests.harness.waiting import LIMIT_S, until

JOINER = 4


class Dynamic(Quorum):
    def __init__(self, name, base):
        super().__init__(name, base, voters=(1, 2, 3), metadata_log_max_record_bytes_between_snapshots=20000)

    def check(self):
        step = self.step
        if not step("start", self.begin):
            return
        step("the log starts like stock Kafka's", self.first_batch)
        step("the fourth controller observes", self.observes, JOINER)
        kinds = {node.kind for node in self.voters.values()}
        if len(kinds) == 2:
            first = self.leader()[0].kind
            for how in HOWS:
                for kind in sorted(kinds, key=lambda kind: kind == first):
                    step(f"the leader is {how}, and {kind} leads", self.to_kind, kind, how)
                    step(f"the tools with a leader that is {kind}", self.tools)
        for how in HOWS:
            step(f"the leader is {how}, and a new one is elected", self.elect, how)
        one = self.voters[3]
        was = one.kind
        for kind in ("kafka" if was == "kraftig" else "kraftig", was):
            step(f"node 3's directory is used by {kind}", self.goes_to, one, kind)
            step(f"it leads as {kind}", self.lead, one, "stopped")
        step("a voter that is down while all others are replaced finds the leader", self.all_replaced)
        step("the fourth controller becomes a voter", self.add, JOINER)
        step("a voter is killed, and another one is removed meanwhile", self.removed_while_one_is_down)
        step("it becomes a voter again", self.add, 1)
        step("the leader is removed", self.leader_removed)
        step("it is a voter again, and the leader is killed just after", self.added_and_killed)
        step("a voter loses its disk, and is replaced", self.disk_lost)
        step("a voter with another address is found", self.moved)
        for node in [node for node in self.controllers.values() if node.kind == "kraftig"][:1]:
            step(f"controller {node.node_id} that is removed stays so, and joins by itself with another disk", self.joins_by_itself, node)
        step("every acknowledged topic is there", self.topics)
        step("the metadata logs are the same", self.logs)
        step("the snapshots name the voters", self.snapshots)
        step("stock Kafka logs no errors", self.stock_errors)

    def broken(self, how):
        step = self.step
        step("start", self.begin)
        step("the fourth controller observes", self.observes, JOINER)
        if how != "add":
            step("it becomes a voter", self.add, JOINER)
        self.voters[JOINER] = self.controllers[JOINER]
        if not step("four vote", self.votes):
            return
        step("a snapshot is taken", self.snapshot_taken, self.voters[1])
        self.load.stop()
        if not step("the metadata logs are the same", self.logs, self.spoil_log if how == "log" else None):
            return
        if how == "snapshot":
            first, (*_, latest) = self.voters[1].metadata_log.parent.glob("0*-0000000000.checkpoint"), self.voters[1].snapshots().values()
            latest.unlink()
            shutil.copy(next(first), latest)
        step("the snapshots name the voters", self.snapshots)

    def spoil_log(self, committed):
        """Changes the last byte of the last batch that is in all logs."""
        file = self.voters[2].segments()[-1]
        data = bytearray(file.read_bytes())
        size = len(b"".join(batch for offset, batch in batches(data) if offset < committed))
        data[size - 1] ^= 1
        file.write_bytes(data)

    def snapshot_taken(self, node):
        before = node.snapshots()
        until("the next snapshot", lambda: self.load.more() or node.snapshots() != before)

    def votes(self):
        """Checks that the leader reports the expected voters."""
        eq(sorted(self.until("led").ends), sorted(self.voters), "the voters")

    def first_batch(self):
        said = kafka_tool("dump-log", "--cluster-metadata-decoder", "--files", self.voters[1].metadata_log).stdout
        first = said.split("baseOffset: ")[1]
        has(first, "lastOffset: 2 count: 3", "isControl: true", "LeaderChange: ", 'KRaftVersion {"version":0,"kRaftVersion":1}', "KRaftVoters {")
        for i, node in self.voters.items():
            has(first, f'"voterId":{i},"voterDirectoryId":"{node.directory}","endpoints":[{{"name":"CONTROLLER","host":"127.0.0.1","port":{node.controller_port}}}]')

    def lead(self, node, how):
        if len(self.voters) == 3:
            super().lead(node, how)

    def add(self, i):
        super().add(i)
        self.load.more()
        self.caught_up()
        self.votes()

    def remove(self, i, directory=""):
        super().remove(i, directory)
        self.load.more()

    def all_replaced(self):
        """All voters that the node knows are gone. It can find the only remaining voter, the fourth controller, only through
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
        return self.until(f"another leader than {i}", lambda d: d[0] != i)

    def leader_removed(self):
        leader, epoch = self.leader()
        self.last_removed = leader.node_id
        self.remove(leader.node_id)
        found = self.leader_other_than(leader.node_id)
        assert found[1] > epoch, f"epoch {found[1]}, and the removed one led {epoch}"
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
        """A voter moves to another port while it is stopped, so the other nodes do not know the new one."""
        leader, _ = self.leader()
        node = next(node for node in self.voters.values() if node is not leader)
        node.stop()
        (port,) = free_ports(1)
        was, node.controller_port = node.controller_port, port
        node.configure(listeners=f"CONTROLLER://127.0.0.1:{port}")
        node.spawn()
        until(f"the voters have node {node.node_id} at {port}, and not at {was}", lambda: f"CONTROLLER://127.0.0.1:{port}" in self.quorum_tool("describe", "--status").stdout)
        self.lead(node, "killed")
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
        in_logs = {}
        for said in dumped([file for node in nodes for file in node.segments()]).values():
            for line in said.splitlines():
                if "KRaftVoters {" in line:
                    in_logs[int(re.search(r"offset: (\d+)", line)[1])] = named(line)
        for file, said in dumped(latest).items():
            has(said, 'KRaftVersion {"version":0,"kRaftVersion":1}', "SnapshotFooter")
            eq(named(said), in_logs[max(offset for offset in in_logs if offset < latest[file])], f"the voters in {file}")
        print(f"   {len(latest)} snapshots", flush=True)


class Upgraded(Quorum):
    """Static voters that are upgraded to dynamic ones."""

    def check(self):
        self.name += ", upgraded"
        step = self.step
        if not step("start", self.begin):
            return
        if self.leader()[0].kind != "kafka":
            step("stock leads", self.to_kind, "kafka", "killed")
        step("kraft.version is upgraded from 0 to 1", self.upgrade)
        step("a controller of ours leads", self.to_kind, "kraftig", "killed")
        step("a stock controller leads", self.to_kind, "kafka", "stopped")
        step("all store votes with their directory", self.votes)
        step("every acknowledged topic is there", self.topics)
        step("the metadata logs are the same", self.logs)
        step("stock Kafka logs no errors", self.stock_errors)

    def upgrade(self):
        """The leader must have received the directory ids of all voters."""
        leader, _ = self.leader()
        end = time.monotonic() + LIMIT_S
        command = ["features", "--bootstrap-controller", f"127.0.0.1:{leader.controller_port}", "upgrade", "--feature", "kraft.version=1"]
        while (tried := kafka_tool(*command, ok=False)).returncode:
            assert time.monotonic() < end, tried.stdout + tried.stderr
        eq(tried.stdout.strip(), "kraft.version was upgraded to 1.", "the output of stock's tool")
        self.load.more()
        said = output_when_ready(KRAFTIG, "metadata-quorum", "--bootstrap-controller", f"127.0.0.1:{leader.controller_port}", "describe", "--status")
        for i, node in self.voters.items():
            has(said, f'{{"id": {i}, "directoryId": "{node.directory}", "endpoints": ["CONTROLLER://127.0.0.1:{node.controller_port}"]}}')
        self.caught_up()

    def votes(self):
        for node in self.voters.values():
            has((node.metadata_log.parent / "quorum-state").read_text(), '"data_version":1')


def dumped(files):
    """Returns the output of Kafka's tool for files."""
    said = kafka_tool("dump-log", "--cluster-metadata-decoder", "--files", ",".join(map(str, files))).stdout
    return dict(part.split("\n", 1) for part in said.split("Dumping ")[1:])


def named(said):
    """Returns the voters of the only VotersRecord in the output of dump-log: id, directory and port."""
    (record,) = re.findall(r"KRaftVoters (\{.*\})", said)
    return sorted(re.findall(r'"voterId":(\d+),"voterDirectoryId":"([^"]+)".*?"port":(\d+)', record))


def main():
    a = arguments(__doc__, quorums={"nargs": "*", "default": ["kkk+k+k", "skk+k+s", "ssk+s+k"], "metavar": "VOTERS+JOINER+BROKER"},
                  upgrades={"nargs": "*", "default": ["ssk+kraftig"], "metavar": "VOTERS+BROKER"},
                  **{"break": {"choices": ["add", "log", "snapshot"], "help": "it must be seen, and the status 1"}})
    if how := getattr(a, "break"):
        Dynamic("kkk+k+k", a.dir).broken(how)
        check.finish()
    for name in a.quorums:
        Dynamic(name, a.dir).check()
    for name in a.upgrades:
        Upgraded(name, a.dir).check()
    check.finish()


if __name__ == "__main__":
    main()
