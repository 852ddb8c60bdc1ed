"""A consumer that only counts records. It needs almost no time per record, so that the node limits the rate."""

import socket
import struct

PARTITION_BYTES, ANSWER_BYTES = 1 << 20, 50 << 20  # defaults of consumers
BATCH_HEAD = 61


class RawReader:
    """One connection with one pending fetch, like a consumer. It uses no sessions, verifies no checksums, and does not decompress."""

    def __init__(self, bootstrap, topic, partitions, committed=False):
        host, port = bootstrap.split(",")[0].rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), 120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.topic, self.offsets = topic.encode(), [0] * partitions
        self.buffer = bytearray(ANSWER_BYTES + (2 << 20))
        self.committed, self.bytes = committed, 0

    def receive(self, size):
        """Returns the next bytes, at the start of the buffer."""
        view, have = memoryview(self.buffer), 0
        while have < size:
            more = self.socket.recv_into(view[have:size])
            if not more:
                raise ConnectionError("the node has closed the connection")
            have += more

    def fetch(self):
        """Sends one fetch. Returns the number of records in the response."""
        topic = struct.pack(">h", len(self.topic)) + self.topic
        body = struct.pack(">hhih", 1, 11, 1, -1) + struct.pack(">iiiibii", -1, 500, 1, ANSWER_BYTES, self.committed, 0, -1)
        body += struct.pack(">i", 1) + topic + struct.pack(">i", len(self.offsets))
        for partition, offset in enumerate(self.offsets):
            body += struct.pack(">iiqqi", partition, -1, offset, -1, PARTITION_BYTES)
        body += struct.pack(">ih", 0, 0)
        self.socket.sendall(struct.pack(">i", len(body)) + body)
        self.receive(4)
        self.receive(*struct.unpack_from(">i", self.buffer))
        at, records = 18 + len(topic) + 4, 0
        for _ in self.offsets:
            partition, error, _, _, _, aborted = struct.unpack_from(">ihqqqi", self.buffer, at)
            if error:
                raise OSError(f"partition {partition}: error {error}")
            at += 38 + 16 * max(aborted, 0)
            (size,) = struct.unpack_from(">i", self.buffer, at)
            records += self.count(partition, at + 4, at + 4 + size)
            at += 4 + size
            self.bytes += size
        return records

    def count(self, partition, at, end):
        """Returns the number of records in the batches of a partition; the last batch may be incomplete."""
        before = self.offsets[partition]
        while end - at >= BATCH_HEAD:
            base, size = struct.unpack_from(">qi", self.buffer, at)
            if at + 12 + size > end:
                break
            (last,) = struct.unpack_from(">i", self.buffer, at + 23)
            self.offsets[partition] = base + last + 1
            at += 12 + size
        return self.offsets[partition] - before

    def close(self):
        self.socket.close()
