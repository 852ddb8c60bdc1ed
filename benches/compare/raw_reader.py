"""A consumer that only counts records. It needs almost no time per record, so that the node limits the rate."""

import struct
import time

from tests.harness.codec import encode_request
from tests.harness.connection import Closed, Connection
from tests.harness.node_client import fetch_fields
from tests.harness.records import HEADER, LOG_OVERHEAD
from tests.harness.waiting import LIMIT_S

PARTITION_BYTES = 1 << 20  # the default of consumers
# Positions in Fetch version 11 for one partition.
OFFSET_FROM_END = 26  # of the request
PARTITION_AFTER_NAME = 24  # of the response, without the length of the topic's name
PARTITION = struct.Struct(">ihqqqi")  # index, error, three offsets, and the number of aborted transactions


class RawReader(Connection):
    """Reads partition 0 with one pending fetch, like a consumer. It uses no sessions, verifies no checksums, and neither copies nor decompresses records."""

    def __init__(self, port: int, topic: str, host: str = "127.0.0.1"):
        super().__init__(port, host)
        fields = fetch_fields(topic, max_bytes=PARTITION_BYTES)
        self.requests = [bytearray(encode_request("Fetch", 11, MaxWaitMs=500, IsolationLevel=level, **fields)) for level in (0, 1)]
        self.partition_at = PARTITION_AFTER_NAME + len(topic)
        self.buffer = memoryview(bytearray(4 * PARTITION_BYTES))

    def read_until(self, end: int, committed: bool = False) -> int:
        """Reads from the beginning to an offset. Returns the offset that it has reached."""
        request, offset, limit = self.requests[committed], 0, time.monotonic() + LIMIT_S
        while offset < end:
            assert time.monotonic() < limit, f"{offset} of {end} offsets can be read"
            struct.pack_into(">q", request, len(request) - OFFSET_FROM_END, offset)
            self.socket.sendall(request)
            offset = self.next_offset(self.receive(int.from_bytes(self.receive(4))), offset)
        return offset

    def receive(self, size: int) -> memoryview:
        received = 0
        while received < size:
            if not (more := self.socket.recv_into(self.buffer[received:size])):
                raise Closed("the node closed the connection")
            received += more
        return self.buffer[:size]

    def next_offset(self, response: memoryview, offset: int) -> int:
        """Returns the offset after the last complete batch of a response."""
        _, error, _, _, _, aborted = PARTITION.unpack_from(response, self.partition_at)
        assert not error, f"Fetch: error {error}"
        at = self.partition_at + PARTITION.size + 16 * max(aborted, 0) + 8  # after the preferred replica and the size of the records
        while len(response) - at >= HEADER.size:
            base_offset, length, last_offset_delta = struct.unpack_from(">qi11xi", response, at)
            if (at := at + LOG_OVERHEAD + length) <= len(response):
                offset = base_offset + last_offset_delta + 1
        return offset
