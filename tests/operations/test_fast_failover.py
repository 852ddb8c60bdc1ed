"""The files of config/fast-failover are valid, and benches.pauses can measure with them. Its times are not checked here."""

import json
import os
import subprocess
import sys

import pytest

from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, ROOT


def test_node_accepts_the_keys(tmp_path):
    node = Node("kraftig", tmp_path)
    with node.file.open("a") as file:
        file.write((ROOT / "config/fast-failover/node.properties").read_text() + "broker.sesion.timeout.ms=1\n")
    node.format()
    node.start()
    [ignored] = [line for line in node.output().splitlines() if "Ignoring" in line]
    assert "broker.sesion.timeout.ms" in ignored


@pytest.mark.slow
def test_producers_outlast_a_frozen_node_and_a_long_pause_is_detected(tmp_path):
    flags = ["--kinds", "kraftig", "--faults", "frozen", "--fast-failover", "--separate", "--producers", "librdkafka,kraftig", "--max-pause", "0"]
    command = [sys.executable, "-m", "benches.pauses", *flags, "--json", str(tmp_path / "figures.json")]
    run = subprocess.run(command, cwd=ROOT, env=os.environ | {"KRAFTIG": str(KRAFTIG)}, text=True, capture_output=True, check=False)
    assert "0 marks met, 8 missed" in run.stdout, run.stderr
    assert run.returncode == 1
    assert [len(result["pauses_s"]) for result in json.loads((tmp_path / "figures.json").read_text())] == [1] * 8
