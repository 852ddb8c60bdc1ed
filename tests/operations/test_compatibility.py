"""Backward compatibility: compares earlier commits with the build under test. Additions are allowed, removals are failures.

Builds each commit in target/earlier from the history of this clone. Compares commands and flags, fields of JSON output, configuration keys with their
defaults, and the APIs of both listeners, and opens a directory and a trace that the earlier build wrote. The earlier build must
open a directory of this one, until its feature levels are raised. With commits that have the levels of Kafka 4.4, share groups and streams groups
must survive a change of the build in both directions. A cluster of the latest release is upgraded while clients run.

The variable KRAFTIG_EARLIER names a binary to use instead of building one, with kraftig-check beside it.
"""

import fcntl
import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

import pytest
from confluent_kafka.admin import ConfigResource, NewTopic

from tests.harness import damage, shares, streams
from tests.harness.assertions import eq
from tests.harness.connection import send
from tests.harness.contents import Contents
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, KRAFTIG_CHECK, ROOT, run
from tests.harness.topic_creations import admin
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.mixed.test_migration import Operator
from tests.releases import RELEASES

pytestmark = pytest.mark.slow
COMMITS = [release.commit for release in RELEASES]
COMMITS_WITH_COMPACTION = COMMITS[COMMITS.index("2934795"):]
COMMITS_WITH_KAFKA_4_4 = COMMITS[COMMITS.index("acff92a9"):]  # they have its levels, share and streams groups, and controller traces of format 3
# Defaults that were wrong, each with its former value and that of Kafka. Without this interval, many joins of a group stall its coordinator.
CORRECTED_DEFAULTS = {"group.streams.assignment.interval.ms": ("0", "1000")}
SMALL = ("--nodes", "2", "--epochs", "1", "--values", "1")
MACHINE_OUTPUT = (
    ("check", "quorum", *SMALL, "--json"),
    ("check", "quorum", "--mutant", "half-is-majority", "--epochs", "1", "--values", "0", "--json"),
    ("mutants", "quorum", "--mutant", "grants-twice", "--json"),
    ("crosscheck", "quorum", "--rows", "quick", "--mutant", "empty-log-has-no-epoch", "--json"),
    ("live", "quorum", "--values", "0", "--json"),
    ("live", "--values", "0", "--json", "quorum"),
)


class Build(NamedTuple):
    kraftig: Path
    checker: Path


CURRENT = Build(KRAFTIG, KRAFTIG_CHECK)


@pytest.fixture(scope="module", params=COMMITS)
def earlier(request):
    binary = Path(os.environ.get("KRAFTIG_EARLIER") or build(request.param)).absolute()
    return Build(binary, binary.with_name("kraftig-check"))


def build(name):
    """Builds the binaries of a commit. Returns the path of kraftig."""
    commit = run("git", "-C", ROOT, "rev-parse", "--verify", f"{name}^{{commit}}", ok=False).stdout.strip()
    assert commit, f"commit {name} is not in this clone: run `git fetch --unshallow`"
    base = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).absolute() / "earlier"
    base.mkdir(parents=True, exist_ok=True)
    binaries = base / f"{commit}-binaries"
    with open(base / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not binaries.exists():
            with tempfile.TemporaryDirectory(dir=base) as work:
                compile_commit(commit, Path(work), base / "target").rename(binaries)
    return binaries / "kraftig"


def compile_commit(commit, work, target):
    """Returns a directory in `work` with the binaries. All commits use the same `target`, to share their compiled dependencies."""
    source, binaries = work / "source", work / "binaries"
    source.mkdir()
    binaries.mkdir()
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit], stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x", "-C", source], input=archive, check=True)

    def cargo(*arguments):
        run("cargo", *arguments, "-q", "--manifest-path", source / "Cargo.toml", limit=1800, env={"CARGO_TARGET_DIR": str(target), "CARGO_PROFILE_DEV_DEBUG": "0"})
    # Cargo identifies a crate by its path within the workspace, and detects changes by the times of files. It would take the crates of the
    # previously built commit for those of this one.
    cargo("clean", "--workspace")
    for package, binary in (("kraftig", "kraftig"), ("kraftig-checker", "kraftig-check")):
        cargo("build", "-p", package)
        shutil.copy(target / "debug" / binary, binaries)
    return binaries


# ---------- commands and their output
def commands(program, *path):
    """Returns every command of a binary with its flags, from its help text."""
    text = run(program, *path, "--help").stdout
    found = {(path, flag) for flag in re.findall(r"^\s+(?:-\w, )?--([\w-]+)", text, re.M)} | {(path, None)}
    # The commands follow the usage, under one heading or in groups.
    listed = re.search(r"^Usage: .*\n(?: .*\n)*((?:\n(?!Arguments|Options).*:\n(?: {2,}.*\n|\n(?= ))*)*)", text, re.M)
    for name in re.findall(r"^  (\w\S*)", listed[1], re.M):
        if name != "help":
            found |= commands(program, *path, name)
    return found


def same_commands(was, now):
    assert len(was) > 20
    # The model may also follow its flags (checker/src/arguments.rs).
    gone = {(path, flag) for path, flag in was - now if ((*path, "quorum"), flag) not in now}
    eq(sorted(map(str, gone)), [], "commands and flags that are gone")


@pytest.mark.parametrize("program", Build._fields)
def test_commands_and_flags(earlier, program):
    current = getattr(CURRENT, program)
    was, now = commands(getattr(earlier, program)), commands(current)
    # The help of `link` lists only the models that have a proof. The others still have their own help.
    hidden = [commands(current, *path) for path, flag in was - now if flag is None and path[0] == "link"]
    same_commands(was, now.union(*hidden))


def shape(value):
    """Returns the fields of a JSON value, as paths with their types."""
    if isinstance(value, dict):
        return {f".{key}{path}" for key, inner in value.items() for path in shape(inner)}
    if isinstance(value, list):
        return {f"[]{path}" for inner in value for path in shape(inner)} | {": list"}
    number = isinstance(value, (int, float)) and not isinstance(value, bool)
    return {f": {'number' if number else type(value).__name__}"}


def fields(program, arguments):
    r = run(program, *arguments, ok=False, limit=4 * LIMIT_S)
    return shape(json.loads(r.stdout.splitlines()[-1])), r.returncode


@pytest.mark.parametrize("arguments", MACHINE_OUTPUT, ids=" ".join)
def test_json_fields(earlier, arguments):
    (was, status), (now, status_now) = fields(earlier.checker, arguments), fields(KRAFTIG_CHECK, arguments)
    eq(status_now, status, "status")
    eq(sorted(was - now), [], "fields that are gone")


# ---------- APIs and configuration keys
def api_versions(port):
    """Returns {API key: (lowest, highest version)} of a listener."""
    response = send(port, "ApiVersions", 0)
    assert response["ErrorCode"] == 0
    return {api["ApiKey"]: (api["MinVersion"], api["MaxVersion"]) for api in response["ApiKeys"]}


def configurations(node):
    client, resource = admin(node), ConfigResource(ConfigResource.Type.BROKER, str(node.node_id))
    return {name: entry.value for name, entry in client.describe_configs([resource])[resource].result(LIMIT_S).items()}


def seen_by_clients(node):
    return api_versions(node.port), api_versions(node.controller_port), configurations(node)


def same_apis(was, now):
    gone = {key: versions for key, versions in was.items() if key not in now or now[key][0] > versions[0] or now[key][1] < versions[1]}
    eq(gone, {}, "APIs or versions that are gone")


def same_configurations(was, now):
    assert len(was) > 100, f"only {len(was)} configurations were found"
    changed = {name: (value, now.get(name, "gone")) for name, value in was.items() if now.get(name, "gone") != value}
    eq(dict(changed.items() - CORRECTED_DEFAULTS.items()), {}, "configurations (before, after)")


# ---------- files
class Upgraded(Node):
    """A node whose binary can be replaced."""

    def __init__(self, base, binary, release=None, **properties):
        super().__init__("kraftig", base, dirs=("data", "more"), metadata_log_max_record_bytes_between_snapshots=2000, **properties)
        self.release = release
        self.binary, self.contents, self.trace = binary, Contents(self), base / "trace.jsonl"
        self.format()

    def command(self, *args):
        return [str(self.binary), *map(str, args)]

    def start_and_write(self):
        """Starts the node, checks that all data is there, and writes more."""
        self.start("--trace", self.trace)
        self.contents.connect()
        if self.contents.records:
            self.contents.verify()
        self.contents.write()


def test_upgrade_of_a_node(earlier, tmp_path, step):
    """The earlier build writes, stops, writes and is killed; this build takes the directory over and adds data."""
    node = Upgraded(tmp_path, earlier.kraftig)
    node.start_and_write()
    was = seen_by_clients(node)
    node.stop()
    node.start_and_write()
    node.kill()
    node.binary = KRAFTIG
    node.start_and_write()
    now = seen_by_clients(node)
    node.stop()
    step("storage verify finds no damage", damage.check_intact, node)
    step("the trace replays", run, KRAFTIG_CHECK, "replay", node.trace, "--dir", node.metadata_log.parent)
    step("APIs of the clients' listener", same_apis, was[0], now[0])
    step("APIs of the controllers' listener", same_apis, was[1], now[1])
    step("configuration keys and defaults", same_configurations, was[2], now[2])


@pytest.mark.kafka  # for its clients
@pytest.mark.parametrize("earlier", COMMITS[-1:], indirect=True)
def test_upgrade_of_a_cluster_under_load(earlier, tmp_path):
    """The nodes of the latest release are replaced one by one. No record or offset may be lost, and no record doubled."""
    operator = Operator(tmp_path, "kraftig")
    nodes = operator.cluster.nodes.values()

    def all_nodes_run(program):
        version = run(program, "--version").stdout.strip()
        until(f"all nodes run {version}", lambda: f" {version}\n" in operator.shell("kraftig status", operator.cluster[4], "node", ok=False).stdout, every_s=0.5)

    for node in nodes:
        node.program = earlier.kraftig
    operator.start()
    all_nodes_run(earlier.kraftig)
    operator.check()
    for node in nodes:
        node.program = KRAFTIG  # for its next start
    operator.replace_all("kraftig")
    all_nodes_run(KRAFTIG)
    operator.finish()


def metadata_version(node):
    [level] = (one["MaxVersionLevel"] for one in send(node.port, "ApiVersions", 3, ClientSoftwareName="test", ClientSoftwareVersion="1")["FinalizedFeatures"]
               if one["Name"] == "metadata.version")
    return level


def test_level_stays_until_it_is_raised(earlier, tmp_path):
    """The earlier build can take over again after this one has written records and a snapshot. Then this build raises the level."""
    node = Upgraded(tmp_path, earlier.kraftig)
    for node.binary in (earlier.kraftig, KRAFTIG, earlier.kraftig, KRAFTIG):
        node.start_and_write()
        eq(metadata_version(node), 29, f"metadata.version with {node.binary}")
        await_snapshot(node)
        node.stop()
    assert " ERROR " not in node.output()
    node.start_and_write()
    run(KRAFTIG, "features", "--bootstrap-server", node.bootstrap, "upgrade", "--release-version", "4.4")
    until("the broker has the new level", lambda: metadata_version(node) == 33)
    await_snapshot(node)
    node.kill()
    node.start_and_write()
    eq(metadata_version(node), 33, "metadata.version after a restart")
    node.stop()


def await_snapshot(node):
    """Waits for another snapshot: the records of a topic with many partitions exceed the limit between snapshots."""
    before = set(node.metadata_log.parent.glob("*.checkpoint"))
    client = admin(node)
    client.create_topics([NewTopic("large", 50, 1)])["large"].result(LIMIT_S)
    client.delete_topics(["large"])["large"].result(LIMIT_S)
    until("there is another snapshot", lambda: set(node.metadata_log.parent.glob("*.checkpoint")) - before)


def test_earlier_build_opens_a_new_directory(earlier, tmp_path):
    """With the default levels of this build."""
    node = Upgraded(tmp_path, KRAFTIG)
    for node.binary in (earlier.kraftig, KRAFTIG):
        node.start_and_write()
        eq(metadata_version(node), 29, f"metadata.version with {node.binary}")
        node.stop()


def test_files_of_the_earlier_build_cause_no_alarm(earlier, tmp_path):
    """It has left them at a kill."""
    node = Upgraded(tmp_path, earlier.kraftig)
    node.start_and_write()
    node.kill()
    damage.check_intact(node)
    node.binary = KRAFTIG
    damage.check_no_alarm(node.start(*damage.SCRUB_FLAGS))
    node.stop()


@pytest.mark.parametrize("earlier", COMMITS_WITH_COMPACTION, indirect=True)
def test_a_compaction_by_the_earlier_build_causes_no_alarm(earlier, tmp_path):
    def select_other(is_earlier):
        node.binary = earlier.kraftig if is_earlier else KRAFTIG

    node = Upgraded(tmp_path, earlier.kraftig)
    node.start_and_write()
    node.stop()
    damage.check_no_alarm_after_a_compaction(node, select_other)


class Groups:
    """A share group and a streams group, whose state changes in rounds."""

    TASKS = {("0", 0)}

    def __init__(self, node):
        self.node, self.queue, self.start_offset = node, shares.Queue(node), 0
        self.queue.produce(100)
        topology = [streams.subtopology("0", [self.queue.name], changelogs=[streams.internal("application-changelog")])]
        self.member = streams.Member(node, "application", topology)
        self.member.await_tasks(self.TASKS)
        self.described = self.describe_streams_group()

    def describe_streams_group(self):
        group = streams.describe(self.node, "application")
        return {field: group[field] for field in ("GroupState", "GroupEpoch", "Topology", "Members")}

    def verify_and_advance(self):
        """The streams group is unchanged. The share group continues after the accepted records, accepts ten more, and releases the others."""
        self.member.await_tasks(self.TASKS)
        eq(self.describe_streams_group(), self.described, "the streams group")
        consumer = shares.Member(self.queue)
        eq(consumer.acquire(), [(self.start_offset, 99, self.start_offset // 10 + 1)], "offsets and delivery count of the share group")
        first, self.start_offset = self.start_offset, self.start_offset + 10
        eq(consumer.acknowledge((first, self.start_offset - 1, shares.ACCEPT), (self.start_offset, 99, shares.RELEASE)), 0, "the error of acknowledging")
        consumer.close()


@pytest.mark.parametrize("earlier", COMMITS_WITH_KAFKA_4_4, indirect=True)
def test_groups_and_traces_at_the_levels_of_kafka_4_4(earlier, tmp_path):
    """The earlier build writes and is killed. This build continues and replays the traces of both; then the earlier one takes over again."""
    node = Upgraded(tmp_path, earlier.kraftig, release="4.4", **shares.ONE_NODE, **streams.NO_DELAYS, **streams.session_timeout(10 * LIMIT_S * 1000))
    traces = tmp_path / "traces"
    node.start("--trace-dir", traces)
    await_snapshot(node)
    groups = Groups(node)
    groups.verify_and_advance()
    node.kill()

    node.binary = KRAFTIG
    node.start("--trace-dir", traces)
    eq(metadata_version(node), 33, "metadata.version")
    groups.verify_and_advance()
    await_snapshot(node)
    node.stop()
    checked = json.loads(run(KRAFTIG_CHECK, "replay", traces, "--json").stdout.splitlines()[-1])["checked"]
    assert all(checked[subject] for subject in ("quorum", "controller", "group", "share")), checked

    node.binary = earlier.kraftig
    node.start()
    groups.verify_and_advance()
    node.stop()
    assert " ERROR " not in node.output()


# ---------- planted faults: a flag, an API and a record that the earlier build seems to have had
def test_detects_a_removed_flag():
    now = commands(KRAFTIG)
    with pytest.raises(AssertionError, match="never-existed"):
        same_commands(now | {(("storage", "format"), "never-existed")}, now)


def test_detects_a_removed_api(node):
    now = api_versions(node.port)
    with pytest.raises(AssertionError, match="9999"):
        same_apis(now | {9999: (0, 0)}, now)


def test_detects_a_lost_record(tmp_path):
    node = Upgraded(tmp_path, KRAFTIG)
    node.start_and_write()
    node.kill()
    next(iter(node.contents.records.values()))[0] = (b"never", b"written")
    with pytest.raises(AssertionError, match="records of round-1"):
        node.start_and_write()
