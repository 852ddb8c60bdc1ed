"""Adds and removes voters with a tool, as an operator does."""

import re
import time

from tests.harness.assertions import one_line
from tests.harness.waiting import LIMIT_S

# The last one comes from a Kafka controller that has just become leader, and has not loaded the metadata version yet.
RETRIABLE = r"timed out|TimeoutException|lagging behind|No controller is active|No (answer|response) within|could be reached|API_VERSIONS returned an error|intended only for the leader|closed|Direct-to-controller communication is not supported"


def change_voters(run_tool, done):
    """Runs the tool to add or remove a voter; its output must match the pattern `done`. The leader aborts the change after
    controller.quorum.request.timeout.ms, 2 s, and may resign: then the request is repeated. A change that took too long may have been completed; the
    repeated request is then rejected."""
    end, may_be_done = time.monotonic() + LIMIT_S, False
    while (r := run_tool()).returncode:
        output = r.stderr + r.stdout
        if may_be_done and re.search("is already part of the set of voters|Cannot remove voter", output):
            return
        assert re.search(RETRIABLE, output) and time.monotonic() < end, f"status {r.returncode}: {one_line(output)}"
        may_be_done = True
        time.sleep(0.1)
    if not re.fullmatch(done, r.stdout):
        raise AssertionError(f"nothing like {done!r} in {one_line(r.stdout)!r}")
