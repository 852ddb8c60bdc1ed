"""Containers without Docker: commands run under `chroot` in the file tree of the image, with the variables and the command of packaging/Dockerfile.

A container has its own files, host name and processes. It uses the network of the test, unless it is given another one. Needs root, `unshare`, and
Debian's packages busybox-static, ca-certificates and netcat-openbsd.
"""

import json
import os
import re
import shutil
import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from tests.harness.assertions import one_line
from tests.harness.cleanup import kill_at_end
from tests.harness.programs import KRAFTIG, ROOT, run
from tests.harness.waiting import LIMIT_S, until

NAMESPACES = ("--mount", "--uts", "--pid", "--fork", "--kill-child")
# The arguments are the root directory, the host name and the command.
SET_UP = """set -e
mount -t proc proc "$1/proc"
for device in null zero random urandom; do touch "$1/dev/$device"; mount --bind /dev/$device "$1/dev/$device"; done
echo "$2" >/proc/sys/kernel/hostname
shift 2
exec "$@" """


def are_permitted() -> bool:
    return subprocess.run(["unshare", *NAMESPACES, "--net", "--mount-proc", "true"], capture_output=True, check=False).returncode == 0


def instructions(name: str) -> list[str]:
    """Returns the arguments of the instructions with this name in the last stage of the Dockerfile."""
    stage = (ROOT / "packaging" / "Dockerfile").read_text().rpartition("\nFROM ")[2]
    return re.findall(rf"^{name} (.*)", stage, re.MULTILINE)


class ImageTree:
    """The files of the image, with the binary under test."""

    def __init__(self, root: Path) -> None:
        self.root = root
        run(ROOT / "packaging" / "rootfs", root, "--binary", KRAFTIG)
        # Unlike the binary of the image, that of the tests may need shared libraries. Without a cache, the loader searches only /lib and the like.
        for name, library in re.findall(r"(?:(\S+) => )?(/\S+) \(0x", run("ldd", KRAFTIG, ok=False).stdout):
            copy = root / "lib" / name if name else root / library.lstrip("/")
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, copy)

    def container(self, root: Path, **options) -> Container:
        """Creates a container with a copy of the files in the new directory `root`. The options are those of `Container`."""
        root.mkdir(parents=True)
        run("cp", "-a", *(path for path in self.root.iterdir() if path.name != "kraftig"), root)
        os.link(self.root / "kraftig", root / "kraftig")
        return Container(root, **options)


class Container:
    """Its files remain from one command to the next.

    `hosts` maps names to addresses; the container's own name is 127.0.0.1 by default. `network` is a prefix for commands, such as that of
    `namespaces.Links.command`. `user` is `UID:GID`.
    """

    def __init__(self, root: Path, *, env: Mapping[str, object] | None = None, hostname: str = "container", hosts: Mapping[str, str] | None = None,
                 network: Sequence[str] = (), user: str = "0:0") -> None:
        self.root, self.hostname, self.network, self.user = root, hostname, network, user
        self.env = {**dict(line.split("=", 1) for line in instructions("ENV")), "HOSTNAME": hostname, **(env or {})}
        self.log = root.with_name(f"{root.name}.log")
        self.process: subprocess.Popen | None = None
        addresses = {"localhost": "127.0.0.1", hostname: "127.0.0.1", **(hosts or {})}
        self.write("/etc/hosts", "".join(f"{address} {name}\n" for name, address in addresses.items()))
        (root / "dev" / "fd").symlink_to("/proc/self/fd")
        for number, name in enumerate(("stdin", "stdout", "stderr")):
            (root / "dev" / name).symlink_to(f"/proc/self/fd/{number}")

    def write(self, path: str, text: str, mode: int = 0o644) -> None:
        """Creates a file in one step, because a command may be waiting for it."""
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        unfinished = file.with_name(f".{file.name}.part")
        unfinished.write_text(text)
        unfinished.chmod(mode)
        unfinished.rename(file)

    def command(self, *command: object) -> list[str]:
        """Returns the command line that runs a command in the container, or else that of the image."""
        variables = [f"{name}={value}" for name, value in self.env.items()]
        inner = ["env", "-i", *variables, shutil.which("chroot"), f"--userspec={self.user}", self.root, *(command or json.loads(instructions("CMD")[0]))]
        return [str(word) for word in (*self.network, "unshare", *NAMESPACES, "bash", "-c", SET_UP, "set-up", self.root, self.hostname, *inner)]

    def run(self, *command: object, **options) -> subprocess.CompletedProcess:
        """Runs a command to completion, with the options of `programs.run`. It does not see the process of `start`."""
        return run(*self.command(*command), **options)

    def start(self, *command: object) -> Container:
        """Starts the first process of the container, without waiting until it is ready."""
        with self.log.open("w") as log:
            self.process = subprocess.Popen(self.command(*command), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        kill_at_end(self.process)
        return self

    def output(self) -> str:
        """Returns both output streams of the last start."""
        return self.log.read_text(errors="replace")

    def wait_for(self, text: str) -> Container:
        def is_logged() -> bool:
            has_ended = self.process.poll() is not None
            is_found = text in self.output()
            assert is_found or not has_ended, f"{self.hostname} has ended: {one_line(self.output())}"
            return is_found

        until(f"{self.hostname} logs {text!r}", is_logged)
        return self

    def stop(self) -> int:
        """Sends SIGTERM to the first process, and returns its exit status."""
        os.kill(int(run("pgrep", "--parent", self.process.pid).stdout), signal.SIGTERM)
        return self.process.wait(LIMIT_S)
