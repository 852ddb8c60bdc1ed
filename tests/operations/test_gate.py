"""The gate skips a step only if it has passed with the same inputs. These tests run the scripts of .ci with fake steps, in a small repository."""

import os
import re
import shutil
import signal
import subprocess
import time

import pytest

from tests.harness.programs import ROOT, run
from tests.harness.waiting import LIMIT_S, until

FILES = ("source.rs", "script.py", "NOTES.md", "docs/page.md", "spec/prove", "target/release/kraftig", "target/release/kraftig-check")
TOOLS = ("rustc", "cargo", "cargo-clippy", "rustfmt", "cc", "java", "go", "node", "shellcheck", "dpkg-query", "python", "python3")


class Clone:
    """A repository with the gate's scripts. Its tools are stubs that only print a version."""

    def __init__(self, path, cache):
        self.path, self.cache = path, cache
        shutil.copytree(ROOT / ".ci", path / ".ci")
        self.write(".gitignore", "/target\n")
        for name in FILES:
            self.write(name, "original")
        for tool in TOOLS:
            self.install(tool, version=1)
        self.set_steps("step one true")
        run("git", "init", path)
        run("git", "-C", path, "add", ".")

    def write(self, name, text):
        file = self.path / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def install(self, tool, version):
        self.write(f"target/venv/bin/{tool}", f"#!/bin/sh\necho {version}\n").chmod(0o755)

    def set_steps(self, *lines):
        self.set_parts(gate="\n".join(lines))

    def set_parts(self, **parts):
        functions = [f"part_{name}() {{\n{steps}\n}}" for name, steps in parts.items()]
        self.write(".ci/steps.sh", "\n".join([f"parts=({' '.join(parts)})", *functions]))

    def due(self):
        return re.findall(r"^(\w+) +due$", self.run("--due").stdout, re.M)

    def environment(self):
        # Without a wrapper, the gate would start and stop the user's sccache.
        return {"PATH": os.environ["PATH"], "HOME": str(self.cache), "RUSTC_WRAPPER": "env"}

    def run(self, *arguments, is_quiet=True, **variables):
        environment = self.environment() | variables
        result = subprocess.run(["bash", self.path / ".ci/run", *arguments], env=environment, text=True, capture_output=True, timeout=LIMIT_S, check=False)
        assert result.stderr == "" or not is_quiet
        return result

    def outcomes(self, *arguments, **variables):
        """Runs the gate. Returns the first word of each step's line."""
        return re.findall(r"^(ok|skipped|FAILED) +\d+ passed", self.run(*arguments, **variables).stdout, re.M)


@pytest.fixture
def clone(tmp_path):
    return Clone(tmp_path / "clone", tmp_path / "home")


def test_a_pass_is_skipped_and_counted(clone):
    clone.set_steps("step one echo '3 passed, 0 failed'")
    assert re.search(r"\n1 steps in \d+ s, \d+ s CPU\n3 passed, 0 failed\n$", clone.run().stdout)
    second = clone.run()
    assert re.match(r"skipped +3 passed with the same inputs at \d{4}-\d\d-\d\d .* one\n", second.stdout)
    assert (second.stdout.splitlines()[-1], second.returncode) == ("0 passed, 0 failed, 3 skipped", 0)


@pytest.mark.parametrize(("arguments", "message"), [(["nothing"], "no step has"), (["one", "--due"], "--due [PART...]"), (["--due", "nothing"], "no part")])
def test_wrong_arguments_run_nothing(clone, arguments, message):
    result = clone.run(*arguments, is_quiet=False)
    assert (result.returncode, message in result.stdout + result.stderr) == (2, True)
    assert not (clone.path / "target/ci").exists()


@pytest.mark.parametrize("steps", ["beside lane true", "beside true lane", "beside absent true", "lane"])
def test_a_lane_that_ends_early_fails(clone, steps):
    clone.set_steps('lane() { echo "$undefined"; step two true; }', "step one true", steps)
    assert clone.outcomes(is_quiet=False) == ["ok", "FAILED"]
    assert clone.due() == ["gate"]


def test_a_mistyped_step_fails(clone):
    clone.set_steps("stpe one true", "step two true")
    assert clone.outcomes(is_quiet=False) == ["FAILED", "ok"]
    assert clone.due() == ["gate"]


def test_ctrl_c_ends_the_steps_of_all_lanes(clone):
    clone.write("target/wait", f"#!/bin/sh\necho $$ >target/$1.new && mv target/$1.new target/$1 && exec sleep {2 * LIMIT_S}\n").chmod(0o755)
    lanes = [f"{lane}() {{ always step {lane} target/wait {lane}; step 'after {lane}' true; }}" for lane in ("first", "last")]
    clone.set_parts(gate="\n".join([*lanes, "beside first last"]), other="step other true")
    command = ["env", "--default-signal=INT", "bash", clone.path / ".ci/run", "--all"]
    gate = subprocess.Popen(command, env=clone.environment(), stdout=subprocess.PIPE, text=True, start_new_session=True)
    files = [clone.path / "target" / lane for lane in ("first", "last")]
    until("both steps run", lambda: all(file.exists() for file in files))
    os.killpg(gate.pid, signal.SIGINT)
    assert (gate.communicate(timeout=LIMIT_S)[0], gate.returncode) == ("", 130)
    until("both steps have ended", lambda: not any(is_running(file.read_text().strip()) for file in files))


def is_running(pid):
    return run("ps", "-o", "state=", "-p", pid, ok=False).stdout.strip() not in ("", "Z")


def test_only_markers_may_select_no_test(clone):
    clone.write("target/venv/bin/pytest", "#!/bin/sh\nexit 5\n").chmod(0o755)
    clone.set_steps("step markers system_tests tests -m slow", "step names system_tests tests -k renamed")
    assert re.findall(r"^(\w+) .* CPU  (\w+)$", clone.run().stdout, re.M) == [("FAILED", "names")]


CHANGES = {
    "changed file": lambda clone: clone.write("source.rs", "changed"),
    "new file": lambda clone: clone.write("new file", ""),
    "deleted file": lambda clone: (clone.path / "source.rs").unlink(),
    "executable file": lambda clone: (clone.path / "script.py").chmod(0o755),
    "program": lambda clone: clone.write("target/release/kraftig", "changed"),
    "tool": lambda clone: clone.install("rustc", version=2),
    "empty cache": lambda clone: shutil.rmtree(clone.cache),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_step_runs_after_a_change(clone, change):
    assert clone.outcomes() == ["ok"]
    CHANGES[change](clone)
    assert clone.outcomes() == ["ok"]
    assert clone.outcomes() == ["skipped"]


def test_name_command_and_variables_are_inputs(clone):
    clone.set_steps('step "${name:-one}" true "${argument:-}"')
    for variables in ({}, {"name": "two"}, {"argument": "other"}, {"KAFKA_VERSION": "4.2.0"}):
        assert clone.outcomes(**variables) == ["ok"], variables
    assert clone.outcomes(UNRELATED="1") == ["skipped"]


def test_a_pass_holds_in_another_folder(clone, tmp_path):
    other = Clone(tmp_path / "other", clone.cache)
    for each in (clone, other):
        each.set_steps('step one test -f "$KRAFTIG"')
    other.write("target/ignored", "")
    assert (clone.outcomes(), other.outcomes()) == (["ok"], ["skipped"])


def test_only_clean_passes_are_remembered(clone):
    clone.set_steps(
        "step fails false",
        "step 'reports a failure' echo '1 passed, 1 failed'",
        "step_with_kafka 'second try' sh -c '! mkdir \"$step_cache\"'",
        "step 'restores an input' sh -c 'echo changed >source.rs; printf original >source.rs'",
        "always step produces true")
    for _ in range(2):
        assert clone.outcomes() == ["FAILED", "FAILED", "ok", "ok", "ok"]


def test_a_pass_whose_input_changed_holds_for_neither_version(clone):
    clone.set_steps("step one sh -c 'printf changed >source.rs'")
    clone.outcomes()
    assert not list(clone.cache.glob(".cache/kraftig/ci/*"))


def test_fresh_runs_everything_and_its_failure_refutes_a_pass(clone):
    clone.set_steps("step one test ! -e target/broken")
    assert clone.outcomes() == clone.outcomes("--fresh") == clone.outcomes("one", "--fresh") == ["ok"]
    clone.write("target/broken", "")
    assert clone.outcomes("--fresh") == clone.outcomes() == ["FAILED"]


def test_unused_passes_expire(clone):
    clone.outcomes("one")  # a whole part would store a pass too
    [entry] = clone.cache.glob(".cache/kraftig/ci/*")
    os.utime(entry, (time.time() - 40 * 24 * 3600,) * 2)
    assert clone.outcomes() == ["ok"]


def test_narrow_inputs_and_lanes(clone):
    clone.write("target/release/kraftig-check", "#!/bin/sh\n").chmod(0o755)
    clone.set_steps(
        "proofs() { step proofs python spec/prove --no-papers; }",
        "search() { step search known_bug quorum grants-twice; }",
        "tests() { step tests cargo test; }",
        "beside proofs search tests")

    def steps_that_run():
        return set(re.findall(r"^ok .* (\w+)$", clone.run().stdout, re.M))
    assert steps_that_run() == {"proofs", "search", "tests"}
    for file, text, expected in [
        ("NOTES.md", "unread", set()),
        ("source.rs", 'read("../NOTES.md")', {"tests"}),
        ("NOTES.md", "read", {"tests"}),
        ("docs/page.md", "changed", {"tests"}),
        ("spec/proof/new.py", "", {"proofs"}),
        ("target/release/kraftig-check", "#!/bin/sh\ntrue\n", {"search"}),
        (".ci/new.sh", "", {"proofs", "search", "tests"}),
    ]:
        clone.write(file, text)
        assert steps_that_run() == expected, file


def test_the_program_of_the_node_is_an_input(clone):
    for text in ("original", "changed"):
        clone.write("target/release/kraftig-node", text)
        assert clone.outcomes() == ["ok"], text


def test_a_page_is_an_input_if_an_untracked_source_reads_it(clone):
    clone.set_steps("step tests cargo test")
    clone.write("untracked.rs", 'read("NOTES.md")')
    for text in ("original", "changed"):
        clone.write("NOTES.md", text)
        assert clone.outcomes() == ["ok"], text


def test_skipping_a_step_delays_the_expiry_of_its_pass(clone):
    clone.outcomes("one")  # a whole part would store a pass too
    [entry] = clone.cache.glob(".cache/kraftig/ci/*")
    os.utime(entry, (time.time() - 20 * 24 * 3600,) * 2)
    assert clone.outcomes() == ["skipped"]
    os.utime(entry, (entry.stat().st_mtime - 20 * 24 * 3600,) * 2)
    assert clone.outcomes() == ["skipped"]


def test_a_part_is_due_until_it_has_passed_with_its_sources(clone):
    clone.set_parts(gate="step one true", models="always step two true")
    assert clone.due() == ["gate", "models"]
    assert not (clone.path / "target/ci").exists()
    clone.run("--all", "models")
    assert clone.due() == ["gate"]
    clone.run()
    shutil.rmtree(clone.path / "target/release")
    assert clone.due() == []
    clone.write("source.rs", "changed")
    assert clone.due() == ["gate"]
    clone.write("spec/new.rs", "")
    assert clone.due() == ["gate", "models"]


def test_a_part_stays_due_unless_all_of_its_steps_pass_with_one_version(clone):
    clone.set_parts(fails="step shared false", shares="step shared false", other="step other true", edits="step edit sh -c 'printf original >source.rs'")
    clone.run("other")
    assert clone.due() == ["fails", "shares", "other", "edits"]
    clone.run("--all")
    assert clone.due() == ["fails", "shares", "edits"]


def test_a_part_stays_due_after_a_second_try(clone):
    clone.set_parts(repeats="step_with_kafka one sh -c '! mkdir \"$step_cache\"'", other="step two true")
    assert clone.outcomes("--all") == ["ok", "ok"]
    assert clone.due() == ["repeats"]


def test_a_failure_makes_a_part_due_again(clone):
    clone.set_steps("lane() { always step one test ! -e target/broken; }", "beside lane true")
    clone.run()
    clone.write("target/broken", "")
    assert clone.due() == []
    clone.run("one")
    assert clone.due() == ["gate"]


def test_a_pass_with_other_variables_leaves_a_part_due_but_a_compiler_cache_does_not(clone):
    clone.run(PYTEST_ADDOPTS="-k one")
    assert clone.due() == ["gate"]
    clone.run(RUSTC_WRAPPER="cache")
    assert clone.due() == []


@pytest.mark.parametrize("part", ["simulation", "histories", "damage", "stores", "coverage", "liveness", "models"])
def test_a_page_makes_no_simulation_or_search_due(clone, part):
    clone.set_parts(gate="step one true", **{part: "step two true"})
    clone.run("--all")
    clone.write("docs/page.md", "changed")
    assert clone.due() == ["gate"]


def test_the_list_of_searches_makes_the_models_due(clone):
    clone.set_parts(models="step one true", liveness="step two true")
    clone.run("--all")
    clone.write("docs/reference/searches.md", "a new row")
    assert clone.due() == ["models"]


def test_a_release_needs_every_part_or_a_flag(clone):
    def release(*flags):
        command = [clone.path / "packaging/release", clone.path / "target/files", *flags]
        result = subprocess.run(command, env=clone.environment(), text=True, capture_output=True, timeout=LIMIT_S, check=False)
        return result.returncode, result.stderr

    clone.set_parts(gate="step one true", models="step two true", faults="step three true")
    clone.write("packaging/binary", "#!/bin/sh\necho building $2 $3 >&2; exit 7\n").chmod(0o755)
    shutil.copy(ROOT / "packaging/release", clone.path / "packaging")
    run("git", "-C", clone.path, "add", ".")
    run("git", "-C", clone.path, "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--no-gpg-sign", "-m", "first")
    builds = (7, "building --with-checker\n")
    clone.run("--all", "models")
    status, message = release()
    assert (status, "Run 'bash .ci/run --all gate faults'" in message) == (1, True), message
    assert release("--profile", "dev") == (status, message)
    assert release("--unchecked") == builds
    clone.run("--all", "gate", "faults")
    assert release() == builds


def test_list_runs_nothing(clone):
    clone.set_parts(gate="lane() { always step one touch ran; }; beside lane true", other='step_with_kafka two "$KRAFTIG" --help')
    assert clone.run("--list").stdout == "one\ttouch ran\n"
    assert clone.run("--list", "two").stdout == "two\ttarget/release/kraftig --help\n"
    assert not (clone.path / "ran").exists()


@pytest.mark.parametrize(("output", "outcome"), [
    ("    Finished `test` profile", "ok"),
    ("warning: needless return\n --> source.rs\n\n    Finished `test` profile", "FAILED"),
    ("   Compiling kraftig", "FAILED")])
def test_lints_are_read_from_the_log_of_the_build(clone, output, outcome):
    clone.write("target/build.log", output + "\n")
    clone.write("target/first.log", "    Finished `test` profile\n")
    clone.set_steps("step lints no_warnings target/first.log target/build.log")
    assert clone.outcomes() == [outcome]
