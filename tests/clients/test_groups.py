"""Consumer groups of Kafka's tools, Java, Streams, Connect, kcat and franz-go, with both protocols. Needs kcat and Go."""

import json
import subprocess
from contextlib import contextmanager

import pytest

from tests.harness.assertions import eq, has, one_line
from tests.harness.cleanup import kill_at_end
from tests.harness.programs import KAFKA, PROGRAMS, run
from tests.harness.waiting import LIMIT_S, until

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
PROTOCOLS = ("classic", "consumer")
LINES = [f"line {i}" for i in range(20)]


def create(node, topic):
    node.kafka("topics", "--create", "--topic", topic, "--partitions", 2)


def produce(node, topic, lines, *flags):
    node.kcat("-P", "-t", topic, *flags, stdin="".join(f"{line}\n" for line in lines))


def fill(node, topic):
    create(node, topic)
    produce(node, topic, LINES[:10], "-p", 0)
    produce(node, topic, LINES[10:], "-p", 1)


@pytest.fixture(scope="module", autouse=True)
def lines(node):
    fill(node, "lines")


@contextmanager
def running(log, *args):
    """Runs a program of Kafka in the background, and stops it with SIGTERM."""
    with log.open("a") as output:
        process = subprocess.Popen([KAFKA, *args], stdout=output, stderr=subprocess.STDOUT)
    kill_at_end(process)
    yield process
    process.terminate()
    process.wait(LIMIT_S)


def groups(node, *args):
    return node.kafka("consumer-groups", "--timeout", LIMIT_S * 1000, *args).stdout


def rows(text):
    """Returns a table of kafka-consumer-groups as dictionaries."""
    lines = [line for line in text.splitlines() if line.strip()]
    while lines and not lines[0].isupper():  # messages of the tool before the table
        lines.pop(0)
    return [dict(zip(lines[0].split(), line.split())) for line in lines[1:]]


# ---------- groups that have ended
def console_consumer(node, protocol):
    """Reads all records, restarts, and continues from its committed offsets."""
    topic = f"lines-{protocol}"
    fill(node, topic)
    command = ("console-consumer", "--topic", topic, "--group", f"console-{protocol}", "--from-beginning", "--command-property", f"group.protocol={protocol}")
    assert sorted(node.kafka(*command, "--max-messages", 20).stdout.splitlines()) == sorted(LINES)
    produce(node, topic, ["one more"], "-p", 0)
    assert node.kafka(*command, "--max-messages", 1).stdout == "one more\n"


def kcat(node):
    """-G does not end by itself at the end of the topics; -c limits the number of records."""
    assert sorted(node.kcat("-q", "-G", "kcat", "-X", "auto.offset.reset=earliest", "-c", 20, "lines").stdout.splitlines()) == sorted(LINES)


def franz(node):
    program = node.base / "consume"
    run("go", "-C", PROGRAMS / "franz", "build", "-o", program, ".", limit=LIMIT_S * 3)
    assert sorted(run(program, node.bootstrap, "franz", "lines", 20).stdout.splitlines()) == sorted(LINES)


def listed(node):
    assert {"console-classic", "console-consumer", "kcat", "franz"} <= set(groups(node, "--list").split())
    states = {row["GROUP"]: (row["TYPE"], row["STATE"]) for row in rows(groups(node, "--list", "--state", "--type"))}
    assert (states["console-classic"], states["console-consumer"]) == (("Classic", "Empty"), ("Consumer", "Empty"))


def described(node):
    table = rows(groups(node, "--describe", "--group", "console-classic"))
    offsets = {(row["TOPIC"], row["PARTITION"]): (row["CURRENT-OFFSET"], row["LOG-END-OFFSET"], row["LAG"]) for row in table}
    assert offsets == {("lines-classic", "0"): ("11", "11", "0"), ("lines-classic", "1"): ("10", "10", "0")}


def reset(node):
    """Resets offsets in each way that the tool supports."""
    plan = node.base / "plan.csv"
    plan.write_text("lines-classic,0,2\nlines-classic,1,3\n")
    for flags, offsets in [
        ("--topic lines-classic --to-earliest", {0: 0, 1: 0}),
        ("--topic lines-classic --to-latest", {0: 11, 1: 10}),
        ("--topic lines-classic --shift-by -3", {0: 8, 1: 7}),
        ("--topic lines-classic --to-offset 5", {0: 5, 1: 5}),
        ("--topic lines-classic --to-current", {0: 5, 1: 5}),
        ("--topic lines-classic --to-datetime 2000-01-01T00:00:00.000", {0: 0, 1: 0}),
        ("--topic lines-classic --by-duration PT0S", {0: 11, 1: 10}),
        ("--topic lines-classic:1 --to-offset 4", {1: 4}),
        (f"--from-file {plan}", {0: 2, 1: 3}),
    ]:
        table = rows(groups(node, "--reset-offsets", "--group", "console-classic", "--execute", *flags.split()))
        eq({int(row["PARTITION"]): int(row["NEW-OFFSET"]) for row in table}, offsets, flags)
    assert len(node.kafka("console-consumer", "--topic", "lines-classic", "--group", "console-classic", "--max-messages", 16).stdout.splitlines()) == 16


def deleted(node):
    has(groups(node, "--delete-offsets", "--group", "console-classic", "--topic", "lines-classic:0"), "Successful")
    assert [row["PARTITION"] for row in rows(groups(node, "--describe", "--group", "console-classic")) if row["CURRENT-OFFSET"] != "-"] == ["1"]
    has(groups(node, "--delete", "--group", "console-classic", "--group", "kcat"), "Deletion of requested consumer groups ('console-classic', 'kcat') was successful.")
    assert not {"console-classic", "kcat"} & set(groups(node, "--list").split())


def test_consumers_and_their_offsets(node, step):
    for protocol in PROTOCOLS:
        step(f"console consumer, {protocol}", console_consumer, node, protocol)
    step("kcat -G", kcat, node)
    step("franz-go", franz, node)
    for check in (listed, described, reset, deleted):
        step(check.__name__, check, node)


# ---------- running groups
def assignment(log):
    """Returns the current partitions of a verifiable consumer."""
    found = set()
    for event in (json.loads(line) for line in log.read_text().splitlines() if line.startswith("{")):
        if event.get("name") == "partitions_assigned":
            found |= {one["partition"] for one in event["partitions"]}
        elif event.get("name") == "partitions_revoked":
            found -= {one["partition"] for one in event["partitions"]}
    return sorted(found)


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_java_consumers_join_and_leave(node, tmp_path, protocol):
    consumer = ("verifiable-consumer", "--bootstrap-server", node.bootstrap, "--topic", "lines", "--group-id", f"java-{protocol}", "--group-protocol", protocol,
                "--reset-policy", "earliest")
    first, second = tmp_path / "first.log", tmp_path / "second.log"
    with running(first, *consumer):
        until("the first consumer has both partitions", lambda: assignment(first) == [0, 1])
        with running(second, *consumer):
            until("each has one", lambda: sorted([assignment(first), assignment(second)]) == [[0], [1]])
        until("the first one has both again", lambda: assignment(first) == [0, 1])


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_describe_a_running_group(node, tmp_path, protocol):
    group = ("--group", f"running-{protocol}")

    def members():
        text = node.kafka("consumer-groups", "--describe", *group, "--members", "--verbose", ok=False).stdout
        return [row for row in rows(text) if "lines:0,1" in row.values() or "lines(0,1)" in row.values()]

    consumer = ("console-consumer", "--bootstrap-server", node.bootstrap, "--topic", "lines", *group, "--command-property", f"group.protocol={protocol}")
    with running(tmp_path / "log", *consumer):
        (member,) = until("a member has both partitions", members)
        assert protocol == "consumer" or "console-consumer" in member["CONSUMER-ID"]
        assert member["#PARTITIONS"] == "2"
        (state,) = rows(groups(node, "--describe", *group, "--state"))
        assert (state["STATE"], state["#MEMBERS"]) == ("Stable", "1")
        refused = node.kafka("consumer-groups", "--delete", *group, ok=False)
        has(refused.stdout + refused.stderr, "The group is not empty")


# ---------- applications
def test_streams_continues_after_a_kill(node, tmp_path):
    """Every word is counted, some possibly twice."""
    log = tmp_path / "streams.log"
    application = ("run-streams", PROGRAMS / "Count.java", node.bootstrap, tmp_path / "state")

    def has_counted(process, **expected):
        assert process.poll() is None, one_line(log.read_text())
        counts = dict(line.split("=") for line in node.kcat("-C", "-q", "-t", "counts", "-o", "beginning", "-e", "-K", "=").stdout.splitlines())
        return all(int(counts.get(word, 0)) >= count for word, count in expected.items())

    create(node, "words")
    create(node, "counts")
    produce(node, "words", ["a", "b"] * 50)
    with running(log, *application) as first:
        until("the first words are counted", lambda: has_counted(first, a=50, b=50))
        first.kill()
    produce(node, "words", ["a", "c"] * 50)
    with running(log, *application) as second:
        until("all words are counted", lambda: has_counted(second, a=100, b=50, c=50))


def test_connect_sink_continues_after_a_restart(node, tmp_path):
    worker, sink, file, log = (tmp_path / name for name in ("worker.properties", "sink.properties", "sink.txt", "connect.log"))
    converter = "org.apache.kafka.connect.storage.StringConverter"
    worker.write_text(
        f"bootstrap.servers={node.bootstrap}\nkey.converter={converter}\nvalue.converter={converter}\n"
        f"offset.storage.file.filename={tmp_path / 'connect.offsets'}\noffset.flush.interval.ms=200\nlisteners=http://127.0.0.1:0\n"
        f"consumer.auto.offset.reset=earliest\n"
    )
    sink.write_text(f"name=sink\nconnector.class=org.apache.kafka.connect.file.FileStreamSinkConnector\ntasks.max=1\ntopics=sunk\nfile={file}\n")

    def has_written(process, count):
        assert process.poll() is None, one_line(log.read_text())
        return file.exists() and len(file.read_text().splitlines()) >= count

    create(node, "sunk")
    for count in (10, 20):
        produce(node, "sunk", LINES[count - 10 : count])
        with running(log, "connect-standalone", worker, sink) as process:
            until(f"the file has {count} lines", lambda: has_written(process, count))
        assert sorted(file.read_text().splitlines()) == sorted(LINES[:count])
