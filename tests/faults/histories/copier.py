"""A member of a group that copies records in transactions, and prints its operations.

    python -m tests.faults.histories.copier confluent|kafka-python BOOTSTRAP NAME TRANSACTIONAL_ID classic|consumer

It reads `numbers`, writes each record to the same partition of `copies`, and one more record per transaction to an additional last partition. It prints its
part of the history (transaction_anomalies.py), one JSON object per line; Transform.java and franz/transform do the same. It exits when its standard input
ends, or after an error that requires a restart of the application.
"""
import faulthandler
import itertools
import json
import os
import random
import sys
import threading
import time
from typing import Any

IN, OUT, GROUP = "numbers", "copies", "transformers"
PARTITIONS = 3
MAX_RECORDS = 200  # maximum number of records in a transaction
TIMEOUT_MS = 10_000  # transaction timeout: the transaction of a killed member blocks others for this time
LIMIT_S = 60  # limit for one transaction, after which an application would be restarted
Records = list[tuple[int, int, bytes]]  # partition, offset, value


class Refused(Exception):
    """The transaction must be aborted."""


def report(op: str, **what: Any) -> None:
    """Prints a line and flushes it, as the process may be killed."""
    os.write(1, (json.dumps({"op": op, **what}) + "\n").encode())


class Confluent:
    def __init__(self, bootstrap: str, name: str, transactional_id: str, protocol: str):
        from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
        self.at, self.error = TopicPartition, KafkaException
        common = {"bootstrap.servers": bootstrap, "client.id": name, "log_level": 0, "reconnect.backoff.max.ms": 300}
        own = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500} if protocol == "classic" else {}
        self.producer = Producer({**common, "transactional.id": transactional_id, "transaction.timeout.ms": TIMEOUT_MS, "linger.ms": 2})
        self.retry(self.producer.init_transactions)
        self.consumer = Consumer({**common, **own, "group.id": GROUP, "group.protocol": protocol, "enable.auto.commit": False,
                                  "auto.offset.reset": "earliest", "isolation.level": "read_committed", "fetch.wait.max.ms": 100})
        self.copies = Consumer({**common, "group.id": name, "enable.auto.commit": False, "auto.offset.reset": "earliest", "isolation.level": "read_committed"})
        self.copies.assign([TopicPartition(OUT, p) for p in range(PARTITIONS + 1)])
        self.taken: dict[int, Records] = {}
        self.consumer.subscribe([IN], on_assign=self.on_rebalance, on_revoke=self.on_rebalance, on_lost=self.on_rebalance)

    def retry(self, operation: Any, *args: Any) -> None:
        """Repeats an operation while its error is retriable."""
        end = time.monotonic() + LIMIT_S
        while True:
            try:
                return operation(*args, 10)
            except self.error as error:
                why = error.args[0]
                if why.txn_requires_abort():
                    raise Refused(str(why)) from None
                if not why.retriable() or time.monotonic() > end:
                    raise

    def on_rebalance(self, _: Any, partitions: list) -> None:
        """After a rebalance, the records that were read belong to other members."""
        for p in partitions:
            self.taken.pop(p.partition, None)

    def read(self) -> Records:
        self.taken = {}
        end = time.monotonic() + 0.1
        while time.monotonic() < end and sum(map(len, self.taken.values())) < MAX_RECORDS:
            if (record := self.consumer.poll(0.05)) and not record.error():
                self.taken.setdefault(record.partition(), []).append((record.partition(), record.offset(), record.value()))
        return list(itertools.chain(*self.taken.values()))

    def copied(self) -> list[str]:
        """Returns the records committed to the copy since the last call."""
        return [record.value().decode() for record in self.copies.consume(MAX_RECORDS, 0) if not record.error()]

    def begin(self) -> None:
        self.producer.begin_transaction()

    def write(self, partition: int, value: str) -> None:
        try:
            self.producer.produce(OUT, value, partition=partition)
        except self.error as error:
            raise Refused(str(error)) from None

    def offsets(self, following: dict[int, int]) -> None:
        offsets = [self.at(IN, p, offset) for p, offset in following.items()]
        self.retry(self.producer.send_offsets_to_transaction, offsets, self.consumer.consumer_group_metadata())

    def commit(self) -> None:
        self.retry(self.producer.commit_transaction)

    def abort(self) -> None:
        self.retry(self.producer.abort_transaction)

    def rewind(self, first: dict[int, int]) -> None:
        for p, offset in first.items():
            self.consumer.seek(self.at(IN, p, offset))

    def close(self) -> None:
        self.copies.close()
        self.consumer.close()


class KafkaPython:
    def __init__(self, bootstrap: str, name: str, transactional_id: str, _: str):
        import kafka
        from kafka.structs import OffsetAndMetadata, TopicPartition
        self.at, self.offset = TopicPartition, OffsetAndMetadata
        common = {"bootstrap_servers": bootstrap.split(","), "client_id": name, "reconnect_backoff_max_ms": 300}
        self.producer = kafka.KafkaProducer(**common, transactional_id=transactional_id, transaction_timeout_ms=TIMEOUT_MS, linger_ms=2)
        self.producer.init_transactions()
        self.consumer = kafka.KafkaConsumer(IN, **common, group_id=GROUP, enable_auto_commit=False, auto_offset_reset="earliest",
                                            isolation_level="read_committed", session_timeout_ms=6000, heartbeat_interval_ms=500)
        self.sent: list = []

    def read(self) -> Records:
        found = self.consumer.poll(timeout_ms=100, max_records=MAX_RECORDS)
        return [(r.partition, r.offset, r.value) for records in found.values() for r in records]

    def copied(self) -> list[str]:
        return []

    def begin(self) -> None:
        self.sent = []
        self.producer.begin_transaction()

    def write(self, partition: int, value: str) -> None:
        self.sent.append(self.producer.send(OUT, value.encode(), partition=partition))

    def offsets(self, following: dict[int, int]) -> None:
        offsets = {self.at(IN, p): self.offset(offset, "", -1) for p, offset in following.items()}
        self.producer.send_offsets_to_transaction(offsets, self.consumer.group_metadata())

    def commit(self) -> None:
        self.producer.commit_transaction()

    def abort(self) -> None:
        self.producer.abort_transaction()

    def rewind(self, first: dict[int, int]) -> None:
        for p, offset in first.items():
            self.consumer.seek(self.at(IN, p), offset)

    def close(self) -> None:
        self.consumer.close()


def transform(client: Any, transaction: str, records: Records, aborts: bool) -> None:
    """Runs one transaction; if it is aborted, its records are read again."""
    following = {p: offset + 1 for p, offset, _ in records}
    numbers = itertools.count()

    def write(partition: int, source: list | None) -> None:
        value = f"{transaction}.{next(numbers)}"
        report("send", partition=partition, value=value, source=source)
        client.write(partition, value)
    outcome = "aborted"
    client.begin()
    try:
        for p, offset, value in records:
            write(p, [p, offset, value.partition(b" ")[0].decode()])
        write(PARTITIONS, None)
        if copied := client.copied():
            report("read", transaction=transaction, values=copied)
        report("offsets", transaction=transaction, offsets=list(following.items()))
        client.offsets(following)
        if not aborts:
            client.commit()
            report("ended", transaction=transaction, outcome="committed")
            return
    except Refused as error:
        outcome = "refused"
        report("why", transaction=transaction, error=str(error))
    client.abort()
    report("ended", transaction=transaction, outcome=outcome)
    client.rewind({p: offset for p, offset, _ in reversed(records)})


def main() -> None:
    kind, bootstrap, name, transactional_id, protocol = sys.argv[1:]
    stopping = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), stopping.set()), daemon=True).start()
    client: Any = {"confluent": Confluent, "kafka-python": KafkaPython}[kind](bootstrap, name, transactional_id, protocol)
    rng = random.Random(name)
    for number in itertools.count():
        if stopping.is_set():
            break
        if records := client.read():
            # librdkafka may wait for a lost coordinator forever, regardless of its timeouts (its issues 5456 and 5511).
            faulthandler.dump_traceback_later(LIMIT_S, exit=True)
            transform(client, f"{name}/{number}", records, rng.random() < 0.15)
            faulthandler.cancel_dump_traceback_later()
    client.close()


if __name__ == "__main__":
    main()
