"""Clusters under test, with nodes of kraftig and of Apache Kafka.

    cluster = Cluster(tmp_path, controllers="kka", brokers="k")  # k is kraftig, a is Apache Kafka
    cluster.start()
    leader, epoch = cluster.leader()
    leader.kill()
    cluster.leader(after=epoch)
"""
import base64
import itertools
import re
import shutil
import signal
import uuid
from collections.abc import Callable, Collection, Iterable
from pathlib import Path
from typing import Any, Self

from tests.harness import traces
from tests.harness.assertions import eq, one_line
from tests.harness.clocks import Clock
from tests.harness.disks import Disk
from tests.harness.node import STOPPED_WHILE_READING, Node
from tests.harness.node_client import Partition, Quorum
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, kafka_release, kafka_tool, run
from tests.harness.records import parse_batches
from tests.harness.voters import change_voters
from tests.harness.waiting import LIMIT_S, until

KINDS = {"k": "kraftig", "a": "kafka"}
# Time that a broker waits for a controller; a Kafka broker always gives up after 60 s.
LONG_REQUEST_TIMEOUT: dict[str, Any] = {"request_timeout_ms": LIMIT_S * 1000}
ALL = 1 << 62
# Errors that Kafka nodes log while others start, stop or are busy.
HARMLESS = r"NotControllerException|EventPerformanceMonitor|[Tt]imed out (heartbeat|before sending)"


def new_id() -> str:
    """Returns a random id. Like Kafka's ids it does not start with a dash, which a command line would parse as a flag."""
    while (found := base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")).startswith("-"):
        pass
    return found


def long_timeouts_file(directory: Path) -> Path:
    """Returns a client configuration for Kafka's tools with the timeouts of these tests."""
    file = directory / "client.properties"
    file.write_text(f"default.api.timeout.ms={LIMIT_S * 1000}\nrequest.timeout.ms={LIMIT_S * 1000}\n")
    return file


class Member(Node):
    """A node of a cluster."""

    paused = False
    disk: Disk | None = None  # a disk that can be filled
    clock: Clock | None = None  # a clock that can be set
    prefix: tuple[str, ...] = ()  # command that runs the node

    def command(self, *args: object) -> list[str]:
        found = super().command(*args)
        return [*self.prefix, *(self.clock.command if self.clock else ()), *found] if args[0] == "server" else found

    def on_disk(self, *metadata: str) -> None:
        """Places all log directories, or only the metadata log (`"metadata"`), on a disk that can be filled."""
        self.disk = Disk(self.base / "disk")
        if metadata:
            self.configure(metadata_log_dir=self.disk.path / "metadata")
        else:
            self.dirs = [self.disk.path / "data"]
            self.configure(log_dirs=self.dirs[0])

    @property
    def controller(self) -> str:
        """The address of its controller listener."""
        return f"{self.host}:{self.controller_port}"

    @property
    def directory(self) -> str:
        return self.meta_properties()["directory.id"]

    def formatted(self) -> bool:
        return (self.dirs[0] / "meta.properties").exists()

    def pause(self) -> None:
        if self.alive():
            self.process.send_signal(signal.SIGSTOP)
            self.paused = True

    def resume(self) -> None:
        if self.paused:
            self.process.send_signal(signal.SIGCONT)
            self.paused = False

    def kill(self) -> None:
        super().kill()
        self.paused = False

    def end(self, how: str) -> None:
        self.kill() if how == "killed" else self.stop()

    def kafka(self, tool: str, *args: object, **kw: Any) -> Any:
        """Runs one of Kafka's tools with this broker."""
        return kafka_tool(tool, "--bootstrap-server", self.bootstrap, *args, **kw)

    def kcat(self, *args: object, **kw: Any) -> Any:
        return run("kcat", "-m", LIMIT_S, "-b", self.bootstrap, *args, **kw)

    def quorum(self, limit_s: float = 3) -> Quorum | None:
        """Returns the quorum state that this node reports if it is the leader."""
        try:
            return self._describe_quorum(limit_s)
        except (OSError, LookupError):
            return None

    def serves(self) -> bool:
        """Whether it responds as a controller, leader or not."""
        try:
            return self._describe_quorum(3) is not None
        except LookupError:
            return True
        except OSError:
            return False

    def _describe_quorum(self, limit_s: float) -> Quorum | None:
        if not self.alive() or self.paused:
            return None
        with self.connect(self.controller_port, limit_s) as client:
            return client.quorum()

    def metadata(self) -> tuple[list, list]:
        """Returns the brokers and topics in this broker's metadata; nothing if it does not respond."""
        try:
            with self.connect() as client:
                return client.metadata(every=True)
        except OSError:
            return [], []

    def topics(self) -> dict[str, list[Partition]]:
        return {name: partitions for _, name, _, partitions in self.metadata()[1]}

    def segments(self) -> list[Path]:
        """The segments of the metadata log."""
        return sorted(self.metadata_log.parent.glob("*.log"))

    def batches(self, end: int = ALL) -> dict[int, bytes]:
        """Returns the complete batches of the metadata log below an offset. If the first segments are deleted meanwhile, it reads the log again."""
        while True:
            try:
                return {batch.base_offset: batch.data for file in self.segments() for batch in parse_batches(file.read_bytes()) if batch.base_offset < end}
            except FileNotFoundError:
                pass

    def snapshots(self) -> dict[tuple[int, int], Path]:
        """Returns the snapshots that the node has taken or loaded by end offset and epoch, oldest first, without the one written by `format`."""
        found = {(int(file.name[:20]), int(file.name[21:31])): file for file in sorted(self.metadata_log.parent.glob("*.checkpoint"))}
        return {name: file for name, file in found.items() if name[0]}


class Cluster:
    """`combined`, `controllers` and `brokers` are the kinds of the nodes, one letter each. Node ids are assigned from 1 in this order, or taken from `ids`.

    All controllers are static voters, unless `voters` are given: these are the first dynamic voters, if `dynamic` is not False, and the other controllers are
    observers. Further arguments are configuration keys for all nodes; `cluster[i].configure(...)` sets keys of one node before it starts. With `traced`,
    kraftig nodes write traces. `links` are those of links.py or namespaces.py: nodes connect to controllers through them, and with
    namespaces to all nodes. All nodes are formatted with the feature levels of `release`: by default those of Kafka if any node is of that kind, and otherwise
    the default ones of kraftig."""

    member_class = Member

    def __init__(self, base: Path, combined: str = "", controllers: str = "", brokers: str = "", *, ids: Iterable[int] | None = None,
                 voters: Collection[int] | None = None, dynamic: bool | None = None, traced: bool = False, links: type | None = None,
                 release: str | None = None, **properties: Any):
        kinds = combined + controllers + brokers
        roles = ["broker,controller"] * len(combined) + ["controller"] * len(controllers) + ["broker"] * len(brokers)
        self.base, self.id, self.dynamic = base, new_id(), voters is not None if dynamic is None else dynamic
        roles_of = dict(zip(ids or itertools.count(1), roles))
        self.links = links(roles_of, [(i, j) for i in roles_of for j, role in roles_of.items() if i != j and "controller" in role]) if links else None
        self.nodes = {i: self._member(i, KINDS[kind], role) for kind, (i, role) in zip(kinds, roles_of.items())}
        self.controllers = {i: node for i, node in self.nodes.items() if "controller" in node.properties["process.roles"]}
        self.brokers = {i: node for i, node in self.nodes.items() if "broker" in node.properties["process.roles"]}
        self.voters = {i: self.nodes[i] for i in (self.controllers if voters is None else voters)}
        self._first_directories = {i: new_id() for i in self.voters}  # directory ids of the first voters
        for node in self.nodes.values():
            node.traced = traced
            node.release = release or (kafka_release() if "a" in kinds else None)
            node.configure(**self.quorum_properties(node), **properties)

    def _member(self, i: int, kind: str, role: str) -> Member:
        port, controller_port = free_ports(2)
        if not self.links:
            return self.member_class(kind, self.base / str(i), i, ports=(port, controller_port), roles=role)
        host, linked = self.links.place(i)
        ports = (port, linked) if "controller" in role else (linked, controller_port)
        node = self.member_class(kind, self.base / str(i), i, ports=ports, roles=role, host=host)
        node.prefix = tuple(self.links.command(i))
        return node

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def __getitem__(self, i: int) -> Member:
        return self.nodes[i]

    def quorum_properties(self, node: Member) -> dict[str, str | None]:
        """Returns the configuration with which nodes find the controllers."""
        addresses = {i: "{}:{}".format(*self.links.route(node.node_id, i)) if self.links else other.controller for i, other in self.controllers.items()}
        if self.dynamic:
            return {"controller_quorum_bootstrap_servers": ",".join(addresses.values()), "controller_quorum_voters": None}
        return {"controller_quorum_voters": ",".join(f"{i}@{addresses[i]}" for i in self.voters)}

    def at(self, *ids: int) -> str:
        """Returns the addresses of all or some controllers."""
        return ",".join(self.controllers[i].controller for i in ids or self.controllers)

    # ---------- start and stop; all nodes if no ids are given
    def _members(self, ids: Collection[int]) -> list[Member]:
        return [self.nodes[i] for i in ids or self.nodes]

    def format(self, node: Member, joins: bool = False) -> None:
        """Formats a node. With `joins` it is not a voter, even if it was one of the first voters."""
        how: list[str] = []
        if self.dynamic and node.node_id in self.controllers:
            first = [f"{i}@{self.nodes[i].controller}:{directory}" for i, directory in self._first_directories.items()]
            if joins or node.node_id not in self._first_directories:
                how = ["--no-initial-controllers"]
            else:
                how = ["--standalone"] if len(first) == 1 else ["--initial-controllers", ",".join(first)]
        node.format(self.id, *how)

    def spawn(self, *ids: int) -> None:
        """Starts nodes that do not run, without waiting until they are ready; formats new ones."""
        for node in self._members(ids):
            if node.alive():
                continue
            if not node.formatted():
                self.format(node)
            node.spawn()

    def start(self, *ids: int) -> None:
        """Starts nodes and waits until they are ready, and until the metadata of each broker has all running brokers."""
        self.spawn(*ids)
        running = {i for i, node in self.brokers.items() if node.alive() and not node.paused}
        for node in self._members(ids):
            def ready(node: Member = node) -> bool:
                assert node.alive(), f"node {node.node_id} ended with {node.process.returncode}: {one_line(node.output())}"
                controls = node.node_id not in self.controllers or node.serves()
                return controls and (node.node_id not in self.brokers or running <= {broker[0] for broker in node.metadata()[0]})
            until(f"node {node.node_id} serves", ready)

    def stop(self, *ids: int) -> None:
        """Stops nodes in reverse order, as brokers need a controller."""
        for node in reversed(self._members(ids)):
            if node.alive():
                node.stop()

    def kill(self, *ids: int) -> None:
        for node in self._members(ids):
            if node.alive():
                node.kill()

    def lose_disk(self, node: Member) -> None:
        """Replaces the directories of a stopped node with newly formatted ones. With dynamic voters it is no longer a voter."""
        for path in node.dirs:
            shutil.rmtree(path, ignore_errors=True)
        node.disks += 1
        self.format(node, joins=True)

    # ---------- the quorum
    def quorum(self) -> Quorum | None:
        """Returns the state that the leader of the latest epoch reports."""
        return max(filter(None, (node.quorum() for node in self.controllers.values())), key=lambda found: found.epoch, default=None)

    def until(self, what: str, test: Callable[[Quorum], Any] = lambda _: True, limit_s: float = LIMIT_S) -> Quorum:
        """Returns the leader's state as soon as it passes the test."""
        last: list[Quorum | None] = [None]

        def passes() -> Quorum | None:
            last[0] = found = self.quorum()
            return found if found and test(found) else None
        try:
            return until(what, passes, limit_s, every_s=0.002)
        except AssertionError:
            raise AssertionError(f"not {what} within {limit_s} s: {last[0]}; {self.output()}") from None

    def output(self) -> str:
        """Returns the last log lines of each node."""
        return "; ".join(f"{i}: {one_line(node.output()[-300:])}" for i, node in self.nodes.items())

    def leader(self, *among: int, after: int = 0) -> tuple[Member, int]:
        """Waits for a leader, among the given nodes or all, in an epoch later than `after`. Returns the leader and its epoch."""
        found = self.until(f"a leader {among or ''} after epoch {after}", lambda found: found.epoch > after and found.leader in (among or self.controllers))
        return self.controllers[found.leader], found.epoch

    def caught_up(self) -> int:
        """Waits until all voters and running brokers have all records that are committed now, and are ready. Returns the end offset. A Kafka
        controller is ready late during its start, and cannot be stopped cleanly before that."""
        now = self.until("a high watermark", lambda found: found.high_watermark > 0).high_watermark
        self.until("all voters caught up", lambda found: set(found.ends) == set(self.voters) and min(found.ends.values()) >= now)
        self.until("all voters serve", lambda _: all(node.serves() for node in self.voters.values()))
        for i, node in self.brokers.items():
            if i not in self.controllers and node.alive() and not node.paused:
                self.observes(i, now)
        return now

    def observes(self, i: int, end: int = 0) -> None:
        """Waits until the leader reports that an observer has all committed records, or those up to an offset, in its current directory."""
        end = end or self.until("a high watermark", lambda found: found.high_watermark > 0).high_watermark

        def has_all() -> bool:
            rows = [line.split() for line in self.quorum_tool("describe", "--replication").stdout.splitlines()[1:]]
            own = [row for row in rows if row[0] == str(i) and (i not in self.controllers or row[1] == self.nodes[i].directory)]
            return any(int(row[2]) >= end and row[-1] == "Observer" for row in own)
        until(f"node {i} observes up to offset {end}", has_all)

    def quorum_tool(self, *args: object) -> Any:
        """Runs the quorum tool with the current leader."""
        return run(KRAFTIG, "metadata-quorum", "--bootstrap-controller", self.leader()[0].controller, *args, ok=False)

    def add(self, i: int) -> None:
        """Makes a controller a voter, once it has caught up."""
        self.observes(i)
        # A Kafka controller fetches before it opens its listener.
        until(f"controller {i} serves", self.nodes[i].serves)
        node = self.nodes[i]
        change_voters(lambda: self.quorum_tool("--command-config", node.file, "add-controller"), f"Added controller {i} with directory id {node.directory} .*\n")
        self.voters[i] = self.nodes[i]

    def remove(self, i: int, directory: str = "") -> None:
        """Removes a voter, with its current directory id or another one."""
        directory = directory or self.nodes[i].directory
        change_voters(lambda: self.quorum_tool("remove-controller", "-i", i, "-d", directory), f"Removed  KRaft controller {i} with directory id .*\n")
        del self.voters[i]

    # ---------- metadata of brokers, and logs
    def await_topics(self, topics: Collection[str], exactly: bool = False) -> None:
        """Waits until all running brokers have these topics in their metadata, and with `exactly` no others: they replay changes shortly after a
        controller has responded."""
        for i, node in self.brokers.items():
            def differs(node: Member = node) -> set[str]:
                return set(topics) ^ set(node.topics()) if exactly else set(topics) - set(node.topics())
            if node.alive() and not node.paused:
                try:
                    until(f"broker {i} has the topics in its metadata", lambda differs=differs: not differs())
                except AssertionError as error:
                    raise AssertionError(f"{error}: {one_line(str(sorted(differs())))}") from None

    def in_sync(self, *topics: str) -> None:
        """Waits until all replicas of these topics are in sync, according to all running brokers."""
        self.await_topics(topics)
        for i, node in self.brokers.items():
            def in_sync(node: Member = node) -> bool:
                partitions = [one for name, found in node.topics().items() if name in topics for one in found]
                return bool(partitions) and all(one.leader >= 0 and set(one.in_sync) == set(one.replicas) for one in partitions)
            if node.alive() and not node.paused:
                until(f"broker {i} reports that all replicas of {topics} are in sync", in_sync)

    def replay(self) -> str:
        """Replays the traces of all nodes together with the model."""
        return traces.replay(self.nodes.values())

    def same_logs(self, end: int) -> dict[int, bytes]:
        """Checks that all voters and brokers have the same batches below an offset, from the highest log start offset on. Returns them."""
        logs = {i: node.batches(end) for i, node in (self.voters | self.brokers).items()}
        start = max(min(log, default=end) for log in logs.values())
        one, first = next(iter(logs.items()))
        seen: dict[int, tuple[int, bytes]] = {}  # the first node with a batch at an offset, and that batch
        for i, log in logs.items():
            eq(sorted(at for at in log.keys() ^ first.keys() if at >= start), [], f"offsets of batches that only node {i} or only node {one} has")
            for at, batch in log.items():
                other, same = seen.setdefault(at, (i, batch))
                assert batch == same, f"nodes {i} and {other} differ at offset {at}: {batch.hex()}, {same.hex()}"
        return {at: batch for at, batch in first.items() if at >= start}

    def logged_errors(self, harmless: str = HARMLESS, logged: str = " (ERROR|FATAL) ") -> list[str]:
        """Returns the errors in the nodes' logs, except for harmless ones. Kafka logs the reason in the next line."""
        found = []
        for i, node in self.nodes.items():
            lines = node.output().splitlines()
            for line, reason in itertools.zip_longest(lines, lines[1:], fillvalue=""):
                if re.search(logged, line) and not re.search(f"{harmless}|{STOPPED_WHILE_READING}", line + reason):
                    found.append(f"node {i}: {one_line(line[:300])} ... {one_line(reason)}")
        return found
