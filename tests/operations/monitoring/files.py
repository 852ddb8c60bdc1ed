"""The alert rules and the dashboard in packaging/monitoring."""

import json
import re
from typing import NamedTuple

from tests.harness.programs import ROOT

FOLDER = ROOT / "packaging" / "monitoring"
RULES = FOLDER / "alerts.yml"
DASHBOARD = json.loads((FOLDER / "dashboard.json").read_text())
RULE = re.compile(r"- alert: (\w+)\s+expr: (.+)\s+(?:for: (\w+)\s+)?labels:\s+severity: (\w+)\s+annotations:\s+summary: (.+)")


class Alert(NamedTuple):
    name: str
    condition: str
    after: str
    severity: str
    meaning: str


def alerts():
    text = RULES.read_text()
    found = [Alert(*fields) for fields in RULE.findall(text)]
    assert len(found) == text.count("alert:"), "a rule has another layout"
    return found


def queries():
    """Returns the queries of all panels."""
    return [target["expr"] for panel in DASHBOARD["panels"] for target in panel.get("targets", [])]


def metrics_in(expression):
    return set(re.findall(r"\b(?:kafka|kraftig|process)_\w+", expression))
