"""All nodes restart under idempotent and transactional producers of Java, librdkafka and franz-go. Needs Go.

Each producer writes the numbers from 0 on to the partitions of its own topic in turn, until it reads a line. Then it prints how many it has written. It
ends at any error, also at one that only requires an abort.
"""

import itertools
import re
import subprocess
import sys

import pytest

from tests.harness.assertions import eq
from tests.harness.cleanup import kill_at_end
from tests.harness.cluster import Cluster
from tests.harness.programs import KAFKA, KRAFTIG, PROGRAMS, ROOT, run
from tests.harness.waiting import LIMIT_S, until

PARTITIONS = 3
RESTARTS = 50
SEGMENT_MS = 100  # a few batches; a limit in bytes would make the clients split their batches


def read(bootstrap, topic, partition):
    command = ("kcat", "-m", LIMIT_S, "-b", bootstrap, "-C", "-t", topic, "-p", partition, "-e", "-q", "-X", "isolation.level=read_committed")
    return list(map(int, run(*command).stdout.split()))


def read_at_least(count, bootstrap, topic, partition):
    return until("the last marker is written", lambda: len(numbers := read(bootstrap, topic, partition)) >= count and numbers)


def finish(topic, producer):
    """Ends a producer, and returns how many numbers it has written."""
    output = producer.communicate("\n", LIMIT_S)[0]
    eq(producer.returncode, 0, f"the status of {topic}")
    return int(output.split()[-1])


def end_offsets(bootstrap, topics):
    queries = [word for topic in topics for partition in range(PARTITIONS) for word in ("-t", f"{topic}:{partition}:-1")]
    output = run("kcat", "-m", LIMIT_S, "-b", bootstrap, "-Q", *queries, ok=False).stdout
    return {partition: int(offset) for partition, offset in re.findall(r"^(.+) offset (\d+)$", output, re.M)}


def restart(cluster, signal, is_in_turn):
    for node in cluster.nodes.values():
        node.terminate() if signal == "TERM" else node.process.kill()
        if is_in_turn:
            node.process.wait(LIMIT_S)
    for node in cluster.nodes.values():
        node.process.wait(LIMIT_S)
    cluster.start()


@pytest.mark.slow
@pytest.mark.kafka
def test_no_record_is_lost_or_doubled_and_no_producer_ends(tmp_path):
    run("go", "-C", PROGRAMS / "franz", "build", "-o", tmp_path / "numbers", "./numbers", limit=3 * LIMIT_S)
    programs = {"java": [KAFKA, "run", PROGRAMS / "Numbers.java"], "franz": [tmp_path / "numbers"],
                "librdkafka": [sys.executable, "-m", "tests.faults.numbers_producer"]}
    with Cluster(tmp_path, "kkk", min_insync_replicas=2, transaction_state_log_num_partitions=3, transaction_state_log_replication_factor=3) as cluster:
        bootstrap, producers = ",".join(node.bootstrap for node in cluster.nodes.values()), {}
        for (client, program), kind in itertools.product(programs.items(), ("idempotent", "transactional")):
            topic = f"{client}-{kind}"
            run(KRAFTIG, "topics", "-b", bootstrap, "--create", "--topic", topic, "--partitions", PARTITIONS, "--replication-factor", 3,
                "--config", f"segment.ms={SEGMENT_MS}")
            with (tmp_path / f"{topic}.log").open("w") as log:
                command = [*program, bootstrap, topic, *[topic][:kind == "transactional"]]
                producers[topic] = subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
            kill_at_end(producers[topic])

        def check_running():
            for topic, producer in producers.items():
                assert producer.poll() is None, f"{topic} has ended: {(tmp_path / f'{topic}.log').read_text()[-2000:]}"

        def await_writes():
            cluster.in_sync(*producers)
            before = until("all partitions have an end", lambda: len(ends := end_offsets(bootstrap, producers)) == PARTITIONS * len(producers) and ends)

            def have_grown():
                check_running()
                ends = end_offsets(bootstrap, producers)
                return all(ends.get(partition, 0) > end for partition, end in before.items())
            until("all producers write", have_grown, every_s=0.2)

        kinds = itertools.cycle(itertools.product(("TERM", "KILL"), (False, True)))
        for signal, is_in_turn in itertools.islice(kinds, RESTARTS):
            # With a leader on each node, a stop finds some batches unacknowledged.
            run(KRAFTIG, "leader-election", "-b", bootstrap, "--election-type", "preferred", "--all-topic-partitions", ok=False)
            await_writes()
            restart(cluster, signal, is_in_turn)
        await_writes()
        # All end before the first read, which takes a fetch for each segment. Meanwhile they would add more.
        counts = {topic: finish(topic, producer) for topic, producer in producers.items()}
        for topic, sent in counts.items():
            for partition in range(PARTITIONS):
                expected = list(range(partition, sent, PARTITIONS))
                assert read_at_least(len(expected), bootstrap, topic, partition) == expected, topic
            print(f"{topic}: {sent} records")
