"""The console shows numbers, schema ids and binary values, finds escaped text, and has a page for each broker."""

import json
from collections.abc import Callable
from pathlib import Path
from struct import pack

import pytest
from confluent_kafka import Consumer, TopicPartition

from tests.checker.browser import Browser
from tests.harness.cleanup import defer
from tests.harness.cluster import Cluster
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import until
from tests.operations.console_page import Console
from tests.operations.test_console import HTML, VALUES, create_topic, produce, tool

MEANINGS = ".meanings li"
SETTINGS = ".settings td"
# Values, and their lines in the automatic format.
NUMBERS = {
    pack(">h", -2): "-2 as Short",
    pack(">i", 42): "42 as Integer",
    pack(">q", 2**63 - 1): "9223372036854775807 as Long",
    pack(">q", -2**63): "-9223372036854775808 as Long",
    pack(">q", 1_700_000_000_000): "1700000000000 as Long",
    pack(">f", 0.1): "0.1 as Float",
    pack(">d", 21.5): "21.5 as Double",
    b"\x0a\x04user\x10\x1d": "0a 04 75 73 65 72 10 1d",  # Protobuf
    b"\x08\x96\x01\x80": "144048512 as Integer",
    b"text": "text",
}
SCHEMAS = {
    pack(">bi", 0, 7) + json.dumps({"note": HTML}).encode(): "schema 7" + json.dumps({"note": HTML}),
    pack(">bi", 0, 8) + json.dumps(["x" * 300]).encode(): f'schema 8["{"x" * 249}…',
    pack(">bi", 0, 100_001) + b"\x06abc": "schema 100001?06 61 62 63",
    pack(">bi", 0, 1) + b"\x04ab": "17064290 as Long",
    pack(">bi", 0, 9) + b"2": "schema 9?32",  # 25 in Avro
    pack(">bi", 0, 6) + '["\ufffd"]'.encode(): 'schema 6["\ufffd"]',
    bytes(6): "00 00 00 00 00 00",
    "abc".encode("utf-16-be"): "00 61 00 62 00 63",
}
BINARY = bytes(range(255, -1, -1)) * 400 + b"end"
ESCAPED = [
    rb'"Z\u00fcrich"', pack(">bi", 0, 255) + rb'"Z\u00DCRICH"', rb'"Z\\u00fcrich"', rb'"a\ud83d\uDE00b"',
    rb'"say \"hi\" to C:\\new\/x"', rb'"\u003cb\u003e\u0026"', rb"\ud83d\u00e9\u+0e9\x\u00", b"\\u00f6\\",
    json.dumps({"city": "東京", "lines": "one\n\ttwo"}).encode(),
]


@pytest.fixture(scope="module")
def browser() -> Browser:
    return Browser(1280, 900)


def numbers(console: Console) -> None:
    console.open("records", topic="numbers", start="offset")
    console.shows(VALUES, list(NUMBERS.values()))
    console.click("summary", "21.5")
    console.shows(MEANINGS, ["21.5 as Double", "4626744929681408000 as Long", "3 as Short"])
    console.shows("pre.value", "40 35 80 00 00 00 00 00")
    console.shows(".headers dd", "00 03")
    console.check_page("numbers")
    console.enter("[name=format]", "float")
    for text in ("-0 as Double", "NaN as Double", "ff fe"):
        console.shows(VALUES, text)
    console.enter("[name=format]", "integer")
    console.shows(VALUES, "1952807028 as Integer")
    console.shows("summary .key", ["user"] * len(NUMBERS))
    console.enter("[name=keyFormat]", "integer")
    console.shows("summary .key", ["1970496882 as Integer"] * len(NUMBERS))


def schemas(console: Console) -> None:
    console.open("records", topic="schemas", start="offset")
    console.shows(VALUES, list(SCHEMAS.values()))
    console.click("summary", "marquee")
    console.shows("pre.value", [json.dumps({"note": HTML}, indent=2)])
    console.click("summary", "schema 100001?")
    console.shows("pre.hex", "00 00 01 86 a1 06 61 62 63")
    console.shows(MEANINGS, ["schema 7 in Confluent's framing", "schema 100001, if this is Confluent's framing"])
    console.check_page("schemas")
    console.enter("[name=format]", "schema")
    console.shows(VALUES, "schema 104 61 62")
    console.click("summary", "schema 932")
    console.shows("pre.hex", "00 00 00 00 09 32")
    console.enter("[name=format]", "hex")
    console.shows("summary .badge", [])


def all_bytes(console: Console) -> None:
    console.open("records", topic="binary")
    console.click("summary", "ff fe")
    console.click("button", "Show all 100 KiB")
    console.shows("button.more", [])
    lines = console.texts("pre.value")[0].splitlines()
    assert b"".join(bytes.fromhex(line[10:58]) for line in lines) == BINARY
    assert [int(line[:8], 16) for line in lines] == list(range(0, len(BINARY), 16))
    console.browser.script("document.querySelector('pre.value').scrollTop = 57500")
    console.check_page("all-bytes")
    console.enter("[name=format]", "text")
    console.shows("button.more", ["Show more of the value"])


def escapes(console: Console) -> None:
    for text, offsets in {
        "zürich": [0, 1], r"\u00fc": [0, 2], "a😀b": [3], 'say "hi"': [4], r"C:\new/x": [4], "<b>&": [5],
        r"\ud83dé\u+0e9\x\u00": [6], "ö\\": [7], "東京": [8], "one\n\ttwo": [8],
    }.items():
        records = console.data("records", topic="escaped", text=text, offset=0)["records"]
        assert [record["offset"] for record in records] == offsets, text
    console.open("records", topic="escaped", text="<B>")
    console.shows(VALUES, [ESCAPED[5].decode()])
    console.open("records", topic="escaped", start="offset")
    for text in ('"Zürich"', '"ZÜRICH"', ESCAPED[2].decode(), '"a😀b"', r'{"city": "東京", "lines": "one\n\ttwo"}'):
        console.shows(VALUES, text)
    console.click("summary", "東京")
    console.shows("pre.value", '"city": "東京"')
    console.enter("[name=format]", "text")
    console.shows(VALUES, ESCAPED[0].decode())


def test_records(browser: Browser, node: Node, step: Callable[..., None]) -> None:
    topics: dict[str, list[dict[str, object]]] = {
        "numbers": [{"key": "user", "value": value, "headers": [("attempt", pack(">h", 3))]} for value in NUMBERS],
        "schemas": [{"value": value} for value in SCHEMAS],
        "binary": [{"value": BINARY}],
        "escaped": [{"value": value} for value in ESCAPED],
    }
    for topic, records in topics.items():
        create_topic(node.bootstrap, topic)
        produce(node.bootstrap, topic, records)
    console = Console.of(browser, node.bootstrap)
    for check in (numbers, schemas, all_bytes, escapes):
        step(check.__name__, check, console)


def test_groups_and_long_names(browser: Browser, node: Node) -> None:
    topics = [f"{'an-application-' * 6}store-{number}-{'changelog-' * 6}" for number in (1, 2)]
    for topic in topics:
        create_topic(node.bootstrap, topic, 1, "--config", "retention.ms=-1")
    produce(node.bootstrap, topics[0], [{"value": "old", "timestamp": 1_700_000_000_000}] * 60)
    for group, topic in zip(("billing", "idle"), topics, strict=True):
        member = Consumer({"bootstrap.servers": node.bootstrap, "group.id": group, "enable.auto.commit": False})
        defer(member.close)
        member.subscribe([topic])
        until("the member has joined", lambda member=member: (member.poll(0.1), member.assignment())[1])
        if group == "billing":
            member.commit(offsets=[TopicPartition(topic, 0, 10)], asynchronous=False)
    console = Console.of(browser, node.bootstrap)
    console.open()
    console.shows(".verdict .summary", "2 groups")
    console.shows(".legend", "50 records")
    console.shows("td .badge", "behind")
    console.check_page("group-behind")
    console.click(".verdict .subjects a", "billing")
    console.shows("h1", ["billing"])
    console.open()
    console.click("a.help")
    console.shows("h2", ["A group falls behind"])
    console.shows(".manual pre", "kraftig ")
    console.shows(".manual td code", "is behind")
    console.check_page("help")
    console.open("topics")
    console.shows("td.name", topics[1])
    assert set(browser.select("td.name", "e.scrollWidth <= e.clientWidth")) == {True}
    console.check_page("long-names")


def test_broker(browser: Browser, tmp_path: Path) -> None:
    cluster = Cluster(tmp_path, combined="k", broker_rack=HTML, ssl_key_password="swordfish")
    cluster.start()
    node = cluster[1]
    create_topic(node.bootstrap, "orders", 2)
    produce(node.bootstrap, "orders", [{"value": "a"}])
    for entity, setting in [("--entity-name=1", "log.retention.bytes=123456"), ("--entity-default", "log.retention.ms=654321000")]:
        tool(node.bootstrap, "configs", "--alter", "--entity-type", "brokers", entity, "--add-config", setting)
    release = run(KRAFTIG, "--version").stdout.strip().removeprefix("kraftig ")
    console = Console.of(browser, node.bootstrap)
    console.open()
    console.shows("#release", [f"console {release}"])
    console.shows(".release", [release, release])
    console.click("td a", node.bootstrap)
    console.shows(".figures dd", ["online", node.bootstrap, release, "2", "2"])
    size = sum(file.stat().st_size for file in node.dirs[0].glob("orders-*/*.log"))
    console.shows(".stack > .card td:nth-child(-n+4)", [str(node.dirs[0]), "online", "2", f"{size} B"])
    console.shows(".settings tr:nth-child(-n+2) td", ["log.retention.bytes", "123456", "this broker", "log.retention.ms", "654321000", "all brokers"])
    console.check_page("broker")
    browser.resize(390, 900)
    console.check_page("broker-narrow")
    browser.resize(1280, 900)
    for row in (["broker.rack", HTML, "file"], ["ssl.key.password", "hidden", "file"], ["log.retention.hours", "168", "default"]):
        console.enter(".filter", row[0])
        console.shows(SETTINGS, row)
    assert "swordfish" not in json.dumps(console.data("broker-settings", broker=1))
    for broker, message in [("9", "There is no broker 9."), (HTML, f"'{HTML}' is not a valid broker.")]:
        console.open("broker", broker=broker)
        console.shows(".notice", message)
    console.check_page("unknown-broker")


def test_versions_and_directories(browser: Browser, node: Node) -> None:
    """No node has such a version and such a disk, so they are put into the responses that the page receives."""
    console = Console.of(browser, node.bootstrap)
    console.open()
    browser.script("""
        const [original, release] = [fetch, { version: arguments[0], commit: arguments[0] }];
        const directories = [{ path: arguments[0], cordoned: true, freeBytes: 100, totalBytes: 300 }];
        const changes = { directories, release, releases: { 1: release, 2: { version: "0.1.0", commit: null } } };
        window.fetch = async (url, options) => {
          const response = await original(url, options);
          if (!["api/overview", "api/broker?broker=1"].includes(url)) return response;
          return Response.json({ ...(await response.json()), ...changes });
        };""", HTML)
    console.shows(".release", [f"{HTML} ({HTML})"] * 2)
    console.shows(".verdict .summary", "2 different versions")
    console.check_page("versions")
    console.click("td a", node.bootstrap)
    console.shows(".figures dd", f"{HTML} ({HTML})")
    console.shows(".stack > .card td", [HTML, "cordoned", "–", "–", "100 B", "300 B"])
    console.check_page("broker-version")


@pytest.mark.slow
def test_a_broker_that_is_down(browser: Browser, tmp_path: Path) -> None:
    cluster = Cluster(tmp_path, combined="k", brokers="k")
    cluster.start()
    console = Console.of(browser, cluster[1].bootstrap)
    console.open("broker", broker=2, filter="node.id")
    console.shows(SETTINGS, ["node.id", "2", "file"])
    cluster.stop(2)
    console.shows(".figures .badge", ["down"])
    console.shows(".empty", "The broker has not reported its directories")
    console.shows(".settings .notice", "Cannot read the settings of broker 2")
    console.check_page("broker-down")
    cluster[2].start()
    console.shows(".figures .badge", ["online"])
    console.shows(".notice", [])


@pytest.mark.slow
def test_a_broker_without_permission(browser: Browser, tmp_path: Path) -> None:
    cluster = Cluster(tmp_path, combined="k", authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer", allow_everyone_if_no_acl_found="true")
    cluster.start()
    node = cluster[1]
    tool(node.bootstrap, "acls", "--add", "--allow-principal", "User:ANONYMOUS", "--operation", "ClusterAction", "--cluster")
    console = Console.of(browser, node.bootstrap)
    until("the ACL applies", lambda: console.data("broker", broker=1)["unchecked"])
    console.open("broker", broker=1)
    console.shows(".figures .badge", ["online"])
    console.shows(".empty", "The broker has not reported its directories (")
    console.shows(".settings .notice", "uthoriz")
    console.shows("td", [])
    console.check_page("broker-denied")
