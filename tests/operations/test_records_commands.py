"""`kraftig produce` and `consume` neither lose nor change a record in silence, also while a broker is frozen or down."""

import io
import json
import os
import pty
import re
import select
import shlex
import signal
import subprocess
import sys
import time

import fastavro
import pytest
from confluent_kafka import Producer

from tests.harness.cleanup import kill_at_end
from tests.harness.dev import dev_cluster
from tests.harness.programs import KRAFTIG, ROOT, run
from tests.harness.waiting import LIMIT_S, until

# No test waits for a connection until this timeout ends.
PATIENT = "socket.connection.setup.timeout.ms=3600000\nrequest.timeout.ms=3600000\ndefault.api.timeout.ms=3600000\n"


class Tools:
    """A cluster, and the commands with its address."""

    def __init__(self, brokers=1, **arguments):
        self.cluster = dev_cluster(brokers, **arguments)
        self.env = os.environ | {"KRAFTIG_BOOTSTRAP_SERVER": self.cluster.bootstrap_servers}

    def __call__(self, call, stdin=b"", status=0):
        """Returns the output and the warnings."""
        data = stdin.encode() if isinstance(stdin, str) else stdin
        result = subprocess.run([KRAFTIG, *shlex.split(call)], input=data, capture_output=True, env=self.env, timeout=LIMIT_S, check=False)
        assert result.returncode == status, result
        return result.stdout.decode(errors="surrogateescape"), result.stderr.decode()

    def start(self, call, **pipes):
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **pipes}
        process = subprocess.Popen([KRAFTIG, *shlex.split(call)], env=self.env, text=True, **pipes)
        kill_at_end(process)
        return process

    def records(self, call, *fields):
        lines = self(f"consume {call} --json")[0].splitlines()
        return [tuple(json.loads(line).get(field) for field in fields) for line in lines]

    def transactional(self):
        producer = Producer(self.cluster.client | {"transactional.id": "shop"})
        producer.init_transactions(LIMIT_S)
        return producer

    def transact(self, producer, end, *records):
        """Writes to the topic t. `end` is commit, abort, or None for an open transaction."""
        producer.begin_transaction()
        for record in records:
            producer.produce("t", **record)
        assert producer.flush(LIMIT_S) == 0
        if end:
            getattr(producer, f"{end}_transaction")(LIMIT_S)
            until("the markers are written", lambda: "Prepare" not in self("transactions list")[0])


def lines(*records):
    return "".join(json.dumps(record) + "\n" for record in records)


def test_a_copy_has_what_a_reader_of_committed_records_gets():
    tools = Tools(topics={"t": 3, "copy": 3, "narrow": 1})
    producer = tools.transactional()
    for number, end in enumerate(("commit", "abort", "commit", "abort")):
        headers = [("h", b"\xff"), ("h", None)]
        tools.transact(producer, end, *({"key": bytes([0x80, key]), "value": None if key % 2 else f"{number}", "headers": headers} for key in range(9)))
    dump, warnings = tools("consume t --json")
    assert (dump.count('"transaction":"aborted"'), dump.count("\n"), warnings) == (18, 36, "")
    assert "aborted" in tools("produce copy --json", dump)[1]

    def read(topic):
        fields = ("partition", "timestamp", "key", "value", "headers")
        return sorted(tools.records(f"{topic} --committed", *fields), key=lambda record: record[0])
    assert len(read("t")) == 18 and read("copy") == read("t")
    assert tools("produce narrow --json", tools("consume t --committed --json")[0])[1].count("narrow has only 1") == 1
    assert len(read("narrow")) == 18


def test_uncommitted_records_are_marked_or_omitted():
    tools = Tools(topics=["t"])
    producer = tools.transactional()
    for end in ("commit", "abort", None):
        tools.transact(producer, end, {"value": end or "open"})
    tools("produce t", "plain")
    marked = [("commit", None), ("abort", "aborted"), ("open", "unknown"), ("plain", None)]
    assert tools.records("t", "value", "transaction") == marked
    assert tools.records("t --last 3", "value", "transaction") == marked[1:]
    text, warnings = tools("consume t")
    assert text.split() == ["commit", "abort", "open", "plain"] and "offset 2 of t-0 was aborted" in warnings
    assert tools("consume t --committed") == ("commit\n", "Warning: An open transaction hides the last records of t-0.\n")
    assert "line 3 may be open or aborted" in tools("produce copy --json", tools("consume t --json")[0])[1]


def test_the_partition_of_a_line_applies():
    tools = Tools(topics={"t": 6, "keyed": 6, "kafka": 6})
    text = lines(*({"key": "k", "partition": index, "value": None} for index in range(6)))
    assert tools("produce t --json", text) == ("", "")
    assert sorted(tools.records("t", "partition")) == [(index,) for index in range(6)]
    assert tools("produce keyed --json --ignore partition", text) == tools("produce keyed --json -k k", text) == ("", "")
    assert "librdkafka" in tools("produce keyed -k k --tombstone")[1]
    assert tools("produce t -k k -p 0 --tombstone") == ("", "")
    assert tools("console-producer --topic kafka --json", text)[1].count("parse.partition") == 1
    assert len({*tools.records("keyed", "partition"), *tools.records("kafka", "partition")}) == 1


def test_tombstones_and_files(tmp_path):
    tools = Tools()
    (file := tmp_path / "file").write_bytes(b"\xff\xfea\r\n\nb\n")
    assert tools("produce t -k a --tombstone", "not read") == ("", "")
    assert "only once" in tools("produce t --file - --file -", status=1)[1]
    tools("produce t -K : -Z", "b:\n\n  \nc:1\r\n\r\n")
    tools("produce t -K :", "d:")
    tools(f"produce t -k e --file {file} --file -", "x\ny\n")
    assert "Cannot read" in tools(f"produce t --file {file} --file {tmp_path}/missing", status=1)[1]
    expected = [("a", None), ("b", None), ("c", "1"), ("d", ""), ("e", {"base64": "//5hDQoKYgo="}), ("e", "x\ny\n")]
    assert tools.records("t", "key", "value") == expected


def test_lines_that_may_be_misread_are_reported():
    tools = Tools(topics=["t"])
    assert tools("produce t", "a\r\nb\r\n") == ("", "")
    for text in ("a\nb\rc\r", b"a\n\0\0\n\0"):
        assert re.fullmatch(r"Warning: Line 2 contains .* --file -.\n", tools("produce t", text)[1])
    assert "written before the error: 1." in tools("produce t -K :", "a:1\nb\nc:3\n", status=1)[1]


def test_a_misspelled_property_is_reported(tmp_path):
    (tmp_path / "client").write_text("isolation.levle=read_committed\nacks=all\nvalue.deserializer=any\n")
    assert Tools(topics=["t"])(f"consume t -c {tmp_path}/client")[1] == "Warning: Ignoring the property isolation.levle. Did you mean isolation.level?\n"


def test_a_large_record_is_named_with_its_cure():
    tools = Tools(topics=["t"], topic_settings={"t": {"max.message.bytes": 500_000}})
    warnings = tools("produce t", f"a\n{'x' * 2_000_000}\n{'x' * 600_000}\nb\n", status=1)[1]
    assert re.search(r"Line 2 .*Raise max.request.size", warnings) and re.search(r"Line 3 .*Raise max.message.bytes", warnings), warnings
    assert tools("consume t")[0] == "a\nb\n"
    assert "Raise that" in tools("produce t --file -", "x" * 2_000_000, status=1)[1]


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf_16_is_converted(encoding):
    tools = Tools()
    text = "\ufeffa:Zürich\r\nb:東京\r\n".encode(encoding)
    tools("produce t -K :", text)
    assert tools("consume t -K =")[0] == "a=Zürich\nb=東京\n"
    assert "UTF-16" in tools("console-producer --topic raw", text)[1]


def test_the_json_of_others():
    tools = Tools(topics={"t": 2, "copy": 2})
    assert "omit --json" in tools("produce t --json", '{"id":7}', status=1)[1]
    tools("produce t --json", '{"key":"k","partition":1,"headers":[{"a":"b"}],"value":{"z":1.50, "a":[]}}')
    tools("produce copy --json", run("kcat", "-b", tools.cluster.bootstrap_servers, "-Cqe", "-t", "t", "-J").stdout)
    fields = ("value", "key", "partition", "headers", "timestamp")
    [record] = tools.records("copy", *fields)
    assert [record] == tools.records("t", *fields) and record[0] == '{"z":1.50, "a":[]}'


def test_a_timestamp_beyond_the_retention_is_reported():
    tools = Tools(topics=["t", "kept", "now"], topic_settings={"kept": {"cleanup.policy": "compact"}})
    old = lines(*({"key": "k", "value": "v", "timestamp": int(time.time() - days * 86400) * 1000} for days in (6, 8, 9)))
    assert re.fullmatch(r"Warning: Line 2 is older than retention.ms=604800000 of t, .*\n", tools("produce t --json", old)[1])
    assert tools("produce kept --json", old)[1] == tools("produce now --json --ignore timestamp", old)[1] == ""
    assert tools("produce now --json --ignore partition,timestamp", old)[1] == ""
    assert len(tools.records("now --since 1h")) == 6


def test_a_start_and_a_count(tmp_path):
    tools = Tools(topics={"t": 2}, topic_settings={"t": {"retention.ms": -1}})
    tools("produce t --json", lines(*({"value": str(n), "partition": n % 2, "timestamp": 1_700_000_000_000 + n * 60_000} for n in range(7))))
    for flags, values in {
        "-n 3": "012", "-n 9": "0123456", "-o 2": "456", "-o 3": "6", "-p 1 -o 1 -n 1": "3", "-o 2 --last 5": "456", "-n 2 --follow": "01",
        "--since 2023-11-14T22:16:20Z": "3456", "--since '2023-11-14 23:16:20.001+01:00' -n 2": "45", "--since 2023-11-15T00:00Z": "",
    }.items():
        assert tools(f"consume t {flags}") == ("".join(f"{value}\n" for value in values), ""), flags
    assert "read as UTC" in tools("consume t --since 2023-11-14")[1]
    assert tools("consume t -o 4", status=1)[1] == "Cannot read t-1: The log ends before offset 4. -p selects a partition.\n"
    (tmp_path / "file").write_text('{"version":1,"partitions":[{"topic":"t","partition":0,"offset":2}]}')
    tools(f"delete-records --offset-json-file {tmp_path}/file")
    assert tools("consume t -p 0 -o 1") == ("4\n6\n", "Warning: t-0 has no records before offset 2.\n")


def test_all_records_of_an_awaited_topic_are_new():
    tools = Tools()
    process = tools.start("consume t --follow --last 0")
    assert "does not exist. Waiting" in process.stderr.readline()
    process.send_signal(signal.SIGSTOP)
    tools("produce t", "a")
    process.send_signal(signal.SIGCONT)
    until("the record is printed", lambda: select.select([process.stdout], [], [], 0)[0])
    assert process.stdout.readline() == "a\n"


def test_following_waits_for_the_topic_and_counts_on():
    tools = Tools()
    process = tools.start("consume t --follow --count 3")
    assert "does not exist. Waiting" in process.stderr.readline()
    tools("produce t", "a")
    assert process.stdout.readline() == "a\n"
    tools("produce t", "b\nc\nd\n")
    assert (process.stdout.read(), process.wait(LIMIT_S)) == ("b\nc\n", 0)


@pytest.mark.parametrize(("flags", "shown"), [("-K :", rb"\u001b[2J:\xff\u009b\u0000" + "ä".encode()), ("--json", rb'"key":"\u001b[2J"')])
def test_a_terminal_gets_no_raw_bytes(flags, shown):
    tools = Tools()
    data = b"\x1b[2J:\xff" + "\x9b\0ä\n".encode()
    tools("produce t -K :", data)
    assert tools("consume t -K :")[0].encode(errors="surrogateescape") == data
    screen, terminal = pty.openpty()
    assert tools.start(f"consume t {flags}", stdout=terminal).wait(LIMIT_S) == 0
    assert shown in os.read(screen, 4096)
    os.close(screen)
    os.close(terminal)


def test_a_frozen_first_address_delays_no_command(tmp_path):
    tools, frozen = Tools(), dev_cluster()
    frozen.pause(1)
    (tmp_path / "client").write_text(PATIENT)
    flags = f"-b {frozen.bootstrap_servers},{tools.cluster.bootstrap_servers} -c {tmp_path}/client"
    tools(f"produce t {flags}", "a")
    assert tools(f"consume t {flags}")[0] == "a\n"
    assert tools(f"topics --list {flags}")[0] == "t\n"


@pytest.mark.long
def test_the_port_of_a_slow_controller_is_named(tmp_path):
    tools, slow = Tools(), dev_cluster()
    slow.pause(101)
    (tmp_path / "client").write_text(PATIENT)
    listing = tools.start(f"topics --list -b {slow.nodes()[101].address},{tools.cluster.nodes()[101].address} -c {tmp_path}/client")
    assert "does not respond" in listing.stderr.readline()
    slow.resume(101)
    assert "is a controller's port" in "".join(listing.communicate(timeout=LIMIT_S))


@pytest.mark.parametrize("fault", ["stop", "pause"])
def test_a_partition_without_a_leader_delays_no_other(fault, tmp_path):
    tools = Tools(2, settings={"broker.session.timeout.ms": 3_600_000})
    tools("topics --create --topic t --replica-assignment 1,2")
    tools.cluster.wait()
    old = {"value": "old", "partition": 0, "timestamp": int(time.time() - 7200) * 1000}
    tools("produce t --json", lines(old, {"value": "late", "partition": 0}, {"value": "early", "partition": 1}))
    getattr(tools.cluster, fault)(1)
    (tmp_path / "client").write_text(PATIENT)
    reading, following = (tools.start(f"consume t -c {tmp_path}/client {flag}") for flag in ("--since 1h", "--since 1h --follow"))
    everything = tools.start(f"consume t -c {tmp_path}/client --follow")
    assert reading.stdout.readline() == following.stdout.readline() == everything.stdout.readline() == "early\n"
    tools("produce t -p 1", "new")
    assert following.stdout.readline() == everything.stdout.readline() == "new\n"
    (tools.cluster.restart if fault == "stop" else tools.cluster.resume)(1)
    assert reading.stdout.readline() == following.stdout.readline() == "late\n"
    assert everything.stdout.readline() == "old\n"
    assert reading.wait(LIMIT_S) == 0 and "No leader responds for t-0." in reading.stderr.read()


@pytest.mark.long
def test_a_quota_is_no_timeout_and_keeps_the_order(tmp_path):
    tools, now = Tools(2), int(time.time()) * 1000
    tools("topics --create --topic t --replica-assignment 1,1,2")
    # This partition ends with a marker, and its leader has nothing to throttle.
    tools.transact(tools.transactional(), "commit", {"key": "first", "partition": 2, "timestamp": now - 1})
    for index in range(3):
        tools("produce t --json", lines({"key": str(index), "value": "x" * 200_000, "partition": index % 2, "timestamp": now + index}))
    tools("configs --alter --entity-type clients --entity-name slow --add-config consumer_byte_rate=10000")
    until("the broker has the quota", lambda: "10000" in tools("configs --describe --entity-type clients")[0])
    (tmp_path / "client").write_text("client.id=slow\nfetch.max.bytes=25000\nrequest.timeout.ms=15000\ndefault.api.timeout.ms=15000\n")
    output, warnings = tools(f"consume t --json -c {tmp_path}/client")
    assert [json.loads(line)["key"] for line in output.splitlines()] == ["first", *"012"]
    assert {re.sub(r"\d+ s", "N s", line) for line in warnings.splitlines()} == {"A quota of broker 1 delays this client for N s."}


@pytest.mark.long
def test_a_long_throttle_of_one_broker_does_not_hide_that_another_is_frozen(tmp_path):
    tools = Tools(2, settings={"broker.session.timeout.ms": 3_600_000})
    tools("configs --alter --entity-type clients --entity-name slow --add-config consumer_byte_rate=1000")
    tools("topics --create --topic t --replica-assignment 1,2")
    for partition, size in [(0, 900_000)] * 2 + [(1, 10_000)] * 30:
        tools(f"produce t -p {partition}", "x" * size)
    (tmp_path / "client").write_text("client.id=slow\nfetch.max.bytes=1000\ndefault.api.timeout.ms=20000\n")
    reading = tools.start(f"consume t -c {tmp_path}/client", stdout=subprocess.DEVNULL)
    assert any("A quota of broker 1" in line for line in reading.stderr)
    tools.cluster.pause(2)
    assert reading.wait(LIMIT_S) == 1
    assert "t-1" in reading.stderr.read().splitlines()[-1]


@pytest.mark.long
def test_a_partition_that_stays_offline_is_the_error(tmp_path):
    tools = Tools(2)
    tools("topics --create --topic t --replica-assignment 1,2")
    tools.cluster.wait()
    tools("produce t -p 1", "a")
    tools.cluster.stop(1)
    (tmp_path / "client").write_text("default.api.timeout.ms=10000\n")
    for flag in ("", "--last 1"):
        text, warnings = tools(f"consume t -c {tmp_path}/client {flag}", status=1)
        assert text == "a\n" and warnings.splitlines()[-1].startswith("Cannot read t-0: ")


def test_a_signal_says_what_produce_waits_for():
    tools = Tools(topics=["t"], settings={"broker.session.timeout.ms": 3_600_000})
    process = tools.start("produce t --json", stdin=subprocess.PIPE)
    print(lines({"value": "a"}), file=process.stdin, flush=True)
    until("the record is written", lambda: tools("consume t")[0])
    tools.cluster.pause(1)
    print(lines({"value": "b"}, {"value": "c", "transaction": "aborted"}), file=process.stdin, flush=True)
    assert any("Skipping" in line for line in process.stderr)
    process.send_signal(signal.SIGTERM)
    assert any("A second Ctrl-C" in line for line in process.stderr)
    tools.cluster.resume(1)
    assert (process.wait(LIMIT_S), tools("consume t")[0]) == (143, "a\nb\n")


def test_the_pipe_of_the_manual_decodes_avro(tmp_path):
    tools = Tools()
    schema = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}]}
    (tmp_path / "order.avsc").write_text(json.dumps(schema))
    for number in (7, 300):  # only the bytes of the first are UTF-8
        value = io.BytesIO()
        fastavro.schemaless_writer(value, schema, {"id": number})
        tools("produce avro --file -", b"\0\0\0\0\1" + value.getvalue())
    tools("produce avro -k a --tombstone")
    [script] = re.findall(r"^```python\n(import base64.*?)^```", (ROOT / "docs/reference/tested-clients.md").read_text(), re.M | re.S)
    assert run(sys.executable, "-c", script, tmp_path / "order.avsc", stdin=tools("consume avro --json")[0]).stdout == "{'id': 7}\n{'id': 300}\n"
