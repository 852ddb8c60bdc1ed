"""The commands of documents about Kafka (documents.txt), literally, in a folder of `kraftig install-tools --with-config`; and completions."""

import sys
from pathlib import Path

import pytest

from tests.harness.assertions import eq, has
from tests.harness.programs import KRAFTIG, ROOT, run

DOCUMENTS = Path(__file__).with_name("documents.txt").read_text().strip().split("\n\n")[1:]
# With these, localhost:9092, /tmp/kraft-combined-logs and the list of processes are those of a new machine. They need root or user namespaces.
NAMESPACES = ("--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")


@pytest.fixture
def folder(tmp_path):
    """Installs twice, which must do no harm."""
    for _ in range(2):
        run(KRAFTIG, "install-tools", "--with-config", tmp_path / "kafka")
    return tmp_path / "kafka"


def test_install_keeps_a_changed_configuration(folder):
    config = folder / "config" / "kraft" / "server.properties"
    config.write_text("changed")
    run(KRAFTIG, "install-tools", "--with-config", folder)
    assert config.read_text() == "changed"


@pytest.mark.parametrize("commands", DOCUMENTS, ids=range(1, len(DOCUMENTS) + 1))
def test_document(folder, commands):
    run("unshare", *NAMESPACES, f"--wd={ROOT}", sys.executable, "-m", "tests.operations.follow_document", folder, stdin=commands)


def test_completions():
    """Bash completes a flag of a tool."""
    script = f"""
        source <({KRAFTIG} completions bash)
        COMP_WORDS=(kraftig topics --partitio) COMP_CWORD=2
        _kraftig kraftig --partitio topics
        echo "${{COMPREPLY[@]}}" """
    eq(run("bash", "-c", script).stdout.split(), ["--partitions", "--partition-size-limit-per-response"], "completions")
    for shell in ("zsh", "fish"):
        has(run(KRAFTIG, "completions", shell).stdout, "metadata-shell")
