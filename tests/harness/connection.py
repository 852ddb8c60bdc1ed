"""A connection to one listener of one node. Client libraries, in contrast, may send a request to any node.

    with Connection(node.port) as connection:
        brokers = connection.send("Metadata", 12, Topics=[])["Brokers"]
"""

import socket
import ssl
from collections import deque
from typing import Any, Self

from tests.harness.codec import Message, decode_response, encode_request
from tests.harness.schemas import schemas
from tests.harness.waiting import LIMIT_S


class Closed(ConnectionError):
    """The node closed the connection."""


class Connection:
    """`limit_s` is the timeout of the socket, and the default of the field TimeoutMs. With `tls`, the certificate must be for `server_name`."""

    def __init__(self, port: int, host: str = "127.0.0.1", limit_s: float = LIMIT_S, *, client_id: str = "test", tls: ssl.SSLContext | None = None,
                 server_name: str = "localhost"):
        self.port, self.client_id, self.timeout_ms = port, client_id, int(limit_s * 1000)
        self.correlation_id = 0
        self.pending: deque[tuple[str, int, int]] = deque()  # API, version and correlation id of the requests without a response
        self.socket = socket.create_connection((host, port), limit_s)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=server_name)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.socket.close()

    def send(self, api: str, version: int, **fields: Any) -> Message:
        """Sends a request and returns its response."""
        self.write(api, version, **fields)
        return self.read()

    def write(self, api: str, version: int, **fields: Any) -> None:
        """Sends a request without waiting for its response."""
        for field in schemas()[api + "Request"].structs[api + "Request"]:
            if field.name.lower() == "timeoutms" and version in field.versions:
                fields.setdefault(field.name, self.timeout_ms)
        self.correlation_id += 1
        self.pending.append((api, version, self.correlation_id))
        self.write_bytes(encode_request(api, version, self.correlation_id, self.client_id, **fields))

    def read(self) -> Message:
        """Returns the response to the oldest pending request."""
        frame = self.read_frame()
        api, version, correlation_id = self.pending.popleft()
        return decode_response(api, version, frame, correlation_id)

    # For malformed frames, and for measured loops, which encode their request only once.

    def write_bytes(self, data: bytes) -> None:
        try:
            self.socket.sendall(data)
        except (ConnectionError, ssl.SSLError) as error:
            raise Closed(str(error)) from error

    def read_frame(self) -> bytes:
        """Returns the next frame without its size."""
        return self._read_bytes(int.from_bytes(self._read_bytes(4)))

    def exchange(self, frame: bytes) -> bytes:
        """Sends a complete frame. Returns the next one without its size."""
        self.write_bytes(frame)
        return self.read_frame()

    def _read_bytes(self, size: int) -> bytes:
        data = bytearray()
        while len(data) < size:
            try:
                part = self.socket.recv(min(size - len(data), 1 << 20))
            except (ConnectionError, ssl.SSLError) as error:
                raise Closed(str(error)) from error
            if not part:
                raise Closed("the node closed the connection")
            data += part
        return bytes(data)


def send(port: int, api: str, version: int, **fields: Any) -> Message:
    """Sends one request on a new connection, and returns its response."""
    with Connection(port) as connection:
        return connection.send(api, version, **fields)
