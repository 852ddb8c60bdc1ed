"""`python -m benches` keeps the results of its parts, and never mixes two runs in its page."""

import os
from unittest.mock import patch

import pytest

with patch.dict(os.environ):  # the import sets the variables that select the binaries
    from benches import __main__ as everything
    from benches.page import MISSING, tables_of

PARTS = {"broken": "dev_start --rounds 0", "start": "dev_start --rounds 1"}


@pytest.fixture
def identity(monkeypatch):
    values = {"binary": "1", "machine": "small", "versions": "none"}
    monkeypatch.setattr(everything, "current_identity", values.copy)
    monkeypatch.setattr(everything, "PARTS", PARTS)
    return values


def test_a_run_continues_only_with_the_same_binary(tmp_path, identity):
    def generated() -> str:
        everything.Run(tmp_path).write(page)
        return " ".join(page.read_text().split())

    page = tmp_path / "page.md"
    page.write_text("".join(f"prose\n<!-- generated: {name} -->\nstale\n<!-- end -->\n" for name in ("run", *PARTS)))
    for part in PARTS:
        everything.Run(tmp_path).measure(part)
    text = generated()
    assert [text.count(words) for words in ("prose", "stale", "have failed: broken.", "orders:6", MISSING.strip())] == [3, 0, 1, 2, 1]
    identity["binary"] = "2"
    text = generated()
    assert "have not run: broken, start." in text and "orders:6" not in text


def test_a_part_is_discarded_if_the_binary_changes(tmp_path, identity):
    run = everything.Run(tmp_path)
    identity["binary"] = "2"
    with pytest.raises(SystemExit, match="discarded"):
        run.measure("broken")
    assert not run.file.exists()


def test_tables_with_one_title_are_joined_without_empty_columns():
    head = "### Title\n\n| a | b | c |\n| --- | ---: | ---: |\n"
    assert tables_of({"one": f"{head}| x | 1 |  |\n", "two": f"{head}| y |  |  |\n"}) == {"Title": "| a | b |\n| --- | ---: |\n| x | 1 |\n| y |  |\n"}
