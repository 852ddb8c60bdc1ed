#!/usr/bin/env python3
"""Elections after the leader is killed or stopped, rejected nodes, and the output of the tools.

    quorum.py [--rounds 10]

Starts three and five controllers on loopback with default timeouts. For each way to end the leader, it prints the time until the others report a new one; only
the existence of a leader is checked, not the time. The output of `metadata-quorum describe` is compared with that of Kafka's tool on the same cluster. Needs
only Python, and Java and Maven for Kafka's tool.
"""
import re
import signal
import time

from tests.harness.cluster import Cluster
from tests.harness.assertions import eq, has
from tests.harness.node import Checks, arguments
from tests.harness.programs import KAFKA, KRAFTIG, output_when_ready
from tests.harness.waiting import LIMIT_S, unless_changed

a = arguments(__doc__, rounds={"type": int, "default": 10})
check = Checks()


def figures(text, times):
    times = sorted(round(t * 1000) for t in times)
    print(f"   {text}: p50 {times[len(times) // 2]} ms, max {times[-1]} ms, of {len(times)}", flush=True)


def ended(name, count, at_once, how):
    """Ends the leader repeatedly, together with other nodes if `at_once` is more than 1."""
    cluster = Cluster(a.dir / re.sub("[^a-z0-9]+", "-", name), controllers="k" * count)
    cluster.spawn()
    (lead, epoch), times = cluster.leader(), []
    for _ in range(a.rounds):
        cluster.caught_up()
        gone = [lead, *(node for node in cluster.nodes.values() if node is not lead)][:at_once]
        begun = time.monotonic()
        for node in gone:
            node.terminate() if how == signal.SIGTERM else node.process.kill()
        lead, epoch = cluster.leader(after=epoch)
        times.append(time.monotonic() - begun)
        for node in gone:
            node.process.wait(LIMIT_S)
            node.spawn()
    figures(name, times)
    cluster.kill()


def masked(text):
    """Removes values that change over time; cells keep their widths."""
    text = re.sub(r"(MaxFollowerLagTimeMs: +)\d+", r"\1N", text)
    return re.sub(r"\d{13}", "T" * 13, re.sub(r"\d+ ms ago *\t", "N ms ago\t", text))


def tools():
    # Once all nodes have registered, no more records are written.
    cluster = Cluster(a.dir / "tools", controllers="kkk", brokers="k", metadata_max_idle_interval_ms=0)
    cluster.start()
    cluster.caught_up()
    places = [("--bootstrap-server", cluster[4].bootstrap)] + [("--bootstrap-controller", node.controller) for node in cluster.controllers.values()]
    for place in places:
        for what in (["--status"], ["--replication"], ["--replication", "--human-readable"]):
            command = ["metadata-quorum", *place, "describe", *what]

            def said(tool):
                text = output_when_ready(tool, *command)
                # The headers are padded to the width of the cells, which depends on the times.
                return masked(re.sub(" +\t", "\t", text) if "--human-readable" in what else text)

            def same(ours):
                has(ours, *(("LeaderId:",) if what == ["--status"] else ("Observer", "Follower", "Leader")))
                eq(ours, said(KAFKA), " ".join(command))
            unless_changed(lambda: said(KRAFTIG), same)
    cluster.stop()


def another_cluster():
    cluster = Cluster(a.dir / "foreign", controllers="kkk")
    cluster.spawn()
    cluster.leader()
    stranger = cluster[3]
    stranger.kill()
    file = stranger.dirs[0] / "meta.properties"
    file.write_text(file.read_text().replace(cluster.id, "AAAAAAAAAAAAAAAAAAAAAQ"))
    # Its log still belongs to the original cluster.
    status, said = stranger.refused()
    eq(status, 1, "status")
    has(said, "formatted for cluster AAAAAAAAAAAAAAAAAAAAAQ", f"belongs to cluster {cluster.id}", "meta.properties", "127.0.0.1:", "controller.quorum.voters")
    cluster.leader(1, 2)
    cluster.stop()


check("the leader of three is killed", ended, "kill, 3 voters", 3, 1, signal.SIGKILL)
check("the leader of three is stopped", ended, "stop, 3 voters", 3, 1, signal.SIGTERM)
check("the leader of five is killed with a follower", ended, "kill, 5 voters", 5, 2, signal.SIGKILL)
check("a node of another cluster", another_cluster)
check("metadata-quorum describe as stock prints it", tools)
check.finish()
