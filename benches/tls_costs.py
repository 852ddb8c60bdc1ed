"""Measures what TLS costs a node: CPU time for each record, and the time until many clients that connect at the same moment are served.

One combined node of one kind on loopback, with a second listener for TLS 1.3 and an ECDSA certificate. The load driver is the same as without TLS.
"""

import asyncio
import json
import ssl
import struct
import subprocess
import sys
import time
from pathlib import Path

from tests.harness.node import Node
from tests.harness.ports import free_ports
from tests.harness.programs import ROOT, run
from tests.harness.waiting import LIMIT_S
from tests.harness.wire import api_versions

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


async def connect(port: int, context: ssl.SSLContext) -> None:
    """Connects and waits for a response to `ApiVersions`."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context)
    writer.write(api_versions())
    (size,) = struct.unpack(">i", await reader.readexactly(4))
    await reader.readexactly(size)
    writer.transport.abort()


async def connect_all(port: int, context: ssl.SSLContext) -> float:
    """Returns the milliseconds until all clients have a response."""
    began = time.monotonic()
    await asyncio.wait_for(asyncio.gather(*(connect(port, context) for _ in range(CLIENTS))), LIMIT_S)
    return (time.monotonic() - began) * 1000


def measure(kind: str, base: Path, messages: int) -> list[dict]:
    """Returns results in the format of bench.py."""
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
    out = base / "bench.json"
    driver = [sys.executable, ROOT / "refinement" / "clients" / "bench.py", "--bootstrap", f"127.0.0.1:{port}", "--pid", node.process.pid]
    how = ["--tests", "warmup,produce,consume,produce:1024,consume:1024", "--messages", messages, "--size", 100, "--repeat", 3, "--json", out]
    security = ["--conf", "security.protocol=SSL", "--conf", f"ssl.ca.location={base / 'tls' / 'node.crt'}"]
    subprocess.run([*map(str, driver), *map(str, how), *security], stdout=subprocess.DEVNULL, check=True)
    results = [{**result, "test": "tls_" + result["test"]} for result in json.loads(out.read_text())["results"]]
    context = ssl.create_default_context(cafile=base / "tls" / "node.crt")
    times = [asyncio.run(connect_all(port, context)) for _ in range(ROUNDS)]
    node.stop()
    return [*results, {"test": "tls_connects", "ms": round(min(times), 1)}]
