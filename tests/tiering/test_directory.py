"""A single node whose store is a directory."""

import json
import time

from confluent_kafka import Producer

from tests.harness.assertions import eq, has
from tests.harness.cluster import Cluster
from tests.harness.metrics import scrape
from tests.harness.ports import adjacent_ports, free_ports
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import LIMIT_S, until
from tests.operations.test_quickstart import Quickstart
from tests.tiering.test_failing_store import fetch, status
from tests.tiering.topic import LOCAL_START, LOG_START, MIB, NAME, Topic, broker_keys, value_of

MAX_TIMESTAMP = -3  # of ListOffsets


def single_node(base):
    (base / "store").mkdir()
    return Cluster(base, combined="k", kraftig_remote_storage_url=f"file://{base}/store", **broker_keys(1))


def local_segments(node, topic):
    return list(node.dirs[0].glob(f"{topic}-0/*.log"))


def segments(store):
    return sorted(store.glob("*/0/*.log"))


def test_the_commands_that_quickstart_prints(tmp_path):
    node = Quickstart("kraftig", tmp_path, ports=adjacent_ports())
    node.flags = ("--tiered", "--port", str(node.port))
    node.start().stop()
    # Quickstart has no flag for the metrics.
    node.configure(kraftig_metrics_listener=f"127.0.0.1:{free_ports(1)[0]}")
    with open(node.dirs[0] / "server.properties", "a") as file:
        print(f"kraftig.metrics.listener={node.properties['kraftig.metrics.listener']}", file=file)
    node.start()
    until("it prints the commands", lambda: "kraftig status" in node.output())
    printed = node.output().partition("Tiered topics")[2].splitlines()[1:4]
    for command in printed[:2]:
        run(KRAFTIG, *command.split()[1:])

    def offset(name):
        return run(KRAFTIG, "get-offsets", "-b", node.bootstrap, "--topic", "archive", "--time", name).stdout.strip().rpartition(":")[2]

    def is_done():
        return offset("latest-tiered") == str(int(offset("earliest-local")) - 1) and len(local_segments(node, "archive")) == 1

    until("only the active segment is on the disk", is_done, every_s=0.2)
    has(run(KRAFTIG, *printed[2].split()[1:]).stdout, "in the store; nothing to upload")
    sizes = [file.stat().st_size for file in segments(node.dirs[0] / "remote")]
    [shown] = json.loads(run(KRAFTIG, "status", "-b", node.bootstrap, "--json").stdout)["tieredStorage"]
    eq((shown["remoteSegments"], shown["remoteBytes"], shown["error"]), (len(sizes), sum(sizes), None), "segments, bytes and error in the status")
    for name, value in (("kraftig_tiering_remote_segments", len(sizes)), ("kafka_server_brokertopicmetrics_remotelogsizebytes", sum(sizes))):
        until(f"{name} is {value}", lambda: scrape(node, name) == {name: value}, every_s=0.1)


def test_offsets_by_time_in_remote_segments(tmp_path):
    with single_node(tmp_path) as cluster:
        topic, first_ms = Topic(cluster, "1"), int(time.time() * 1000) - 60_000
        # The largest timestamp is in the second segment.
        times = [first_ms + (5000 if number == 25 else 10 * number) for number in range(50)]
        producer = Producer({"bootstrap.servers": topic.bootstrap, "enable.idempotence": True, "batch.size": 120_000, "log_level": 0})
        for number, timestamp in enumerate(times):
            producer.produce(NAME, value_of(number), timestamp=timestamp)
        eq(producer.flush(LIMIT_S), 0, "unsent records")
        until("that segment is only in the store", lambda: topic.offset(LOCAL_START) > 25, every_s=0.1)
        wanted = {first_ms - 1: 0, times[7]: 7, times[7] + 1: 8, times[23]: 23, times[45]: 25, times[25] + 1: -1, MAX_TIMESTAMP: 25}
        eq({timestamp: topic.offset(timestamp) for timestamp in wanted}, wanted, "offsets by timestamp")


def test_disabling_deletes_the_remote_records(tmp_path):
    with single_node(tmp_path) as cluster:
        node, topic = cluster[1], Topic(cluster, "1")

        def alter(keys, ok=True):
            return run(KRAFTIG, "configs", "-b", node.bootstrap, "--alter", "--topic", NAME, "--add-config", keys, ok=ok)

        topic.write(3 * MIB)
        until("only the active segment is on the disk", lambda: len(local_segments(node, NAME)) == 1, every_s=0.1)
        local_start = int(local_segments(node, NAME)[0].stem)
        has(alter("remote.storage.enable=false", ok=False).stderr, "remote.log.delete.on.disable=true")
        alter("remote.storage.enable=false,remote.log.delete.on.disable=true")
        until("the store is empty", lambda: not list(tmp_path.glob("store/*/0/*")), every_s=0.1)
        until("the log starts on the disk", lambda: topic.offset(LOG_START) == local_start > 0)

        alter("remote.storage.enable=true")
        topic.write(2 * MIB)
        until("later records are only in the store", lambda: topic.offset(LOCAL_START) > local_start, every_s=0.1)
        eq(topic.offset(LOG_START), local_start, "log start offset")
        until("they are read", lambda: fetch(node, local_start)[1])


def test_status_reports_a_damaged_segment(tmp_path):
    with single_node(tmp_path) as cluster:
        node, topic = cluster[1], Topic(cluster, "1")
        topic.write(2 * MIB)
        until("the first segment is only in the store", lambda: topic.offset(LOCAL_START) > 0, every_s=0.1)
        file = segments(tmp_path / "store")[0]
        damaged = bytearray(file.read_bytes())
        damaged[1000] ^= 1
        file.write_bytes(damaged)

        def is_reported():
            eq(fetch(node, 0)[1], 0, "number of batches")
            return f"Cannot read {NAME}-0: the remote segment at offset 0 is damaged" in status(node)

        until("status shows the problem", is_reported, every_s=0.2)
