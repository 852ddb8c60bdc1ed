"""Runs the commands of the manual as they stand there, and compares what they print with what the page shows."""

import os
import re
import shutil
import subprocess
import textwrap
import tty
from pathlib import Path
from typing import NamedTuple

from tests.harness import namespaces
from tests.harness.cleanup import kill_at_end
from tests.harness.programs import KRAFTIG, KRAFTIG_CHECK, ROOT
from tests.harness.waiting import until

# The parts of an output that differ between runs.
VARYING = re.compile("|".join([
    r"(?<=Cluster )[\w-]{22}",
    r"(?<=directory id )[\w-]{22}",
    r"leader \d in epoch \d+; \d and \d",
    r'(?<="timestamp":)\d+',
    r"\d+(?= CompleteCommit)",  # a producer id
    r"(?<=archive:0:)[1-9]\d*",  # the end of a segment depends on the batches
    r"[\d.]+(?= MiB in the store)",
]))
# These change nothing, and show the state of a moment: on a busy machine, a node may respond late, or a commit may be incomplete.
REPORTS = ("kraftig status", "kraftig transactions list")
# Whether and when these lines appear depends on timing: the report of a tool that waits for a node, and Bash's report of a killed job.
OCCASIONAL = re.compile(r"^(Warning: .* (Trying again.*|Still waiting|Skipping it)\.|bash: line \d+: +\d+ Killed .*)\n", re.M)
SET_UP = 'mount --bind "$1" bin/kraftig && { [ ! -e "$2" ] || mount --bind "$2" bin/kraftig-check; } && mount --rbind . /tmp && cd /tmp/clone && exec bash -eu'
END = "End of the block\n"


def stable_lines(text: str) -> list[str]:
    return [VARYING.sub("*", " ".join(line.split())) for line in text.splitlines() if line.strip()]


class Block(NamedTuple):
    commands: str
    shown: str = "..."  # a line of three dots stands for any lines, and such a word for any part of a line

    def shows(self, output: str) -> bool:
        pattern = "".join(r"(.*\n)*" if line == "..." else ".*".join(map(re.escape, line.split("..."))) + "\n" for line in stable_lines(self.shown))
        return bool(re.fullmatch(pattern, "".join(line + "\n" for line in stable_lines(output))))

    def check(self, output: str) -> None:
        assert self.shows(output), f"{self.commands}printed:\n{output}but the page shows:\n{self.shown}"


def sections(page: str) -> dict[str, list[Block]]:
    """Returns the indented blocks below each heading that has any. Text before the first block of a section is no output of a command."""
    found: dict[str, list[Block]] = {}
    title = ""
    for heading, language, fenced, indented in re.findall(r"^## (.*)|^```(\w*)\n((?s:.*?))^```|((?:^    .*\n)+)", (ROOT / page).read_text(), re.M):
        title = heading or title
        if indented:
            found.setdefault(title, []).append(Block(textwrap.dedent(indented)))
        elif language == "text" and title in found:
            found[title][-1] = found[title][-1]._replace(shown=fenced)
    return found


class Shell:
    """Has its own processes and /tmp, and a new network that the test shares. It exits at the first command that fails, and the nodes end with it."""

    def __init__(self, base: Path) -> None:
        namespaces.enter_new_network()
        self.log, self.tmp = base / "shell.log", base / "tmp"
        shutil.copytree(ROOT / "config", self.tmp / "clone" / "config")
        (self.tmp / "bin").mkdir()
        for program in ("kraftig", "kraftig-check"):
            (self.tmp / "bin" / program).touch()
        programs = [KRAFTIG.resolve(), KRAFTIG_CHECK.resolve()]
        env = os.environ | {"PATH": f"/tmp/bin:{os.environ['PATH']}", "TMPDIR": "/tmp", "no_proxy": "localhost", "LC_ALL": "C.UTF-8", "NO_COLOR": "1"}
        screen, terminal = os.openpty()  # some tools print other lines to a file
        tty.setraw(terminal)
        with self.log.open("w") as log, open(screen), open(terminal):
            kill_at_end(subprocess.Popen(["cat"], stdin=screen, stdout=log, stderr=subprocess.DEVNULL))
            self.process = subprocess.Popen(["unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-c", SET_UP, "set-up", *programs],
                                            cwd=self.tmp, env=env, text=True, stdin=subprocess.PIPE, stdout=terminal, stderr=terminal)
        kill_at_end(self.process)

    def run(self, commands: str) -> str:
        """Returns the output, without the occasional lines."""
        start = len(self.log.read_text(errors="replace"))
        # `bash -e` alone would continue after the failure of `a` in a final `a && b`.
        print(f"{{\n{commands}\n}} </dev/null\n[ $? = 0 ]\nprintf '{END}'", file=self.process.stdin, flush=True)

        def ended() -> str:
            has_failed, output = self.process.poll() is not None, self.log.read_text(errors="replace")[start:]
            assert not has_failed, f"{commands}failed:\n{output}"
            return output if END in output else ""
        return OCCASIONAL.sub("", until(f"{commands!r} has ended", ended).replace(END, ""))

    def follow(self, *blocks: Block) -> None:
        for block in blocks:
            *others, last = block.commands.splitlines()
            if last.startswith(REPORTS):
                self.run("\n".join([":", *others]))
                self._await_report(Block(last, block.shown))
            else:
                block.check(self.run(block.commands))

    def _await_report(self, block: Block) -> None:
        """Repeats the command. Only its output counts, because `status` fails if it reports a problem."""
        until(f"{block.commands} prints {block.shown!r} in {self.log}", lambda: block.shows(self.run(f"{block.commands} || true")), every_s=0.2)
