"""Real runs of Apache Kafka are paths of the quorum's proof. `--seeds 1-20` has more of them."""

import pytest

from tests.checker.kafka_runs import controllers, replace_leader, run_with_changes, run_with_faults
from tests.checker.verdicts import outcome, replay
from tests.harness.assertions import has

pytestmark = [pytest.mark.slow, pytest.mark.kafka]


@pytest.fixture(params=["4.4.0", "4.2.0"])
def release(request, monkeypatch):
    monkeypatch.setenv("KAFKA_VERSION", request.param)


@pytest.mark.seeds(2, 3)
def test_kills_pauses_and_restarts(tmp_path, release, seed):
    report = replay("--kafka", run_with_faults(tmp_path, seed))
    assert report["verdict"] == "accepted", report
    assert report["kinds"]["become leader"] >= 6 and report["kinds"]["crash"] == 2


def test_a_snapshot_and_changes_of_voters(tmp_path, release):
    report = replay("--kafka", run_with_changes(tmp_path))
    assert (report["verdict"], report["kinds"].get("change the voters")) == ("accepted", 2), report
    assert "loaded snapshots: 0" not in report["notes"]


def test_a_mixed_quorum_names_the_voter_without_a_log(tmp_path):
    with controllers(tmp_path, "aak", [1, 2, 3], dynamic=False) as cluster:
        replace_leader(cluster, "kill")
    has(outcome("--kafka", tmp_path / "logs"), "cannot be followed: the log of voter 3 is missing; each voter must be a controller of Kafka")
