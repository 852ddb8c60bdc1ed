"""Creates topics at a fixed rate without waiting for responses, and records when each creation was sent and acknowledged."""

import collections
import threading
import time

from confluent_kafka.admin import AdminClient, NewTopic

from tests.harness.assertions import one_line
from tests.harness.cleanup import defer
from tests.harness.waiting import LIMIT_S

CLIENTS = 4  # a broker processes the requests of one connection in order


class CreationLoad:
    def __init__(self, bootstrap: str, every_s: float, max_pending: int, topic_config: dict[str, str] | None = None):
        config = {"bootstrap.servers": bootstrap, "log_level": 0, "socket.timeout.ms": 60000, "reconnect.backoff.ms": 5, "reconnect.backoff.max.ms": 20}
        self.clients = [AdminClient(config) for _ in range(CLIENTS)]
        self.every_s, self.topic_config = every_s, topic_config or {}
        self.permits = threading.Semaphore(max_pending)
        self.changed = threading.Condition()
        self.sent: dict[str, float] = {}  # the time, by topic
        self.acknowledged: dict[str, float] = {}
        self.failed: dict[str, str] = {}
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()
        defer(self.stopping.set)

    def _run(self) -> None:
        while not self.stopping.wait(self.every_s):
            if self.permits.acquire(timeout=0.1):
                self._create(f"n-{len(self.sent) + 1}", self.clients[len(self.sent) % CLIENTS])

    def _create(self, name: str, client: AdminClient) -> None:
        with self.changed:
            self.sent[name] = time.monotonic()
        future = client.create_topics([NewTopic(name, 1, 1, config=self.topic_config)], operation_timeout=20, request_timeout=25)[name]
        future.add_done_callback(lambda future: self._on_response(name, future.exception()))

    def _on_response(self, name: str, error: Exception | None) -> None:
        self.permits.release()
        with self.changed:
            # After a retry by the broker, the topic may exist already, created by the first attempt.
            if error is None or "already exists" in str(error):
                self.acknowledged[name] = time.monotonic()
            else:
                self.failed[name] = one_line(str(error), 80)
            self.changed.notify_all()

    def progress(self, since: float) -> float | None:
        """Waits until a creation that was sent after `since` is acknowledged. Returns the seconds from `since` until then, or None after a timeout."""
        with self.changed:
            times = self.changed.wait_for(lambda: [at for name, at in self.acknowledged.items() if self.sent[name] > since], LIMIT_S)
        return min(times) - since if times else None

    def failures(self, since: float, until: float) -> dict[str, str]:
        """Waits for the responses to all creations that were sent in an interval; returns the failures."""
        with self.changed:
            names = [name for name, at in self.sent.items() if since < at < until]
            assert self.changed.wait_for(lambda: all(name in self.acknowledged or name in self.failed for name in names), LIMIT_S), "creations without a response"
            return {name: self.failed[name] for name in names if name in self.failed}

    def errors(self) -> dict[str, int]:
        return dict(collections.Counter(self.failed.values()))

    def stop(self) -> None:
        """Stops the load, and waits for pending creations."""
        self.stopping.set()
        self.thread.join()
        self.failures(0, time.monotonic())
