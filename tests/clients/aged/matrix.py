"""The clients of the matrix, and the comparison of their records with the expected ones."""

import itertools
from collections.abc import Callable, Iterable
from contextlib import closing
from typing import NamedTuple

from tests.clients.aged import libraries, raw
from tests.clients.aged.topic import Record, Records, Topic

Reader = Callable[[Topic, str, int], Records]


class Client(NamedTuple):
    name: str
    read: Reader | None = None  # None for a program
    # Whether it reads until its position is the visible end. Other clients do not report that, and stop at the last expected record.
    reaches_end: bool = False
    # Whether it hides markers, and with read_committed aborted records.
    supports_transactions: bool = True


CLIENTS = [
    Client("brod", raw.read_like_brod, reaches_end=True),
    Client("librdkafka", libraries.read_with_librdkafka),
    Client("kafka-python", libraries.read_with_kafka_python, reaches_end=True),
    Client("aiokafka", libraries.read_with_aiokafka, reaches_end=True),
    Client("Java", reaches_end=True),
    Client("kafkajs"),
    Client("kafka-go", reaches_end=True, supports_transactions=False),
    Client("Sarama"),
    Client("franz-go"),
]


def first_difference(delivered: Iterable[Record], expected: list[Record]) -> str | None:
    """Reads no further than the first wrong record, because a client may repeat records without end."""
    count = 0
    try:
        for found, wanted in itertools.zip_longest(delivered, expected):
            if found != wanted:
                verb = "repeats" if found in expected[:count] else "delivers"
                return f"after {count} of {len(expected)} records, it {verb} {found} in place of {wanted}"
            count += 1
    except Exception as error:
        return f"after {count} of {len(expected)} records, it fails with {error!r}"
    return None


def check(client: Client, read: Reader, topic: Topic, level: str) -> str | None:
    """Returns the failure of a client, or None if it delivers exactly the expected records."""
    expected = topic.expected(level, with_aborted=not client.supports_transactions)
    with closing(read(topic, level, topic.visible_end(level) if client.reaches_end else expected[-1].offset + 1)) as records:
        return first_difference((record for record in records if client.supports_transactions or record.offset not in topic.markers), expected)
