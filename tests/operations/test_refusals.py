"""Configurations and directories with which a node must not start, its error messages and exit statuses.

The node must exit with status 1, and its message must contain the file or directory, the actual and the expected value. If the message recommends an action,
the test executes it, and the node must then start.
"""

import re
import shutil
import signal
import socket
import ssl

import pytest

from tests.harness.assertions import eq, has, one_line
from tests.harness.cluster import Cluster
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, run
from tests.harness.voters import change_voters
from tests.harness.waiting import LIMIT_S, until

OTHER_CLUSTER = "4L6g3nShT-eMCtK--X86sw"
# Kafka has other messages, retries forever, or lets a second node damage the directory of the first.
only_kraftig = pytest.mark.skipif("config.getoption('server') == 'kafka'", reason="Kafka behaves differently")


@pytest.fixture
def unformatted(server, tmp_path):
    return Node(server, tmp_path / "node")


@pytest.fixture
def node(unformatted):
    """A formatted node that does not run yet."""
    unformatted.format()
    return unformatted


@pytest.fixture
def two_dirs(server, tmp_path):
    """A formatted node with two log directories."""
    node = Node(server, tmp_path / "node", dirs=("one", "two"))
    node.format()
    return node


def refuses(node, *patterns, untouched=True):
    """The node does not start. A path among the patterns must be in the message literally."""
    before = files(node)
    status, output = node.refused()
    assert status == 1, output
    for pattern in patterns:
        assert re.search(pattern if isinstance(pattern, str) else re.escape(str(pattern)), output, re.I), output
    if untouched:
        eq(files(node), before, "files in the directories")


def files(node):
    return {p: p.read_bytes() for d in node.dirs if d.exists() for p in d.rglob("*") if p.is_file() and p.name != ".lock"}


def starts(node):
    node.start().stop()


def format_the_others(node):
    node.storage("format", "-t", node.meta_properties()["cluster.id"], "-c", node.file, "--ignore-formatted")


def edit(path, pattern, by):
    text, n = re.subn(pattern, by, path.read_text(), flags=re.M)
    eq(n, 1, f"places for {pattern} in {path.name}")
    path.write_text(text)


# ---------- directories and configurations
def test_unformatted(unformatted):
    refuses(unformatted, r"meta\.properties")
    unformatted.format()
    starts(unformatted)


@only_kraftig
def test_misspelt_dirs(node):
    """The recommended action depends on whether the node has run before."""
    right, wrong = node.dirs[0], node.dirs[0].with_name("daat")
    node.configure(log_dirs=wrong)
    refuses(node, re.escape(f"{wrong} (does not exist)"), r"correct log\.dirs", "storage format")
    node.configure(log_dirs=right)
    starts(node)
    node.configure(log_dirs=wrong)
    node.dirs = [wrong]
    node.format()
    starts(node)


def test_one_unformatted(two_dirs):
    shutil.rmtree(two_dirs.dirs[1])
    refuses(two_dirs, r"meta\.properties", two_dirs.dirs[1])
    format_the_others(two_dirs)
    starts(two_dirs)


def test_other_cluster(two_dirs):
    cluster_id = two_dirs.meta_properties()["cluster.id"]
    edit(two_dirs.dirs[1] / "meta.properties", r"^cluster\.id=.*", f"cluster.id={OTHER_CLUSTER}")
    refuses(two_dirs, r"cluster.id", re.escape(cluster_id), OTHER_CLUSTER)
    two_dirs.configure(log_dirs=two_dirs.dirs[0])
    starts(two_dirs)


def test_other_node(node):
    edit(node.dirs[0] / "meta.properties", r"^node\.id=.*", "node.id=7")
    refuses(node, r"node.id", r"\b7\b", r"\b1\b", node.dirs[0])
    node.configure(node_id=7, controller_quorum_voters=f"7@127.0.0.1:{node.controller_port}")
    starts(node)


def test_one_id_twice(two_dirs):
    shutil.copy(two_dirs.dirs[0] / "meta.properties", two_dirs.dirs[1] / "meta.properties")
    refuses(two_dirs, r"directory.id", re.escape(two_dirs.meta_properties()["directory.id"]), two_dirs.dirs[0], two_dirs.dirs[1])
    shutil.rmtree(two_dirs.dirs[1])
    format_the_others(two_dirs)
    starts(two_dirs)


def test_reserved_directory_id(node):
    edit(node.dirs[0] / "meta.properties", r"^directory\.id=.*", "directory.id=AAAAAAAAAAAAAAAAAAAAAA")
    refuses(node, r"directory id", "AAAAAAAAAAAAAAAAAAAAAA", node.dirs[0])
    edit(node.dirs[0] / "meta.properties", r"^directory\.id=.*\n", "")
    starts(node)


def test_other_metadata_dir(two_dirs):
    """The previous metadata directory contains the node's vote."""
    starts(two_dirs)
    two_dirs.configure(metadata_log_dir=two_dirs.dirs[1])
    refuses(two_dirs, two_dirs.dirs[0] / "__cluster_metadata-0", two_dirs.dirs[1])
    two_dirs.configure(metadata_log_dir=two_dirs.dirs[0])
    starts(two_dirs)


def test_unknown_version_of_meta_properties(node):
    edit(node.dirs[0] / "meta.properties", r"^version=.*", "version=7")
    refuses(node, r"version.*\b7\b")


def responds(node):
    """The running node still responds, even on a busy machine."""
    until("the node responds", lambda: not node.alive() or node.names_a_broker())
    assert node.alive(), one_line(node.output())


@only_kraftig
def test_directory_in_use(node, tmp_path):
    """The second node exits; the first one continues, and its data is intact at the next start."""
    first, second = node.start(), Node("kraftig", tmp_path / "second")
    second.dirs = first.dirs
    second.configure(log_dirs=",".join(map(str, first.dirs)))
    refuses(second, "lock", first.dirs[0], untouched=False)
    for _ in range(2):
        responds(first)
        first.stop()
        first.start()
    first.stop()


def test_port_taken(node):
    with socket.create_server(("127.0.0.1", node.port)):
        refuses(node, str(node.port), "in use", untouched=False)
    starts(node)


@pytest.mark.parametrize(("key", "value", "pattern"), [
    ("node.id", "-1", r"-1\b"),
    ("process.roles", "pear", "pear"),
    ("log.segment.bytes", "7", r"\b7\b"),
    ("listeners", "PLAINTEXT://localhost:1,PLAINTEXT://localhost:2", "name"),
    ("controller.quorum.voters", "9@localhost:1", r"\b9\b"),
    ("advertised.listeners", "PLAINTEXT://0.0.0.0:9092", r"0\.0\.0\.0"),
])
def test_bad_value(node, key, value, pattern):
    node.configure(**{key: value})
    refuses(node, re.escape(key), pattern)


def test_missing_key(node):
    node.configure(process_roles=None)
    refuses(node, r"process\.roles")


# ---------- typical files, clients and signals
@only_kraftig
def test_meta_properties_without_a_line(node):
    file = node.dirs[0] / "meta.properties"
    for line in ("node.id", "cluster.id"):
        lost = re.search(rf"^{re.escape(line)}=.*\n", file.read_text(), re.M)[0]
        edit(file, re.escape(lost), "")
        refuses(node, re.escape(line), r"version=1, node\.id=1 and cluster\.id=ID")
        file.write_text(file.read_text() + lost)
    starts(node)


@only_kraftig
def test_listener_of_no_host(node):
    """No name server is queried for such a name."""
    listeners = node.properties["listeners"]
    node.configure(listeners=listeners.replace("PLAINTEXT://127.0.0.1", "PLAINTEXT://no..such..host"))
    refuses(node, r"no\.\.such\.\.host", "leave the host out", untouched=False)
    node.configure(listeners=listeners.replace("PLAINTEXT://127.0.0.1", "PLAINTEXT://"))
    starts(node)


@only_kraftig
def test_two_quorums(tmp_path):
    """Two controllers, each formatted with --standalone."""
    cluster = Cluster(tmp_path, controllers="kk", voters=[1])
    second = cluster[2]
    for node in cluster.nodes.values():
        node.configure(advertised_listeners=node.properties["listeners"], controller_quorum_voters="")
        node.format(cluster.id, "--standalone")
    cluster.spawn()

    def explained(*wanted):
        def explain():
            r = run(KRAFTIG, "quorum", "explain", "--bootstrap-controller", cluster.at(), ok=False)
            return all(text in r.stdout for text in wanted) and r
        return until(f"it prints {wanted}", explain, every_s=0.1).returncode

    assert explained("has 2 quorums", "--no-initial-controllers", "add-controller") == 1
    second.kill()
    cluster.lose_disk(second)
    second.spawn()
    add = (KRAFTIG, "metadata-quorum", "--bootstrap-controller", cluster.at(1), "--command-config", second.file, "add-controller")
    change_voters(lambda: run(*add, ok=False), r"Added controller 2 .*\n")
    assert explained("all 2 voters are with it") == 0


@only_kraftig
def test_tls_client(node):
    node.start()
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with socket.create_connection(("127.0.0.1", node.port), LIMIT_S) as connection, pytest.raises(OSError):
        context.wrap_socket(connection)
    until("the node has logged the reason", lambda: "Closing the connection" in node.output())
    has(node.output(), "Closing the connection", "speaks TLS", "security.protocol to PLAINTEXT")
    node.stop()


@only_kraftig
def test_ignored_sighup(node):
    """If a node is started with an ignored signal, as by nohup, the signal must remain ignored."""
    before = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        node.start()
    finally:
        signal.signal(signal.SIGHUP, before)
    node.process.send_signal(signal.SIGHUP)
    responds(node)
    node.stop()  # by SIGTERM, with its exit status


@only_kraftig
def test_saved_on_windows(unformatted):
    for encoding in ("utf-8-sig", "utf-16"):
        text = "".join(f"{k}={v}\r\n" for k, v in unformatted.properties.items())
        unformatted.file.write_bytes(text.encode(encoding))
        shutil.rmtree(unformatted.dirs[0], ignore_errors=True)
        unformatted.format()
        starts(unformatted)


@only_kraftig
def test_value_from_the_environment(unformatted, monkeypatch):
    provider = "org.apache.kafka.common.config.provider.EnvVarConfigProvider"
    unformatted.configure(log_dirs="${env:KRAFTIG_TEST_DATA}", config_providers="env", config_providers_env_class=provider)
    refuses(unformatted, r"log\.dirs", "KRAFTIG_TEST_DATA is not set")
    monkeypatch.setenv("KRAFTIG_TEST_DATA", str(unformatted.dirs[0]))
    unformatted.format()
    assert unformatted.dirs[0].is_dir(), "another directory was formatted"
    starts(unformatted)


# ---------- node ids and cluster membership
def three_controllers(base, **properties):
    """Starts three controllers. The brokers 7, 8 and 9 are not formatted yet."""
    cluster = Cluster(base, controllers="kkk", brokers="kkk", ids=(1, 2, 3, 7, 8, 9), **properties)
    cluster.spawn(1, 2, 3)
    return cluster


def continues(cluster, *controllers):
    """A broker can join the cluster, and these controllers still run."""
    cluster.format(cluster[9])
    starts(cluster[9])
    for i in controllers:
        assert cluster[i].alive(), one_line(cluster[i].output())
        cluster[i].stop()


@only_kraftig
def test_broker_of_other_cluster(tmp_path):
    cluster = three_controllers(tmp_path)
    cluster[7].format(OTHER_CLUSTER)
    refuses(cluster[7], cluster.id, OTHER_CLUSTER, r"meta\.properties", r"controller\.quorum\.voters", untouched=False)
    continues(cluster, 1, 2, 3)


@only_kraftig
def test_two_controllers_of_one_id(tmp_path):
    """A controller with the same configuration as another one, but on another machine with its own directories."""
    cluster = three_controllers(tmp_path)
    second = Node("kraftig", tmp_path / "second", 2, roles="controller", **cluster.quorum_properties(cluster[2]))
    second.format(cluster.id)
    directories = second.meta_properties()["directory.id"], cluster[2].directory
    refuses(second, r"node\.id=2\b", *directories, cluster.at(2), r"controller\.quorum\.voters", untouched=False)
    continues(cluster, 1, 2, 3)


@only_kraftig
def test_two_brokers_of_one_id(tmp_path):
    """The first broker might have crashed, so the second one waits for the configured time, and not longer."""
    cluster = three_controllers(tmp_path, broker_session_timeout_ms=LIMIT_S * 1000)
    first, second = cluster[7], cluster[8]
    cluster.start(7)
    second.configure(node_id=7, initial_broker_registration_timeout_ms=20_000)
    cluster.format(second)
    refuses(second, r"unable to register", r"a broker with node\.id=7\b", untouched=False)
    responds(first)
    first.stop()
    continues(cluster, 1, 2, 3)


@only_kraftig
def test_swapped_voters(tmp_path):
    cluster = three_controllers(tmp_path)
    cluster.kill(1)
    cluster[1].configure(controller_quorum_voters=f"1@{cluster.at(1)},2@{cluster.at(3)},3@{cluster.at(2)}")
    refuses(cluster[1], r"controller\.quorum\.voters", "node [23] at 127.0.0.1:", "but node [23] with", r"node\.id", untouched=False)
    continues(cluster, 2, 3)


def test_unknown_key(node):
    node.configure(**{"no.such.key": "1"})
    starts(node)


def test_no_such_file(unformatted):
    unformatted.file.unlink()
    status, output = unformatted.refused()
    eq(status, 1, "status")
    has(output, "server.properties")


# ---------- storage format and info
def test_format_twice(node):
    r = node.storage("format", "-t", node.meta_properties()["cluster.id"], "-c", node.file, ok=False)
    eq(r.returncode, 1, "status")
    has(r.stderr, f"Log directory {node.dirs[0]} is already formatted. Use --ignore-formatted to ignore this directory and format the others.")
    before = files(node)
    node.storage("format", "-t", node.meta_properties()["cluster.id"], "-c", node.file, "--ignore-formatted")
    eq(files(node), before, "files")


def test_format_other_cluster(node):
    before = files(node)
    r = node.storage("format", "-t", OTHER_CLUSTER, "-c", node.file, "--ignore-formatted", ok=False)
    eq(r.returncode, 1, "status")
    has(r.stderr, "Invalid cluster.id in: ", f"Expected {OTHER_CLUSTER}, but read " + node.meta_properties()["cluster.id"])
    eq(files(node), before, "files")


def test_info(unformatted):
    unformatted.dirs[0].mkdir()
    r = unformatted.storage("info", "-c", unformatted.file, ok=False)
    eq(r.returncode, 1, "status while unformatted")
    has(r.stdout, "Found log directory:", f"  {unformatted.dirs[0]} is not formatted.")
    cluster_id = unformatted.format()
    has(unformatted.storage("info", "-c", unformatted.file).stdout, "Found metadata: {cluster.id=" + cluster_id, "node.id=1", "version=1")


def test_random_uuid(unformatted):
    one, two = unformatted.random_uuid(), unformatted.random_uuid()
    assert one != two and all(re.fullmatch(r"[\w][\w-]{21}", x) for x in (one, two)), (one, two)


# ---------- exit
def test_sigterm(two_dirs):
    two_dirs.start()
    assert all((d / ".lock").exists() for d in two_dirs.dirs), "no .lock while it runs"
    two_dirs.stop()
    assert all((d / ".kafka_cleanshutdown").exists() for d in two_dirs.dirs), "no .kafka_cleanshutdown after SIGTERM"
    two_dirs.start()
    assert not any((d / ".kafka_cleanshutdown").exists() for d in two_dirs.dirs), ".kafka_cleanshutdown while it runs"
    two_dirs.stop()


def test_sigkill(node):
    node.start()
    node.kill()
    assert not (node.dirs[0] / ".kafka_cleanshutdown").exists(), ".kafka_cleanshutdown after kill -9"
    starts(node)


def test_usage(unformatted):
    for command in (("server", "start"), ("storage",), ("storage", "format")):
        r = run(*unformatted.command(*command), ok=False)
        assert r.returncode != 0, f"{command} without arguments ends with 0"
