"""`kraftig status` notes the records that an unclean election has cost."""

import json

import pytest

from tests.harness.dev import dev_cluster
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import LIMIT_S, until


def tool(cluster, *call, **options):
    return run(KRAFTIG, *call, "-b", cluster.bootstrap_servers, **options)


def losses(cluster):
    survey = json.loads(tool(cluster, "status", "--json", "--timeout-ms", LIMIT_S * 1000, ok=False).stdout)
    return [(note["sentence"], note["topics"]) for note in survey["notes"] if note["kind"] == "records-lost"]


@pytest.mark.parametrize(("end", "first"), [("stop", "a\nb\n"), ("kill", "")])
def test_an_unclean_election_is_noted(end, first):
    cluster = dev_cluster(2, topics=["t"])
    tool(cluster, "produce", "t", stdin=first)
    cluster.stop(2)
    tool(cluster, "produce", "t", stdin="c\nd\n")
    getattr(cluster, end)(1)
    cluster.restart(2)
    election = ("leader-election", "--election-type", "unclean", "--topic", "t", "--partition", 0)
    until("broker 2 leads", lambda: tool(cluster, *election, ok=False) and "Leader: 2" in tool(cluster, "topics", "--describe").stdout)
    cluster.wait()
    start = first.count("\n")
    elected = (f"After an unclean election, acknowledged records may be lost in t-0 from offset {start} on.", ["t"])
    assert losses(cluster) == [elected]

    cluster.restart(1)
    cluster.wait()
    assert tool(cluster, "consume", "t").stdout == first
    if end == "stop":  # only then has the former leader stored what was committed
        assert losses(cluster) == [("Offsets 2-3 of t-0 are lost: a new leader lacked them. The files kraftig-cut-* of broker 1 have a copy.", ["t"]), elected]
    tool(cluster, "topics", "--delete", "--topic", "t")
    until("the notes end with their topic", lambda: losses(cluster) == [])


def test_a_crash_of_all_replicas_is_no_loss():
    cluster = dev_cluster(2, topics=["t", "single:1:1"])
    for topic in ("t", "single"):
        tool(cluster, "produce", topic, stdin="a")
    for command in (cluster.kill, cluster.restart):
        command(1)
        command(2)
    cluster.wait()
    assert losses(cluster) == []
