"""Measures what TLS costs a node: CPU time for each record, and the time until many clients that connect at the same moment are served.

One combined node of one kind on loopback, with a second listener for TLS 1.3 and an ECDSA certificate. The load driver is the same as without TLS.
"""

import asyncio
import ssl
import time
from collections.abc import Iterator
from pathlib import Path

from benches.compare.load import Load
from benches.measuring import Result, add_tls_listener
from tests.harness.codec import encode_request
from tests.harness.node import Node
from tests.harness.waiting import LIMIT_S

CLIENTS = 1000  # that connect at the same moment
ROUNDS = 4  # a JVM needs some before it is fast


async def connect(port: int, context: ssl.SSLContext, request: bytes) -> None:
    """Connects and waits for the response to a request."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context)
    writer.write(request)
    await reader.readexactly(int.from_bytes(await reader.readexactly(4)))
    writer.transport.abort()


async def connect_all(port: int, context: ssl.SSLContext) -> float:
    """Returns the milliseconds until all clients have a response."""
    request, began = encode_request("ApiVersions", 0), time.monotonic()
    await asyncio.wait_for(asyncio.gather(*(connect(port, context, request) for _ in range(CLIENTS))), LIMIT_S)
    return (time.monotonic() - began) * 1000


def measure(kind: str, base: Path, messages: int) -> Iterator[Result]:
    node = Node(kind, base)
    port, trusted = add_tls_listener(node)
    node.format()
    node.start()
    load = Load(f"127.0.0.1:{port}", [node.process.pid], messages, config={"security.protocol": "SSL", "ssl.ca.location": str(trusted)})
    yield from load.run(["warmup", "produce", "consume", "produce:1024", "consume:1024"], prefix="tls_")
    context = ssl.create_default_context(cafile=trusted)
    for _ in range(ROUNDS):
        yield {"test": "tls_connects", "ms": asyncio.run(connect_all(port, context))}
