"""Clicks through each page of `kraftig console` in a browser, also with HTML in names and records, and while nodes die."""

import base64
import json
import select
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from tests.checker.browser import Browser
from tests.harness.assertions import has
from tests.harness.cleanup import defer
from tests.harness.cluster import Cluster
from tests.harness.node import STOPPED_BY_SIGTERM
from tests.harness.node_client import METADATA_TOPIC
from tests.harness.ports import free_ports, wait_for_ports
from tests.harness.programs import KRAFTIG, run
from tests.harness.records import TRANSACTIONAL, batch
from tests.harness.waiting import LIMIT_S, until
from tests.operations.console_page import Console

HTML = """<img src=x onerror="alert(1)"><marquee>&amp;'"""
GROUP = f"readers/../?a=b#{HTML}"
VALUES = "summary .value"
PROGRESS = ".search p"
START_S = 1_700_000_000


@pytest.fixture(scope="module")
def browser():
    return Browser(1280, 900)


def tool(bootstrap, name, *flags, **options):
    return run(KRAFTIG, name, "--bootstrap-server", bootstrap, *flags, **options)


def create_topic(bootstrap, name, partitions=1, *flags):
    tool(bootstrap, "topics", "--create", "--topic", name, "--partitions", partitions, *flags)


def produce(bootstrap, topic, records, **properties):
    """Writes records, which are given as the arguments of `Producer.produce`."""
    producer = Producer({"bootstrap.servers": bootstrap, "message.max.bytes": 2_000_000, "enable.idempotence": True, **properties})
    errors = []
    for record in records:
        producer.produce(topic, on_delivery=lambda error, _: errors.extend([error] if error else []), **record)
    assert (producer.flush(LIMIT_S), errors) == (0, [])


def orders(numbers):
    """Records for three partitions, one second apart."""
    return [{"value": f"order {i}", "partition": i % 3, "timestamp": (START_S + i) * 1000} for i in numbers]


def values(numbers):
    return [record["value"] for record in orders(numbers)]


def overview(console):
    console.open()
    console.shows(".verdict li p", "<marquee>")  # the group does not read its old records
    console.shows(".verdict .summary", "1 of 1 broker online · 2 topics")
    console.shows("td", GROUP)
    console.shows(".legend", "110 records")
    until("the plots have lines", lambda: any("L" in path for path in console.browser.select(".curve", "e.getAttribute('d')")))
    console.check_page("overview")


def topics(console):
    console.click("header a", "Topics")
    console.shows("td.name", ["notes", "orders", "__consumer_offsets internal"])
    console.enter(".filter", "ORD")
    console.shows("td.name", ["orders"])
    console.check_page("topics")
    console.click("td a", "orders")
    console.click(".tabs a", "Partitions")
    console.shows(".stack > .card td:last-child", ["40", "40", "40"])
    console.shows("td.name", [GROUP])
    console.check_page("partitions")
    console.click(".tabs a", "Settings")
    console.shows("tbody tr:first-child td", ["retention.ms", "-1", "topic"])
    console.check_page("settings")


def record_positions(console):
    console.open("records", topic="orders")
    console.shows(VALUES, values(range(119, 69, -1)))
    console.click("button", "Older records")
    console.shows(VALUES, values(range(119, 19, -1)))
    console.click("button", "Older records")
    console.shows(VALUES, values(range(119, -1, -1)))
    console.shows(".footer button", [])
    console.enter("[name=time]", datetime.fromtimestamp(START_S + 61).isoformat())
    console.enter("[name=start]", "time")
    console.shows(VALUES, values(range(61, 111)))
    console.click("button", "Newer records")
    console.shows(VALUES, values(range(61, 120)))
    console.enter("[name=partition]", 1)
    console.enter("[name=start]", "offset")
    console.enter("[name=offset]", 38)
    console.shows(VALUES, values([115, 118]))
    console.enter("[name=partition]", 3)
    console.shows(".notice", "There is no partition 3. Choose one from 0 to 2.")


def searching(console):
    console.open("records", topic="orders", text="ORDER")
    for state, last in [("Paused: 50 matches in 50 of 120", 70), ("Paused: 100 matches in 100 of 120", 20)]:
        console.shows(PROGRESS, state)
        console.shows(VALUES, values(range(119, last - 1, -1)))
        console.click(".search button", "Continue")
    console.shows(PROGRESS, "Complete: 120 matches in 120 of 120 offsets")
    console.enter("[name=text]", "r 11")
    console.shows(VALUES, values([*range(119, 109, -1), 11]))
    console.enter("[name=start]", "offset")
    console.shows(VALUES, values([11, *range(110, 120)]))
    console.enter("[name=text]", "r .1")
    console.shows(PROGRESS, "Complete: 0 matches in 120 of 120 offsets")
    console.enter("[name=text]", "x" * 201)
    console.shows(".notice", "Write at most 200 characters.")
    console.open("records", topic="notes", key=HTML, text=HTML[1:])
    console.shows(VALUES, [HTML])
    console.check_page("search")
    console.enter("[name=key]", HTML[1:])
    console.shows(PROGRESS, "Complete: 0 matches in 5 of 5 offsets")


def sizes(console, node):
    def on_disk(pattern):
        return sum(file.stat().st_size for file in node.dirs[0].glob(f"{pattern}/*.log"))

    def reported():
        topic = console.data("topic", topic="orders")
        return [row["size"] for row in (topic["topic"], *topic["partitions"]["rows"])]

    expected = [{"bytes": size, "allReplicasBytes": size} for size in map(on_disk, ("orders-*", "orders-0", "orders-1", "orders-2"))]
    until("the sizes are those of the segments", lambda: reported() == expected, every_s=0.2)
    console.open("topics", filter="es", sort="size")
    console.shows("td:last-child", [f"{on_disk('notes-0')} B"])
    assert [row["name"] for row in console.data("topics", sort="size")["rows"] if not row["internal"]] == ["orders", "notes"]


def record_formats(console):
    console.open("records", topic="notes")
    console.shows(VALUES, ["null", "00 ff 41", "a\\u202eb", '{"id":12345678901234567890,"tags":["a, b"],"none":{}}', HTML])
    console.click("summary", "marquee")
    console.shows(".whole :is(pre, dt, dd)", [HTML] * 4)
    console.click("summary", "tags")
    console.shows("pre.json", ['{\n  "id": 12345678901234567890,\n  "tags": [\n    "a, b"\n  ],\n  "none": {}\n}'])
    console.check_page("records")
    console.browser.resize(390, 900)
    assert all(console.browser.select(f"{VALUES}, .whole pre", "e.getBoundingClientRect().right <= innerWidth"))
    console.check_page("records-narrow")
    console.browser.resize(1280, 900)
    console.enter("[name=format]", "hex")
    console.shows("pre.value", '00000000  7b 22 69 64 22 3a 31 32 33 34 35 36 37 38 39 30  {"id":1234567890')
    console.enter("[name=format]", "text")
    console.shows(VALUES, "\\u0000\ufffdA")


def groups(console):
    console.click("header a", "Groups")
    console.shows("tbody td:is(:first-child, :last-child)", [GROUP, "110"])
    console.check_page("groups")
    console.click("td a", GROUP)
    console.shows("h1", [GROUP])
    console.shows("td .wrap", [HTML, "–"])
    console.check_page("group")
    console.click("td.number a", "10")
    console.shows(VALUES, values(range(30, 120, 3)))


def following(console, node):
    console.open("records", topic="orders", follow="yes")
    console.shows(VALUES, values(range(119, 69, -1)))
    produce(node.bootstrap, "orders", orders([120]))
    console.shows(VALUES, values(range(120, 69, -1)))
    console.click("label", "follow")
    console.click("button", "Older records")
    console.shows(VALUES, values(range(120, 19, -1)))


def metadata_log(console, node):
    console.click("header a", "Metadata log")
    for event in ("Controller 1 was elected for epoch", "Broker 1 was unfenced", "orders"):
        console.shows(".what", event)
    tool(node.bootstrap, "configs", "--alter", "--entity-type", "users", "--entity-name", "<marquee>", "--add-config", "SCRAM-SHA-256=[password=secret]")
    tool(node.bootstrap, "configs", "--alter", "--entity-type", "brokers", "--entity-name", 1, "--add-config", "listener.name.other.ssl.key.password=secret")
    console.shows(".what", "Password set<marquee>")
    console.click("summary", "ssl.key.password = [hidden]")
    console.shows("[open] .raw", "ConfigRecord [hidden]")
    console.check_page("metadata")
    page = json.dumps(console.data("timeline"))
    assert "secret" not in page and "storedKey" not in page
    assert "Other change" not in page
    with node.connect() as connection:
        quorum = connection.send("DescribeQuorum", 0, Topics=[{"TopicName": METADATA_TOPIC, "Partitions": [{"PartitionIndex": 0}]}])
    assert quorum["Topics"][0]["Partitions"][0]["Observers"] == [], "the console counts as a replica"


def unknown_names(console, node):
    console.open("records", topic=HTML)
    console.shows(".notice", f"The topic '{HTML}' does not exist")
    console.check_page("unknown-topic")
    console.request("/api/records?topic=missing")
    assert "missing" not in tool(node.bootstrap, "topics", "--list").stdout


def test_pages(browser, node, step):
    create_topic(node.bootstrap, "orders", 3, "--config", "retention.ms=-1")
    create_topic(node.bootstrap, "notes", 1, "--config", "min.insync.replicas=1")
    produce(node.bootstrap, "orders", orders(range(120)), **{"batch.num.messages": 7, "compression.type": "zstd"})
    notes = ['{"id":12345678901234567890,"tags":["a, b"],"none":{}}', "a\u202eb", b"\0\xffA", None]
    produce(node.bootstrap, "notes", [{"key": HTML, "value": HTML, "headers": [(HTML, HTML)]}, *({"value": value} for value in notes)])
    member = Consumer({"bootstrap.servers": node.bootstrap, "group.id": GROUP, "client.id": HTML, "enable.auto.commit": False, "max.poll.interval.ms": 3_600_000})
    member.subscribe(["orders"])
    until("the member has its partitions", lambda: member.poll(0.1) or member.assignment())
    member.commit(offsets=[TopicPartition("orders", index, offset) for index, offset in enumerate([10, 0, 0])], asynchronous=False)
    console = Console.of(browser, node.bootstrap)
    for check in (overview, topics, record_positions, searching, record_formats, groups):
        step(check.__name__, check, console)
    for with_node in (sizes, following, metadata_log, unknown_names):
        step(with_node.__name__, with_node, console, node)
    member.close()


def test_token(node, browser):
    create_topic(node.bootstrap, "guarded")
    console = Console.of(browser, node.bootstrap, "--require-token")
    for path in ("/", "/api/health"):
        assert [console.request(path)[0], console.request(path, Authorization=f"Basic {console.token}")[0]] == [401, 401]
        for wrong in ("", console.token[:-1], console.token + "0"):
            assert [console.request(f"{path}?token={wrong}")[0], console.request(path, Authorization=f"Bearer {wrong}")[0]] == [401, 401]
        assert [console.request(path, Authorization=f"{scheme} {console.token}")[0] for scheme in ("Bearer", "bearer", "BEARER")] == [200] * 3
    console.open()
    console.click("header a", "Topics")
    console.shows("td.name", "guarded")


def test_a_console_with_credentials_warns_without_a_token(tmp_path):
    broker, = free_ports(1)
    file = tmp_path / "client.properties"
    file.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
                    'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";\n')
    for flags, warns in [((), False), (("--command-config", file), True), (("--command-config", file, "--require-token"), False)]:
        console = Console.of(None, f"127.0.0.1:{broker}", *flags)
        console.request("/icon.svg")  # it is served after the warning
        assert ("with your credentials" in console.log.read_text()) == warns


def test_requests():
    """The server checks each request, and works without a cluster."""
    broker, = free_ports(1)
    console = Console.of(None, f"127.0.0.1:{broker}", "--allow-host", "proxy.example")
    for host, status in [("localhost", 200), (f"localhost:{console.port}", 200), ("proxy.example", 200), ("other.example", 403), ("localhost.other.example", 403)]:
        assert [console.request(path, Host=host)[0] for path in ("/", "/api/health")] == [status, status], host
        assert [console.request(f"http://{host}/api/health", Host="localhost")[0], console.request("http://localhost/", Host=host)[0]] == [status, status], host
    assert console.request("/api/health", Sec_Fetch_Site="cross-site")[0] == 403
    assert [console.request("/api/topics", method)[0] for method in ("POST", "PUT", "DELETE")] == [405] * 3
    assert [console.request(path)[0] for path in ("/../Cargo.toml", "/api/other", "/api/records", "/api/topics")] == [404, 404, 400, 502]
    assert console.request("/", "HEAD") == (200, "")
    for head in (b"GET / HTTP/1.0", b"GET / HTTP/1.1\r\nHost: localhost\r\nHost: other.example", b"\x16\x03\x01", b"GET /" + b"a" * 100_000):
        with socket.create_connection(("127.0.0.1", console.port), LIMIT_S) as connection:
            connection.sendall(head + b"\r\n\r\n")
            assert connection.makefile("rb").readline() == b"HTTP/1.1 400 Bad Request\r\n", head[:50]
    release = run(KRAFTIG, "--version").stdout.strip().removeprefix("kraftig ")
    assert console.data("health") == {"clusterId": None, "problems": 1, "release": release}
    second = run(KRAFTIG, "console", "-b", f"127.0.0.1:{broker}", "--address", f"127.0.0.1:{console.port}", ok=False)
    has(second.stderr, "The console cannot listen on", "--address 127.0.0.1:0")


@pytest.mark.parametrize("flags", [(), ("--tls",)], ids=["plaintext", "tls"])
def test_quickstart(tmp_path, flags):
    wait_for_ports(9080, 9092, 9093)
    console = Console(None, "quickstart", "--console", "--dir", tmp_path / "data", *flags)
    assert console.port == 9080
    until("the node is healthy", lambda: console.data("health")["problems"] == 0)
    until("the timeline has the broker", lambda: "Broker 1 was unfenced" in json.dumps(console.data("timeline")))
    console.process.terminate()
    assert console.process.wait(LIMIT_S) == STOPPED_BY_SIGTERM


@pytest.mark.slow
def test_nodes_die(browser, tmp_path):
    cluster = Cluster(tmp_path, combined="kkk")
    cluster.start()
    leader, _ = cluster.leader()
    first, second, third = leader, *(node for node in cluster.nodes.values() if node is not leader)
    assignment = ",".join(str(node.node_id) for node in (first, second, third))
    tool(first.bootstrap, "topics", "--create", "--topic", "orders", "--replica-assignment", assignment, "--config", "retention.ms=-1")
    create_topic(first.bootstrap, "replicated", 3, "--replication-factor", 3)
    produce(first.bootstrap, "orders", orders(range(6)))
    console = Console.of(browser, first.bootstrap)
    console.open()
    console.shows(".verdict .summary", "3 of 3 brokers online · 2 topics")

    first.kill()  # the only broker that the console was given
    console.shows(".verdict .summary", "2 of 3 brokers online")
    console.shows(".problems .command", "kraftig")
    console.shows(".verdict h1", ["1 problem"])
    console.shows(".problems .help", ["What to do"])
    console.shows(".consequence .subjects a", "orders")
    console.shows(".problems .consequence", "is offline")
    console.shows("td .badge", "offline")
    console.check_page("one-node-down")
    console.click("header a", "Metadata log")
    for event in (f"Broker {first.node_id} was fenced", "Partition went offlineorders-0"):
        console.shows(".what", event)
    assert len([title for title in console.texts(".title") if "was elected for epoch" in title]) >= 2
    console.check_page("failover")
    console.open("records", topic="orders")
    console.shows(".notice", "Partition 0: The partition has no leader that responds.")
    console.shows(VALUES, values([5, 4, 2, 1]))

    second.pause()
    console.click("header a", "Overview")
    console.shows("h2 a", "no leader")
    console.shows("td .badge", "not responding")
    console.check_page("no-majority")
    console.click("header a", "Metadata log")
    console.shows(".notice", "No controller that responds leads the quorum.")
    console.shows(".what", "was fenced")

    cluster.kill()
    console.click("header a", "Topics")
    console.shows(".notice", "roker")
    console.click("header a", "Overview")
    console.shows(".verdict h1", ["1 problem"])
    console.check_page("no-broker")
    cluster.start()
    console.shows(".verdict h1", ["Healthy"])
    console.process.kill()
    console.shows("#health", ["disconnected"])
    console.shows(".stale .verdict h1", ["Healthy"])
    console.check_page("disconnected")


@pytest.mark.slow
def test_rare_parts_of_the_overview(browser, tmp_path):
    """A hanging transaction, a reassignment to a stopped broker, and a failed disk."""
    cluster = Cluster(tmp_path, combined="k", brokers="k", transaction_partition_verification_enable="false")
    node = cluster[1]
    disks = node.dirs = [tmp_path / "first", tmp_path / "second"]
    node.configure(log_dirs=",".join(map(str, disks)), metadata_log_dir=tmp_path / "metadata")
    cluster.start()
    tool(node.bootstrap, "topics", "--create", "--topic", "orders", "--replica-assignment", "1,1")
    cluster.stop(2)
    console = Console.of(browser, node.bootstrap)
    console.open()
    with node.connect() as connection:
        for producer in range(21):
            open_transaction = batch(b"a", attributes=TRANSACTIONAL, producer_id=producer, producer_epoch=0, sequence=0, age_s=3600)
            until("the record is written", lambda it=open_transaction: connection.produce("orders", it, TransactionalId="lost")["ErrorCode"] == 0)
        connection.send("AlterPartitionReassignments", 0, Topics=[{"Name": "orders", "Partitions": [{"PartitionIndex": 0, "Replicas": [2]}]}])
        other, = (disk for disk in disks if not (disk / "orders-0").exists())
        other.rename(tmp_path / "detached")
        other.touch()
        connection.produce("orders", batch(b"a"), 1)
    console.shows("td .badge", "failed")
    console.shows(".stack > .card:nth-last-child(3) :is(h2, td)", ["Reassignments", "orders", "0", "2", "1"])
    console.shows(".stack > .card:nth-last-child(2) :is(h2, .note)", ["Hanging transactions", "and 1 more"])
    console.shows(".stack > .card:nth-last-child(2) td:nth-child(2)", ["0"] * 20)
    console.shows(".verdict > .note", "more")
    assert len(console.texts(".problems li")) == 20
    console.check_page("rare-parts")
    console.open("broker", broker=1)
    console.shows("tr", f"{other}failed")
    console.click("header a", "Metadata log")
    console.shows(".what", "Broker 1 lost a log directory")


@pytest.mark.slow
def test_many_topics(browser, node):
    names = [f"topic-{index:05}" for index in range(10_000)]
    with node.connect() as connection:
        for start in range(0, len(names), 2000):
            created = connection.send("CreateTopics", 7, Topics=[{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1} for name in names[start:start + 2000]])
            assert {topic["ErrorCode"] for topic in created["Topics"]} == {0}
    console = Console.of(browser, node.bootstrap)
    console.open()
    console.shows(".verdict .summary", "10,000 topics")
    console.click("header a", "Topics")
    console.shows("td.name", names[:100])
    console.click(".pager a", "Last")
    console.shows("td.name", names[-100:])
    console.enter(".filter", "-0777")
    console.shows("td.name", names[7770:7780])
    console.click("header a", "Metadata log")
    console.shows(".title", ",000 topics created")
    console.check_page("many-topics")
    for name in ("overview", "topics", "timeline"):
        assert len(console.request(f"/api/{name}")[1]) < 100_000, name


@pytest.mark.slow
def test_large_records(browser, node, tmp_path):
    size = 1_000_000
    nested, binary = "[" * (size // 2) + "]" * (size // 2), (bytes(range(250)) * 4000)
    create_topic(node.bootstrap, "large", 2)
    records = [*(f"{index} ".ljust(size, "x") for index in range(70)), nested, binary]
    produce(node.bootstrap, "large", [{"value": value, "partition": index % 2} for index, value in enumerate(records)])
    console = Console.of(browser, node.bootstrap)

    offsets, position = [], {}
    while True:
        page = console.data("records", topic="large", **position)
        assert len(json.dumps(page)) < 50_000
        offsets += [(record["partition"], record["offset"]) for record in page["records"]]
        if not page["hasMore"]:
            break
        position = {"before": ",".join(f"{index}:{offset}" for index, offset in page["next"].items())}
    assert sorted(offsets) == [(partition, offset) for partition in range(2) for offset in range(36)]

    console.open("records", topic="large", start="offset", offset=34)
    for start in ("69 xxx", "[[[", "00 01 02"):
        console.click("summary", start)
        console.shows(".whole h3", "977 KiB")
        shown = len(console.texts("pre.value")[0])
        assert shown < 100_000
        console.click("button", "Show more")
        until("more is shown", lambda: len(console.texts("pre.value")[0]) > shown)
        if start == "00 01 02":
            console.check_page("large-records")
            browser.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(tmp_path))
            console.click("button", "Download")
            file = tmp_path / "large-1-35.value"
            until("the download has the value", lambda: file.exists() and file.read_bytes() == binary)
        console.click("summary", start)
        console.shows(".whole", [])


@pytest.mark.slow
def test_clients_that_do_not_read(node):
    """At most four whole records wait in memory for their clients. Lists of records are still served."""
    create_topic(node.bootstrap, "large")
    record = {"value": "x" * 8_000_000, "headers": [("long", "y" * 100_000)]}  # more than the buffers of a socket hold
    produce(node.bootstrap, "large", [record], **{"message.max.bytes": 10_000_000, "compression.type": "zstd"})
    console = Console.of(None, node.bootstrap)
    console.data("topic", topic="large")

    def request():
        client = socket.create_connection(("127.0.0.1", console.port), LIMIT_S)
        defer(client.close)
        client.sendall(b"GET /api/record?topic=large&partition=0&offset=0 HTTP/1.1\r\nHost: localhost\r\n\r\n")
        return client

    def begin_response():
        """On a slow machine, the fetch may time out. Its error holds no record."""
        client = request()
        return client.recv(12, socket.MSG_WAITALL) == b"HTTP/1.1 200" and client

    served = [until("a response has begun", begin_response) for _ in range(4)]
    waiting = request()
    assert len(console.data("records", topic="large")["records"]) == 1
    assert not select.select([waiting], [], [], 0)[0]
    served[0].close()
    whole = json.loads(waiting.makefile("rb").read().partition(b"\r\n\r\n")[2])
    header = whole["headers"]["rows"][0]["value"]
    assert (whole["value"]["size"], header["size"], len(base64.b64decode(header["base64"]))) == (8_000_000, 100_000, 4096)


@pytest.mark.slow
def test_browsers_share_a_timeout():
    """Requests for the timeline do not wait for a frozen controller one after another."""
    broker, = free_ports(1)
    with socket.create_server(("127.0.0.1", 0)) as controller, ThreadPoolExecutor(8) as browsers:
        console = Console.of(None, f"127.0.0.1:{broker}", "--controllers", f"127.0.0.1:{controller.getsockname()[1]}")
        for timeline in browsers.map(lambda _: console.data("timeline"), range(8)):
            assert "Cannot read the metadata log" in timeline["error"]
        attempts = 0
        while select.select([controller], [], [], 0)[0]:
            controller.accept()[0].close()
            attempts += 1
    assert 1 <= attempts < 8


@pytest.mark.slow
def test_long_lists(browser, node):
    """The page keeps 500 records, and following leaves no gap."""
    create_topic(node.bootstrap, "orders", 3, "--config", "retention.ms=-1")
    produce(node.bootstrap, "orders", orders(range(600)))
    console = Console.of(browser, node.bootstrap)
    console.open("records", topic="orders", start="offset")
    for end in range(50, 600, 50):
        console.shows(VALUES, values(range(max(end - 500, 0), end)))
        console.click("button", "Newer records")
    console.shows(VALUES, values(range(100, 600)))
    console.open("records", topic="orders", partition=0, follow="yes")
    console.shows(VALUES, values(range(597, 447, -3)))
    with node.connect() as connection:
        assert connection.produce("orders", batch(*(str(index).encode() for index in range(80))))["ErrorCode"] == 0
    console.shows(VALUES, [str(index) for index in range(79, 29, -1)])


@pytest.mark.slow
def test_transaction_markers(node):
    """Markers have offsets, but are not shown."""
    create_topic(node.bootstrap, "orders")
    producer = Producer({"bootstrap.servers": node.bootstrap, "transactional.id": "writer"})
    producer.init_transactions(LIMIT_S)
    for end in (producer.commit_transaction, producer.abort_transaction, producer.commit_transaction):
        producer.begin_transaction()
        producer.produce("orders", "order")
        producer.flush(LIMIT_S)
        end(LIMIT_S)
    console = Console.of(None, node.bootstrap)
    for position, offsets in [({}, [4, 2, 0]), ({"offset": 1}, [2, 4])]:
        records = console.data("records", topic="orders", **position)["records"]
        assert [record["offset"] for record in records] == offsets
    assert console.request("/api/record?topic=orders&partition=0&offset=1")[0] == 404


def check_marks(console, node):
    """Transactions end before and behind an open one."""
    def write(producer, value, end=None):
        producer.begin_transaction()
        producer.produce("payments", value)
        assert producer.flush(LIMIT_S) == 0
        if end:
            end(producer, LIMIT_S)

    def outcomes(**position):
        records = console.data("records", topic="payments", **position)["records"]
        return [record["transaction"] for record in records]

    create_topic(node.bootstrap, "payments")
    settings = {"bootstrap.servers": node.bootstrap, "transaction.timeout.ms": 900_000, "log_level": 0}
    fast, slow = (Producer({**settings, "transactional.id": name}) for name in ("fast", "slow"))
    for producer in (fast, slow):
        producer.init_transactions(LIMIT_S)
    produce(node.bootstrap, "payments", [{"value": "a", "headers": [("origin", "Paris")]}])
    write(fast, "b", Producer.abort_transaction)
    write(fast, "c", Producer.commit_transaction)
    write(slow, "d")
    write(fast, "e", Producer.abort_transaction)
    write(fast, "f", Producer.commit_transaction)
    expected = [None, "aborted", "committed", "open", "aborted", "committed"]
    until("the markers are written", lambda: outcomes(offset=0) == expected)
    assert (outcomes(), outcomes(text="e")) == (expected[::-1], ["aborted"])
    assert (outcomes(text="origin"), outcomes(text="paris")) == ([None], [None])
    console.open("records", topic="payments", start="offset")
    console.shows(VALUES, ["a", "abortedb", "c", "opend", "abortede", "f"])
    console.check_page("transactions")
    slow.abort_transaction(LIMIT_S)
    expected[3] = "aborted"
    until("the open transaction is aborted", lambda: outcomes(offset=0) == expected)
    console.click("summary", "opend")
    console.shows(".whole .note", "Its transaction was aborted.")
    console.shows(".record .badge", ["aborted"] * 3)


def test_marks_of_transactions(browser, node):
    check_marks(Console.of(browser, node.bootstrap), node)


@pytest.mark.slow
def test_a_long_search(browser, node):
    """A search needs several requests for 100 MB. Each is bounded, and continues the previous one."""
    create_topic(node.bootstrap, "large", 2)
    produce(node.bootstrap, "large", [{"value": "x" * 100_000 + ("needle" if index % 333 == 0 else ""), "partition": index % 2} for index in range(1000)])
    console = Console.of(browser, node.bootstrap)
    for position, cursor in [({}, "before"), ({"offset": "0"}, "after")]:
        found, read, steps = [], 0, 0
        while True:
            step = console.data("records", topic="large", text="needle", **position)
            found += [(record["partition"], record["offset"]) for record in step["records"]]
            read, steps = read + step["readOffsets"], steps + 1
            assert read + step["remainingOffsets"] == 1000
            assert step["fetchedBytes"] < (64 + 4) << 20  # the limit, and one response
            if not step["hasMore"]:
                break
            position = {cursor: ",".join(f"{index}:{offset}" for index, offset in step["next"].items())}
        assert (sorted(found), read, steps > 1) == ([(0, 0), (0, 333), (1, 166), (1, 499)], 1000, True)

    console.open("records", topic="large")
    console.shows(VALUES, "xxx")
    console.process.send_signal(signal.SIGSTOP)  # the search cannot end before it is stopped
    console.enter("[name=text]", "needle")
    console.click(".search button", "Stop")
    console.shows(PROGRESS, "Stopped: 0 matches")
    console.process.send_signal(signal.SIGCONT)
    while console.texts(".search button"):  # on a slow machine, it pauses
        console.click(".search button", "Continue")
        until("the search ends", lambda: console.texts(".search button") != ["Stop"])
    console.shows(PROGRESS, "Complete: 4 matches in 1,000 of 1,000 offsets")


@pytest.mark.slow
def test_flags_for_controllers(node, tmp_path):
    (tmp_path / "tls.properties").write_text("security.protocol=SSL\n")
    unused, = free_ports(1)
    for flags, error in [
        (("--controllers", f"127.0.0.1:{unused}"), f"127.0.0.1:{unused}"),
        (("--controller-config", tmp_path / "tls.properties"), "TLS"),
    ]:
        console = Console.of(None, node.bootstrap, *flags)
        until("the timeline has the reason", lambda: error in console.data("timeline")["error"])
        assert console.data("topics")["total"] == 0


@pytest.mark.slow
def test_metadata_log_with_snapshot(node):
    """The timeline has the records before a snapshot, although the leader offers the snapshot at offset 0."""
    node.stop()
    node.configure(metadata_log_max_record_bytes_between_snapshots=4096)
    node.start()
    count = 0
    while not [file for file in node.metadata_log.parent.glob("*.checkpoint") if int(file.name[:20]) > 0]:
        with node.connect() as connection:
            connection.create_topic(f"topic-{(count := count + 1)}", 20)
    timeline = Console.of(None, node.bootstrap).data("timeline")
    assert (timeline["error"], timeline["firstOffset"]) == (None, 1)
    assert "topic-1" in json.dumps(timeline)


@pytest.mark.slow
def test_permissions(tmp_path):
    """The console shows only what its user may see."""
    cluster = Cluster(tmp_path, combined="k", authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer", allow_everyone_if_no_acl_found="true")
    cluster.start()
    node = cluster[1]
    for name in ("hidden", "listed", "readable"):
        create_topic(node.bootstrap, name)
        produce(node.bootstrap, name, [{"value": name}])
    tool(node.bootstrap, "acls", "--add", "--allow-principal", "User:other", "--operation", "All", "--topic", "hidden")
    tool(node.bootstrap, "acls", "--add", "--allow-principal", "User:ANONYMOUS", "--operation", "Describe", "--topic", "listed")
    console = Console.of(None, node.bootstrap)
    until("the ACLs apply", lambda: console.request("/api/settings?topic=listed")[0] == 502)
    until("a topic is hidden", lambda: [topic["name"] for topic in console.data("topics")["rows"]] == ["listed", "readable"])
    assert console.request("/api/records?topic=hidden")[0] == 404
    denied = console.data("records", topic="listed")
    assert denied["records"] == [] and "authorization" in denied["errors"]["0"].lower()
    assert len(console.data("records", topic="readable")["records"]) == 1


@pytest.mark.slow
@pytest.mark.kafka
def test_apache_kafka(browser, tmp_path):
    cluster = Cluster(tmp_path, combined="a")
    cluster.start()
    node = cluster[1]
    create_topic(node.bootstrap, "orders", 3, "--config", "retention.ms=-1")
    produce(node.bootstrap, "orders", orders(range(60)))
    member = Consumer({"bootstrap.servers": node.bootstrap, "group.id": "readers", "enable.auto.commit": False})
    defer(member.close)

    def commits():
        try:
            return member.commit(offsets=[TopicPartition("orders", 0, 5)], asynchronous=False)
        except KafkaException as error:
            assert error.args[0].code() in (KafkaError.COORDINATOR_LOAD_IN_PROGRESS, KafkaError.NOT_COORDINATOR), error
            return None
    until("Kafka has loaded the partition of the group", commits)
    console = Console.of(browser, node.bootstrap)
    for path, parameters, selector, expected in [
        ("", {}, ".verdict h1", ["Healthy"]),
        ("records", {"topic": "orders"}, VALUES, values(range(59, 9, -1))),
        ("records", {"topic": "orders", "text": "r 5"}, VALUES, values([*range(59, 49, -1), 5])),
        ("partitions", {"topic": "orders"}, ".stack > .card td:last-child", ["20"] * 3),
        ("settings", {"topic": "orders"}, "tbody tr:first-child td", ["retention.ms", "-1", "topic"]),
        ("broker", {"broker": "1"}, ".figures dd", "not reported"),
        ("broker", {"broker": "1", "filter": "node.id"}, "td:nth-child(-n+2)", [str(node.dirs[0]), "online", "node.id", "1"]),
        ("group", {"group": "readers"}, "td.number", ["0", "5", "15"]),
        ("metadata", {}, ".what", "Broker 1 was unfenced"),
    ]:
        console.open(path, **parameters)
        console.shows(selector, expected)
        console.check_page(f"kafka-{path or 'overview'}")
    until("the topic has a size", lambda: console.data("topic", topic="orders")["topic"]["size"]["allReplicasBytes"])
    check_marks(console, node)
