"""`kraftig-check replay` with files in the format of steps."""

import json
import re
import sys
from pathlib import Path

import pytest

from tests.checker.kafka_runs import PAGE
from tests.checker.verdicts import outcome, replay
from tests.harness.assertions import has
from tests.harness.programs import KRAFTIG_CHECK, ROOT, run

[EXAMPLE] = re.findall(r"```json\n(.*?)```", PAGE, re.S)
HEADER = EXAMPLE.splitlines()[0]
TRACES = ROOT / "refinement" / "replay" / "tests" / "traces" / "cluster"
FIELDS = {"enter": ["epoch"], "campaign": ["epoch"], "vote": ["epoch", "candidate"], "lead": ["by"], "append": ["end", "voters"], "commit": ["end", "by"]}
LEADER = "campaign 1, lead, append 1, flush 1, acknowledge 1, commit 1"
FOLLOWER = "vote 1 1, fetch 1, flush 1, acknowledge 1"


def steps(nodes):
    """Returns the file for the steps of the nodes from 1, which are separated by semicolons. A step is its name, and its fields as JSON."""
    lines = [HEADER]
    for node, texts in enumerate(nodes.replace("LEADER", LEADER).replace("FOLLOWER", FOLLOWER).split(";"), 1):
        for name, *values in (text.split() for text in texts.split(", ") if text.strip()):
            lines.append(json.dumps({"node": node, "step": name} | dict(zip(FIELDS.get(name, ["end", "last_epoch", "start"]), map(json.loads, values)))))
    return "\n".join(lines) + "\n"


@pytest.fixture
def file(tmp_path):
    return tmp_path / "steps.jsonl"


@pytest.mark.parametrize("nodes, expected", [
    ("LEADER; FOLLOWER, learn 1", "accepted"),
    ("LEADER, append 5, append 9; FOLLOWER, fetch 9 1 1, fetch 9; enter 1, load 5 1, fetch 9", "accepted"),
    ("campaign 1, lead [1,2,7]; vote 1 1; vote 1 1", "accepted"),
    ("campaign 1, lead [1,7]; vote 1 1; vote 1 1", "1: a majority voted for it"),
    ("campaign 1, lead [1,2,3]; vote 1 1; enter 2", "1: a majority voted for it"),
    ("campaign 1, lead [1,1]", "1: a majority voted for it"),
    ("LEADER [1]; FOLLOWER", "1: a majority has acknowledged it"),
    ("LEADER [1,3]; FOLLOWER", "1: a majority has acknowledged it"),
    ("LEADER; vote 1 1, fetch 1, acknowledge 1", "2: it has flushed its log up to there"),
    ("LEADER; FOLLOWER, crash 0", "2: it keeps what is flushed"),
    ("LEADER, append 2 [1,4]; FOLLOWER", "1: the voters change by one"),
    ("LEADER, append 2 [1,2], append 3, flush 3, acknowledge 3, commit 3; FOLLOWER; enter 1, fetch 3, flush 3, acknowledge 3", "1: a majority has acknowledged it"),
    # A leader without a record of its own can neither commit nor pass on its epoch.
    ("LEADER, append 2, flush 2, campaign 2, lead, acknowledge 2, commit 2; FOLLOWER, vote 2 1, fetch 2, flush 2, acknowledge 2", "1: a majority has acknowledged it"),
    # A snapshot replaces the records of a former leader, and only those.
    ("LEADER, append 2, append 3, enter 2, load 2 2, fetch 3 2; FOLLOWER, campaign 2, lead, append 2, append 3; vote 2 2", "accepted"),
    ("LEADER, append 2; FOLLOWER, fetch 2, load 1 1, crash 2", "accepted"),
    ("LEADER; FOLLOWER, append 2", "2 cannot take this step: the node is not the leader of its epoch"),
    ("LEADER; FOLLOWER, commit 1", "2 cannot take this step: the node is not the leader of its epoch"),
    ("LEADER, append 1; FOLLOWER", "1 cannot take this step: the batch does not continue the log in its epoch"),
    ("LEADER, commit 2; FOLLOWER", "1 cannot take this step: no batch of the node's log ends at this offset"),
    ("campaign 1, lead, append 1 [1,2]; vote 1 1", "1 cannot take this step: the first batch of an epoch changes the voters"),
    ("LEADER, append 5; FOLLOWER, fetch 3", "2 cannot take this step: the leader of the node's epoch lacks this batch"),
    ("LEADER, append 5; FOLLOWER, fetch 5, fetch 1", "2 cannot take this step: the batch has another place in its leader's log"),
    ("LEADER, append 5; FOLLOWER, fetch 5 1 0", "2 cannot take this step: the batch has another place in its leader's log"),
    ("LEADER, append 2; FOLLOWER, fetch 2, learn 2", "2 cannot take this step: no leader has committed this batch"),
    ("LEADER [1,2]; vote 1 1, fetch 1, acknowledge 1", "2: it has flushed its log up to there"),
    ("LEADER [1,2]; vote 1 1, fetch 1 2", "2 cannot take this step: the leader's batch with this end is of another epoch"),
    ("enter 5, enter 1", "1 cannot take this step: the node is in a later epoch already"),
    ("LEADER, append 2, flush 2, acknowledge 2, commit 2, commit 1; FOLLOWER, fetch 2, flush 2, acknowledge 2, enter 2, learn 2", "accepted"),
    ("vote 1 2", "1 cannot take this step: the candidate has not campaigned"),
    ("", "cannot be followed: the files have no step"),
    (", ".join(f"enter {epoch}" for epoch in range(1, 256)), "accepted"),
    (", ".join(f"enter {epoch}" for epoch in range(1, 300)), "the run has more than 256 epochs, 64 disks or 64 sets of voters"),
    ("enter 1;" * 70, "the run has more than 256 epochs, 64 disks or 64 sets of voters"),
], ids=lambda text: text[:60])
def test_rules(file, nodes, expected):
    file.write_text(steps(nodes))
    assert outcome(file).endswith(expected)


def test_the_example_of_the_manual_in_any_order_and_in_any_files(file, tmp_path):
    file.write_text(EXAMPLE)
    report = replay(file)
    assert (report["verdict"], report["kinds"]["commit"], report["assumed"][-1]) == ("accepted", 1, "voter 3 has taken no step")
    own = lambda node: [line for line in EXAMPLE.splitlines() if f'"node":{node}' in line]
    file.write_text("\r\n".join(["", HEADER, *own(2), "", HEADER, *own(1)]).replace('"node"', '"note":{"a":-1},"node"'), encoding="utf-8-sig")
    assert replay(file) == report
    file.unlink()
    for name, lines in [("1a", own(1)[:2]), ("1b", own(1)[2:]), ("2", own(2))]:
        (tmp_path / f"{name}.jsonl").write_text("\n".join([HEADER, *lines]), encoding="utf-16")
    assert replay(tmp_path) == report


def test_the_first_step_that_cannot_be_taken_is_named(file):
    file.write_text(EXAMPLE.replace('{"node":2,"step":"flush","end":1}', ""))
    why = f'{file}:10: node 2 breaks the rule "it has flushed its log up to there" of the step "acknowledge"'
    assert {key: value for key, value in replay(file).items() if key in ("file", "line", "why")} == {"file": str(file), "line": 10, "why": why}


@pytest.mark.parametrize("text, error", [
    ('{"node":1,"step":"enter","epoch":1}', f":1: the first line must be a header, such as {HEADER}"),
    ("starting\n" + HEADER, ":1: a line must be one JSON object"),
    (HEADER.replace('"version":1', '"version":2'), ":1: `version` is 2, but this checker reads only 1"),
    (HEADER.replace("[1,2,3]", "[]"), ":1: `voters` is [], but must be a list of numbers from 0"),
    (HEADER + "\n" + HEADER.replace("[1,2,3]", "[1,2]"), ":2: an earlier header has other voters"),
    (HEADER + '\n{"node":1,"step":"ent', ":2: a line must be one JSON object"),
    (HEADER + '\n{"node":1,"step":"elect"}', ":2: unknown variant `elect`, expected one of `enter`"),
    (HEADER + '\n{"node":1,"step":"lead","bye":[1]}', ":2: unknown field `bye`, expected `by`"),
    (HEADER + '\n{"node":1,"step":"flush"}', ":2: missing field `end`"),
    (HEADER + '\n{"step":"flush","end":0}', ":2: missing field `node`"),
    (HEADER + '\n{"node":1,"step":"flush","end":-1}', ":2: `end` is -1, but must be a number from 0"),
    (HEADER + '\n{"node":"a","step":"flush","end":0}', ':2: `node` is "a", but must be a number from 0 to 2147483647'),
    (HEADER + '\n{"node":1,"step":"\\u001b[2J"}', ":2: unknown variant `[2J`"),
    (HEADER + '\n{"node":1,"step":"lead"' + " " * 65536 + "}", ":2: a line may have at most 65536 bytes"),
], ids=lambda text: text[-40:])
def test_invalid_lines(file, text, error):
    file.write_text(text)
    result = run(KRAFTIG_CHECK, "replay", file, ok=False)
    assert (result.returncode, result.stdout) == (2, "")
    has(result.stderr, f"{file}{error}")


def test_the_export_of_our_own_run_is_the_same_path(file):
    proof = json.loads(run(KRAFTIG_CHECK, "replay", TRACES, "--json", "--write-steps", file).stdout.splitlines()[-1])["models"]["proof"]
    exported = replay(file)
    assert (exported["verdict"], exported["kinds"]) == ("accepted", proof["kinds"])
    before = file.read_text()
    has(run(KRAFTIG_CHECK, "replay", file, "--write-steps", file, ok=False).stderr, "it exists")
    has(run(KRAFTIG_CHECK, "replay", file, "--html", file, ok=False).stderr, "would overwrite")
    has(run(KRAFTIG_CHECK, "replay", "/dev/stdin", stdin=before, ok=False).stderr, "must be a regular file")
    assert file.read_text() == before


@pytest.mark.parametrize("last, verdict, drawn", [("", "accepted", "1 truncates to 1"), (", commit 3", "refused", "2 commits up to 3")])
def test_the_page_draws_the_steps_in_the_order_of_their_epochs(file, tmp_path, last, verdict, drawn):
    file.write_text(steps(f"LEADER, append 2, enter 2, truncate 1; FOLLOWER, campaign 2, lead, append 3{last}; vote 2 2"))
    assert replay(file, "--html", tmp_path / "run.html")["verdict"] == verdict
    page = (tmp_path / "run.html").read_text()
    places = [page.index(text) for text in ("2 votes for 1", "1 becomes the leader", "3 votes for 2", "2 becomes the leader", drawn)]
    assert places == sorted(places)
    has(page, "1:0–1", "2:1–2", 'voted</th><td><span class="old"><del>1</del> → </span><ins>–</ins>', "assumed: the files have all steps of all nodes")


def toy_raft(file, *arguments):
    file.write_text(run(sys.executable, Path(__file__).with_name("toy_raft.py"), *arguments).stdout)
    return replay(file)


def test_a_toy_raft_is_accepted_and_with_the_bug_of_figure_8_refused(file):
    reports = [toy_raft(file, seed) for seed in (1, 2, 3)]
    assert {report["verdict"] for report in reports} == {"accepted"}
    assert min(sum(report["kinds"][kind] for report in reports) for kind in ("commit", "truncate", "crash")) > 0
    for report in (toy_raft(file, seed, "--figure-8") for seed in (1, 2, 3)):
        assert report["proof"] == {"step": "commit", "rule": "a majority has acknowledged it"}
        has(report["notes"][-1], "a commit ends with a record of an earlier epoch")
