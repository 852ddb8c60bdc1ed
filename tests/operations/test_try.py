"""`.ci/try`, with stubs of cargo, pip and pytest that print their calls. tests/test_budget.py compares its build with that of the tests."""

import os
import shutil

import pytest

from tests.harness.programs import ROOT, run


@pytest.fixture
def clone(tmp_path):
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "tests/faults").mkdir(parents=True)
    (tmp_path / "tests/faults/test_crash.py").touch()
    stubs = {"bin/cargo": 'echo "cargo $*"; exit "${BUILD:-0}"', "target/venv/bin/pip": "true", "target/venv/bin/python": "true",
             "target/venv/bin/pytest": 'echo "$KRAFTIG $KRAFTIG_CHECK $*"; exit 5'}
    for name, commands in stubs.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"#!/bin/sh\n{commands}\n")
        (tmp_path / name).chmod(0o755)
    return tmp_path.resolve()


def attempt(clone, *arguments, **variables):
    result = run(clone / ".ci/try", *arguments, ok=False, env={"PATH": f"{clone}/bin:{os.environ['PATH']}", "CARGO_TARGET_DIR": "", **variables})
    return result.returncode, result.stdout.splitlines()


@pytest.mark.parametrize("path", ["tests/faults", "tests/faults/test_crash.py::test_kill"])
def test_a_system_test_runs_after_the_build_with_its_programs(clone, path):
    status, (build, test) = attempt(clone, path, "-x", KRAFTIG="/other")
    assert (status, build.startswith("cargo build ")) == (5, True)
    assert test == f"{clone}/target/debug/kraftig {clone}/target/debug/kraftig-check -m not slow and not long {path} -x"


def test_a_relative_target_gives_absolute_programs(clone):
    _, (_, test) = attempt(clone, "tests/faults", CARGO_TARGET_DIR="target")
    assert test.startswith(f"{clone}/target/debug/kraftig ")


def test_no_test_runs_with_old_programs(clone):
    status, lines = attempt(clone, "tests/faults", BUILD="101")
    assert (status, len(lines)) == (101, 1)


def test_a_rust_test_builds_only_its_package(clone):
    assert attempt(clone, "-p", "kraftig-spec", "--lib", "partition") == (0, ["cargo test -p kraftig-spec --lib partition"])


@pytest.mark.parametrize("arguments", [[], ["--help"], ["crash"], ["tests/fault"]], ids=str)
def test_a_wrong_call_builds_nothing(clone, arguments):
    status, lines = attempt(clone, *arguments)
    assert (status, [line for line in lines if line.startswith("cargo")]) == (2, [])
