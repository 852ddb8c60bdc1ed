"""After the active controller is killed or stopped, topics can be created again, it catches up after its restart, and no acknowledged topic is lost.

The benchmark checks all of this, and replays the traces. Its times are not checked here.
"""

import json
import os
import subprocess
import sys

import pytest

from tests.harness.programs import KRAFTIG, ROOT


@pytest.mark.parametrize(("mode", "rounds"), [("kill", 2), pytest.param("kill", 5, marks=pytest.mark.slow), pytest.param("term", 5, marks=pytest.mark.slow)])
def test_failovers_complete(mode, rounds):
    command = [sys.executable, "-m", "benches.failover", "--mode", mode, "--rounds", str(rounds), "--every-ms", "50", "--replay"]
    output = subprocess.check_output(command, cwd=ROOT, env=os.environ | {"KRAFTIG": str(KRAFTIG)}, text=True)
    assert json.loads(output.splitlines()[-1])["rounds"] == rounds
