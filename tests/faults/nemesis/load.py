"""Creates topics as load, and records which creations were acknowledged."""
import collections
import threading
import time

from confluent_kafka.admin import AdminClient, NewTopic
from tests.harness.assertions import one_line
from tests.harness.waiting import LIMIT_S

CLIENTS = 4
PENDING = 64  # maximum number of pending creations
PROGRESS_S = LIMIT_S  # until another creation is acknowledged
LONG = {"leader.replication.throttled.replicas": ",".join(["0:100"] * 80)}  # a long value, so that logs grow faster than the number of topics


class Load:
    """Creates topics at a fixed rate, without waiting for responses."""

    def __init__(self, bootstrap, every_ms):
        # A broker processes the requests of one connection in order.
        config = {"bootstrap.servers": bootstrap, "log_level": 0, "socket.timeout.ms": 60000, "reconnect.backoff.ms": 5, "reconnect.backoff.max.ms": 20}
        self.clients = [AdminClient(config) for _ in range(CLIENTS)]
        self.every_s = every_ms / 1000
        self.room = threading.Semaphore(PENDING)
        self.changed = threading.Condition()
        self.sent, self.acknowledged, self.failed = {}, {}, {}
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def run(self):
        n = 0
        while not self.over.wait(self.every_s):
            if self.room.acquire(timeout=0.1):
                n += 1
                self.create(f"n-{n}", self.clients[n % CLIENTS])

    def create(self, name, client):
        with self.changed:
            self.sent[name] = time.monotonic()
        future = client.create_topics([NewTopic(name, 1, 1, config=LONG)], operation_timeout=20, request_timeout=25)[name]
        future.add_done_callback(lambda future: self.done(name, future.exception()))

    def done(self, name, error):
        self.room.release()
        with self.changed:
            # After a retry by the broker, the topic may exist already, created by the first attempt.
            if error is None or "already exists" in str(error):
                self.acknowledged[name] = (self.sent[name], time.monotonic())
            else:
                self.failed[name] = one_line(str(error), 80)
            self.changed.notify_all()

    def progress(self, since):
        """Waits until a creation that was sent after `since` is acknowledged."""
        with self.changed:
            return self.changed.wait_for(lambda: any(at > since for at, _ in self.acknowledged.values()), PROGRESS_S)

    def first(self, since):
        """Returns the time of that."""
        with self.changed:
            return min(acknowledged for at, acknowledged in self.acknowledged.values() if at > since)

    def failures(self, since, until):
        """Waits for the responses to all creations that were sent in an interval; returns the failures."""
        with self.changed:
            names = [name for name, at in self.sent.items() if since < at < until]
            answered = self.changed.wait_for(lambda: all(name in self.acknowledged or name in self.failed for name in names), LIMIT_S)
            assert answered, "creations without an answer"
            return {name: self.failed[name] for name in names if name in self.failed}

    def why_failed(self):
        return dict(collections.Counter(self.failed.values()))

    def end(self):
        """Stops the load, and waits for pending creations."""
        self.over.set()
        self.thread.join()
        self.failures(0, time.monotonic())
