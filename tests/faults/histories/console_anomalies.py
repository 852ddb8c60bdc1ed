"""Checks the history of the console producers and consumers, and plants anomalies into it.

    wrote    run, count, status, stderr: a producer has received the lines RUN.1 to RUN.COUNT
    printed  run, partition, offset, value
    read     run, member, status, stderr, uncommitted (partitions that it reported as such), lost_cluster (whether its last
             message is that it could not start or commit)
    poll     of the final reader, as in anomalies.py: the records of the topic
"""
from collections import Counter, defaultdict
from collections.abc import Callable

from tests.faults.histories.anomalies import BACK, GONE, INVENTED, LOST, ORDER, SKIPPED, TWICE, Found, polled

PRINTED_TWICE = "a group prints a record twice without a warning"
ENDED = "a tool ends without a reason"
# After --max-messages, SIGINT and SIGTERM.
STOPPED = (0, 130, 143)
# By SIGKILL, or by SIGTERM before the tool has a handler.
KILLED = (-9, -15)


def topic(by: dict) -> dict[tuple[int, int], str]:
    return {(op["partition"], offset): value for op, offset, value in polled(by)}


def written(by: dict) -> Found:
    """No line is written twice. After exit status 0, all lines are written, and in their order."""
    records, runs = topic(by), {op["run"]: op for op in by["wrote"]}
    counts, last = Counter(records.values()), {}
    for (p, offset), value in sorted(records.items()):
        run, _, number = value.rpartition(".")
        if run not in runs or int(number) > runs[run]["count"]:
            yield INVENTED, f"{value} at {(p, offset)}"
        elif counts[value] > 1:
            yield TWICE, f"{value} at {(p, offset)}, exit status {runs[run]['status']}"
        elif runs[run]["status"] == 0 and int(number) < last.get((run, p), 0):
            yield ORDER, f"{value} at {(p, offset)}"
        else:
            last[run, p] = int(number)
    for run, op in runs.items():
        if op["status"] not in (0, 1):
            yield ENDED, f"{run}: exit status {op['status']}: {op['stderr']}"
        if op["status"] == 0:
            yield from ((LOST, f"{run}.{i}") for i in range(1, op["count"] + 1) if f"{run}.{i}" not in counts)


def printed(by: dict) -> Found:
    """A consumer without a group prints each record once and in order, in its only run."""
    records, following = topic(by), defaultdict(int)
    alone = [op["run"] for op in by["read"] if not op["member"]]
    for op in by["printed"]:
        p, offset = op["partition"], op["offset"]
        if records.get((p, offset)) != op["value"]:
            yield GONE, f"{op['value']}, printed by {op['run']} at {(p, offset)}"
        if op["run"] == alone[0]:
            if offset != following[p]:
                yield (SKIPPED if offset > following[p] else BACK), f"{op['run']} prints offset {offset} of partition {p} instead of {following[p]}"
            following[p] = offset + 1
    yield from ((SKIPPED, f"{alone[0]} does not print {(p, offset)}") for p, offset in records if offset >= following[p])
    for op in by["read"]:
        has_reason = op["member"] and op["status"] == 1 and op["lost_cluster"]
        if op["status"] not in STOPPED + KILLED and not has_reason:
            yield ENDED, f"{op['run']}: exit status {op['status']}: {op['stderr']}"


def shared(by: dict) -> Found:
    """A group prints each record. It prints one again only after a member was killed, has failed,
    or has warned that it could not commit."""
    members, runs = {op["run"]: op for op in by["read"] if op["member"]}, defaultdict(list)
    for op in by["printed"]:
        if op["run"] in members:
            runs[op["partition"], op["offset"]].append(members[op["run"]])
    for place in topic(by):
        committing = [op["run"] for op in runs[place] if op["status"] in STOPPED and place[0] not in op["uncommitted"]]
        if not runs[place]:
            yield SKIPPED, f"no member prints {place}"
        elif len(committing) > 1:
            yield PRINTED_TWICE, f"{place}: {committing}"


RULES = (written, printed, shared)


def planted(ops: list[dict]) -> list[tuple[str, str, list[dict]]]:
    """Returns changed copies of a valid history: the change, the anomaly, and the operations."""
    def first(kind: str, is_wanted: Callable[[dict], object]) -> dict:
        return next(op for op in ops if op["op"] == kind and is_wanted(op))

    def in_topic(change: Callable[[str], str]) -> list[dict]:
        return [{**op, "records": [[at, change(value)] for at, value in op["records"]]} if op["op"] == "poll" else op for op in ops]

    wrote = first("wrote", lambda op: op["status"] == 0 and op["count"] > 10)
    one, other = [value for op in ops if op["op"] == "poll" and op["partition"] == first("poll", bool)["partition"]
                  for _, value in op["records"] if value.startswith(f"{wrote['run']}.")][:2]
    alone, member = (first("printed", lambda op: op["run"].startswith(name)) for name in ("reader", "member"))
    again = [{**member, "run": "again"}] * 2 + [{"op": "read", "run": "again", "member": True, "status": 130, "uncommitted": [], "stderr": ""}]
    return [
        ("a further line", LOST, [{**op, "count": op["count"] + 1} if op is wrote else op for op in ops]),
        ("a repeated line", TWICE, in_topic(lambda value: one if value == other else value)),
        ("swapped lines", ORDER, in_topic(lambda value: {one: other, other: one}.get(value, value))),
        ("the consumer omits a record", SKIPPED, [op for op in ops if op is not alone]),
        ("the consumer repeats a record", BACK, [*ops, alone]),
        ("the group omits a record", SKIPPED, [op for op in ops if op.get("value") != member["value"] or op["run"] == alone["run"]]),
        ("the group repeats a record", PRINTED_TWICE, ops + again),
        ("a member aborts", ENDED, [*ops, {**again[-1], "status": -6}]),
    ]
