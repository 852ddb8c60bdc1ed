"""Runs `kraftig-check replay` for runs of other implementations."""

import json
from typing import Any

from tests.harness.programs import KRAFTIG_CHECK, run

STATUS = {"accepted": 0, "refused": 1, "cannot be followed": 3}


def replay(*arguments: object) -> dict[str, Any]:
    """Returns the JSON of the report, which must agree with its text and its exit status."""
    result = run(KRAFTIG_CHECK, "replay", "--json", *arguments, ok=False, limit=3600)
    assert result.returncode in STATUS.values(), result.stderr
    *_, last, line = result.stdout.splitlines()
    report: dict[str, Any] = json.loads(line)
    assert result.returncode == STATUS[report["verdict"]]
    assert last.startswith(f"verdict      {report['verdict']}: {report.get('why', '')}")
    return report


def outcome(*arguments: object) -> str:
    """Returns "accepted", the node with the rule that it breaks, or else the verdict with its reason."""
    report = replay(*arguments)
    if "proof" in report:
        return f"{report['node']}: {report['proof']['rule']}"
    return f"{report['verdict']}: {report['why']}" if "why" in report else report["verdict"]
