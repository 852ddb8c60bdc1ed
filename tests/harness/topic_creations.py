"""Creates topics while a cluster has faults, and records which creations were acknowledged."""
import threading
import time

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic
from tests.harness.assertions import one_line
from tests.harness.node import Node
from tests.harness.waiting import LIMIT_S

BROKER_TIMEOUT_S = 55  # a Kafka broker stops waiting for a controller after 60 s


def admin(*brokers: Node) -> AdminClient:
    """Creates a client with the timeouts of these tests, which reconnects quickly to restarted brokers."""
    servers = ",".join(node.bootstrap for node in brokers)
    backoff = {"reconnect.backoff.ms": 10, "reconnect.backoff.max.ms": 50}
    return AdminClient({"bootstrap.servers": servers, "log_level": 0, "socket.timeout.ms": (LIMIT_S + 10) * 1000, **backoff})


def create(client: AdminClient, name: str, replicas: int = 1, limit_s: float = LIMIT_S, config: dict[str, str] | None = None) -> None:
    """Creates a topic and waits for the acknowledgement."""
    client.create_topics([NewTopic(name, 1, replicas, config=config or {})], operation_timeout=limit_s, request_timeout=limit_s + 10)[name].result()


class Creations:
    """Creates topics one after the other; each is retried until it is acknowledged. With `retries_all`, any error is retried: a broker may be down or
    have a full disk."""

    def __init__(self, *brokers: Node, retries_all: bool = False, replicas: int = 1):
        self.client, self.retries_all, self.replicas = admin(*brokers), retries_all, replicas
        self.acknowledged: list[str] = []
        self.failures: list[str] = []
        self.late = 0  # number of times that a broker gave up, as there was no leader for too long
        self.changed, self.stopping = threading.Condition(), threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _run(self) -> None:
        number = 0
        while not self.stopping.wait(0.01):
            number += 1
            self._create(f"t-{number}")

    def _create(self, name: str) -> None:
        while not self.stopping.is_set():
            started = time.monotonic()
            try:
                create(self.client, name, self.replicas, 5 if self.retries_all else LIMIT_S)
            except KafkaException as error:
                if error.args[0].name() != "TOPIC_ALREADY_EXISTS":  # after a retry, by the broker or here, the topic of the first attempt may exist
                    late = "REQUEST_TIMED_OUT" in str(error) and time.monotonic() - started > BROKER_TIMEOUT_S
                    self.late += late
                    if self.retries_all or late:
                        continue
                    self.failures.append(str(error))
                    return
            with self.changed:
                self.acknowledged.append(name)
                self.changed.notify_all()
            return

    def more(self, n: int = 3) -> None:
        """Waits until n further creations are acknowledged that were sent after this call."""
        with self.changed:
            want = len(self.acknowledged) + n + 1
            if not self.changed.wait_for(lambda: len(self.acknowledged) >= want, LIMIT_S):
                raise AssertionError(f"no {n} topics were acknowledged within {LIMIT_S} s; failures: {one_line(str(self.failures[-3:]))}")

    def stop(self) -> None:
        self.stopping.set()
        self.thread.join()
