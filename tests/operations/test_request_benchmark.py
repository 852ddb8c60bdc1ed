"""benches.requests runs each kind of case, and notices a response with an error. Its times are not checked here."""

import json
import os
import re
import subprocess
import sys
from unittest.mock import patch

import pytest

from tests.harness.programs import KRAFTIG, ROOT

with patch.dict(os.environ):  # the import sets the variables that select the binaries
    from benches.requests import cases, everyday, generator, preparing, servers

CASES = ["fetch 16 KiB, 16 x 1", "idempotent, produce 16 KiB, 16 x 5", "TLS, produce 16 KiB, 1 x 5", "three replicas 2 ms apart, produce 16 KiB, 1 x 1"]


def benchmark(*flags: object) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "benches.requests", "--against", "nothing", "--rounds", "1", "--scale", "0.02", *map(str, flags)]
    return subprocess.run(command, cwd=ROOT, env=os.environ | {"KRAFTIG": str(KRAFTIG)}, text=True, capture_output=True, check=False)


def test_cases_complete(tmp_path):
    run = benchmark("--only", f"^({'|'.join(CASES)})$", "--dir", tmp_path, "--json", tmp_path / "figures.json")
    assert run.returncode == 0, run.stderr
    results = json.loads((tmp_path / "figures.json").read_text())["results"]
    assert list(results) == CASES
    # On any machine, the records travel to the followers, and their next fetches travel back.
    assert results[CASES[-1]]["kraftig"][0]["p50_us"] >= 4000
    assert benchmark("--from", tmp_path / "figures.json").stdout == run.stdout


def test_everyday_cases_complete_beside_another_build(tmp_path):
    run = benchmark("--only", "everyday.*( 200 partitions|compresses.*lz4)", "--against", KRAFTIG, "--dir", tmp_path)
    assert run.returncode == 0, run.stderr
    assert len(re.findall(r"^\| .* \| \d+\.\d\d \|$", run.stdout, re.M)) == 6


def test_idle_partitions_have_one_record(tmp_path):
    running = servers.Servers(servers.Side("kraftig", KRAFTIG), cases.ONE_NODE, tmp_path, counts_instructions=False)
    for partitions in (2, 5, 5):
        running.grow_idle(partitions)
    running.check_idle()
    assert [running.end_offsets(*topic) for topic in running.idle.items()] == [[1, 1], [1, 1, 1]]


def test_an_error_fails_an_everyday_operation(tmp_path):
    running = servers.Servers(servers.Side("kraftig", KRAFTIG), cases.ONE_NODE, tmp_path, counts_instructions=False)
    with running.topic(partitions=1) as name:
        topic = everyday.Topic(running, name, 1)
        operations = [everyday.produce_json("zstd", 5, topic), everyday.offset_of_time(topic), everyday.metadata(topic)]
        for operation in operations:
            operation()
    for operation in operations:
        with pytest.raises(AssertionError, match="differs from the first one"):
            operation()


def test_an_error_fails_the_round(tmp_path):
    running = servers.Servers(servers.Side("kraftig", KRAFTIG), cases.ONE_NODE, tmp_path, counts_instructions=False)
    with running.topic(partitions=1) as topic:
        load, _ = preparing.prepare(running, cases.CASES[0], topic, count=3)
    # The topic is deleted. The responses have an error code, but the same size.
    with generator.connected(running.port, load) as send, pytest.raises(AssertionError, match=r"response 0: byte \d+ is [1-9]\d* instead of 0"):
        send()
