"""A client that measures latency, and groups of connections that make load. Each runs in its own process."""

import errno
import itertools
import multiprocessing
import select
import socket
import struct
import time
from collections import Counter

from tests.faults.limits.frames import produce
from tests.harness.cleanup import defer
from tests.harness.codec import decode_response, encode_request
from tests.harness.connection import Connection
from tests.harness.records import batch

SPAWN = multiprocessing.get_context("spawn")  # a fork could inherit a lock that a thread of an earlier test holds
PAUSE_S = 0.005  # between two requests of the measuring client
OPERATION_S = 60  # a bound against hanging
CONNECTING = 500  # connections that a group opens at a time: fewer than the backlog of the node's listeners


def _spawn(function, *args):
    """Runs a function in a new process, with the end of a pipe as its last argument. Returns the process and the other end."""
    ours, theirs = SPAWN.Pipe()
    process = SPAWN.Process(target=function, args=(*args, theirs), daemon=True)
    process.start()
    theirs.close()
    defer(process.join)
    defer(process.kill)
    return process, ours


class MeasuringClient:
    """Produces a record or requests metadata, one at a time, every few milliseconds; every twentieth time on a new connection."""

    def __init__(self, port, topic):
        _, self.pipe = _spawn(_measure, port, topic)
        self.take_results()  # waits until it runs

    def take_results(self):
        """Returns the latencies in ms and the errors since the last call."""
        self.pipe.send(None)
        return self.pipe.recv()


def _measure(port, topic, pipe):
    # The frames are encoded once, so that the latency is that of the node.
    requests = [produce(topic, batch(b"x" * 100)), encode_request("Metadata", 4, Topics=[{"Name": topic}], AllowAutoTopicCreation=False)]
    connection, latencies, errors = None, [], []
    for count in itertools.count():
        while pipe.poll():
            pipe.recv()
            pipe.send((latencies, errors))
            latencies, errors = [], []
        start, response = time.perf_counter(), None
        try:
            if connection and count % 20 == 0:
                connection.close()
                connection = None
            connection = connection or Connection(port, limit_s=OPERATION_S)
            response = connection.exchange(requests[count % 2])
        except OSError as error:
            errors.append(str(error))
            connection = None
            time.sleep(0.05)
        latencies.append((time.perf_counter() - start) * 1000)
        if response and count % 2 == 0 and (code := decode_response("Produce", 7, response)["Responses"][0]["PartitionResponses"][0]["ErrorCode"]):
            errors.append(f"error {code} to a produce request")
        time.sleep(PAUSE_S)


class Connections:
    """`count` connections to a port of the node that do the same for some seconds. Modes:

    hold    send the frame, then nothing more
    slow    send one byte of it a second
    reopen  send it, close the connection, open another one
    repeat  send it, read the response, send it again
    unread  send it again and again, and read nothing
    """

    def __init__(self, port, count, frame, mode, seconds):
        self.process, self.pipe = _spawn(_connections, port, count, frame, mode, seconds)


def await_load(*groups):
    """Waits until groups of connections have ended, and prints their totals."""
    totals = sum((group.pipe.recv() for group in groups), Counter())
    for group in groups:
        group.process.join()
    print(f"{totals['connections']:,} connections, {totals['closed']:,} closed by the node, {totals['responses']:,} responses")


class _Peer:
    __slots__ = ("sock", "sent", "buffer", "connected", "next_byte")

    def __init__(self, sock):
        self.sock, self.sent, self.buffer, self.connected, self.next_byte = sock, 0, b"", False, 0.0


def _connections(port, count, frame, mode, seconds, pipe):
    poll, peers, connecting = select.epoll(), {}, 0
    counted = Counter()
    end = time.monotonic() + seconds

    def open_one():
        s = socket.socket()
        s.setblocking(False)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # leave no thousands of sockets in TIME_WAIT
        if mode == "unread":
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        if s.connect_ex(("127.0.0.1", port)) not in (0, errno.EINPROGRESS):
            s.close()
            return False
        peers[s.fileno()] = _Peer(s)
        poll.register(s, select.EPOLLOUT | select.EPOLLIN)
        return True

    def close(peer):
        nonlocal connecting
        if not peer.connected:
            connecting -= 1
        del peers[peer.sock.fileno()]
        poll.unregister(peer.sock)
        peer.sock.close()

    def send(peer):
        """Returns whether there is more to send at once."""
        limit = peer.sent + 1 if mode == "slow" else len(frame)
        peer.sent += peer.sock.send(frame[peer.sent:limit])
        if mode == "unread" and peer.sent == len(frame):
            peer.sent = 0
        if mode == "slow":
            peer.next_byte = time.monotonic() + 1
            return False
        return peer.sent < len(frame)

    made = 0
    while time.monotonic() < end:
        while connecting < CONNECTING and (made < count or mode == "reopen" and len(peers) < count):
            if not open_one():
                break
            made += 1
            connecting += 1
        for fd, event in poll.poll(0.05):
            peer = peers[fd]
            try:
                if not peer.connected and event & (select.EPOLLOUT | select.EPOLLERR | select.EPOLLHUP):
                    if (error := peer.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)) != 0:
                        raise OSError(error, "")
                    peer.connected = True
                    connecting -= 1
                    counted["connections"] += 1
                    if not frame and mode == "reopen":
                        close(peer)
                        continue
                    if not frame:
                        poll.modify(fd, select.EPOLLIN)
                if event & select.EPOLLIN and mode != "unread":
                    data = peer.sock.recv(1 << 18)
                    if not data:
                        raise ConnectionResetError
                    if mode == "repeat":
                        peer.buffer += data
                        while len(peer.buffer) >= 4 and len(peer.buffer) >= 4 + (size := struct.unpack_from(">i", peer.buffer)[0]):
                            peer.buffer = peer.buffer[4 + size:]
                            counted["responses"] += 1
                            peer.sent = 0
                            poll.modify(fd, select.EPOLLIN | select.EPOLLOUT)
                if event & select.EPOLLOUT and peer.sent < len(frame) and not send(peer):
                    poll.modify(fd, 0 if mode == "unread" else select.EPOLLIN)
                    if mode == "reopen":
                        close(peer)
                elif event & (select.EPOLLHUP | select.EPOLLERR):
                    raise ConnectionResetError
            except BlockingIOError:
                pass
            except OSError:
                counted["closed"] += 1
                close(peer)
        if mode == "slow":
            now = time.monotonic()
            for peer in list(peers.values()):
                if peer.connected and now >= peer.next_byte and peer.sent < len(frame):
                    try:
                        send(peer)
                    except OSError:
                        counted["closed"] += 1
                        close(peer)
    pipe.send(counted)
