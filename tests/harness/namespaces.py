"""Real network links between nodes: each node has its own network namespace, connected to a bridge by a veth pair.

Packets from one node to another are dropped on the bridge (nftables), and a node's outgoing packets are delayed at its interface (tc: with netem, or if
the kernel does not have it, with a rate at which 10 kB take as long). The bridge is in a namespace of the test, and all disappear with it. Needs
root, and `ip`, `tc`, `ss`, `nft`, `nsenter` and `unshare` (Debian's packages iproute2, nftables and util-linux).
"""
import ctypes
import os
import subprocess

from tests.harness.cleanup import defer, kill_at_end

PORT = 9092
CLONE_NEWNET = 0x40000000


def sh(*command, text=None):
    r = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    if r.returncode:
        raise OSError(f"{' '.join(command)}: {r.stderr.strip()}")
    return r.stdout


def are_permitted() -> bool:
    return subprocess.run(["unshare", "--net", "true"], capture_output=True, check=False).returncode == 0


def enter_new_network() -> None:
    """Moves this thread into a new network namespace until the test ends. The threads and processes that it starts inherit the namespace."""
    libc, original = ctypes.CDLL(None, use_errno=True), open("/proc/thread-self/ns/net")
    defer(original.close)
    if libc.unshare(CLONE_NEWNET):
        raise OSError(f"network namespaces are not permitted here: {os.strerror(ctypes.get_errno())}")
    defer(lambda: libc.setns(original.fileno(), CLONE_NEWNET))
    sh("ip", "link", "set", "lo", "up")


def address(node):
    return f"10.0.0.{node}"


class Links:
    """Has the interface of `links.Links`."""

    def __init__(self, nodes, _pairs):
        enter_new_network()
        self.holders = {}  # node -> a process that keeps its namespace alive
        self.nodes = list(nodes)
        sh("ip", "link", "add", "hub", "type", "bridge")
        sh("ip", "addr", "add", f"{address(254)}/24", "dev", "hub")
        sh("ip", "link", "set", "hub", "up")
        for node in self.nodes:
            self._join(node)
        sh("nft", "-f", "-", text="""
            table bridge kraftig {
                set cut { type ipv4_addr . ipv4_addr; }
                chain forward { type filter hook forward priority 0; ip saddr . ip daddr @cut drop; }
            }""")
        try:
            self._tc(self.nodes[0], "replace", "root", "netem", "delay", "1ms")
            self.slowed_by = "netem"
        except OSError:
            self.slowed_by = "tbf (the kernel has no netem)"
        self.restore()

    def _join(self, node):
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        kill_at_end(holder)
        holder.stdout.readline()
        self.holders[node] = holder
        sh("ip", "link", "add", f"node{node}", "type", "veth", "peer", "name", "eth0", "netns", str(holder.pid))
        sh("ip", "link", "set", f"node{node}", "master", "hub", "up")
        self._in(node, "ip", "addr", "add", f"{address(node)}/24", "dev", "eth0")
        for device in ("eth0", "lo"):
            self._in(node, "ip", "link", "set", device, "up")

    def command(self, node):
        """Returns the prefix for commands that have to run in the node's network."""
        return ["nsenter", f"--net=/proc/{self.holders[node].pid}/ns/net"]

    def _in(self, node, *command):
        return sh(*self.command(node), *command)

    def _tc(self, node, what, *how):
        self._in(node, "tc", "qdisc", what, "dev", "eth0", *how)

    def place(self, node):
        """Returns the address on which a node listens."""
        return address(node), PORT

    def route(self, _from, to):
        """Returns the address at which `_from` connects to `to`."""
        return self.place(to)

    @property
    def flows(self):
        return [(i, j) for i in self.nodes for j in self.nodes if i != j]

    def set(self, ways, opened=None, delay_s=None):
        """Opens or closes links. A delay applies to all outgoing packets of the source node; the last one set is effective."""
        if opened is not None:
            pairs = ", ".join(f"{address(i)} . {address(j)}" for i, j in ways if j in self.holders)
            # Deleting an element that is not in a set is an error, adding an existing one is not.
            add = f"add element bridge kraftig cut {{ {pairs} }}\n"
            sh("nft", "-f", "-", text=add + add.replace("add", "delete") if opened else add)
        for node in {i for i, _ in ways} if delay_s is not None else ():
            if not delay_s:
                self._tc(node, "replace", "root", "pfifo_fast")
            elif self.slowed_by == "netem":
                self._tc(node, "replace", "root", "netem", "delay", f"{delay_s * 1000:.0f}ms")
            else:
                self._tc(node, "replace", "root", "tbf", "rate", f"{80 / delay_s:.0f}kbit", "burst", "10kb", "latency", "10s")

    def plug(self, node, is_plugged):
        """Connects a node to the network, or drops all its packets."""
        sh("ip", "link", "set", f"node{node}", "up" if is_plugged else "down")

    def restore(self):
        self.set(self.flows, opened=True, delay_s=0.0)

    def reset(self):
        """Resets all connections."""
        for node in self.nodes:
            self._in(node, "ss", "--kill", "--tcp", "state", "established")
