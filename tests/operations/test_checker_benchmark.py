"""benches.checker compares two builds on small searches, and notices different counts. Its times are not checked here."""

import os
from argparse import Namespace
from unittest.mock import patch

import pytest

from tests.harness.programs import KRAFTIG_CHECK

with patch.dict(os.environ):  # the import sets the variables that select the binaries
    from benches import checker


@pytest.fixture(autouse=True)
def small_searches(monkeypatch):
    monkeypatch.setattr(checker, "SEARCHES", {name: ["quorum", "--epochs", "1", "--values", str(values)] for values, name in enumerate(checker.SEARCHES)})


def test_both_builds_run_each_search():
    runs = checker.beside_other_build(Namespace(threads=1, repeat=2, against=KRAFTIG_CHECK))
    for side in ("ours", "other"):
        assert [run["search"] for run in runs[side]] == [name for name in checker.SEARCHES for _ in range(2)]
        assert runs[side][0]["unique"] < runs[side][-1]["unique"]


def test_different_counts_fail(tmp_path):
    other = tmp_path / "kraftig-check"
    other.write_text(f'#!/bin/sh\nexec "{KRAFTIG_CHECK}" "$@" --nodes 2\n')
    other.chmod(0o755)
    with pytest.raises(AssertionError, match="found different states"):
        checker.beside_other_build(Namespace(threads=1, repeat=1, against=other))
