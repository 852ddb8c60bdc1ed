"""A consumer process for test_groups_crash.py, which repeatedly joins a group, reads and commits.

    python -m tests.faults.group_member BOOTSTRAP classic|consumer SEED

It prints `read PARTITION OFFSET...` for the records that it reads, and `committed PARTITION OFFSET` for each acknowledged commit.
"""

import random
import sys
import time
from contextlib import suppress

from confluent_kafka import KafkaException

from tests.faults.consumers import consumer

TOPIC, GROUP = "numbers", "readers"
CLASSIC = {"session.timeout.ms": 3000, "heartbeat.interval.ms": 500, "partition.assignment.strategy": "cooperative-sticky"}


def read_and_commit(member, max_records):
    records = [r for r in member.consume(max_records, 0.1) if not r.error()]
    for partition in {r.partition() for r in records}:
        print("read", partition, *(r.offset() for r in records if r.partition() == partition), flush=True)
    with suppress(KafkaException):  # not acknowledged: the node is down, or the partition belongs to another member
        for result in member.commit(asynchronous=False) if records else ():
            if not result.error:
                print("committed", result.partition, result.offset, flush=True)


def main(bootstrap, protocol, seed):
    rng = random.Random(int(seed))
    config = {"group.protocol": protocol, "auto.offset.reset": "earliest", **(CLASSIC if protocol == "classic" else {})}
    while True:
        with consumer(bootstrap, GROUP, **config) as member:
            member.subscribe([TOPIC])
            end = time.monotonic() + rng.uniform(2, 12)
            while time.monotonic() < end:
                read_and_commit(member, rng.randint(1, 500))


if __name__ == "__main__":
    main(*sys.argv[1:])
