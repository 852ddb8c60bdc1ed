"""`kraftig dump-log` and kafka-dump-log, with intact and damaged files of Kafka and kraftig."""

import shutil
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from tests.harness.cluster import Cluster
from tests.harness.contents import CODECS
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.compare.comparison import Comparison, for_each
from tests.kafka.compare.sides import Side, cluster_side, faulty_tools, kafka_tools, two_clusters
from tests.kafka.compare.table import Difference, Row, Table

pytestmark = [pytest.mark.slow, pytest.mark.kafka]


def produce(bootstrap: str, topic: str, count: int = 50, size: int = 100, **config: object) -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0, "linger.ms": 5, **{key.replace("_", "."): value for key, value in config.items()}})
    for i in range(count):
        key = None if i % 3 == 0 else f"k{i}"
        value = None if i % 5 == 4 else f'{i} "Käse" '.encode() * (size // 10)
        producer.produce(topic, key=key, value=value, partition=0, headers=[("h", b"1"), ("g", None)] if i % 4 == 0 else None)
    assert producer.flush(LIMIT_S) == 0, "produce"


def produce_in_transactions(bootstrap: str, topic: str) -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0, "transactional.id": "t"})
    producer.init_transactions(LIMIT_S)
    for commits in (True, False, True):
        producer.begin_transaction()
        for i in range(5):
            producer.produce(topic, key=f"{i}", value=f"{commits}", partition=0)
        producer.flush(LIMIT_S)
        (producer.commit_transaction if commits else producer.abort_transaction)(LIMIT_S)


def write(cluster: Cluster) -> None:
    """Writes every kind of file that the node supports."""
    cluster.start()
    node = cluster[1]
    admin = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
    topics = [NewTopic(f"t-{codec}", 2, 1, config={"retention.ms": "77777777"}) for codec in CODECS]
    topics += [NewTopic("big", 1, 1), NewTopic("appended", 1, 1, config={"message.timestamp.type": "LogAppendTime"}), NewTopic("txn", 1, 1), NewTopic("gone", 1, 1)]
    for future in admin.create_topics(topics, operation_timeout=LIMIT_S, request_timeout=LIMIT_S).values():
        future.result(LIMIT_S)
    for future in admin.delete_topics(["gone"], operation_timeout=LIMIT_S, request_timeout=LIMIT_S).values():
        future.result(LIMIT_S)
    for codec in CODECS:
        produce(node.bootstrap, f"t-{codec}", compression_type=codec)
    produce(node.bootstrap, "appended", enable_idempotence=True)
    produce(node.bootstrap, "big", count=3000, size=1000, batch_size=16384)
    produce_in_transactions(node.bootstrap, "txn")
    if node.kind == "kafka":
        side = cluster_side("kafka", cluster)
        for config in ("consumer_byte_rate=1048576,producer_byte_rate=20000000,request_percentage=12.5", "SCRAM-SHA-256=[iterations=8192,password=p]"):
            _, err, status = side.run(f"configs --alter --entity-type users --entity-name 'u\"ä' --add-config {config}")
            assert status == 0, err
        # A snapshot is taken when records arrive, which happens continuously.
        until("there is a snapshot of the metadata", node.snapshots)
    cluster.stop()


def damage(directory: Path, copies: Path) -> None:
    """Copies a segment and its indexes with different kinds of damage."""
    source = max(directory.glob("big-0/*.log"), key=lambda file: file.stat().st_size)

    def flip(kind: str, suffix: str, *places: int) -> None:
        """Changes a bit at each of the places, or removes the end of the file if there are none."""
        place = copies / kind
        place.mkdir(parents=True)
        for other in (".log", ".index", ".timeindex"):
            shutil.copy(source.with_suffix(other), place)
        file = place / source.with_suffix(suffix).name
        data = bytearray(file.read_bytes())
        for at in places:
            data[at] ^= 1
        file.write_bytes(data if places else data[:-100])

    flip("torn", ".log")
    flip("flipped", ".log", 30)  # a byte of the base timestamp
    flip("index", ".index", 3, 8 * 5 + 3)
    flip("times", ".timeindex", 7)
    flip("lost", ".timeindex", 11)
    (copies / "x.y").write_text("")


def dumps(directory: str) -> list[Row]:
    """Each kind of file with each combination of flags. The empty indexes of a deleted topic were never truncated: Kafka's tool fails on them."""
    metadata = f"--files {directory}/__cluster_metadata-0/*.log"
    data = f"--files {directory}/[!_]*/*.log,{directory}/__transaction_state-*/*.log"
    return [
        (f"dump-log --cluster-metadata-decoder {metadata}", "REGISTER_BROKER_RECORD"),
        (f"dump-log --cluster-metadata-decoder --skip-record-metadata {metadata}", "REGISTER_BROKER_RECORD"),
        (f"dump-log {metadata}", "baseOffset: "),
        (f"dump-log --cluster-metadata-decoder --files {directory}/__cluster_metadata-0/*.checkpoint,{directory}/*.checkpoint", "SnapshotHeader"),
        (f"dump-log --transaction-log-decoder --files {directory}/__transaction_state-*/*.log", "transactionalId"),
        (f"dump-log --deep-iteration {data}", "| offset: "),
        (f"dump-log --print-data-log {data}", "payload: "),
        (f"dump-log --print-data-log --skip-record-metadata {data}", "Käse"),
        (f"dump-log --max-bytes 20000 {data}", "baseOffset: "),
        (f"dump-log --files {directory}/*[0-9]/*.index", "offset: "),
        (f"dump-log --files {directory}/*/*.timeindex", "timestamp: "),
        (f"dump-log --verify-index-only --files {directory}/*[0-9]/*.index,{directory}/*/*.timeindex", "Dumping "),
        (f"dump-log --files {directory}/*/*.snapshot", "producerId: "),
    ]


ALLOWED = (
    Difference("Kafka 4.4 reports a gap before the first record of each segment after offset 0", r"^Non-consecutive offsets in .*\n  -1 is followed by \d+\n"),
    Difference("Kafka 4.4 prints the name of a state; kraftig keeps the number of Kafka 4.2, which scripts rely on", r'(?<="transactionStatus":)(\d+|"\w+")'),
)

TABLES = (
    Table("files of Kafka", [*dumps("$KAFKA"), ("dump-log --files $KAFKA/*/*.txnindex", "producerId: ")], ordered=True),
    Table("files of kraftig", dumps("$OURS"), ordered=True),
    Table(
        "damaged files",
        [
            ("dump-log --files $DAMAGED/torn/*.log", "invalid bytes at the end of"),
            ("dump-log --files $DAMAGED/flipped/*.log", "isvalid: false"),
            ("dump-log --files $DAMAGED/index/*.index", "Mismatches in :"),
            ("dump-log --files $DAMAGED/times/*.timeindex", "Found timestamp mismatch in :"),
            ("dump-log --files $DAMAGED/lost/*.timeindex", "are not found in :"),
            ("dump-log --files $DAMAGED/x.y", "Ignoring unknown file"),
        ],
        ordered=True,
    ),
)


@pytest.fixture(scope="module")
def directories(tmp_path_factory):
    base = tmp_path_factory.mktemp("files")
    sizes = {"log_segment_bytes": 1048576, "log_index_interval_bytes": 4096, "metadata_log_max_record_bytes_between_snapshots": 2000}
    clusters = two_clusters(base, "kraftig", auto_create_topics_enable="false", **sizes)
    clusters[1][1].release = None  # with its default levels, kraftig writes bootstrap.checkpoint
    for cluster in clusters:
        write(cluster)
    kafka, ours = (cluster[1].dirs[0] for cluster in clusters)
    damage(kafka, base / "damaged")
    return {"$KAFKA": str(kafka), "$OURS": str(ours), "$DAMAGED": str(base / "damaged")}


def with_kafkas_tool(tools, base, directories):
    return Comparison([Side("kafka-dump-log", kafka_tools, base, directories), Side("kraftig dump-log", tools, base, directories)], ALLOWED)


@for_each(TABLES)
def test_same_output(own_tools, tmp_path, directories, table):
    with_kafkas_tool(own_tools, tmp_path, directories).check(table)


@for_each(TABLES)
def test_detects_another_line(tmp_path, directories, table):
    with_kafkas_tool(faulty_tools, tmp_path, directories).check_detects(table)
