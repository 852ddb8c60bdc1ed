"""A broker stops serving clients: with self-fencing while it has no controller, and for good if its metadata is contradicted."""

import shutil
from urllib.error import HTTPError
from urllib.request import ProxyHandler, build_opener

import pytest

from tests.harness.assertions import eq
from tests.harness.cluster import Cluster
from tests.harness.connection import Closed
from tests.harness.metrics import scrape
from tests.harness.ports import free_ports
from tests.harness.waiting import LIMIT_S, until

SHORT_SESSION = {"broker_session_timeout_ms": 2000, "broker_heartbeat_interval_ms": 200}


def started(base, **properties):
    """Returns a cluster, its controller and its broker."""
    cluster = Cluster(base, controllers="k", brokers="k", **properties)
    cluster[2].configure(kraftig_metrics_listener=f"127.0.0.1:{free_ports(1)[0]}")
    cluster.start()
    until("the broker is ready", lambda: readiness(cluster[2])[0] == 200)
    return cluster, cluster[1], cluster[2]


def readiness(node):
    """Returns the status and the text of /ready."""
    try:
        with build_opener(ProxyHandler({})).open(f"http://{node.properties['kraftig.metrics.listener']}/ready", timeout=LIMIT_S) as response:
            return response.status, response.read().decode()
    except HTTPError as error:
        with error:
            return error.code, error.read().decode()
    except OSError:
        return None, ""


def await_unready(node, reason):
    def has_reason():
        status, text = readiness(node)
        return status == 503 and reason in text
    until(f"/ready says '{reason}'", has_reason)


def served_connection(broker):
    """Returns a connection that has received a response. On a busy machine, the broker may fence itself at any time."""
    def attempt():
        client = broker.connect()
        try:
            client.metadata()
        except Closed:
            client.close()
            return None
        return client
    return until("the broker serves a connection", attempt)


def refuses_connections(broker):
    try:
        broker.connect().close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    return False


@pytest.mark.parametrize("outage", ["paused", "killed"])
def test_a_broker_without_a_controller_fences_itself_until_it_is_back(tmp_path, replayed, outage):
    cluster, controller, broker = started(tmp_path, broker_self_fencing_enable="true", **SHORT_SESSION)
    with served_connection(broker) as client:
        controller.pause() if outage == "paused" else controller.kill()
        await_unready(broker, "has fenced itself")
        with pytest.raises(Closed):
            client.read_frame()
    # The listener stays open, because a refusal would tell the controller that the process has ended.
    with broker.connect() as client, pytest.raises(Closed):
        client.read_frame()
    assert not refuses_connections(broker)

    controller.resume()
    cluster.start()
    until("the broker is ready again", lambda: readiness(broker)[0] == 200)
    served_connection(broker).close()
    until("both changes are logged", lambda: all(line in broker.output() for line in ("has fenced itself", "serves clients again")))
    cluster.stop()


def test_by_default_a_broker_serves_without_a_controller(tmp_path, replayed):
    _, controller, broker = started(tmp_path, **SHORT_SESSION)
    with broker.connect() as client:
        before = len(broker.output())
        controller.kill()
        until("a heartbeat has timed out", lambda: "heartbeat is not taken" in broker.output()[before:])
        client.metadata()
    assert "fenced itself" not in broker.output()
    eq(scrape(broker, "kraftig_metadata_"), {"kraftig_metadata_trouble": 0, "kraftig_metadata_stalled": 0}, "the metrics")


def test_a_contradicted_broker_stops_serving_and_stays_up(tmp_path):
    cluster, controller, broker = started(tmp_path)
    controller.pause()
    shutil.copytree(controller.dirs[0], tmp_path / "copy")
    controller.resume()
    with broker.connect() as client:
        eq(client.create_topic("forgotten")["ErrorCode"], 0, "the error of creating the topic")
    cluster.await_topics(["forgotten"])
    controller.kill()
    shutil.rmtree(controller.dirs[0])
    shutil.move(tmp_path / "copy", controller.dirs[0])
    cluster.spawn(1)

    for _ in ("while it serves", "during its start"):
        cluster.spawn(2)
        await_unready(broker, "two histories")
        until("the listener for clients is closed", lambda: refuses_connections(broker))
        eq(scrape(broker, "kraftig_metadata_trouble"), {"kraftig_metadata_trouble": 4}, "the metric")
        broker.stop()
        eq(broker.output().count("is ready after"), 1, "starts that were complete")
