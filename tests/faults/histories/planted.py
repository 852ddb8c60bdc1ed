"""Plants anomalies into a valid history. Each function modifies the operations; the checker of histories must report the anomaly by name."""
from collections.abc import Callable

from tests.faults.histories import anomalies

Operations = list[dict]


def find(ops: Operations, op: str, **wanted: object) -> int:
    """Returns the index of an operation in the middle of all operations of its kind."""
    found = [i for i, one in enumerate(ops) if one["op"] == op and all(one.get(key) == value for key, value in wanted.items())]
    return found[len(found) // 2]


def change(ops: Operations, i: int, **changes: object) -> None:
    ops[i] = {**ops[i], **changes}


def of_final(ops: Operations, least: int = 3) -> int:
    """Selects a poll of the final reader with several records."""
    return next(i for i, one in enumerate(ops) if one["op"] == "poll" and one["client"] == anomalies.FINAL and len(one["records"]) >= least)


def other_value(ops: Operations) -> None:
    """A reader gets a value at an offset where other readers get another value."""
    i = of_final(ops)
    (at, _), (_, value), *rest = ops[i]["records"]
    change(ops, i, records=[[at, value], [at + 1, value], *rest])


def second_copy(ops: Operations) -> None:
    """The last record is duplicated."""
    i = max(i for i, one in enumerate(ops) if one["op"] == "poll" and one["client"] == anomalies.FINAL)
    at = ops[i]["records"][-1][0]
    change(ops, i, records=[*ops[i]["records"], [at + 1, ops[i]["records"][0][1]]])


def sequence(ops: Operations) -> None:
    """A batch is in the log twice."""
    i = find(ops, "batch")
    ops.insert(i, ops[i])


def lost(ops: Operations) -> None:
    """No reader gets an acknowledged record."""
    value = ops[find(ops, "sent", outcome="acknowledged")]["value"]
    for i, op in enumerate(ops):
        if op["op"] == "poll" and any(one == value for _, one in op["records"]):
            change(ops, i, records=[[at, one] for at, one in op["records"] if one != value])


def gone(ops: Operations) -> None:
    """The final reader does not get a record that others got."""
    i = of_final(ops)
    change(ops, i, records=ops[i]["records"][:1] + ops[i]["records"][2:])


def failed(ops: Operations) -> None:
    """A record that was read is reported as failed."""
    change(ops, find(ops, "sent", outcome="acknowledged"), outcome="failed")


def invented(ops: Operations) -> None:
    """A record was read that no producer sent."""
    value = ops[find(ops, "sent", outcome="acknowledged")]["value"]
    ops[:] = [op for op in ops if op["op"] != "send" or op["value"] != value]


def order(ops: Operations) -> None:
    """The final reader gets two records of one producer in the wrong order."""
    i = of_final(ops, 30)
    records = [*ops[i]["records"]]
    one = records[0][1].rpartition(".")[0]
    j = next(j for j, (_, value) in enumerate(records) if j and value.rpartition(".")[0] == one)
    records[0], records[j] = [records[0][0], records[j][1]], [records[j][0], records[0][1]]
    change(ops, i, records=records)


def skip(ops: Operations) -> None:
    """A reader misses the end of a poll."""
    i = next(i for i, one in enumerate(ops) if one["op"] == "poll" and one["client"].startswith("reader") and len(one["records"]) > 1)
    change(ops, i, records=ops[i]["records"][:-1])


def back(ops: Operations) -> None:
    """A reader gets the same records twice."""
    i = find(ops, "poll")
    ops.insert(i, ops[i])


def position_zero(ops: Operations) -> None:
    """A reader in the middle of a partition gets its first record."""
    first = next(op["records"][0] for op in ops if op["op"] == "poll" and op["partition"] == 0 and op["records"][0][0] == 0)
    # The group determines where a member starts, so this must not be its first poll.
    begun, last = set(), 0
    for i, one in enumerate(ops):
        if one["op"] == "poll" and one["partition"] == 0:
            last = i if one["assignment"] in begun else last
            begun.add(one["assignment"])
    change(ops, last, records=[first])


def acknowledged_zero(ops: Operations) -> None:
    """An acknowledgement contains offset 0."""
    change(ops, find(ops, "sent", outcome="acknowledged"), offset=0)


def commit(ops: Operations) -> None:
    """The group gets a lower offset than the committed one."""
    i = max(i for i, one in enumerate(ops) if one["op"] == "committed")
    ops.insert(i, {**ops[i], "offset": ops[i]["offset"] // 2})


def start(ops: Operations) -> None:
    """A member that takes over a partition starts at its beginning."""
    begun = {op["assignment"] for op in ops if op["op"] == "commit" and op["outcome"] == "acknowledged"}
    i = max(i for i, one in enumerate(ops) if one["op"] == "poll" and one["client"].startswith("member") and one["assignment"] in begun)
    first = next(j for j, one in enumerate(ops) if one["op"] == "poll" and one["assignment"] == ops[i]["assignment"])
    change(ops, first, records=[[0, "again"]])


def reset(ops: Operations) -> None:
    ops.append({"op": "reset", "at": 0, "client": "reader-1", "why": "out of range"})


def stuck_reader(ops: Operations) -> None:
    """The partition ends one record after the last one that any reader got."""
    i = find(ops, "end")
    change(ops, i, offset=ops[i]["offset"] + 1)


def stuck_producer(ops: Operations) -> None:
    """A producer gets no acknowledgement after the last fault."""
    since = max(op["at"] for op in ops if op["op"] == "repaired")
    ops[:] = [op for op in ops if op["op"] != "sent" or op["client"] != "writer-1" or op["at"] < since]


def settings(ops: Operations) -> None:
    change(ops, find(ops, "settings"), **{"min.insync.replicas": "1"})


PLANTED: dict[Callable[[Operations], None], str] = {
    other_value: anomalies.TWO_AT_ONE, second_copy: anomalies.TWICE, sequence: anomalies.SEQUENCE,
    lost: anomalies.LOST, gone: anomalies.GONE, failed: anomalies.FAILED, invented: anomalies.INVENTED,
    order: anomalies.ORDER, skip: anomalies.SKIPPED, back: anomalies.BACK, position_zero: anomalies.ZERO, acknowledged_zero: anomalies.ZERO,
    commit: anomalies.COMMIT, start: anomalies.COMMIT,
    reset: anomalies.RESET, stuck_reader: anomalies.READER, stuck_producer: anomalies.PRODUCER, settings: anomalies.SETTINGS,
}  # fmt: skip
