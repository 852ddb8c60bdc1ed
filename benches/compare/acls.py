"""Measures what ACLs cost a node: CPU time for each record with 10,000 of them, and the start with 1,000,000.

Combined nodes on loopback. Only for kraftig: the marks are not relative to Kafka.

The speed of a machine varies by more than the cost of ACLs. So a node with ACLs and one without an authorizer run at the same time, and receive the
same requests in short alternating rounds. Two processes differ a little by themselves, so both are restarted several times. The result is the median
of the ratios of all rounds.
"""

import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from statistics import median

from benches.measuring import Result, cpu_s, create_topics, new_node, start_s
from tests.harness.codec import decode_response, encode_request
from tests.harness.connection import Connection
from tests.harness.node import Node
from tests.harness.node_client import fetch_fields, produce_fields
from tests.harness.records import batch

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
TOPIC, GROUP, CLUSTER = 2, 3, 4  # resource types
ALL, READ = 2, 3  # operations
LITERAL = ALLOW = 3
ACLS_PER_REQUEST = 5000
RECORDS = 148  # of 100 bytes: they fill a batch of the default `batch.size`
STARTS, ROUNDS, ROUND_REQUESTS = 10, 30, 40


def create_request(acls: Iterable[tuple[int, str, str, int]]) -> bytes:
    """Encodes ACLs that allow an operation from any host."""
    common = {"ResourcePatternType": LITERAL, "Host": "*", "PermissionType": ALLOW}
    return encode_request("CreateAcls", 1, Creations=[dict(zip(("ResourceType", "ResourceName", "Principal", "Operation"), acl), **common) for acl in acls])


def create(node: Node, requests: Iterable[bytes]) -> None:
    with Connection(node.port) as connection:
        for response in {connection.exchange(request) for request in requests}:
            assert not any(result["ErrorCode"] for result in decode_response("CreateAcls", 1, response)["Results"]), response[:200]


def of_other_users(count: int) -> Iterator[bytes]:
    """Returns requests that create ten ACLs for each of the topics topic-000000, topic-000001, and so on."""
    request = create_request((TOPIC, f"topic-###{i // 10:03}", f"User:user-{i % 1000}", READ) for i in range(ACLS_PER_REQUEST))
    return (request.replace(b"###", b"%03d" % i) for i in range(count // ACLS_PER_REQUEST))


@contextmanager
def pinned(*nodes: Node) -> Iterator[None]:
    """Runs the nodes on one processor, and this client on another. Otherwise a node's CPU time depends on where its threads happen to run."""
    processors = os.sched_getaffinity(0)
    for node in nodes:
        for thread in Path(f"/proc/{node.process.pid}/task").iterdir():
            with suppress(ProcessLookupError):  # the thread has ended
                os.sched_setaffinity(int(thread.name), {max(processors)})
    os.sched_setaffinity(0, {min(processors)})
    try:
        yield
    finally:
        os.sched_setaffinity(0, processors)


def alternate(with_acls: Node, without: Node, requests: list[bytes], is_correct: Callable[[int, bytes], bool]) -> Iterator[float]:
    """Returns the first node's CPU time divided by that of the second, for each round. `is_correct` checks the response to the request with an index."""
    with pinned(with_acls, without), Connection(with_acls.port) as first, Connection(without.port) as second:
        sides = [(with_acls, first), (without, second)]
        for start in range(0, len(requests), ROUND_REQUESTS):
            used = {}
            for node, connection in sides:
                before = cpu_s(node.process.pid)
                responses = [connection.exchange(request) for request in requests[start:start + ROUND_REQUESTS]]
                used[node] = cpu_s(node.process.pid) - before
                assert all(is_correct(i, response) for i, response in enumerate(responses, start)), responses[0][:100]
            yield used[with_acls] / used[without]
            sides.reverse()


def is_appended(index: int, response: bytes) -> bool:
    partition = decode_response("Produce", 7, response)["Responses"][0]["PartitionResponses"][0]
    return (partition["ErrorCode"], partition["BaseOffset"]) == (0, index * RECORDS)


def cpu_ratios(with_acls: Node, without: Node) -> Result:
    records, count, produce_ratios, fetch_ratios = batch(*[bytes(100)] * RECORDS), ROUNDS * ROUND_REQUESTS, [], []
    for start in range(STARTS):
        topic = f"topic-{start:06}"  # ACLs of other users name it, too
        for node in (with_acls, without):
            node.stop()
            create_topics(node.start(), {topic: 1})
        produces = [encode_request("Produce", 7, TimeoutMs=30_000, **produce_fields(topic, records))] * count
        fetches = [encode_request("Fetch", 11, **fetch_fields(topic, i * RECORDS, len(records))) for i in range(count)]
        produce_ratios += alternate(with_acls, without, produces, is_appended)
        # The node has set the first 16 bytes of the batch: its offset and leader epoch.
        fetch_ratios += alternate(with_acls, without, fetches, lambda _, response: response.endswith(records[16:]))
    return {"produce_ratio": median(produce_ratios), "fetch_ratio": median(fetch_ratios)}


def measure(kind: str, base: Path, _messages: int) -> Iterator[Result]:
    if kind != "kraftig":
        return
    node = new_node(kind, base / "with", authorizer_class_name=AUTHORIZER, super_users="User:ANONYMOUS")
    own = create_request((resource, name, "User:ANONYMOUS", ALL) for resource, name in ((TOPIC, "*"), (GROUP, "*"), (CLUSTER, "kafka-cluster")))
    create(node, [own, *of_other_users(10_000)])
    # From the next start on. All clients are ANONYMOUS. A node without other nodes needs no super user, but CLUSTER_ACTION, which ALL includes.
    node.configure(super_users="User:outsider")
    without = new_node(kind, base / "without")
    yield {"test": "acls", **cpu_ratios(node, without)}
    without.stop()
    create(node, of_other_users(1_000_000))
    starts = []
    for _ in range(3):
        node.stop()
        starts.append(start_s(node))
    yield {"test": "acls", "load_s": median(starts)}
