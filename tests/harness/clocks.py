"""Sets the clocks of running processes forward and back with libfaketime: each process reads its offset from a file.

Only CLOCK_REALTIME changes: setting a clock does not affect the monotonic one.
"""
from pathlib import Path

LIBRARY = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
MISSING = None if LIBRARY else "libfaketime is not there (Debian's package faketime)"


class Clock:
    """The clock of one node."""

    def __init__(self, file):
        self.file = file
        self.set(0)
        # Started with `env`, so that only the node loads this library.
        self.command = ["env", f"LD_PRELOAD={LIBRARY}", f"FAKETIME_TIMESTAMP_FILE={file}", "FAKETIME_NO_CACHE=1", "FAKETIME_DONT_FAKE_MONOTONIC=1"]

    def set(self, seconds):
        """Sets the offset. The file is replaced atomically."""
        beside = self.file.with_suffix(".new")
        beside.write_text(f"{seconds:+d}\n")
        beside.rename(self.file)
