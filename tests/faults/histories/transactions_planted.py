"""Plants anomalies into a valid history of transactions; the checker of histories must report them by name."""
from collections import Counter
from collections.abc import Callable

from tests.faults.histories import transaction_anomalies as transactions
from tests.faults.histories.anomalies import FINAL, LOST, SKIPPED
from tests.faults.histories.planted import Operations, change, find
from tests.faults.histories.transaction_anomalies import transaction


def committed(ops: Operations) -> str:
    """Returns the largest committed transaction."""
    sizes = Counter(transaction(op["value"]) for op in ops if op["op"] == "send")
    return max((op["transaction"] for op in ops if op["op"] == "ended" and op["outcome"] == "committed"), key=lambda name: sizes[name])


def places(ops: Operations, name: str, client: str = FINAL) -> list[tuple[int, int, str]]:
    """Returns partition, offset and value of the transaction's records."""
    return [(op["partition"], offset, value) for op in ops if op["op"] == "poll" and op["client"] == client
            for offset, value in op["records"] if transaction(value) == name]


def forget(ops: Operations, gone: set[str]) -> None:
    """Removes these values from all reads."""
    for i, op in enumerate(ops):
        if op["op"] == "poll" and any(value in gone for _, value in op["records"]):
            change(ops, i, records=[[at, value] for at, value in op["records"] if value not in gone])


def marker(ops: Operations, partition: int, offset: int) -> int:
    """Returns the index of the marker that ends the transaction of a record."""
    producer = next(op["producer"] for op in ops
                    if op["op"] == "batch" and op["partition"] == partition and op["offset"] <= offset < op["offset"] + op["count"])
    found = [i for i, op in enumerate(ops) if op["op"] == "marker" and (op["partition"], op["producer"]) == (partition, producer) and op["offset"] > offset]
    return min(found, key=lambda i: ops[i]["offset"])


def late_end(ops: Operations) -> None:
    """A marker is between the records of a transaction, as if a late EndTxn of the previous one had written it."""
    found = places(ops, committed(ops))
    partition = Counter(partition for partition, *_ in found).most_common(1)[0][0]
    first = min(offset for one, offset, _ in found if one == partition)
    ops.append({**ops[marker(ops, partition, first)], "offset": first + 0.5})


def no_end(ops: Operations) -> None:
    """One marker ends two transactions."""
    partition = ops[find(ops, "marker")]["partition"]
    markers = Counter(op["producer"] for op in ops if op["op"] == "marker" and op["partition"] == partition)
    producer = max(markers, key=lambda producer: markers[producer])
    del ops[find(ops, "marker", partition=partition, producer=producer)]


def never_ended(ops: Operations) -> None:
    """The last marker of a producer is missing."""
    producer = ops[find(ops, "marker")]["producer"]
    del ops[max(i for i, op in enumerate(ops) if op["op"] == "marker" and op["producer"] == producer)]


def next_is_aborted(ops: Operations) -> None:
    """A late EndTxn of the previous transaction aborts this one, although the client commits it."""
    for partition, offset, _ in places(ops, committed(ops)):
        change(ops, marker(ops, partition, offset), commit=False)


def torn(ops: Operations) -> None:
    """The records of a transaction are missing in one partition."""
    found = places(ops, committed(ops))
    forget(ops, {value for partition, _, value in found if partition == found[0][0]})


def torn_end(ops: Operations) -> None:
    """A transaction is committed in one partition and aborted in another one."""
    partition, offset, _ = places(ops, committed(ops))[0]
    change(ops, marker(ops, partition, offset), commit=False)


def lost(ops: Operations) -> None:
    forget(ops, {value for *_, value in places(ops, committed(ops))})


def offsets_alone(ops: Operations) -> None:
    """The group's offsets are committed, but the records are not."""
    name = committed(ops)
    forget(ops, {value for *_, value in places(ops, name)})
    change(ops, find(ops, "ended", transaction=name), outcome="unknown")


def records_alone(ops: Operations) -> None:
    """The offsets of a transaction are not committed, so the next one copies the same records again."""
    one, other, *_ = (value for op in ops if op["op"] == "poll" and op["client"] == FINAL and op["partition"] == 0 for _, value in op["records"])
    change(ops, find(ops, "send", value=other), source=ops[find(ops, "send", value=one)]["source"])


def behind(ops: Operations) -> None:
    """The committed offsets are lower than the copied records, so the group would read them again."""
    i = find(ops, "committed")
    change(ops, i, offset=ops[i]["offset"] - 1)


def other_offsets(ops: Operations) -> None:
    """A transaction commits an offset after the last record that it copied."""
    i = find(ops, "offsets")
    (partition, offset), *rest = ops[i]["offsets"]
    change(ops, i, offsets=[[partition, offset + 1], *rest])


def circular(ops: Operations) -> None:
    """Two transactions read each other's records, one of them before they were committed."""
    one, other, *_ = {transaction(op["value"]): op["value"] for op in ops if op["op"] == "send"}.values()
    for reader, value in ((one, other), (other, one)):
        ops.append({"op": "read", "at": 0, "client": "planted", "transaction": transaction(reader), "values": [value]})


def itself(ops: Operations) -> None:
    """A transaction reads its own record before its end."""
    value = ops[find(ops, "send")]["value"]
    ops.append({"op": "read", "at": 0, "client": "planted", "transaction": transaction(value), "values": [value]})


def refused(ops: Operations) -> None:
    """A transaction is committed although the client was notified that it cannot be."""
    change(ops, find(ops, "ended", transaction=committed(ops)), outcome="refused")


def aborted(ops: Operations) -> None:
    change(ops, find(ops, "ended", transaction=committed(ops)), outcome="aborted")


def other_source(ops: Operations) -> None:
    i = find(ops, "input")
    change(ops, i, value="another one")


def out_of_order(ops: Operations) -> None:
    """Two copies are in the wrong order."""
    i = next(i for i, op in enumerate(ops) if op["op"] == "poll" and op["client"] == FINAL and op["partition"] == 0 and len(op["records"]) > 1)
    (one, first), (other, second), *rest = ops[i]["records"]
    change(ops, i, records=[[one, second], [other, first], *rest])


def not_copied(ops: Operations) -> None:
    """The group has not read all records."""
    last = max((op for op in ops if op["op"] == "input" and op["partition"] == 0), key=lambda op: op["offset"])
    ops.append({**last, "offset": last["offset"] + 1})


def skipped(ops: Operations) -> None:
    """A read_committed consumer misses a record."""
    i = next(i for i, op in enumerate(ops) if op["op"] == "poll" and op["client"] == "reader" and len(op["records"]) > 2)
    change(ops, i, records=[ops[i]["records"][0], *ops[i]["records"][2:]])


PLANTED: dict[Callable[[Operations], None], str] = {
    late_end: transactions.EARLY, no_end: transactions.EARLY, never_ended: transactions.OPEN, next_is_aborted: transactions.OTHER_OUTCOME,  # late markers
    torn: transactions.TORN, torn_end: transactions.TORN, lost: LOST,  # missing parts
    offsets_alone: transactions.OFFSETS, records_alone: transactions.RECORDS, behind: transactions.RECORDS, other_offsets: transactions.OFFSETS,
    refused: transactions.REFUSED,  # read although it was rejected
    aborted: transactions.ABORTED, other_source: transactions.SOURCE, out_of_order: transactions.MIXED, not_copied: transactions.MISSING,
    skipped: SKIPPED, circular: transactions.CIRCULAR, itself: transactions.CIRCULAR,
}  # fmt: skip


def different_orders(ops: Operations) -> None:
    """Two transactions write to two partitions in different orders, which Kafka allows."""
    for partition, names in ((0, ("one", "other")), (1, ("other", "one"))):
        values = [f"{name}.{partition}" for name in names]
        ops += [{"op": "send", "at": 0, "client": "planted", "partition": partition, "value": value, "source": None} for value in values]
        ops.append({"op": "poll", "at": 0, "client": FINAL, "partition": partition, "assignment": 0,
                    "records": [[(1 << 40) + i, value] for i, value in enumerate(values)]})
