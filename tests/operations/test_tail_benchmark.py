"""benches.tail runs all its cases, counts a stall for every record that was due in it, and notices errors. The server's times are not checked here."""

import json
import os
import subprocess
import sys
from unittest.mock import patch
from xml.etree import ElementTree

import pytest

from tests.harness.programs import KRAFTIG, ROOT

with patch.dict(os.environ):  # the import sets the variables that select the binaries
    from benches.requests.servers import Side
    from benches.tail import cases, nodes, steady


def benchmark(*flags: object) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "benches.tail", "--servers", "kraftig", "--rate", "4000", "--seconds", "0.3", "--scale", "0.01", *map(str, flags)]
    return subprocess.run(command, cwd=ROOT, env=os.environ | {"KRAFTIG": str(KRAFTIG)}, text=True, capture_output=True, check=False)


@pytest.fixture
def running(tmp_path):
    return nodes.Nodes(Side("kraftig", KRAFTIG), tmp_path, nodes.Sizes(rate=2000, seconds=1, partitions=2, scale=0.01), {})


@pytest.mark.long
def test_cases_complete(tmp_path):
    run = benchmark("--directory", tmp_path, "--json", tmp_path / "figures.json")
    assert run.returncode == 0, run.stderr
    results = json.loads((tmp_path / "figures.json").read_text())["results"]
    assert [name for name, by_side in results.items() if by_side] == [case.name for case in cases.CASES]
    assert len(ElementTree.parse(tmp_path / "figures.svg").findall("{*}polyline")) == sum(case.kind != "rate" for case in cases.CASES)
    assert sorted(os.listdir(tmp_path)) == ["figures.json", "figures.svg"]
    assert benchmark("--from", tmp_path / "figures.json").stdout == run.stdout


def test_cases_continue_after_a_failure(tmp_path):
    run = benchmark("--only", "highest|snapshot", "--set", "message.max.bytes=500000", "--directory", tmp_path, "--json", tmp_path / "figures.json")
    assert (run.returncode, run.stderr.splitlines()[-1]) == (1, "failed: kraftig: highest rate")
    assert "| with a metadata snapshot | kraftig |" in run.stdout


def test_a_stall_counts_for_all_records_that_were_due(running):
    def stall(load):
        running.leader.pause()
        load.run_for(1)
        running.leader.resume()
        return ""

    figures = steady.measure_window(running, 1, steady.Window(stall))
    # A closed loop would have only as many slow records as it has in flight.
    assert sum(latency_us > 200_000 for latency_us in figures["maxima_us"]) >= 7


def test_the_light_load_has_fewer_batches(running):
    running.create("light")
    with steady.steady_load(running, "light", max_s=0.1, period_ms=5) as load:
        assert json.loads(load.read_line())["ticks"] == [20]


def test_an_error_ends_the_load(running):
    running.create("deleted")
    with steady.steady_load(running, "deleted", max_s=nodes.LIMIT_S) as load, pytest.raises(AssertionError, match=r"partition 0 has the error [1-9]"):
        running.delete("deleted")
        load.run_for(nodes.LIMIT_S)


def test_percentiles_are_those_of_records():
    # The records of the two ticks have waited 2000, 1750, 1500 and 1250 µs, and 7000 µs more.
    assert steady.record_percentiles([9000, 2000], records=4) == {"p50_us": 2000, "p99_us": 9000, "p999_us": 9000, "max_us": 9000}
    assert steady.record_percentiles([2000], records=4)["p50_us"] == 1500
