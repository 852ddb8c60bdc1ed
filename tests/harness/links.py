"""Links between nodes that can be cut, slowed and reset: TCP proxies on loopback, one for each ordered pair.

A proxy identifies the source of a connection by its own port: each node has separate ports for all others. A broker advertises the same address to all
clients, so there is one proxy in front of it (`front`), which identifies the client by the client id of the first request. Data from node a to node b
passes the flow (a, b): requests on the link from a to b, and responses on the link from b to a. A closed flow delays all data, including the ends of
connections, and forwards it when it opens again, like a network that loses and retransmits packets.
"""
import asyncio
import re
import socket
import struct
import threading
from functools import partial

from tests.harness.ports import free_ports
from tests.harness.waiting import LIMIT_S

CHUNK = 16 << 10
CLIENTS = 0  # stands for all clients that are not nodes


class Flow:
    """One direction of the link between two nodes."""

    def __init__(self):
        self.opened = asyncio.Event()
        self.opened.set()
        self.delay_s = 0.0


class Links:
    """All links of a cluster, run by a separate thread. `pairs` are (from, to)."""

    slowed_by = "a proxy"

    def __init__(self, nodes, pairs):
        self.real = dict(zip(nodes, free_ports(len(nodes))))
        self.ports = {}  # (from, to) -> port
        self.flows = {}
        self.connections = set()  # (pair, writer)
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        self._call(self._listen(pairs))

    def _call(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(LIMIT_S)

    async def _listen(self, pairs):
        for pair in pairs:
            for way in (pair, pair[::-1]):
                self.flows.setdefault(way, Flow())
            server = await asyncio.start_server(partial(self._connected, pair), "127.0.0.1", 0)
            self.ports[pair] = server.sockets[0].getsockname()[1]

    def front(self, node, others):
        """Returns the address at which other brokers and clients connect to a broker."""
        async def listen():
            for other in [CLIENTS, *others]:
                for way in ((other, node), (node, other)):
                    self.flows.setdefault(way, Flow())
            server = await asyncio.start_server(partial(self._at_front, node), "127.0.0.1", 0)
            return f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        return self._call(listen())

    async def _at_front(self, node, reader, writer):
        try:
            first = await reader.readexactly(14)  # size, API, version, correlation id, size of the client id
            name = await reader.readexactly(max(struct.unpack_from(">h", first, 12)[0], 0))
        except (asyncio.IncompleteReadError, OSError):
            writer.close()
            return
        # The client id of kraftig is the node id; Kafka's starts with `broker-ID-`.
        known = re.fullmatch(rb"(?:broker-)?(\d+)(?:-.*)?", name)
        pair = (int(known[1]) if known else CLIENTS, node)
        await self._connected(pair if pair in self.flows else (CLIENTS, node), reader, writer, first + name)

    async def _connected(self, pair, reader, writer, first=b""):
        there, back = self.flows[pair], self.flows[pair[::-1]]
        mine = [(pair, writer)]
        self.connections.update(mine)
        try:
            await there.opened.wait()
            await back.opened.wait()
            to_reader, to_writer = await asyncio.open_connection("127.0.0.1", self.real[pair[1]])
            mine.append((pair, to_writer))
            self.connections.update(mine)
            to_writer.write(first)
            both = [asyncio.ensure_future(_pump(reader, to_writer, there)), asyncio.ensure_future(_pump(to_reader, writer, back))]
            # When one side disconnects, the connection to the other side is closed, too.
            _, left = await asyncio.wait(both, return_when=asyncio.FIRST_COMPLETED)
            for task in left:
                task.cancel()
        except OSError:
            pass  # there is no listener: the connection ends
        finally:
            self.connections.difference_update(mine)
            for _, end in mine:
                end.close()

    def place(self, node):
        """Returns the address on which a node listens."""
        return "127.0.0.1", self.real[node]

    def route(self, from_, to):
        """Returns the address at which `from_` connects to `to`."""
        return self.place(to) if from_ == to else ("127.0.0.1", self.ports[from_, to])

    def command(self, _node):
        """Returns the prefix for commands that have to run in the node's network."""
        return []

    def set(self, ways, opened=None, delay_s=None):
        """Opens, closes or slows down flows."""
        async def change():
            for way in ways:
                flow = self.flows.get(way)
                if flow and delay_s is not None:
                    flow.delay_s = delay_s
                if flow and opened is not None:
                    (flow.opened.set if opened else flow.opened.clear)()
        self._call(change())

    def restore(self):
        """Restores all links."""
        self.set(list(self.flows), opened=True, delay_s=0.0)

    def reset(self):
        """Resets all connections."""
        async def abort():
            for _, writer in list(self.connections):
                writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                writer.transport.abort()
        self._call(abort())


async def _pump(reader, writer, flow):
    """Forwards data until the connection ends; the end is subject to the flow, too."""
    while True:
        try:
            data = await reader.read(CHUNK)
        except OSError:
            data = b""
        if flow.delay_s:
            await asyncio.sleep(flow.delay_s)
        await flow.opened.wait()
        if not data:
            return
        try:
            writer.write(data)
            await writer.drain()
        except OSError:
            return
