"""Checks a history of a group that copies one topic to another in transactions, exactly once.

It has the operations of anomalies.py for the written topic, and these:

    send       client, partition, value, source ([partition, offset, value] of the record that was read; none for a record that only marks the transaction)
    offsets    client, transaction, offsets ([partition, offset], ...): the offsets that it commits for the group
    read       client, transaction, values: records of the copy that it read before its end (only some clients do)
    ended      client, transaction, outcome (committed, aborted by the client, or refused: the client was notified that it cannot be committed)
    marker     partition, offset, producer, commit (true or false), as in the final log
    input      partition, offset, value: an input record

A value is the transaction's name, a dot and a number. All clients read only committed records, except for the client `RAW`, which reads all.

Concurrent transactions may write to the same partition, and to two partitions in different orders. Kafka allows that: `interleaved` counts it, and it is
not an anomaly.
"""
import bisect
import graphlib
import itertools
from collections import defaultdict

from tests.faults.histories.anomalies import BACK, FINAL, GONE, INVENTED, LOST, SKIPPED, Found, places, polled, sequences

ABORTED = "a record of an aborted transaction was read"
REFUSED = "a refused transaction took effect"
EARLY = "a transaction ended before its client ended it"
OTHER_OUTCOME = "a transaction has another outcome than its client received"
OPEN = "a transaction never ended"
TORN = "a part of a transaction"
OFFSETS = "offsets were committed without their records"
RECORDS = "records were committed without their offsets"
SOURCE = "a copy is not what was read"
MIXED = "copies out of order"
MISSING = "an input was never copied"
CIRCULAR = "transactions read from each other"

RAW = "raw"


def transaction(value: str) -> str:
    return value.rpartition(".")[0]


def outcomes(by: dict) -> dict[str, str]:
    return {op["transaction"]: op["outcome"] for op in by["ended"]}


def atomicity(by: dict) -> Found:
    """In the end, either all records of a transaction are read or none, according to the outcome reported to its client; other records are never
    read."""
    sent = defaultdict(list)
    for op in by["send"]:
        sent[transaction(op["value"])].append(op["value"])
    outcome = outcomes(by)
    read = {value: f"{value}, read by {op['client']} at {(op['partition'], offset)}" for op, offset, value in polled(by) if op["client"] != RAW}
    final = {value for op, _, value in polled(by) if op["client"] == FINAL}
    for name, values in sent.items():
        there = [value for value in values if value in final]
        if there and len(there) < len(values):
            yield TORN, f"{name}: {len(there)} of {len(values)} records, as {there[0]}"
        if not there and outcome.get(name) == "committed":
            yield LOST, f"all of {name}"
    known = {value for values in sent.values() for value in values}
    for value, where in read.items():
        if value not in known:
            yield INVENTED, where
        if value not in final:
            yield GONE, where
        if (reported := outcome.get(transaction(value))) in ("aborted", "refused"):
            yield (ABORTED if reported == "aborted" else REFUSED), where


def positions(by: dict) -> Found:
    """Within an assignment, a reader gets every committed record in order. The offsets between them belong to aborted records and markers."""
    offsets = defaultdict(list)
    for op, offset, _ in polled(by):
        if op["client"] == FINAL:
            offsets[op["partition"]].append(offset)
    following = {op["assignment"]: op["offset"] for op in by["assign"]}
    for op, offset, value in polled(by):
        if op["client"] not in (FINAL, RAW):
            all_, start = offsets[op["partition"]], following[op["assignment"]]
            at = bisect.bisect_left(all_, start)
            if offset < start or (at < len(all_) and offset != all_[at]):
                yield (BACK if offset < start else SKIPPED), f"{op['client']} gets {value} at {(op['partition'], offset)}, from {start} on"
        following[op["assignment"]] = offset + 1


def endings(by: dict) -> Found:
    """In each partition, one marker ends one transaction, after all its records, and with the outcome that was reported to the client."""
    values = {(op["partition"], offset): value for op, offset, value in polled(by) if op["client"] == RAW}
    log = [(op["partition"], op["offset"] + i, op["producer"], None) for op in by["batch"] for i in range(op["count"])]
    log += [(op["partition"], op["offset"], op["producer"], op["commit"]) for op in by["marker"]]
    ended: dict[tuple[int, str], bool] = {}
    open_ = defaultdict(dict)  # by partition and producer: transactions without a marker, in order
    for partition, offset, producer, commit in sorted(log, key=lambda entry: entry[:2]):
        running = open_[partition, producer]
        if commit is None:
            if name := transaction(values.get((partition, offset), "")):
                running[name] = offset
                if (partition, name) in ended:
                    yield EARLY, f"{name}: goes on at {(partition, offset)}"
            continue
        if len(running) > 1:
            yield EARLY, f"one marker at {(partition, offset)} ends {list(running)}"
        ended |= {(partition, name): commit for name in running}
        running.clear()
    for (partition, _), running in open_.items():
        for name, offset in running.items():
            yield OPEN, f"{name}, at {(partition, offset)}"
    reported, committed = outcomes(by), {}
    for (partition, name), commit in ended.items():
        if committed.setdefault(name, commit) != commit:
            yield TORN, f"{name} is committed in one partition and aborted in another one ({partition})"
        if name in reported and (reported[name] == "committed") != commit:
            yield OTHER_OUTCOME, f"{name}: {reported[name]}, and {'committed' if commit else 'aborted'} in partition {partition}"


def once(by: dict) -> Found:
    """Each input record is copied exactly once, in order, and the group's offsets match."""
    inputs = {(op["partition"], op["offset"]): op["value"] for op in by["input"]}
    source = {op["value"]: op["source"] for op in by["send"]}
    committed = {op["partition"]: op["offset"] for op in by["committed"]}
    copied, last = {}, defaultdict(lambda: -1)
    for op, offset, value in polled(by):
        if op["client"] != FINAL or not source.get(value):
            continue
        partition, at, read = source[value]
        where = f"{value} at {(op['partition'], offset)}, of {(partition, at)}"
        if partition != op["partition"] or inputs.get((partition, at)) != read:
            yield SOURCE, f"{where}: {read}, and not {inputs.get((partition, at))}"
        if (partition, at) in copied:
            yield RECORDS, f"{where}, after {copied[partition, at]}"
        elif at < last[partition]:
            yield MIXED, f"{where}, after {last[partition]}"
        if at >= committed.get(partition, 0):
            yield RECORDS, f"{where}, and the group is at {committed.get(partition)}"
        copied[partition, at] = value
        last[partition] = max(last[partition], at)
    for partition, at in sorted(inputs.keys() - copied.keys()):
        passed = at < committed.get(partition, 0)
        yield (OFFSETS if passed else MISSING), f"{(partition, at)}, and the group is at {committed.get(partition)}"


def offsets(by: dict) -> Found:
    """The offset that a transaction commits for the group follows the last record that it copied."""
    following = defaultdict(dict)
    for op in by["send"]:
        if op["source"]:
            partition, at, _ = op["source"]
            following[transaction(op["value"])][partition] = at + 1
    for op in by["offsets"]:
        if dict(op["offsets"]) != following[op["transaction"]]:
            yield OFFSETS, f"{op['transaction']}: {op['offsets']}, and it copied up to {following[op['transaction']]}"


def cycles(by: dict) -> Found:
    """Only committed records are read, so no transaction reads records that depend on its own. Concurrent writes are allowed."""
    read = defaultdict(set)
    for op in by["read"]:
        read[op["transaction"]] |= {transaction(value) for value in op["values"]}
    try:
        graphlib.TopologicalSorter(read).prepare()
    except graphlib.CycleError as error:
        yield CIRCULAR, ", which was read by ".join(error.args[1])


def interleaved(by: dict) -> int:
    """Returns how often two transactions wrote to two partitions in different orders."""
    first = defaultdict(dict)  # by partition: the first offset of each transaction
    for op, offset, value in polled(by):
        if op["client"] == FINAL:
            first[op["partition"]].setdefault(transaction(value), offset)
    count = 0
    for one, other in itertools.combinations(first.values(), 2):
        both = [other[name] for name in one if name in other]
        count += sum(a > b for a, b in itertools.pairwise(both))
    return count


RULES = (places, sequences, atomicity, positions, endings, once, offsets, cycles)
