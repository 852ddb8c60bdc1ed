"""Follows docs/checking/try-your-own-change.md in a copy of the repository.

A `diff` block of the page is applied. In a `console` block, a line with `$ ` is a command, and the following lines must occur in its output in
this order. Its status must be 0, unless `$ echo $?` follows.
"""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.harness.programs import ROOT, run

PAGE = ROOT / "docs" / "checking" / "try-your-own-change.md"


@pytest.fixture
def repository(tmp_path):
    """A new Git repository with the tracked files."""
    for name in run("git", "-C", ROOT, "ls-files", "-z").stdout.split("\0")[:-1]:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name, follow_symlinks=False)
    run("git", "-C", tmp_path, "init")
    run("git", "-C", tmp_path, "add", "spec")
    return tmp_path


def follow_page(repository, programs):
    """Applies the diffs of the page and runs its commands of these programs, in order. Returns the number of steps."""
    steps = 0
    for kind, block in re.findall(r"^```(\w*)\n(.*?)^```$", PAGE.read_text(), re.M | re.S):
        assert kind in ("diff", "console"), block
        if kind == "diff":
            run("git", "-C", repository, "apply", stdin=block)
            steps += 1
        for command, output, status in re.findall(r"^\$ (.*)\n((?:[^$\n].*\n|\n)*)(?:\$ echo \$\?\n(\d+)\n)?", block, re.M):
            if command.split()[0] in programs:
                check_command(repository, command, output.splitlines(), int(status or 0))
                steps += 1
    return steps


def check_command(repository, command, expected, status):
    # Apart from the builds of this clone, whose checker the patched one would replace.
    target = Path(os.environ.get("CARGO_TARGET_DIR", repository / "target")).absolute() / "own-change"
    environment = {**os.environ, "CARGO_TARGET_DIR": str(target)}
    result = subprocess.run(command.split(), cwd=repository, env=environment, text=True, capture_output=True, check=False)
    assert result.returncode == status, f"{command}\n{result.stdout}{result.stderr}"
    remaining = iter(result.stdout.splitlines())
    for line in filter(None, expected):
        assert line in remaining, f"{command}: the line {line!r} is missing in\n{result.stdout}"


def test_the_diffs_apply(repository):
    assert follow_page(repository, ["git"]) == 6


@pytest.mark.slow
def test_the_commands_print_what_the_page_shows(repository):
    assert follow_page(repository, ["git", "cargo"]) == 10
