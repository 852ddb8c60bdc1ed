"""Reads the end offsets of partitions while their leaders may change."""
import time
from collections.abc import Iterable
from contextlib import suppress

from confluent_kafka import IsolationLevel, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec

from tests.harness.waiting import LIMIT_S

REQUEST_S = 10


def end_offsets(admin: AdminClient, topic: str, partitions: Iterable[int], isolation: IsolationLevel = IsolationLevel.READ_UNCOMMITTED,
                limit_s: float = LIMIT_S) -> dict[int, int]:
    """Returns the end offset of each partition. Retries errors such as FENCED_LEADER_EPOCH, which librdkafka passes on, for `limit_s`."""
    latest = {TopicPartition(topic, p): OffsetSpec.latest() for p in partitions}
    end = time.monotonic() + limit_s
    while True:
        try:
            futures = admin.list_offsets(latest, isolation_level=isolation, request_timeout=REQUEST_S)
            return {p.partition: future.result(2 * REQUEST_S).offset for p, future in futures.items()}
        except (KafkaException, TimeoutError) as error:
            assert time.monotonic() < end, f"no end offsets of {topic} within {limit_s} s: {error!r}"
            time.sleep(0.1)
            with suppress(KafkaException):
                admin.list_topics(timeout=REQUEST_S)  # librdkafka would ask the former leader again, for minutes
