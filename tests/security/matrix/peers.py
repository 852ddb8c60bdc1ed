"""The processes that load stores and perform handshakes: Kafka's classes in one JVM, and kraftig-security."""

import json
import socket
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

from tests.harness.cleanup import kill_at_end

Settings = dict[str, str]


@dataclass
class Case:
    """The settings of both sides of a connection."""

    name: str
    server: Settings
    client: Settings
    host: str = "localhost"
    # If kraftig rejects what Kafka accepts, its message must contain this.
    refusal: str = ""
    # Whether kraftig may accept what Kafka rejects.
    lenient: bool = False
    versions: list[str] = field(default_factory=lambda: ["TLSv1.3"])


class Peer:
    """A process that responds to each command with `yes`, `no` or `invalid`, and a text."""

    def __init__(self, name: str, command: list, log: Path) -> None:
        self.name = name
        self.log = log
        with log.open("w") as errors:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, encoding="utf-8")
        kill_at_end(self.process)

    def request(self, command: str, **arguments: object) -> tuple[str, str]:
        print(json.dumps({"command": command, **arguments}), file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line, f"the peer {self.name} has ended: {self.log.read_text()[-2000:]}"
        verdict, _, text = line.rstrip("\n").partition(" ")
        return verdict, text


def handshake(server: Peer, client: Peer, case: Case, version: str) -> tuple[bool, str]:
    """Returns whether both sides accept the connection, and the client's principal or the errors."""
    protocols = {"ssl.enabled.protocols": version}
    verdict, port = server.request("serve", settings=case.server | protocols)
    if verdict != "yes":
        return False, port
    connected, client_error = client.request("connect", settings=case.client | protocols, host=case.host, port=port)
    if connected == "invalid":
        socket.create_connection(("127.0.0.1", int(port))).close()
    accepted, text = server.request("result")
    if accepted == connected == "yes":
        return True, text
    return False, f"server: {text}; client: {client_error}"
