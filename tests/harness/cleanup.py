"""Ends the processes and removes the directories of a test when it ends. Outside of pytest, that happens when the program exits."""

import atexit
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

_scopes = [ExitStack()]
atexit.register(_scopes[0].close)
signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))


@contextmanager
def scope() -> Iterator[ExitStack]:
    """At its end, runs everything that was deferred within it, in reverse order."""
    with ExitStack() as stack:
        _scopes.append(stack)
        try:
            yield stack
        finally:
            _scopes.pop()


def defer(action: Callable[[], object]) -> None:
    """Calls `action` at the end of the current test, or of the module if a fixture of the module is being set up."""
    _scopes[-1].callback(action)


def kill(process: subprocess.Popen | None) -> None:
    """Kills a process if it runs."""
    if process and process.poll() is None:
        process.kill()
        process.wait()


def kill_at_end(process: subprocess.Popen) -> None:
    defer(lambda: kill(process))


def temp_dir() -> Path:
    """Creates a directory that is deleted at the end. Tests have `tmp_path`, which remains after a failure."""
    path = Path(tempfile.mkdtemp(prefix="kraftig-"))
    defer(lambda: shutil.rmtree(path, ignore_errors=True))
    return path
