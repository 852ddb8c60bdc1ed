"""Checks a history of client operations, the logs of the replicas, and the nodes' log messages. This module accesses no clock, file or node.

A history is a list of operations, as clients.py records them; `at` is the time when an operation ended, `begun` when it started. Partitions
contain only the records of the producers, each value once, so their offsets have no gaps.

    send       client, partition, value
    sent       the same, outcome (acknowledged, failed or unknown), offset (none where only a repetition was acknowledged)
    assign     assignment (a number), client, partition, offset (none if the group determines it)
    poll       assignment, client, partition, records ([offset, value], ...)
    commit     assignment, client, partition, offset, begun, outcome
    committed  partition, offset, begun: the group's committed offset after a fault is over
    reset      client, why: a consumer lost its position, or a producer cannot continue
    repaired   all current faults are over
    end        partition, offset: of the last record
    batch      partition, offset, count, producer, epoch, sequence: of the first record, as the log has it in the end
    settings   configuration that the guarantee requires
"""
import bisect
import itertools
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator

from tests.harness.assertions import one_line

TWO_AT_ONE = "two records at one offset"
TWICE = "a record twice"
LOST = "an acknowledged record is lost"
GONE = "a record that was read is lost"
FAILED = "a record that failed was read"
INVENTED = "a record that was never sent"
SEQUENCE = "a sequence number twice or left out"
ORDER = "a producer's records out of order"
SKIPPED = "a consumer skips records"
BACK = "a consumer position decreases"
ZERO = "an unexpected offset 0"
COMMIT = "a committed offset decreases"
RESET = "a client lost its position"
READER = "a reader is stuck"
PRODUCER = "a producer is stuck"
SETTINGS = "settings that allow a loss"
REPLICAS = "replicas differ"
ERROR = "a panic or an error in a node's log"

SAFE = {"min.insync.replicas": "2", "unclean.leader.election.enable": "false", "eligible.leader.replicas.version": "1"}
FINAL = "final"  # the client that reads all records from the beginning after the last fault
Found = Iterator[tuple[str, str]]  # anomaly and location


def by_kind(history: list[dict]) -> dict[str, list[dict]]:
    by = defaultdict(list)
    for op in history:
        by[op["op"]].append(op)
    return by


def find_anomalies(history: list[dict], rules: Iterable[Callable[[dict], Found]] = ()) -> dict[str, list[str]]:
    """Returns the anomalies according to all rules of this module, or to other rules, with all examples."""
    by, found = by_kind(history), defaultdict(list)
    for rule in rules or RULES:
        for name, where in rule(by):
            found[name].append(where)
    return dict(found)


def polled(by: dict) -> Iterator[tuple[dict, int, str]]:
    return ((op, offset, value) for op in by["poll"] for offset, value in op["records"])


def writers(by: dict) -> dict[tuple[int, int], tuple[int, int]]:
    """Returns the producer id and epoch of the record at each partition and offset."""
    return {(op["partition"], op["offset"] + i): (op["producer"], op["epoch"]) for op in by["batch"] for i in range(op["count"])}


def sent_again(by: dict) -> set[str]:
    """Returns records that their producer repeated in a new epoch. librdkafka does this if one partition had a gap in its sequence numbers while the
    result of records of another partition was unknown (its issue 4953): for brokers these are new records."""
    writer, first, again = writers(by), {}, set()
    for op, offset, value in polled(by):
        if (now := writer.get((op["partition"], offset))) and first.setdefault(value, now) != now and first[value][0] == now[0]:
            again.add(value)
    return again


def sequences(by: dict) -> Found:
    """Brokers append each sequence number of a producer epoch once, and in order."""
    following = {}
    for op in sorted(by["batch"], key=lambda op: (op["partition"], op["offset"])):
        key = (op["partition"], op["producer"], op["epoch"])
        if op["sequence"] != (expected := following.get(key, 0)):
            yield SEQUENCE, f"producer {op['producer']}, epoch {op['epoch']}: {op['sequence']} and not {expected} at {(op['partition'], op['offset'])}"
        following[key] = op["sequence"] + op["count"]


def places(by: dict) -> Found:
    """Each offset has one record for all producers and consumers, and each record has one offset."""
    again = sent_again(by)
    seen = [((op["partition"], offset), value, op["client"]) for op, offset, value in polled(by)]
    acknowledged = [((op["partition"], op["offset"]), op["value"], op["client"]) for op in by["sent"] if op["outcome"] == "acknowledged" and op["offset"] is not None]
    at, of = {}, {}
    for place, value, client in seen + acknowledged:
        first = at.setdefault(place, (value, client))
        if first[0] != value:
            yield TWO_AT_ONE, f"{place}: {first[0]} for {first[1]}, {value} for {client}"
        where = of.setdefault(value, (place, client))
        if where[0] != place and value not in again:
            yield TWICE, f"{value}: at {where[0]} for {where[1]}, at {place} for {client}"
    for place, value, client in acknowledged:
        if place[1] == 0 and of[value][0] != place:
            yield ZERO, f"{value} was acknowledged to {client} at {place}, but it is at {of[value][0]}"


def durability(by: dict) -> Found:
    """Records that were acknowledged, or read by any consumer, exist in the end; failed records never did."""
    sent = {op["value"] for op in by["send"]}
    outcomes = {op["value"]: op for op in by["sent"]}
    final = {value for op, _, value in polled(by) if op["client"] == FINAL}
    for value, op in outcomes.items():
        if op["outcome"] == "acknowledged" and value not in final:
            yield LOST, f"{value}, acknowledged at {(op['partition'], op['offset'])}"
    for value, (op, offset) in {value: (op, offset) for op, offset, value in polled(by)}.items():
        where = f"{value}, read by {op['client']} at {(op['partition'], offset)}"
        if value not in final:
            yield GONE, where
        if value not in sent:
            yield INVENTED, where
        elif value in outcomes and outcomes[value]["outcome"] == "failed":
            yield FAILED, where


def order(by: dict) -> Found:
    """The records of a producer are in each partition in the order in which they were sent, as long as its epoch does not change."""
    writer = writers(by)
    sent = {op["value"]: i for i, op in enumerate(by["send"])}
    last = {}
    for op, offset, value in polled(by):
        if op["client"] == FINAL:
            key = (op["partition"], value.rpartition(".")[0], writer.get((op["partition"], offset)))
            before = last.get(key)
            if before and sent.get(value, 0) < sent.get(before, 0):
                yield ORDER, f"{value} after {before} at {(op['partition'], offset)}"
            last[key] = value


def positions(by: dict) -> Found:
    """Within an assignment, a consumer gets every record in order."""
    following = {op["assignment"]: op["offset"] for op in by["assign"]}
    for op, offset, value in polled(by):
        expected = following.get(op["assignment"])
        if expected is not None and offset != expected:
            where = f"{op['client']} gets offset {offset} of partition {op['partition']} ({value}) instead of {expected}"
            yield (SKIPPED if offset > expected else BACK), where
            if offset == 0:
                yield ZERO, where
        following[op["assignment"]] = offset + 1
    for op in by["reset"]:
        yield RESET, f"{op['client']}: {op['why']}"


class Highest:
    """Computes the highest offset at a given time."""

    def __init__(self, known: list[tuple[float, int]]):
        known.sort()
        self.times = [at for at, _ in known]
        self.offsets = [0, *itertools.accumulate((offset for _, offset in known), max)]

    def before(self, at: float) -> int:
        return self.offsets[bisect.bisect_left(self.times, at)]


def commits(by: dict) -> Found:
    """An acknowledged offset is never followed by a lower one, and a member starts between the last acknowledged offset and the highest attempted commit.

    A coordinator that has been replaced, but not notified yet, may return an old offset. The member that gets it cannot commit, so its reads are ignored."""
    acknowledged, tried = defaultdict(list), defaultdict(list)
    for op in by["commit"]:
        tried[op["partition"]].append((op["begun"], op["offset"]))
        if op["outcome"] == "acknowledged":
            acknowledged[op["partition"]].append((op["at"], op["offset"]))
    highest = {p: Highest(known) for p, known in acknowledged.items()}
    highest_tried = {p: Highest(known) for p, known in tried.items()}
    committing = {op["assignment"] for op in by["commit"] if op["outcome"] == "acknowledged"}
    for op in by["commit"] + by["committed"]:
        before = highest[op["partition"]].before(op["begun"]) if op["partition"] in highest else 0
        if op.get("outcome", "acknowledged") == "acknowledged" and op["offset"] < before:
            yield COMMIT, f"partition {op['partition']}: {op['offset']} after {before} ({op['op']} at {op['at']})"
    begun = {op["assignment"]: op for op in by["assign"] if op["offset"] is None}
    for op in by["poll"]:
        start = begun.pop(op["assignment"], None)
        if start and op["assignment"] in committing:
            p, first = op["partition"], op["records"][0][0]
            least = highest[p].before(start["at"])
            where = f"{op['client']} begins at offset {first} of partition {p}"
            if first < least:
                yield COMMIT, f"{where}, after {least} was committed"
            if first > (limit := highest_tried[p].before(op["at"])):
                yield SKIPPED, f"{where}, and at highest_tried {limit} was committed"


def liveness(by: dict) -> Found:
    """After the last fault all clients continue, both existing and new ones."""
    since = max((op["at"] for op in by["repaired"]), default=0)
    begun = {op["value"]: op["at"] for op in by["send"]}
    continuing = {op["client"] for op in by["sent"] if op["outcome"] == "acknowledged" and begun.get(op["value"], 0) > since}
    for client in sorted({op["client"] for op in by["send"]} - continuing):
        yield PRODUCER, f"no record that {client} sent after the last fault was acknowledged"
    reached = defaultdict(int)
    for op, offset, _ in polled(by):
        key = (op["client"], op["partition"])
        reached[key] = max(reached[key], offset + 1)
    for op in by["committed"]:
        reached["the group", op["partition"]] = op["offset"]
    readers = {op["client"] for op in by["assign"] if op["offset"] is not None} | {"the group", FINAL}
    for end in by["end"]:
        for client in sorted(readers):
            if (got := reached[client, end["partition"]]) < end["offset"]:
                yield READER, f"{client} got to {got} of {end['offset']} in partition {end['partition']}"


def settings(by: dict) -> Found:
    for key, wanted in SAFE.items():
        for found in by["settings"] or [{}]:
            if found.get(key) != wanted:
                yield SETTINGS, f"{key} is {found.get(key)}, not {wanted}"


RULES = (places, sequences, durability, order, positions, commits, liveness, settings)


def compare_replicas(replicas: dict[int, dict[int, bytes]]) -> dict[str, list[str]]:
    """Compares the batches of a partition below the high watermark on all nodes, by offset: they must be identical."""
    (one, first), *others = replicas.items()
    differ = [f"nodes {one} and {other} at offset {at}" for other, log in others for at in sorted(first.keys() | log.keys()) if first.get(at) != log.get(at)]
    return {REPLICAS: differ} if differ else {}


def logged_errors(node: int, text: str, harmless: str) -> dict[str, list[str]]:
    lines = [line for line in re.findall(r"^.*(?: ERROR |panicked).*$", text, re.M) if not re.search(harmless, line)]
    return {ERROR: [f"node {node}: {line}" for line in lines]} if lines else {}


def assert_none(found: dict[str, list[str]]) -> None:
    assert not found, "; ".join(f"{name}: {len(examples)} times, as {one_line(examples[0], 600)}" for name, examples in found.items())


def assert_found(name: str, found: dict[str, list[str]], planted: str) -> None:
    assert name in found, f"{planted}: expected {name!r}, found {[*found]}"


def assert_plants_are_found(history: list[dict], plants: dict[Callable[[list[dict]], None], str], rules: Iterable[Callable[[dict], Found]] = ()) -> None:
    """Each plant changes a copy of a valid history, in which the rules must then find its anomaly."""
    for plant, name in plants.items():
        changed = [*history]
        plant(changed)
        assert_found(name, find_anomalies(changed, rules), plant.__name__)
