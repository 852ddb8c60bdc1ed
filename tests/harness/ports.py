"""Reserves loopback ports, so that tests can run side by side."""

import random
import socket
import time
from pathlib import Path

from tests.harness.cleanup import defer
from tests.harness.waiting import LIMIT_S


def _not_handed_out():
    """Returns ports outside the kernel's ephemeral range. An ephemeral port may be in use by an outgoing connection when a node wants to listen on
    it, and a connection attempt to an unused one may even connect to itself. Ports below 30000 are for the Rust tests."""
    low, high = map(int, Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split())
    return [port for port in range(30000, 65536) if not low <= port <= high] or range(30000, 65536)


def _reserved(port):
    """Reserves a loopback port until the test ends, if it is unused and not reserved yet. Returns whether it did. The reservation is a socket name
    that disappears with the process."""
    mark = socket.socket(socket.AF_UNIX)
    try:
        mark.bind(f"\0kraftig-port-{port}")
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        mark.close()
        return False
    defer(mark.close)
    return True


def free_ports(n):
    """Returns n different loopback ports, which are reserved for this test."""
    ports = _not_handed_out()
    found = []
    for port in random.sample(ports, len(ports)):
        if _reserved(port):
            found.append(port)
        if len(found) == n:
            return found
    raise OSError(f"no {n} free ports")


def adjacent_ports():
    """Returns a loopback port and the next one, which are reserved for this test."""
    while True:
        [port] = free_ports(1)
        if port + 1 in _not_handed_out() and _reserved(port + 1):
            return port, port + 1


def wait_for_ports(*ports):
    """Reserves specific ports. Waits while another test uses them."""
    end = time.monotonic() + LIMIT_S
    for port in ports:
        while not _reserved(port):
            assert time.monotonic() < end, f"port {port} is in use"
            time.sleep(0.1)
