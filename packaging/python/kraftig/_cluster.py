"""The flags, commands and fields of `kraftig dev`, as a class."""

import os
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from ._process import Error, Process, find_program


@dataclass(frozen=True)
class Node:
    """A node at the time of `Cluster.nodes()`. `pid` is None if it has ended."""

    id: int
    role: Literal["broker", "controller"]
    address: str
    directory: Path
    state: Literal["running", "paused", "ended"]
    pid: int | None


def _assignments(settings: Mapping[str, str | float | bool]) -> list[str]:
    return [f"{name}={str(value).lower() if isinstance(value, bool) else value}" for name, value in settings.items()]


class Cluster:
    """A cluster on 127.0.0.1, which runs until it is closed or this process ends.

    Brokers have the ids 1, 2, ..., and controllers 101, 102, ... Threads may share a cluster; its
    commands run in order. A command that fails, or has waited for a minute, raises `Error`.
    """

    def __init__(
        self,
        brokers: int = 3,
        *,
        controllers: int = 1,
        topics: Mapping[str, int] | Iterable[str] = (),
        settings: Mapping[str, str | float | bool] | None = None,
        topic_settings: Mapping[str, Mapping[str, str | float | bool]] | None = None,
        tls: bool = False,
        sasl: bool | str = False,
        port: int | None = None,
        console: bool | str = False,
        log_level: str | None = None,
        program: str | os.PathLike[str] | None = None,
    ) -> None:
        """Starts the nodes, and waits until all replicas of the topics are in sync.

        Args:
            topics: The number of partitions by name, or strings `NAME[:PARTITIONS[:REPLICAS]]`.
            settings: Settings of server.properties, for all nodes.
            topic_settings: The settings of some of the topics, by their names.
            tls: Whether clients need TLS.
            sasl: Whether clients log in, or their mechanism. By default, that is SCRAM-SHA-512.
            port: The port of broker 1; further brokers get the next ones. By default, free ports.
            console: Whether to serve the web console, or its `HOST:PORT`.
            log_level: The level of the log on standard error. By default, `warn`.
            program: The binary. By default, the variable KRAFTIG, or else that of the wheel.
        """
        if isinstance(topics, str):
            topics = [topics]
        elif isinstance(topics, Mapping):
            topics = [f"{name}:{partitions}" for name, partitions in topics.items()]
        flags = [f"--brokers={brokers}", f"--controllers={controllers}"]
        flags += [f"--topic={topic}" for topic in topics]
        flags += [f"--override={setting}" for setting in _assignments(settings or {})]
        for topic, own in (topic_settings or {}).items():
            flags += [f"--topic-config={topic}:{setting}" for setting in _assignments(own)]
        if tls:
            flags.append("--tls")
        if sasl:
            flags.append("--sasl" if sasl is True else f"--sasl={sasl}")
        if console:
            flags.append("--console" if console is True else f"--console={console}")
        if log_level:
            flags.append(f"--log-level={log_level}")
        self._program, self._flags = program or find_program(), flags
        self._start(port)

    def _start(self, port: int | None) -> None:
        self._process = Process(self._program, self._flags + ([] if port is None else [f"--port={port}"]))
        first = self._process.first_line()
        self.bootstrap_servers: str = first["bootstrap_servers"]
        self.bootstrap_controllers: str = first["bootstrap_controllers"]
        self.cluster_id: str = first["cluster_id"]
        self.directory: Path = Path(first["directory"])
        self.pid: int = first["pid"]
        self.console: str | None = first.get("console")
        # The program of an earlier release, from the variable KRAFTIG, lacks these fields.
        self.client: dict[str, str] = first.get("client", {"bootstrap.servers": self.bootstrap_servers})
        self.client_file: Path | None = Path(first["client_file"]) if "client_file" in first else None
        self.kcat_file: Path | None = Path(first["kcat_file"]) if "kcat_file" in first else None

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Cluster:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        # pytest also shows a cluster whose start has failed.
        return f"<kraftig.Cluster {getattr(self, 'bootstrap_servers', 'not started')}>"

    def close(self) -> None:
        """Ends the nodes and deletes their data. Further calls do nothing."""
        self._process.close()

    def kill(self, node: int) -> None:
        """Crashes a node with SIGKILL, and waits for its end."""
        self._send("kill", node)

    def stop(self, node: int) -> None:
        """Shuts a node down cleanly, and waits for its end."""
        self._send("stop", node)

    def pause(self, node: int) -> None:
        """Stops a node with SIGSTOP: its connections stay open, but it does not respond."""
        self._send("pause", node)

    def resume(self, node: int) -> None:
        """Continues a paused node."""
        self._send("resume", node)

    def restart(self, node: int) -> None:
        """Starts a node with its port and its data. Kills it first if it has not ended."""
        self._send("restart", node)

    def wait(self, timeout: float | None = None) -> None:
        """Waits until a controller is active, and the running replicas lead and are in sync.

        Raises TimeoutError after `timeout` seconds. The command then continues in the cluster, and
        later commands run after it.
        """
        self._process.request("wait", timeout)

    def nodes(self) -> dict[int, Node]:
        """Returns the current state of each node, by its id."""
        return {
            it["id"]: Node(it["id"], it["role"], it["address"], Path(it["directory"]), it["state"], it["pid"])
            for it in self._process.request("status")["nodes"]
        }

    def _recover(self) -> None:
        """Lets all nodes run again. A cluster that has ended is replaced, at the same address."""
        try:
            nodes = self.nodes()
        except Error:
            self.close()
            self._start(int(self.bootstrap_servers.split(",")[0].rpartition(":")[2]))
            return
        # Controllers have the higher ids, and a broker needs them to start.
        absent = [node for node in reversed(nodes.values()) if node.state != "running"]
        for node in absent:
            (self.resume if node.state == "paused" else self.restart)(node.id)
        if absent:
            self.wait()

    def _send(self, command: str, node: int) -> None:
        if not isinstance(node, int):
            raise Error(f"{node!r} is no id of a node. Pass a number, as in {command}(1).")
        self._process.request(f"{command} {node}")
