"""Checks that a planned procedure alarms no operator: no alert fires, and no node logs an error or a loss."""

import re
import threading
import time

from confluent_kafka import Consumer

from tests.harness.cleanup import defer
from tests.harness.waiting import until
from tests.operations.monitoring.prometheus import OF_MACHINE, Prometheus, await_none

# The name of a flag or a key states no loss.
ALARMING = re.compile(r" ERROR |(?i:panicked|\b(lost|(?<!--accept-)loss|loses?|unclean(?!\.leader)|damaged?|corrupt\w*)\b|may lack|records (are|may be) missing)")


class Observer:
    """Runs Prometheus with the shipped rules. `logs` returns the log files of the nodes."""

    def __init__(self, directory, targets, logs):
        self.prometheus, self.logs = Prometheus(directory, targets, at_once=False, interval_s=1), logs
        self.permitted_alerts, self.permitted_messages = set(OF_MACHINE), []

    def permit(self, alert, *messages):
        """Accepts an alert and log messages from now on, because they are true."""
        self.permitted_alerts.add(alert)
        self.permitted_messages += messages

    def assert_quiet(self, procedure, *loads):
        """Call it after a procedure. Most alerts wait for longer than a test runs, so none may remain pending either."""
        for load in loads:
            load.progresses()
        self._await_evaluation()

        def pending():
            found = self.prometheus.get("alerts")["alerts"]
            noise = self._fired() + self._alarming_lines()
            assert not noise, "\n".join([f"after {procedure!r}:", *noise])
            return [alert["labels"] for alert in found if alert["labels"]["alertname"] not in self.permitted_alerts]
        await_none(f"no alert is pending after {procedure!r}", pending)

    def _await_evaluation(self):
        """Waits until all rules are evaluated with samples of all nodes from after this call."""
        scraped = f"up == 1 and timestamp(up) > {time.time()}"
        await_none("all nodes are scraped", lambda: set(self.prometheus.targets) - {it["metric"]["instance"] for it in self.prometheus.query(scraped)})

        def evaluations():
            return {(group["name"], group["lastEvaluation"]) for group in self.prometheus.get("rules")["groups"]}
        for _ in range(2):  # the first one may have begun before the scrape
            before = evaluations()
            await_none("all rules are evaluated", lambda: before & evaluations())

    def _fired(self):
        series = self.prometheus.query('count_over_time(ALERTS{alertstate="firing"}[1d])')
        return [str(it["metric"]) for it in series if it["metric"]["alertname"] not in self.permitted_alerts]

    def _alarming_lines(self):
        lines = [line for file in self.logs() for line in file.read_text().splitlines()]
        assert lines, "the nodes have no logs"
        return [line for line in lines if ALARMING.search(line) and not any(message in line for message in self.permitted_messages)]


class GroupLoad:
    """A member of a group that reads the topic of a `WriteLoad`, and commits."""

    def __init__(self, writes):
        self.writes, self.last_read, self.commits = writes, -1, 0
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()
        defer(self.stop)
        self.progresses()

    def _run(self):
        consumer = Consumer({"bootstrap.servers": self.writes.bootstrap, "group.id": self.writes.topic, "auto.offset.reset": "earliest", "log_level": 0,
                             "auto.commit.interval.ms": 200, "on_commit": self._on_commit, "reconnect.backoff.max.ms": 100})
        consumer.subscribe([self.writes.topic])
        while not self.stopping.is_set():
            message = consumer.poll(0.1)
            if message and not message.error():
                self.last_read = max(self.last_read, int(message.value()))
        consumer.close()

    def _on_commit(self, error, _partitions):
        self.commits += not error

    def progresses(self):
        sent, commits = self.writes.sent, self.commits
        until("the group reads new records, and commits", lambda: self.last_read > sent and self.commits > commits)

    def stop(self):
        self.stopping.set()
        self.thread.join()
