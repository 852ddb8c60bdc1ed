"""Checks the problems of `status`: their causes, their links and their commands."""

import re
import shlex
from collections.abc import Sequence

from tests.harness.programs import KRAFTIG, ROOT, run
from tests.operations.failures.agreement import eventually, sentences, survey
from tests.operations.failures.deployment import Deployment, Status

PAGE = "docs/troubleshooting.md"
ADDRESS_FLAGS = {"-b", "--bootstrap-server", "--bootstrap-controller"}
NOT_RUN = {"--accept-loss", "unclean", "--watch"}
COMMAND_LIMIT_S = 50  # below the 60 s for which a tool retries a node that does not respond


def await_causes(deployment: Deployment, via: list[str], causes: Sequence[str]) -> Status:
    """Waits until all other problems are consequences of these."""
    def check(timeout_s: float) -> Status:
        status = survey(deployment, timeout_s, via)
        problems = status["problems"]
        found = [problem["kind"] for problem in problems if not problem.get("consequence")]
        assert len(found) == len(causes) and all(map(re.fullmatch, causes, found, strict=True)), f"the causes are {found}, not {causes}: {sentences(status)}"
        assert not problems or not problems[0].get("consequence"), f"the first problem is a consequence: {sentences(status)}"
        return status
    return eventually(check)


def check_links(status: Status) -> None:
    headings = re.findall(r"^#+ (.*)$", (ROOT / PAGE).read_text(), re.M)
    sections = {f"{PAGE}#" + re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}
    for problem in status["problems"]:
        assert problem["help"] in sections, f"no section of the page: {problem}"


def check_commands(status: Status) -> None:
    """Runs the commands that are not for the machine of a node, and that give up no records."""
    for command in dict.fromkeys(problem["command"] for problem in status["problems"]):
        program, *words = shlex.split(command)
        assert not {"status", "--json"} <= set(words), f"`{command}` only repeats the problem"
        if program == "kraftig" and ADDRESS_FLAGS & set(words) and not NOT_RUN & set(words):
            eventually(lambda _: check_command(words))


def check_command(words: list[str]) -> None:
    result = run(KRAFTIG, *words, ok=False, limit=COMMAND_LIMIT_S)
    message = f"`kraftig {shlex.join(words)}` ends with {result.returncode}: {result.stdout}{result.stderr}"
    # A tool that diagnoses ends with 1 if it finds a problem. Errors of its own go to standard error.
    assert result.returncode == 0 or (result.returncode == 1 and result.stdout and not result.stderr), message
    # `quorum explain` has this word for a controller that rejects the tool.
    assert not re.search(r"\bbroken\b", result.stdout), message
