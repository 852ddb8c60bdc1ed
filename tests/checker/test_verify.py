"""`kraftig-check verify`: the models, a run of real nodes, and the verdict about both."""

import json
import re
import shutil
import signal
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from tests.checker.browser import Browser
from tests.checker.texts import check_contrast
from tests.harness.assertions import has
from tests.harness.cleanup import kill_at_end
from tests.harness.programs import KRAFTIG, KRAFTIG_CHECK, ROOT, run
from tests.harness.waiting import LIMIT_S, until

# With one node, the list of searches ends long before this time.
ONE_NODE = ("--nodes", "1", "--time", "1h")
MAX_LINES = 30

# The rows that a clean verdict requires.
REQUIRED = {
    *((model, check, "complete") for model in ("quorum", "lifecycle") for check in ("safety", "liveness")),
    *((model, "known bug", "found") for model in ("quorum", "lifecycle")),
    ("quorum", "by Stateright", "complete"),
    ("server", "run", "complete"),
    *(("server", check, "accepted") for check in ("replay", "proof path", "quorum path", "lifecycle path")),
}


@pytest.fixture
def temporary(tmp_path, monkeypatch):
    """The directory for the temporary files of `verify`."""
    directory = tmp_path / "temporary"
    directory.mkdir()
    monkeypatch.setenv("TMPDIR", str(directory))
    return directory


def verify(status, *flags, server=KRAFTIG, limit=LIMIT_S):
    """Runs the command, which must have this exit status. Returns its report as text and as JSON."""
    return parsed(status, run(KRAFTIG_CHECK, "verify", "--server", server, "--json", *flags, ok=False, limit=limit))


def verify_clean(*flags, seconds=3600):
    """Like `verify` with the status 0. On a slow machine the time may not suffice, or the run may have no mapping: it is then repeated with more time."""
    for time in (seconds << attempt for attempt in range(6)):
        result = run(KRAFTIG_CHECK, "verify", "--server", KRAFTIG, "--json", "--time", f"{time}s", *flags, ok=False, limit=time + LIMIT_S)
        if result.returncode != 3:
            break
        if traces := parsed(3, result)[1]["traces"]:
            shutil.rmtree(traces)
    return parsed(0, result)


def parsed(status, result):
    assert result.returncode == status, result.stdout + result.stderr
    text, _, line = result.stdout.rstrip().rpartition("\n")
    report = json.loads(line)
    table, *conclusion = text.rstrip().rsplit("\n", 3)
    assert table.endswith(f"verdict      {report['verdict']}: {report['why']}")
    assert [line.split()[0] for line in conclusion] == ["searched", "ran", "connected"]
    assert status != 0 or "the run is a path" in conclusion[-1]
    return text, report


def results(report):
    return {(row["subject"], row["check"], row["result"]) for row in report["rows"]}


def processes_in(directory):
    """Returns the ids of the processes whose working directory is below this one, even if it is deleted."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if (process / "cwd").readlink().is_relative_to(directory.resolve()):
                found.append(process.name)
    return found


def server_with(directory, tool, replacement):
    """Returns a server program in which a shell command replaces one tool."""
    script = directory / "server.sh"
    script.write_text(f'#!/bin/sh\nif [ "$1" = {tool} ]; then {replacement}; fi\nexec "{KRAFTIG}" "$@"\n')
    script.chmod(0o755)
    return script


def test_one_node(tmp_path):
    page, traces = tmp_path / "verify.html", tmp_path / "traces"
    text, report = verify_clean("--nodes", 1, "--html", page, "--traces", traces)
    assert results(report) >= REQUIRED
    has(text, "grants-twice", "--all checks them", str(traces))
    assert len(text.splitlines()) <= MAX_LINES
    paths = "\n".join(f"{row['result']}: {row['details']}" for row in report["rows"] if row["check"].endswith("path"))
    has(paths, "--in-flight", "--with offline", "kinds of actions", "not mapped: probe")
    # After its crash the only replica is elected uncleanly, which has no mapping. Three nodes must have a return to the ISR.
    has(paths, "note: numbers-0 does not fit the model", "note: the model's partition is numbers-0, until it does not fit")
    assert text.rstrip().endswith("with leaders and ISRs only up to a decision that the model lacks")
    assert processes_in(traces) == []
    run(KRAFTIG_CHECK, "replay", traces)

    # The command of a row repeats its search.
    row = report["rows"][0]
    again = run(KRAFTIG_CHECK, *row["command"].split()[1:], "--json").stdout.splitlines()[-1]
    assert json.loads(again)["unique"] == row["states"]

    browser = Browser(1280, 900)
    browser.open(page.as_uri())
    browser.picture("verify", whole=True)
    assert (browser.console(), browser.resources()) == ([], [])
    assert browser.select(".checks .more") == [row["details"] for row in report["rows"]]
    has("\n".join(browser.select(".counterexample h2")), "With the known bug grants-twice", "Lifecycle of the brokers")
    check_contrast(browser, ".checks")


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [1, 3, 5])
def test_clean(temporary, nodes):
    text, report = verify_clean("--nodes", nodes, seconds=120)
    assert len(text.splitlines()) <= MAX_LINES
    assert nodes == 1 or "one has a record and a change of the leader; one has a late message, with 3 voters" in text
    assert nodes == 1 or re.search(r"[123] freezes?, \d+ truncations?", text)
    assert results(report) >= REQUIRED
    complete = "\n".join(row.get("command", "") for row in report["rows"] if row["result"] == "complete")
    has(complete, f"check quorum --nodes {nodes} ", f"check lifecycle --brokers {nodes} ", "--with offline")
    assert (report["traces"], list(temporary.iterdir()), processes_in(temporary)) == (None, [], [])


@pytest.mark.slow
def test_the_manual_lists_the_known_bugs_that_the_required_searches_miss():
    plan = (ROOT / "checker" / "src" / "commands" / "verify" / "plan.rs").read_text().split("const REQUIRED")[1].split("];")[0]
    commands = [line for first, last, line in re.findall(r'(\d)\.\.=(\d),\s+"(check quorum [^"]*)"', plan) if int(first) <= 3 <= int(last)]
    table = (ROOT / "docs" / "reference" / "known-bugs.md").read_text().split("<!-- Known bugs: quorum -->")[1].strip().split("\n\n")[0]
    bugs = dict(re.findall(r"^\| `(\S+)` \| `(.*?)`", table, re.M))

    def is_found(bug):
        """As in `verify` without --mutant, the rules of the proof are checked. The bounds most like those of the bug's table come first."""
        similar = sorted(commands, key=lambda line: len(set(re.findall(r"--\S+", line)) ^ set(re.findall(r"--\S+", bugs[bug]))))
        return any(run(KRAFTIG_CHECK, *line.split(), "--rules", "--mutant", bug, ok=False, limit=3600).returncode == 1 for line in similar)
    missed = {bug for bug in bugs if not is_found(bug)}
    found, known, listed = re.search(r"find (\d+) of the quorum's (\d+)(.*?)\n\n", (ROOT / "docs" / "checking" / "checker.md").read_text(), re.S).groups()
    assert (missed, len(bugs) - len(missed), len(bugs)) == (set(re.findall(r"`(\S+)`", listed)), int(found), int(known))


@pytest.mark.slow
def test_all_models():
    _, report = verify_clean("--nodes", 1, "--all")
    assert results(report) >= REQUIRED | {("kraft-tla", "safety", "complete"), ("share", "liveness", "complete"), ("partition", "known bug", "found")}
    assert "others" not in {row["subject"] for row in report["rows"]}


@pytest.mark.parametrize("mutant, violated", [("grants-twice", "ElectionSafety"), ("pause-never-ends", "StopsEnd")])
def test_a_known_bug_of_a_core(mutant, violated):
    text, report = verify(1, *ONE_NODE, "--mutant", mutant)
    assert text.lstrip().startswith(report["counterexamples"][0]["title"])
    has(report["why"], violated, f"--mutant {mutant}")
    assert ("others", "checks", "left out") in results(report)


@pytest.mark.slow
@pytest.mark.parametrize("nodes, mutant, rule", [(3, "stores-no-vote", "StoredBeforeMessage"), (1, "clean-shutdown-before-flush", "CleanShutdownFollowsFlush")])
def test_a_known_bug_of_a_driver(temporary, nodes, mutant, rule):
    """Needs kraftig-node beside kraftig."""
    text, report = verify(1, "--nodes", nodes, "--time", "1h", "--mutant", mutant)
    assert ("server", "replay", "refused") in results(report)
    has(text, f"breaks the rule {rule}", f"traces       {temporary}")
    has(run(KRAFTIG_CHECK, "replay", report["traces"], ok=False).stdout, f"breaks the rule {rule}")
    assert processes_in(temporary) == []


def test_a_node_that_ends_is_a_failure(tmp_path, temporary):
    _, report = verify(1, *ONE_NODE, server=server_with(tmp_path, "server", "echo broken; exit 7"))
    has(report["why"], "node 1 has ended", "broken")
    assert (Path(report["traces"]) / "1" / "server.log").read_text() == "broken\n"
    assert processes_in(temporary) == []


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL], ids=["Ctrl-C", "terminate", "kill"])
def test_no_process_remains(tmp_path, temporary, number):
    """The run waits for a tool that never ends, so the signal arrives while a node runs."""
    server = server_with(tmp_path, "topics", f"touch '{tmp_path}/waiting'; sleep 600")
    process = subprocess.Popen([KRAFTIG_CHECK, "verify", *ONE_NODE, "--server", server], stdout=subprocess.PIPE, text=True)
    kill_at_end(process)
    until("the run waits", lambda: (tmp_path / "waiting").exists() or process.poll() is not None)
    assert len(processes_in(temporary)) >= 2
    process.send_signal(number)
    output, _ = process.communicate(timeout=LIMIT_S)
    until("the processes have ended", lambda: not processes_in(temporary))
    if number != signal.SIGKILL:
        assert process.returncode == 3
        has(output.splitlines()[-4], "partial: interrupted by Ctrl-C")
        assert list(temporary.iterdir()) == []


def test_too_little_time_is_partial():
    _, report = verify(3, "--time", "1ms")
    has(report["why"], "--time")


@pytest.mark.slow
def test_without_a_server_the_run_is_left_out(tmp_path):
    alone = shutil.copy(KRAFTIG_CHECK, tmp_path)
    result = run(alone, "verify", *ONE_NODE, "--json", ok=False, env={"PATH": str(tmp_path)})
    report = json.loads(result.stdout.splitlines()[-1])
    assert (result.returncode, report["verdict"]) == (3, "partial")
    assert results(report) >= {("server", "run", "left out"), ("quorum", "safety", "complete")}
    has(report["why"], "cargo build --release")


def test_wrong_usage(tmp_path):
    (tmp_path / "earlier.jsonl").touch()
    for flags, message in [
        (("--nodes", 6), "1..=5"),
        (("--server", tmp_path / "missing"), "cargo build --release"),
        (("--server", KRAFTIG_CHECK), "is not the program kraftig"),
        (("--server", KRAFTIG, "--mutant", "no-such-bug"), "is no known bug"),
        (("--server", KRAFTIG, "--traces", tmp_path), "is not empty"),
    ]:
        result = run(KRAFTIG_CHECK, "verify", *flags, ok=False)
        assert (result.returncode, result.stdout) == (2, ""), flags
        has(result.stderr, message)
