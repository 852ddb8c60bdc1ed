"""Causes the troubles of docs/troubleshooting.md, and runs the commands of the page. They must end the trouble."""

import json
import re
import shutil
import time

import pytest
from confluent_kafka import Consumer, Producer

from tests.harness import namespaces
from tests.harness.assertions import eq, has
from tests.harness.damage import flip
from tests.harness.disks import Disk
from tests.harness.programs import ROOT, run
from tests.harness.records import batch, parse_batches
from tests.harness.waiting import LIMIT_S, until
from tests.harness.write_load import WriteLoad, read_numbers
from tests.operations.failures.freezable_disk import FreezableDisk
from tests.operations.page_shell import Block, sections
from tests.operations.test_status import HOUR_S, TRANSACTIONAL
from tests.operations.troubleshooting_page import BOOTSTRAP, NODES, PAGE, Reader
from tests.security.certificates import Certificates

MIB = 1 << 20
DAY_S = 24 * HOUR_S
FIRST_SEGMENT = f"{0:020}.log"
EVERYWHERE = "1:2:3,2:3:1,3:1:2"
PROMPT_RETENTION = ("log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")
KAFKA_STORAGE_ERROR = 56
SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule required"
REMEDIES = {}


def section(title, mount=None):
    """Registers the function that follows a section."""
    return lambda function: REMEDIES.setdefault(title, (function, mount))[0]


def test_each_section_with_commands_is_followed():
    assert list(REMEDIES) == list(sections(PAGE))


def test_the_addresses_are_those_of_the_example():
    lists = re.findall(r"localhost:\d+(?:,localhost:\d+)+", (ROOT / PAGE).read_text())
    assert set(lists) == {BOOTSTRAP, "localhost:9293,localhost:9295,localhost:9297"}


def await_numbers(topic, numbers):
    until(f"{topic} has exactly the records of {numbers}", lambda: read_numbers(BOOTSTRAP, topic) == set(numbers), every_s=0.5)


def start_with_orders(reader, replicas=EVERYWHERE, *settings, **keywords):
    reader.start_cluster(*settings, **keywords)
    reader.create("orders", replicas)
    reader.write("orders", range(10))


def await_recovery(reader):
    reader.sees_health()
    await_numbers("orders", range(10))


@section("")
def first_look(reader):
    start_with_orders(reader, f"{EVERYWHERE},{EVERYWHERE}")
    reader.kill(3)
    reader.repeats()


@section("No broker responds")
def no_broker(reader):
    start_with_orders(reader)
    reader.kill(1)
    reader.sees_symptom("-b localhost:9292")
    reader.repeats("✗ Broker 1 ...")


@section("A broker is down")
def broker_down(reader):
    start_with_orders(reader, "1:3,3:2")
    reader.kill(3)
    reader.types()
    await_recovery(reader)
    reader.kill(3)
    shutil.rmtree(reader.directory(3))
    reader.types()
    reader.shell.run("start 3; in_sync 3")
    await_recovery(reader)
    new, other = ((reader.directory(node) / "orders-0" / FIRST_SEGMENT).read_bytes() for node in (3, 1))
    eq(new, other, "the new replica")
    reader.kill(3)
    reader.sees("✗ Broker 3 ...")
    reader.types()
    with reader.client(1) as client:
        until("broker 3 has no replicas", lambda: {id for it in client.metadata("orders")[1][0][3] for id in it.replicas} == {1, 2})
    await_numbers("orders", range(10))


@section("A broker does not respond")
def frozen_broker(reader):
    start_with_orders(reader)
    reader.shell.run('kill -STOP "${pids[3]}"')
    reader.sees_symptom()
    [pid] = re.findall(r"^ *(\d+) T.*node-3", reader.types(), re.M)
    reader.shell.run(f"kill -CONT {pid}")
    await_recovery(reader)


@section("A broker is cut off")
def cut_off_broker(reader):
    """The nodes share a network here. tests/operations/failures cuts links."""
    reader.start_cluster()
    has(reader.types(HOST="localhost", PORT="9296"), "succeeded")


@section("A controller is down")
def controller_down(reader):
    start_with_orders(reader)
    for title in ("Restart the nodes", "Add or remove a controller"):  # to make the quorum dynamic
        reader.shell.run(sections("docs/operations.md")[title][0].commands)
    [old] = re.findall(r"^directory.id=(.*)", (reader.directory(3) / "meta.properties").read_text(), re.M)
    reader.kill(3)
    reader.repeats(re.sub(r"(Leader|Follower) +\.{3}|1 leads epoch 1", "...", reader.remaining[0].shown))  # either of the others may lead
    shutil.rmtree(reader.directory(3))
    output = reader.types(OLD=old)
    assert re.search(rf"^3\s+{old}\s.*Follower", output, re.M), output
    has(output, "Added controller 3")
    await_recovery(reader)
    eq(reader.tool("metadata-quorum describe --replication").count("Follower"), 2, "the followers")


@section("The metadata log is damaged")
def second_history(reader):
    start_with_orders(reader)
    reader.shell.run("stop 3; cp node-3.properties right.properties; rm -r /tmp/kraftig-replicated/node-3")
    reader.configure(3, "controller.quorum.voters=3@localhost:9297")
    reader.shell.run("format 3; start 3")
    reader.sees("...ignore... nodes with another history or other voters...")
    reader.shell.run("stop 3; cp right.properties node-3.properties")
    reader.types()
    reader.shell.run("start 3; in_sync 3")
    await_recovery(reader)


@section("A disk is full", mount=lambda path: Disk(path, 256))
def full_disk(reader):
    reader.start_cluster(*PROMPT_RETENTION, of_node_3=("log.dirs=/tmp/data",))
    reader.create("clicks", "3", f"segment.bytes={8 * MIB}", "min.insync.replicas=1")
    old = batch(b"x" * (MIB // 2), age_s=2 * DAY_S)
    with reader.client(3) as client:
        until("the disk is full", lambda: client.produce("clicks", old)["ErrorCode"] == KAFKA_STORAGE_ERROR, every_s=0)
        reader.sees_symptom(space="0 B of 100 GiB")
        assert reader.types().split()[-1] == "/tmp/data/clicks-0"
        reader.types()
        until("the broker accepts records", lambda: client.produce("clicks", batch(b"new"))["ErrorCode"] == 0, every_s=0.2)
    reader.sees_health()


@section("A disk has stalled", mount=lambda path: FreezableDisk(path, 256))
def stalled_disk(reader):
    start_with_orders(reader, EVERYWHERE, of_node_3=("log.dirs=/tmp/data",))
    reader.mounted.freeze()
    reader.write("orders", range(10, 11))
    reader.sees_symptom()
    reader.types()
    reader.sees_health()
    await_numbers("orders", range(11))


@section("A disk has failed")
def failed_disk(reader):
    reader.start_cluster(of_node_3=("log.dirs=/tmp/kraftig-replicated/node-3,/tmp/data",))
    reader.create("orders", EVERYWHERE)
    for partition, numbers in enumerate([range(4), range(4, 7), range(7, 10)]):
        reader.write("orders", numbers, partition)
    until("the disk has a replica", lambda: list(reader.disk.glob("orders-*")))
    reader.disk.rename(reader.disk.with_name("lost"))
    reader.disk.touch()
    reader.sees_symptom()
    reader.shell.run("stop 3; rm /tmp/data; mkdir /tmp/data")
    reader.types()
    reader.shell.run("start 3; in_sync 3")
    await_recovery(reader)


@section("Partitions are offline")
def offline_partitions(reader):
    reader.start_cluster()
    reader.create("orders", ",".join(["3:2"] * 6), "min.insync.replicas=1")
    reader.write("orders", range(5))
    reader.shell.run("stop 2")
    reader.write("orders", range(5, 10))
    reader.kill(3)
    reader.shell.run("start 2")
    reader.sees_symptom(waiting=r"^.* wait for .*")
    reader.repeats("...Partition: 0 Leader: none ... Elr: 3 ...")
    reader.types()
    reader.sees("! After an unclean election, acknowledged records may be lost in orders-0 from offset 5 on...")
    eq(run("kcat", "-m", LIMIT_S, "-b", BOOTSTRAP, "-C", "-t", "orders", "-p", 0, "-e", "-q").stdout.split(), list("01234"), "the records")


@section("Writes fail")
def writes_fail(reader):
    start_with_orders(reader, "1:3")
    reader.shell.run("stop 3")
    reader.sees("...below min.insync.replicas...")
    reader.types()
    reader.write("orders", range(10, 11))
    await_numbers("orders", range(11))


@section("Replicas are not in sync")
def replicas_not_in_sync(reader):
    start_with_orders(reader, "1:2:3")
    reader.shell.run("stop 3")
    reader.repeats("...Topic: orders Partition: 0 Leader: 1 Replicas: 1,2,3 Isr: 1,2 ...")


@section("Files are damaged")
def damaged_files(reader):
    reader.start_cluster()
    reader.create("orders", "1:2")
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "batch.num.messages": 100, "linger.ms": 10_000, "enable.idempotence": True})
    producer.list_topics("orders", LIMIT_S)
    for number in range(300):
        producer.produce("orders", str(number), partition=0)
    eq(producer.flush(LIMIT_S), 0, "records without a response")
    for node in (1, 2):
        file = reader.directory(node) / "orders-0" / FIRST_SEGMENT
        first, second, _ = parse_batches(file.read_bytes())
        flip(file, len(first.data) + len(second.data) - 10)
    reader.shell.run("kraftig storage scrub || true")
    reader.sees_symptom()
    reader.types()
    await_numbers("orders", [*range(100), *range(200, 300)])
    reader.sees("! Offsets 100-199 of orders-0 are lost: ... given them up...")
    reader.create("payments", "1:2:3")
    reader.write("payments", range(10))
    copy = reader.directory(3) / "payments-0" / FIRST_SEGMENT
    until("broker 3 has the records", lambda: copy.exists() and len(list(parse_batches(copy.read_bytes()))) == 10)
    flip(copy, 70)
    scrub = reader.next_block()
    reader.shell.follow(Block(scrub.commands, "...\n" + re.sub(r"\d+ KiB", "...", scrub.shown).replace("\n", "\n...\n")))


@section("Restore deleted segments")
def deleted_segments(reader):
    reader.start_cluster(*PROMPT_RETENTION)
    reader.create("orders", "3", f"segment.bytes={MIB}", "min.insync.replicas=1")
    reader.write("orders", range(45), width=50_000)
    directory = reader.directory(3) / "orders-0"
    backup = {file: file.read_bytes() for file in sorted(directory.glob("*.log"))[:-1]}
    reader.tool("configs --alter --topic orders --add-config retention.bytes=1")
    until("retention has deleted the segments", lambda: not any(file.exists() for file in backup))
    reader.tool("configs --alter --topic orders --delete-config retention.bytes")
    reader.shell.run("stop 3")
    for file, content in backup.items():
        file.write_bytes(content)
    reader.shell.run("start 3; in_sync 3; stop 3; cd /tmp/kraftig-replicated/node-3/orders-0")
    [time_of_warning] = re.findall(r"Setting aside segments that are before the start of their log.*\.(\d+)\.aside", reader.log(3))
    reader.types(TIME=time_of_warning)
    reader.shell.run("rm 09223372036854775807.index.deleted ../log-start-offset-checkpoint; cd -; start 3; in_sync 3")
    await_numbers("orders", range(45))


@section("Remote records are missing")
def missing_objects(reader):
    reader.disk.mkdir()
    reader.start_cluster(*PROMPT_RETENTION, "kraftig.remote.storage.url=file:///tmp/data", "remote.log.manager.task.interval.ms=100")
    reader.create("archive", "1:2:3", "remote.storage.enable=true", f"segment.bytes={MIB}", "local.retention.bytes=1")
    reader.write("archive", range(65), width=50_000)
    until("only the active segments are on the disks", lambda: not any(int(it.stem) < 60 for node in NODES for it in reader.directory(node).glob("archive-0/*.log")))
    for file in reader.disk.glob(f"archive-*/0/{0:020}-*"):
        file.unlink()
    reader.shell.run("stop 1; start 1; in_sync 1")  # it looks for its segments then
    reader.sees_symptom(who="broker 1 lacks")
    reader.types()
    await_numbers("archive", range(20, 65))
    reader.sees_health()


@section("A certificate expires")
def expiring_certificate(reader):
    reader.disk.mkdir()
    certificates = Certificates(reader.disk)

    def issue(days):
        certificates.sign("node3", "/CN=node3")
        certificates.set_validity("node3", time.time() - 30 * DAY_S, time.time() + days * DAY_S)
        return f"/tmp/data/{certificates.pem('node3').rpartition('/')[2]}"

    path = issue(3)
    # The page's port has TLS, so the other nodes need another one.
    reader.start_cluster(of_node_3=(
        "listeners=CLIENTS://localhost:9296,PLAINTEXT://localhost:9298,CONTROLLER://localhost:9297", "ssl.keystore.type=PEM", f"ssl.keystore.location={path}",
        "listener.security.protocol.map=CLIENTS:SSL,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"))
    reader.shell.run("KRAFTIG_BOOTSTRAP_SERVER=localhost:9292")
    reader.sees_symptom(date="2030-01-31 12:00:00")
    issue(365)
    reader.types(PATH=path)
    end = run("openssl", "x509", "-noout", "-enddate", "-in", certificates.path("node3.crt")).stdout
    reader.repeats(f"subject=CN...node3\n...\n{end}...\n...DNS:localhost...")


@section("Logins fail")
def failing_logins(reader):
    reader.start_cluster("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS", of_node_3=(
        "listeners=PLAINTEXT://localhost:9296,SASL_PLAINTEXT://localhost:9298,CONTROLLER://localhost:9297", "sasl.enabled.mechanisms=SCRAM-SHA-512",
        f"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config={SCRAM_MODULE};",
        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"))
    reader.create("orders", "3", "min.insync.replicas=1")
    reader.write("orders", range(1))
    (reader.work / "shop.properties").write_text(
        "bootstrap.servers=localhost:9298\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
        f'sasl.jaas.config={SCRAM_MODULE} username="shop" password="secret";\n')

    def consumer_prints(pattern):
        command = "kraftig consume orders -b localhost:9298 -c shop.properties || true"
        until(f"the consumer prints {pattern} in {reader.shell.log}", lambda: re.search(pattern, reader.shell.run(command)), every_s=0.2)

    consumer_prints("(?i)authentication")
    reader.types(PASSWORD="secret")
    consumer_prints("(?i)authoriz")
    reader.types()
    consumer_prints("^0\n")
    assert re.search("User:shop is Denied", reader.log(3))


@section("A group falls behind")
def stuck_group(reader):
    reader.start_cluster()
    reader.create("orders", EVERYWHERE)
    run("kcat", "-m", LIMIT_S, "-b", BOOTSTRAP, "-P", "-t", "orders", "-p", 2, "-X", "enable.idempotence=true", stdin="".join(f"{n}\n" for n in range(4711 + 5200)))
    reader.tool("consumer-groups --reset-offsets --group billing --topic orders:2 --to-offset 4711 --execute")

    def first_record():
        consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "billing", "enable.auto.commit": False})
        consumer.subscribe(["orders"])
        return consumer, consumer.poll(LIMIT_S).value()

    consumer, value = first_record()
    eq(value, b"4711", "the record on which the consumer fails")
    reader.sees_symptom("--max-lag-seconds 1", limit="60 s")
    assert re.search(r"billing +orders +2 +4711 +9911 +5200 .*127.0.0.1", reader.types())
    eq([json.loads(line)["offset"] for line in reader.types().splitlines()], list(range(4711, 4716)), "the printed offsets")
    consumer.close()
    reader.types()
    consumer, value = first_record()
    consumer.close()
    eq(value, b"4712", "the first record after the reset")


@section("A transaction hangs")
def hanging_transaction(reader):
    reader.start_cluster("transaction.partition.verification.enable=false")
    reader.create("payments", "1:2:3")
    reader.write("payments", range(1))
    with reader.client(1) as client:
        records = batch(b"1", attributes=TRANSACTIONAL, producer_id=77, producer_epoch=0, sequence=0, age_s=HOUR_S)
        eq(client.produce("payments", records, TransactionalId="lost")["ErrorCode"], 0, "the error of the write")
    reader.write("payments", range(2, 3))
    reader.sees_symptom()
    assert re.search(r"^payments\s+0\s+77\s", reader.types(), re.M)
    await_numbers("payments", [0, 2])
    reader.sees_health()


@section("A node is overloaded")
def overloaded_node(reader):
    start_with_orders(reader)
    load = WriteLoad(BOOTSTRAP, "orders", 3)
    reader.shell.run(f"{reader.next_block().commands.strip()} >watched &")
    until("status shows the traffic of the topic", lambda: re.search(r"\norders +3 +[1-9]", reader.shell.run("touch watched; cat watched")), every_s=0.2)
    load.verify()


@section("A topic has one replica")
def one_replica(reader):
    reader.start_cluster()
    reader.create("orders", "1,2,3", "min.insync.replicas=1")
    reader.write("orders", range(10))
    reader.types()
    reader.kill(1)
    reader.write("orders", range(10, 11))
    await_numbers("orders", range(11))


@section("Brokers are uneven")
def uneven_brokers(reader):
    start_with_orders(reader, ",".join(["1:2:3"] * 11))
    reader.sees_symptom(least="broker 3")
    reader.types()

    def is_even():
        with reader.client(1) as client:
            leaders = [it.leader for it in client.metadata("orders")[1][0][3]]
        return sorted(map(leaders.count, NODES)) == [3, 4, 4]
    until("the leaders are even", is_even, every_s=0.2)
    await_recovery(reader)


@section("Report a bug")
def report(reader):
    start_with_orders(reader)
    reader.kill(2, 3)
    block = reader.next_block()
    # Lines about what is missing come between those of the page.
    reader.shell.follow(Block(block.commands, re.sub(r"\d+", "...", block.shown).replace("\n", "\n...\n")))
    [file] = reader.work.glob("kraftig-report-*.json")
    assert "orders" in file.read_text()


@pytest.mark.slow
@pytest.mark.skipif(not namespaces.are_permitted(), reason="needs namespaces")
@pytest.mark.parametrize("title", REMEDIES, ids=lambda title: REMEDIES[title][0].__name__)
def test_the_commands_of_the_section(tmp_path, title):
    follow, mount = REMEDIES[title]
    reader = Reader(tmp_path, title, mount)
    follow(reader)
    eq(reader.remaining, [], "commands that were not run")
