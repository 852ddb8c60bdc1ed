"""Runs `kraftig dev`, and exchanges commands and responses with it."""

import json
import os
import subprocess
from collections import deque
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from queue import Empty, SimpleQueue
from threading import Lock, Thread
from typing import Any

MAX_LOG_LINES = 20  # in the message of an error
END_TIMEOUT_S = 30


class Error(Exception):
    """A cluster has not started, or a command has failed."""

    __module__ = "kraftig"


def find_program() -> str:
    """Returns the variable KRAFTIG, or else the wheel's binary, or else a name for PATH."""
    if program := os.environ.get("KRAFTIG"):
        return program
    site = Path(__file__).parent.parent
    paths = [site / "bin" / "kraftig"]  # `pip install --target` records a wrong path
    for wheel in metadata.distributions(name="kraftig", path=[str(site)]):
        paths += [site / file for file in wheel.files or () if file.name == "kraftig"]
    return next((str(path) for path in paths if path.is_file()), "kraftig")


class Process:
    """A running `kraftig dev`, which ends by itself when this process does.

    One thread writes all commands and reads their responses. A caller that is interrupted
    therefore leaves no response behind that the next caller would read as its own.
    """

    def __init__(self, program: str | os.PathLike[str], flags: list[str]) -> None:
        pipe = subprocess.PIPE
        try:
            # In its own session, the cluster survives a Ctrl-C that a test or debugger handles.
            self._child = subprocess.Popen(
                [program, "dev", *flags], stdin=pipe, stdout=pipe, stderr=pipe, start_new_session=True
            )
        except OSError as error:
            raise Error(
                f"Cannot run {program}: {error.strerror}. "
                "Install the wheel, or set the variable KRAFTIG to the path of the program."
            ) from None
        self._owner = os.getpid()
        self._lock = Lock()  # no request is queued after the final None
        self._is_closed = False
        self._requests: SimpleQueue[tuple[str, SimpleQueue[bytes]] | None] = SimpleQueue()
        self._log: deque[bytes] = deque(maxlen=MAX_LOG_LINES)
        # pytest redirects standard error between tests, so the descriptor is duplicated.
        self._log_thread = Thread(target=self._copy_log, args=[os.dup(2)], daemon=True)
        self._log_thread.start()
        Thread(target=self._exchange, daemon=True).start()

    def first_line(self) -> dict[str, Any]:
        """Waits for the start. If that fails or is interrupted, the process ends."""
        try:
            return self.request("")
        except BaseException:
            self.close()
            raise

    def request(self, command: str, timeout: float | None = None) -> dict[str, Any]:
        """Sends a command, unless it is empty, and returns the next line."""
        if os.getpid() != self._owner:
            raise Error("Only the process that has started a cluster can send commands to it.")
        reply: SimpleQueue[bytes] = SimpleQueue()
        with self._lock:
            if self._is_closed:
                raise Error("The cluster is closed.")
            self._requests.put((command, reply))
        try:
            line = reply.get(timeout=timeout)
        except Empty:
            raise TimeoutError(f"'{command}' has not completed within {timeout} s.") from None
        try:
            response: dict[str, Any] = json.loads(line)
        except ValueError:
            self.close()
            log = b"".join([*self._log, line]).decode(errors="replace")
            status = self._child.returncode
            raise Error(f"kraftig dev has ended with status {status}.\n{log}".strip()) from None
        if not response["ok"]:
            if not command:  # the log has the reason for which a node has not started
                self.close()
                raise Error(b"".join(self._log).decode(errors="replace").strip() or response["error"])
            raise Error(response["error"])
        return response

    def close(self) -> None:
        if os.getpid() != self._owner:
            return
        with self._lock:
            self._is_closed = True
            self._requests.put(None)
        self._child.terminate()
        try:
            self._child.wait(END_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._child.kill()
            self._child.wait()
        # The nodes share the pipe of the log, so this also waits for their end.
        self._log_thread.join(END_TIMEOUT_S)

    def _exchange(self) -> None:
        assert self._child.stdin and self._child.stdout
        with self._child.stdin as commands, self._child.stdout as responses:
            while request := self._requests.get():
                command, reply = request
                if command:
                    with suppress(BrokenPipeError):  # the response is then empty
                        os.write(commands.fileno(), f"{command}\n".encode())
                reply.put(responses.readline())

    def _copy_log(self, target: int) -> None:
        assert self._child.stderr
        with self._child.stderr as log:
            for line in log:
                self._log.append(line)
                with suppress(OSError):
                    os.write(target, line)
        os.close(target)
