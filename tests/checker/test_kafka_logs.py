"""`kraftig-check replay --kafka` with the recorded logs of a real run, as they are and with edits. No JVM runs here."""

import gzip
import re
import shutil
import sys
import tarfile

import pytest

from tests.checker.kafka_runs import PAGE, RECORDED
from tests.checker.verdicts import outcome, replay
from tests.harness.assertions import has
from tests.harness.programs import KRAFTIG_CHECK, run

NOT_FOLLOWED = "cannot be followed: "
START = r"^.*Starting SharedServer"
APPEND = r"^(.*) TRACE (\[RaftManager id=\d+\]) Leader appended .*\[offset=(\d+), epoch=EPOCH\](.*)\n"


@pytest.fixture
def logs(tmp_path):
    with tarfile.open(RECORDED) as archive:
        archive.extractall(tmp_path / "logs", filter="data")
    return tmp_path / "logs"


def rotated(logs, node):
    """Returns the files of a node, the oldest first."""
    return [*sorted((logs / str(node)).glob("server.log.*")), logs / str(node) / "server.log"]


def text_of(logs, node):
    return "".join(file.read_text() for file in rotated(logs, node))


def write(logs, node, text):
    shutil.rmtree(logs / str(node))
    (logs / str(node)).mkdir()
    (logs / str(node) / "server.log").write_text(text)


def edit(logs, node, pattern, replacement, count=1):
    text, found = re.subn(pattern, replacement, text_of(logs, node), count=count, flags=re.M)
    assert found, pattern
    write(logs, node, text)


def with_line(logs, pattern):
    """Returns the first node that has such a line, and the match."""
    return next((node, found) for node in (1, 2, 3, 4) if (found := re.search(pattern, text_of(logs, node), re.M)))


def elections(logs):
    """Returns the epoch, the leader, and one of its voters for each election."""
    lines = [line for node in (1, 2, 3, 4) for line in re.findall(r"id=(\d+)\] Completed transition to Leader\(.*?epoch=(\d+)(.*)", text_of(logs, node))]
    voters = lambda tally: map(int, re.findall(r"id=(\d+), directoryId=[^)]*\), state=GRANTED", tally))
    return sorted((int(epoch), int(leader), next(i for i in voters(tally) if i != int(leader))) for leader, epoch, tally in lines)


def vote_line(epoch):
    return rf"^.*Completed transition to \w+\(epoch={epoch}, leaderId=OptionalInt.empty, votedKey=Optional\[ReplicaKey\(id=\d+.*\n"


def forget_votes(logs, node, epoch):
    write(logs, node, re.sub(rf"(epoch={epoch}, (?:(?! from ).)*?votedKey=Optional)\[[^]]*\]", r"\1.empty", text_of(logs, node)))


# ---------- the run as it is
def test_the_run_is_a_path_with_every_kind_of_step(logs):
    report = replay("--kafka", logs)
    assert report["verdict"] == "accepted" and min(report["kinds"].values()) > 0, report
    assert report["kinds"]["become leader"] == len(elections(logs))
    assert "loaded snapshots: 0" not in report["notes"]


def test_the_manual_shows_its_report(logs):
    output = run(KRAFTIG_CHECK, "replay", "--kafka", logs).stdout
    [shown] = re.findall(r"```text\n(.*?)```", PAGE, re.S)
    has(output, *filter(None, re.split(r"\s*\.\.\.\s*", shown)))


def test_its_export_is_the_same_path(logs, tmp_path):
    report = replay("--kafka", logs, "--write-steps", tmp_path / "steps.jsonl")
    assert replay(tmp_path / "steps.jsonl") == report | {"assumed": ["the files have all steps of all nodes"]}


@pytest.mark.parametrize("save", [
    lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    lambda text: text.encode("utf-16"),
    lambda text: ("\ufeff" + text).encode("utf-16-be"),
    lambda text: re.sub(r"(?m)^(?=.)", "Jan 05 12:00:00 host kafka[77]: ", text).encode(),
    lambda text: (text + "x" * 100_000 + "\n" + text[-3000:].splitlines()[-1][:-30]).encode() + b"\xff\0",
], ids=["Windows", "UTF-16", "UTF-16BE", "journal", "long and torn lines"])
def test_logs_as_people_save_them(logs, save):
    expected = replay("--kafka", logs)
    for file in logs.glob("1/*"):
        file.write_bytes(save(file.read_text()))
    assert replay("--kafka", logs) == expected


def test_other_files_and_nodes_are_omitted(logs):
    shutil.copy(rotated(logs, 1)[0], logs / "1" / "kafkaServer.out")
    (logs / "1" / "controller.log").write_text("[2030-01-01 00:00:00,000] INFO [QuorumController id=1] Ready (org.apache.kafka.controller.QuorumController)\n")
    (logs / "1" / "controller.log.1.gz").write_bytes(gzip.compress(b"old"))
    (logs / "broker.log").write_text(re.sub(r"(?m)^.* TRACE .*\n", "", text_of(logs, 4).replace("[RaftManager id=4]", "[RaftManager id=9]")))
    report = replay("--kafka", logs)
    assert (report["verdict"], report["assumed"][-1]) == ("accepted", "node 9 is no voter, so its log is omitted")


# ---------- edits that break a rule
def test_a_second_vote(logs):
    epoch, leader, voter = elections(logs)[0]
    [rival] = {1, 2, 3} - {leader, voter}
    forget_votes(logs, rival, epoch)
    edit(logs, rival, rf"Completed transition to \w+\(((?:(?! from ).)*?epoch={epoch},)", r"Completed transition to CandidateState(\1")
    edit(logs, voter, vote_line(epoch), lambda found: found[0] + found[0].replace(f"ReplicaKey(id={leader},", f"ReplicaKey(id={rival},", 1))
    assert outcome("--kafka", logs) == f"{voter}: the voter has not voted for another candidate"


def test_a_leader_that_counts_no_majority(logs):
    _, leader, _ = elections(logs)[0]
    edit(logs, leader, rf"(Completed transition to Leader.*ReplicaKey\(id=(?!{leader},)\d+, directoryId=[^)]*\), state=)GRANTED", r"\1REJECTED")
    report = replay("--kafka", logs)
    assert (report["node"], report["proof"]) == (leader, {"step": "become leader", "rule": "a majority voted for it"})
    with open(report["file"], encoding="utf-8") as file:
        has(file.readlines()[report["line"] - 1], "Completed transition to Leader(")


def test_a_leader_that_counts_a_vote_that_was_not_given(logs):
    epoch, leader, voter = elections(logs)[0]
    forget_votes(logs, voter, epoch)
    assert outcome("--kafka", logs) == f"{leader}: a majority voted for it"


def test_an_early_commit(logs):
    """The followers do fetch this record, but only later."""
    epoch, leader, _ = elections(logs)[1]
    edit(logs, leader, APPEND.replace("EPOCH", str(epoch)), r"\g<0>\1 DEBUG \2 Leader high watermark updated to LogOffsetMetadata(offset=\3)\4\n")
    assert outcome("--kafka", logs) == f"{leader}: a majority has acknowledged it"


def test_a_truncated_commit(logs):
    node, _ = with_line(logs, "Truncated to offset")
    edit(logs, node, r"Truncated to offset \d+", "Truncated to offset 3")
    assert outcome("--kafka", logs) == f"{node}: it keeps what the leader has"


def test_a_vote_for_a_shorter_log(logs):
    """The voter gets the records that the first leader has only written to its own log."""
    (first, former, _), (_, _, voter) = elections(logs)[:2]
    end = re.findall(APPEND.replace("EPOCH", str(first)), text_of(logs, former), re.M)[-1][2]
    text = text_of(logs, voter)
    last = list(re.finditer(rf"Follower end offset updated to OffsetAndEpoch\[offset=(\d+), epoch={first}\]", text))[-1]
    write(logs, voter, text[:last.start(1)] + end + text[last.end(1):])
    assert outcome("--kafka", logs) == f"{voter}: the candidate's log is up to date"


# ---------- a kill between a write and its line
def killed(logs):
    """Returns the node that was killed as the leader, its lines until then, and the later ones."""
    node = next(i for i in (1, 2, 3) if len(re.findall(START, text_of(logs, i), re.M)) == 2)
    text = text_of(logs, node)
    at = list(re.finditer(START, text, re.M))[1].start()
    return node, text[:at], text[at:]


def kill_before(logs, node, pattern):
    """Ends the log of a node just before a line, and adds a start that finds the write of that line. Returns the end of the log."""
    text = text_of(logs, node)
    found = re.search(rf"^.*{pattern}.*\n", text, re.M)
    state = re.findall(r"^.*Completed transition to .*?epoch=\d+", text[:found.start()], re.M)[-1]
    start = text[:re.search(r"^.*Attempting durable", text, re.M).start()].replace("till offset 0", f"till offset {found[1]}")
    if "snapshot" in pattern:
        start = re.sub(r"with IDs \[.*\] from", f"with IDs [OffsetAndEpoch[offset={found[1]}, epoch={found[2]}]] from", start)
    start += re.findall(r"^.*Kafka version.*\n", text, re.M)[0]
    logger = found[0][found[0].rindex(" ("):]
    write(logs, node, text[:found.start()] + start + state + ") from null" + logger)
    return found[1]


def last_steps(logs, node, last):
    """Returns the steps of a node around its last crash that have this end."""
    replay("--kafka", logs, "--write-steps", logs / "steps.jsonl")
    steps = re.findall(rf'"node":{node},"step":"(\w+)"(?:,"end":(\d+))?', (logs / "steps.jsonl").read_text())
    crash = steps.index(("crash", last))
    return [name for name, end in steps[crash - 3:] if end == last and name not in ("flush", "acknowledge")]


@pytest.mark.parametrize("pattern, steps", [
    (r"Follower end offset updated to OffsetAndEpoch\[offset=(\d+), epoch=\d+", ["fetch", "crash"]),
    (r"Truncated to offset (\d+)", ["truncate", "crash"]),
    (r"after downloading snapshot OffsetAndEpoch\[offset=(\d+), epoch=(\d+)", ["load", "crash", "learn"]),
], ids=["fetch", "truncation", "snapshot"])
def test_the_start_of_a_follower_shows_its_last_write(logs, pattern, steps):
    node, _ = with_line(logs, pattern)
    assert last_steps(logs, node, kill_before(logs, node, pattern))[-len(steps):] == steps


def test_the_start_of_a_leader_shows_its_last_append(logs):
    node, before, after = killed(logs)
    last = list(re.finditer(APPEND.replace("EPOCH", r"\d+"), before, re.M))[-1]
    write(logs, node, before + after.replace(f"till offset {last[3]} ", f"till offset {int(last[3]) + 1} "))
    replay("--kafka", logs, "--write-steps", logs / "steps.jsonl")
    end = int(last[3]) + 1
    has((logs / "steps.jsonl").read_text(), f'{{"node":{node},"step":"append","end":{end},', f'{{"node":{node},"step":"crash","end":{end}}}')


# ---------- logs that cannot be followed
def test_each_missing_file(logs):
    for file in sorted(logs.glob("*/*")):
        hidden = file.rename(logs / "hidden")
        verdict = outcome("--kafka", logs)
        hidden.rename(file)
        # Without its last file, a node may look as if it had stopped a little earlier.
        assert verdict.startswith(NOT_FOLLOWED) or (file.name, verdict) == ("server.log", "accepted"), (file, verdict)
        if file == rotated(logs, file.parent.name)[0]:
            assert re.search("does not begin with its first start|log of voter . is missing", verdict), verdict


@pytest.mark.parametrize("node", [1, 2, 3])
def test_a_log_that_ends_early(logs, node):
    text = text_of(logs, node)
    for tenths in range(2, 9):
        write(logs, node, text[:len(text) * tenths // 10])
        has(outcome("--kafka", logs), NOT_FOLLOWED, "stop all nodes before you copy their logs")


@pytest.mark.parametrize("pattern, replacement, count, cause", [
    (r"^.* TRACE .*\n", "", 0, "lacks lines at TRACE"),
    (r"^.* (TRACE|DEBUG) .*\n", "", 0, "lacks lines at TRACE"),
    (r"^.* DEBUG .*\n", "", 0, "lacks lines at TRACE or DEBUG"),
    (r"(Leader high watermark updated to LogOffsetMetadata\(offset=)3,", r"\g<1>30,", 1, "it commits up to 30, and its log ended at"),
    (r"^.*UnifiedLog\)\n", "", 0, "does not say where its log ends"),
    (r"^.*AppInfoParser\)\n", "", 0, "does not name its release"),
    (r"Kafka version: 4.4.0", "Kafka version: 3.9.1", 1, "runs Kafka 3.9.1, and only the lines of 4.2 and 4.4 are known"),
    (r"^.*Sent outbound request: OutboundRequest\(correlationId=5,.*\n", "", 1, "its request 6 comes in place of 5"),
    (r"base offset 3,", "base offset 2,", 1, "lacks lines before this one, such as a rotated file: it appends at 2"),
    (r"^.*Completed transition to CandidateState.*\n", "", 1, "lines are missing, or the disk has lost data"),
    (r"till offset 0", "till offset 7", 0, "does not begin with its first start"),
    (r"updated to OffsetAndEpoch\[offset=", "updated to OffsetAndEpoch[end=", 1, "has a line of an unknown form"),
    (r"replicaDirectoryId=[\w-]{22}", "replicaDirectoryId=" + "B" * 22, 1, "has two directory ids"),
    (r"id=\d+(\] Truncated to|\] Leader appended)", r"id=9\1", 1, "shares its file with node 9"),
])
def test_a_cause_is_named(logs, pattern, replacement, count, cause):
    edit(logs, elections(logs)[0][1], pattern, replacement, count)
    has(outcome("--kafka", logs), NOT_FOLLOWED, cause)


def test_a_level_that_is_lowered_during_the_run(logs):
    epoch, leader, _ = elections(logs)[-1]
    before, line, after = re.split(rf"(Completed transition to Leader\(.*epoch={epoch},)", text_of(logs, leader), maxsplit=1)
    write(logs, leader, before + line + re.sub(r"(?m)^.* (TRACE|DEBUG) .*\n", "", after))
    has(outcome("--kafka", logs), NOT_FOLLOWED, "lacks lines at TRACE")


def test_a_disk_that_has_lost_records(logs):
    node, before, after = killed(logs)
    write(logs, node, before + re.sub(r"till offset \d+", "till offset 3", after))
    has(outcome("--kafka", logs), NOT_FOLLOWED, "starts with a log that ends at 3")


@pytest.mark.parametrize("pattern, more", [(r"Follower end offset updated to OffsetAndEpoch\[offset=(\d+), epoch=2", 99), (r"Truncated to offset (\d+)", 1)])
def test_a_start_explains_no_more_than_one_response(logs, pattern, more):
    node, found = with_line(logs, pattern)
    kill_before(logs, node, pattern)
    edit(logs, node, f"till offset {found[1]} ", f"till offset {int(found[1]) + more} ", 0)
    has(outcome("--kafka", logs), NOT_FOLLOWED, "starts with a log that ends at")


def test_other_static_voters_at_a_restart(logs):
    node, before, after = killed(logs)
    write(logs, node, before + re.sub(r"(Starting voters are ).*( \(org)", r"\1VoterSet(voters={1=ReplicaKey(id=1, directoryId=<undefined>)})\2", after))
    has(outcome("--kafka", logs), NOT_FOLLOWED, "starts with other static voters")


def test_a_node_that_waits_for_a_log_that_ends_early_does_not_blame_its_leader(logs):
    """The voter waits for the campaign of a node without a log."""
    epoch, leader, voter = elections(logs)[-1]
    edit(logs, voter, vote_line(epoch), lambda found: found[0].replace(f"ReplicaKey(id={leader},", "ReplicaKey(id=9,", 1))
    has(outcome("--kafka", logs), NOT_FOLLOWED, f"node {leader} depends on steps of node {voter}")


def test_the_flag_is_forgotten(logs):
    for path in (logs, rotated(logs, 1)[0]):
        result = run(KRAFTIG_CHECK, "replay", path, ok=False)
        assert result.returncode == 2 and "add --kafka" in result.stderr, result


def test_files_that_are_absent_doubled_or_packed(logs, tmp_path):
    (tmp_path / "empty").mkdir()
    has(outcome("--kafka", tmp_path / "empty"), NOT_FOLLOWED, "no file has the start of a voter")
    has(outcome("--kafka", logs / "1", logs / "2", logs / "4"), NOT_FOLLOWED, "the log of voter 3 is missing")
    has(outcome("--kafka", logs, logs / "1"), NOT_FOLLOWED, "give only one copy")
    file = rotated(logs, 1)[0]
    file.write_bytes(gzip.compress(file.read_bytes()))
    for path, cause in [(logs, "it is compressed"), (tmp_path / "absent", "No such file"), ("/dev/null", "must be a regular file")]:
        result = run(KRAFTIG_CHECK, "replay", "--kafka", path, ok=False)
        assert result.returncode == 2 and cause in result.stderr, result


# ---------- a long run
def prolong(logs, size):
    """Lets the last leader go on until the logs have this size. Each record has the lines of a real one."""
    epoch, leader, follower = elections(logs)[-1]
    texts = {node: text_of(logs, node) for node in (1, 2, 3, 4)}
    last = lambda node, pattern: re.findall(rf"^.*{pattern}.*\n", texts[node], re.M)[-1]
    line = lambda node, pattern: re.sub(r"(\[offset=|\(offset=|fetchOffset=|watermark updated to )\d+", r"\1{1}", last(node, pattern))
    append = re.sub(r"base offset \d+", "base offset {0}", line(leader, "Leader appended"))
    fetch = line(leader, rf"Received inbound message InboundRequest.*ReplicaState\(replicaId={follower},")
    response = last(leader, "Sent response.*FetchResponseData")
    cycles = {leader: append + fetch + response + line(leader, "Leader high watermark"), follower: line(follower, "Follower end offset") + line(follower, "Follower high")}
    end, records = int(re.search(r"\[offset=(\d+)", last(leader, "Leader appended"))[1]), size // sum(map(len, cycles.values()))
    assert f"epoch={epoch}]" in cycles[follower]
    for node, cycle in cycles.items():
        with open(logs / str(node) / "server.log", "a", encoding="utf-8") as file:
            file.writelines(cycle.format(offset, offset + 1) for offset in range(end, end + records))
    return records


@pytest.mark.slow
def test_a_gigabyte_needs_little_memory(logs):
    records = prolong(logs, 10**9)
    # A child inherits the peak of its parent, so that must be a small process.
    measure = "import resource, subprocess, sys; subprocess.run(sys.argv[1:], check=True); print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)"
    output = run(sys.executable, "-c", measure, KRAFTIG_CHECK, "replay", "--kafka", logs, "--html", logs / "run.html", limit=3600).stdout
    assert int(re.search(r"batches: (\d+)", output)[1]) > records, output
    assert int(output.split()[-1]) < 200 * 1024
