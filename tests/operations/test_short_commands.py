"""`kraftig produce` and `consume`, the default address, and `-c`.

Each test has its own network, so localhost:9092 is never a node of the developer.
"""

import json
import re
import shlex
import subprocess
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer

from tests.harness import namespaces
from tests.harness.cleanup import kill_at_end
from tests.harness.dev import dev_cluster
from tests.harness.programs import KRAFTIG, ROOT, run
from tests.harness.waiting import LIMIT_S, until
from tests.manual.references import anchors

pytestmark = pytest.mark.skipif(not namespaces.are_permitted(), reason="needs a network namespace")

LONG_LINE = "x" * 100_000 + "\n"
DELETING = """\
topics --delete --topic t
consumer-groups --delete --group g
consumer-groups --delete-offsets --group g --topic t
share-groups --reset-offsets --group g --topic t --to-latest --execute
streams-groups --delete --group g
client-metrics --delete --name n
delete-records --offset-json-file f
acls --remove --topic t --force
configs --alter --user u --delete-config SCRAM-SHA-256
configs --alter --topic t --add-config segment.ms=9,retention.ms=1
delegation-tokens --expire --hmac aGk= --expiry-time-period -1 -c /dev/null
metadata-quorum remove-controller -i 1 -d 4L6g3nShT-eMCtK--X86sw
cluster unreg --id 1
cluster unregister-controller --id 1
storage give-up --topic t --partition 0 --accept-loss
leader-election --election-type UNCLEAN --all-topic-partitions
features downgrade --feature group.version=0 --unsafe
features disable --feature group.version
transactions abort --topic t --partition 0 --start-offset 0
transactions forceTerminateTransaction --transactionalId i
reassign-partitions --execute --reassignment-json-file f""".splitlines()
OTHERS = """\
topics -c /dev/null --create --topic t
produce t -c /dev/null
consume t -c /dev/null
configs -c /dev/null --alter --topic t --add-config max.message.bytes=9000
consumer-groups --list
cluster cluster-id
features -c /dev/null describe
metadata-quorum describe --status
transactions -c /dev/null list
reassign-partitions --list
leader-election --election-type preferred --all-topic-partitions
producer-perf-test --topic t --num-records 1 --record-size 1 --throughput -1""".splitlines()


@pytest.fixture(autouse=True)
def network() -> None:
    namespaces.enter_new_network()


@pytest.fixture
def quickstart(tmp_path: Path) -> str:
    """Starts the node, and returns what it has printed."""
    log = start(f"quickstart --dir {tmp_path}/data", tmp_path / "log")
    until("it prints how to connect", lambda: "Ctrl-C" in log.read_text())
    return log.read_text()


def start(call: str, output: Path) -> Path:
    with output.open("w") as file:
        kill_at_end(subprocess.Popen([KRAFTIG, *shlex.split(call)], stdout=file, stderr=file))
    return output


def start_piped(call: str) -> subprocess.Popen[bytes]:
    """Returns after the first line of the output."""
    pipe = subprocess.PIPE
    process = subprocess.Popen([KRAFTIG, *shlex.split(call)], stdout=pipe, stderr=pipe)
    kill_at_end(process)
    assert process.stdout and process.stdout.readline()
    return process


def kraftig(call: str, stdin: str = "") -> str:
    return str(run(KRAFTIG, *shlex.split(call), stdin=stdin).stdout)


def error(call: str, stdin: str = "") -> str:
    result = run(KRAFTIG, *shlex.split(call), stdin=stdin, ok=False)
    assert result.returncode in (1, 2) and not result.stdout, result
    return str(result.stderr)


def test_records_are_written_and_read(quickstart: str) -> None:
    assert " produce greetings\n" in quickstart and " consume greetings\n" in quickstart
    numbers = "".join(f"{number}\n" for number in range(1, 11))
    kraftig("topics --create --topic wide --partitions 6")
    for topic in ("t", "wide"):
        assert kraftig(f"produce {topic}", numbers) == ""
        assert kraftig(f"consume {topic} --last 3") == "8\n9\n10\n"
        assert kraftig(f"consume {topic}") == numbers

    kraftig("produce orders -k a -H h=1 -H i=2=3", "x\n")
    kraftig("produce orders -K '\\t'", "b\ty\n")
    assert kraftig("consume orders -H -K ' '") == "h:1,i:2=3 a x\nNO_HEADERS b y\n"
    kraftig("produce orders --json", '{"key":{"base64":"AIA="},"value":null}\n')
    printed = kraftig("consume orders --json")
    kraftig("produce copy --json", printed)
    assert kraftig("consume copy --json") == printed.replace('"orders"', '"copy"')

    assert error("consume odrers") == "The topic odrers does not exist. Similar topics: orders\n"
    for call in ("produce t -p 1", "consume t -p 1"):
        assert error(call, numbers) == "The topic t has no partition 1.\n"
    assert kraftig("topics --list --exclude-internal").split() == ["copy", "orders", "t", "wide"]


def test_partitions_are_merged_and_followed(quickstart: str, tmp_path: Path) -> None:
    kraftig("topics --create --topic t --partitions 4")
    for hours, partition in ((9, 2), (7, 0), (5, 1), (3, 0)):
        record = {"value": str(hours), "timestamp": int(time.time() - hours * 3600) * 1000}
        kraftig(f"produce t --json -p {partition}", json.dumps(record))
    for flags, values in (("", "9753"), ("--last 3", "753"), ("-p 0", "73"), ("--since 10m", ""),
                          ("--since 4h120m", "53"), ("--since 6h --last 3", "53")):
        assert kraftig(f"consume t {flags}").split() == list(values), flags

    config = tmp_path / "client.properties"
    config.write_text("group.id=g\nenable.auto.commit=true\nisolation.level=read_committed\n")
    producer = Producer({"bootstrap.servers": "127.0.0.1:9092", "transactional.id": "i"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("t", b"open", partition=3)
    producer.flush()
    output = start(f"consume t --last 1 --follow -c {config}", tmp_path / "output")
    ignored = "Warning: Ignoring group.id=g: this call joins no group.\n"
    until("the last record is printed", lambda: output.read_text() == ignored + "3\n")
    producer.commit_transaction()
    until("the new record is printed", lambda: output.read_text() == ignored + "3\nopen\n")
    assert kraftig("consume t -p 3") == "open\n"
    assert kraftig("consumer-groups --list") == ""


def test_a_partition_keeps_its_order(quickstart: str) -> None:
    records = [{"value": str(it), "timestamp": int(time.time() - it) * 1000} for it in (10, 90, 50)]
    kraftig("produce t --json", "\n".join(map(json.dumps, records)))
    assert kraftig("consume t") == "10\n90\n50\n"


def test_headers_of_flags_are_added(quickstart: str) -> None:
    kraftig("produce t --json -H b=2", '{"value":"x","headers":[{"a":"1"}]}')
    assert kraftig("consume t -H") == "a:1,b:2\tx\n"


def test_a_byte_order_mark_is_no_data(quickstart: str) -> None:
    kraftig("produce t -K :", "\ufeffa:1\r\n\ufeffb:2")
    kraftig("produce t --json", '\ufeff{"key":"c","value":"3"}\r\n')
    kraftig("console-producer --topic t", "\ufeff4")
    assert kraftig("consume t -K =") == "a=1\n\ufeffb=2\nc=3\nnull=\ufeff4\n"


def test_following_ends_with_a_closed_pipe(quickstart: str) -> None:
    kraftig("produce t", LONG_LINE * 20)
    process = start_piped("consume t --follow")
    assert process.stdout
    process.stdout.close()
    assert process.wait(LIMIT_S) == 0


@pytest.mark.long
def test_consume_ends_without_its_broker(tmp_path: Path) -> None:
    node = start_piped("dev --port 9092 --log-level off")
    (tmp_path / "config").write_text("default.api.timeout.ms=10000\n")
    kraftig("produce t", LONG_LINE * 200)
    process = start_piped(f"consume t -c {tmp_path}/config")
    node.terminate()
    node.wait(LIMIT_S)
    _, message = process.communicate(timeout=LIMIT_S)
    assert process.returncode == 1 and b"within default.api.timeout.ms 10000" in message


def test_the_file_of_a_client_names_the_cluster(quickstart: str, tmp_path: Path) -> None:
    named, config = dev_cluster(2, topics=["t"]), tmp_path / "config"
    config.write_text(f"bootstrap.servers = {named.bootstrap_servers},\n")
    kraftig("produce t", "local")
    for call in ("produce t -c", "console-producer --topic t --producer.config"):
        kraftig(f"{call} {config}", "named")
    kraftig(f"console-producer --topic t --command-property bootstrap.servers={named.bootstrap_servers}", "named")
    assert kraftig(f"consume t -c {config}").split() == ["named"] * 3
    for call in ("cluster cluster-id --config {}", f"status --timeout-ms {LIMIT_S * 1000} -c {{}}", "metadata-quorum -c {} describe --status"):
        assert named.cluster_id in kraftig(call.format(config)), call
    assert named.cluster_id in kraftig("cluster cluster-id -c /dev/stdin", config.read_text())
    assert named.cluster_id in run(KRAFTIG, "cluster", "cluster-id", env={"KRAFTIG_COMMAND_CONFIG": str(config)}).stdout
    kraftig(f"cluster replicate --topic t --replication-factor 1 --execute -c {config}")
    assert "ReplicationFactor: 1" in kraftig(f"topics --describe --topic t -c {config}")

    assert kraftig(f"consume t -b localhost:9092 -c {config}") == "local\n"
    by_variable = run(KRAFTIG, "consume", "t", "-c", config, env={"KRAFTIG_BOOTSTRAP_SERVER": "localhost:9092"})
    assert by_variable.stdout == "local\n" and "Ignoring bootstrap.servers" in by_variable.stderr
    kraftig(f"topics --delete --topic t -c {config}")
    assert kraftig("consume t") == "local\n"
    config.write_text("bootstrap.servers=other\n")
    assert "Add the port, as in other:9092" in error(f"status -c {config}")
    config.write_text("bootstrap.controllers=other:9093\n")
    assert "Ignoring bootstrap.controllers" in run(KRAFTIG, "consume", "t", "-c", config).stderr


def test_calls_of_release_0_1_keep_their_default(quickstart: str) -> None:
    kraftig("produce t", "x")
    kraftig("cluster replicate --topic t --replication-factor 1 --execute")
    assert "is healthy" in kraftig(f"status --timeout-ms {LIMIT_S * 1000}")


def test_joined_flags_replace_variables(quickstart: str) -> None:
    kraftig("produce t", "x")
    invalid = {"KRAFTIG_BOOTSTRAP_SERVER": "a:b"}
    run(KRAFTIG, "consume", "t", "-Hb", "localhost:9092", env=invalid)
    assert run(KRAFTIG, "consume", "t", "-Kb", env=invalid, ok=False).returncode == 1


def test_tools_contact_the_default_address(quickstart: str) -> None:
    for call in OTHERS:
        kraftig(call)
    run(KRAFTIG, "topics", "--delete", "--topic", "t", env={"KRAFTIG_BOOTSTRAP_SERVER": ":9092"})
    run(KRAFTIG, "consumer-groups", "--list", "-c", "/dev/null", env={"KRAFTIG_COMMAND_CONFIG": "f"})
    assert "controller" in kraftig("cluster list-endpoints -C localhost:9093")


def test_a_missing_broker_is_one_error() -> None:
    for call in OTHERS:
        (line,) = error(call).splitlines()
        assert "No broker listens at localhost:9092" in line, call
    kraftig("consumer-groups --validate-regex a")
    kraftig("features version-mapping")


def test_a_deletion_needs_an_address() -> None:
    for call in DELETING:
        assert "so it has no default address" in error(call), call


def test_scripts_need_an_address(tmp_path: Path) -> None:
    kraftig(f"install-tools {tmp_path}")
    result = run(tmp_path / "kafka-topics.sh", "--list", ok=False)
    assert result.returncode == 1 and "not provided:\n  --bootstrap-server" in result.stderr


def test_invalid_flags_name_their_rule() -> None:
    for age in ("10", "''", "m", "1é", "99999999999d"):
        assert "for example 10m" in error(f"consume t --since {age}")
    assert "NAME=VALUE" in error("produce t -H h")
    assert "at least one character" in error("produce t -K ''")
    assert "--last N" in error("consume t -o -5")


def test_the_flags_of_other_tools_lead_to_ours() -> None:
    for call, advice in {
        "consume -t t": "without a flag", "consume t --from-beginning": "Omit it", "consume t --max-messages 3": "--count",
        "consume t -g g": "console-consumer", "consume t -f %k": "--json", "consume t -J": "--json", "consume t u": "--include",
        "consume t --isolation-level=read_committed": "--committed", "consume t -X a=b": "-c FILE", "consume t -c 10 -b :1": "--count",
        "consume t --folow": "--follow", "produce t -l f": "< FILE", "produce t f": "--file", "produce t -z gzip": "compression.type",
        "produce t --sync": "console-producer", "version": "kraftig --version", "topics list": "Did you mean --list?",
        "status -b localhost": "localhost:9092",
    }.items():
        assert advice in error(call), call


def test_the_remedies_are_in_the_program() -> None:
    assert "kraftig troubleshoot no-broker-responds\n" in run(KRAFTIG, "status", ok=False).stdout
    page = (ROOT / "docs/troubleshooting.md").read_text()
    assert set(kraftig("troubleshoot").split()) == anchors("\n".join(re.findall(r"^## .*", page, re.M)))
    text = kraftig("troubleshoot docs/troubleshooting.md#logins-fail")
    assert f"## {text}\n## " in page and text.startswith("Logins fail\n")
    assert "is no section" in error("troubleshoot logins")
