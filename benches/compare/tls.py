"""Measures what TLS costs a node: CPU time for each record, and the time until many clients that connect at the same moment are served.

One combined node of one kind on loopback, with a second listener for TLS 1.3 and an ECDSA certificate. The load driver is the same as without TLS.
"""

import asyncio
import ssl
import time
from collections.abc import Iterator
from pathlib import Path

from benches.compare.load import Load
from benches.measuring import Result
from tests.harness.codec import encode_request
from tests.harness.node import Node
from tests.harness.ports import free_ports
from tests.harness.programs import run
from tests.harness.waiting import LIMIT_S

CLIENTS = 1000  # that connect at the same moment
ROUNDS = 5  # a JVM needs some before it is fast


def certificate(directory: Path) -> Path:
    """Creates a self-signed certificate. Returns the file with its key and itself."""
    directory.mkdir(parents=True, exist_ok=True)
    key, signed, both = (directory / name for name in ("node.key", "node.crt", "node.pem"))
    subject = ("-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1")
    curve = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")
    run("openssl", "req", "-x509", *curve, "-keyout", key, "-out", signed, "-days", "2", *subject)
    both.write_text(key.read_text() + signed.read_text())
    return both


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
    pem = certificate(base / "tls")
    (port,) = free_ports(1)
    node = Node(kind, base)
    node.configure(
        listeners=f"{node.properties['listeners']},TLS://127.0.0.1:{port}",
        advertised_listeners=f"{node.properties['advertised.listeners']},TLS://127.0.0.1:{port}",
        listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,TLS:SSL",
        inter_broker_listener_name="PLAINTEXT",
        ssl_keystore_type="PEM",
        ssl_keystore_location=pem,
        ssl_enabled_protocols="TLSv1.3",
    )
    node.format()
    node.start()
    trusted = str(base / "tls" / "node.crt")
    load = Load(f"127.0.0.1:{port}", [node.process.pid], messages, config={"security.protocol": "SSL", "ssl.ca.location": trusted})
    yield from load.run(["warmup", "produce", "consume", "produce:1024", "consume:1024"], prefix="tls_")
    context = ssl.create_default_context(cafile=trusted)
    for _ in range(ROUNDS):
        yield {"test": "tls_connects", "ms": asyncio.run(connect_all(port, context))}
