"""The dashboard and the alert rules, with a Prometheus that scrapes a cluster."""

import json
import re
import subprocess
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import ProxyHandler, build_opener

import pytest

from tests.harness.cleanup import kill_at_end
from tests.harness.ports import free_ports
from tests.harness.records import batch
from tests.harness.waiting import LIMIT_S, until
from tests.operations.monitoring.activity import Transaction, commit, create_topic, find_coordinator, produce, start_cluster
from tests.operations.monitoring.files import DASHBOARD, FOLDER, RULES, alerts, metrics_in, queries

# They depend on the machine.
OF_MACHINE = {"KraftigProcessorsBusy", "KraftigDiskAlmostFull", "KraftigDiskFillsUp"}


class Prometheus:
    """Runs the shipped configuration with the nodes of a cluster, short intervals, and alerts that fire at once."""

    def __init__(self, directory, cluster):
        directory.mkdir()
        targets = [node.properties["kraftig.metrics.listener"] for node in cluster.nodes.values()]
        config, count = re.subn(r"targets: .*", f"targets: {json.dumps(targets)}", (FOLDER / "prometheus.yml").read_text())
        assert count == 1
        (directory / "prometheus.yml").write_text(config.replace("_interval: 15s", "_interval: 2s"))
        (directory / RULES.name).write_text(re.sub(r" +for: .*\n", "", RULES.read_text()))
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        command = ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", f"--web.listen-address={self.address}"]
        with open(directory / "prometheus.log", "wb") as log:
            self.process = subprocess.Popen(command, cwd=directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        kill_at_end(self.process)
        until("Prometheus is ready", self.is_ready, every_s=0.2)

    def is_ready(self):
        assert self.process.poll() is None, "Prometheus has ended"
        try:
            return self.query("vector(1)")
        except (OSError, AssertionError):
            return False

    def get(self, path, **arguments):
        try:
            with build_opener(ProxyHandler({})).open(f"http://{self.address}/api/v1/{path}?{urlencode(arguments)}", timeout=LIMIT_S) as response:
                return json.load(response)["data"]
        except HTTPError as error:
            raise AssertionError(f"{arguments}: {error.read().decode()}") from None

    def query(self, expression):
        """Returns the samples of a query, with the variables that Grafana would replace."""
        return self.get("query", query=expression.replace("$job", "kraftig").replace("$__rate_interval", "5m"))["result"]

    def firing(self):
        return {alert["labels"]["alertname"] for alert in self.get("alerts")["alerts"]} - OF_MACHINE


def await_none(what, probe):
    """Waits until `probe` returns an empty collection."""
    try:
        until(what, lambda: not probe(), every_s=0.5)
    except AssertionError as error:
        raise AssertionError(f"{error}: {probe()}") from None


@pytest.mark.slow
def test_dashboard_and_alerts_work_with_a_cluster(tmp_path):
    store = tmp_path / "remote"
    store.mkdir()
    cluster = start_cluster(tmp_path, **{"kraftig.log.scrub.interval.ms": -1, "kraftig.remote.storage.url": f"file://{store}"})
    prometheus = Prometheus(tmp_path / "prometheus", cluster)
    create_topic(cluster, "t", [2, 3])
    produce(cluster[2], "t", batch(b"x", b"y"))
    commit(find_coordinator(cluster, "g"), "g", "t", [1])
    Transaction(cluster, cluster[2], "t")
    with cluster[2].connect() as client:
        client.metadata("unknown")

    # Each query of the dashboard has samples with the labels of its legend.
    await_none("all queries have samples", lambda: [query for query in queries() if not prometheus.query(query)])
    for target in (target for panel in DASHBOARD["panels"] for target in panel.get("targets", [])):
        labels = set(re.findall(r"\{\{(\w+)\}\}", target.get("legendFormat", "")))
        assert all(labels <= sample["metric"].keys() for sample in prometheus.query(target["expr"])), target
    (variable,) = (variable for variable in DASHBOARD["templating"]["list"] if variable["name"] == "job")
    metric, label = re.fullmatch(r"label_values\((\w+), (\w+)\)", variable["query"]).groups()
    assert prometheus.get(f"label/{label}/values", **{"match[]": metric}) == ["kraftig"]

    # Each alert has samples, and none fires.
    used = metrics_in(" ".join(alert.condition for alert in alerts())) - {"kraftig_log_scrub_age_seconds"}  # no scrub has ended
    await_none("all metrics have samples", lambda: [metric for metric in used if not prometheus.query(metric)])
    rules = lambda: [rule for group in prometheus.get("rules")["groups"] for rule in group["rules"]]
    assert len(rules()) == len(alerts())
    await_none("all rules are evaluated", lambda: [rule for rule in rules() if rule["health"] != "ok"])
    await_none("no alert fires", prometheus.firing)

    # Alerts fire without a controller, and end when it is back.
    cluster.kill(1)
    await_none("the alerts fire", lambda: {"KraftigNodeDown", "KraftigNoActiveController"} - prometheus.firing())
    cluster.start(1)
    await_none("no alert fires", prometheus.firing)
