"""`kraftig dev -- COMMAND`, and clusters with TLS and SASL."""

import json
import os
import pty
import signal
import subprocess
import sys
from functools import partial

import kraftig
import pytest
from confluent_kafka import Producer

from tests.harness.cleanup import kill_at_end
from tests.harness.dev import dev_cluster
from tests.harness.programs import KAFKA, KRAFTIG, ROOT, run
from tests.harness.waiting import LIMIT_S, until
from tests.operations.test_dev import has_ended, place  # noqa: F401

# Prints the processes of the cluster, its own id and that of a child, which ignores SIGTERM if it gets an argument.
FAMILY = """
import json, os, signal, subprocess, sys
child = subprocess.Popen(["sh", "-c", "trap '' TERM; " * len(sys.argv[1:]) + "echo; exec sleep 3600"], stdout=subprocess.PIPE)
child.stdout.readline()
print(*(node["pid"] for node in json.loads(os.environ["KRAFTIG_DEV"])["nodes"]), os.getpid(), child.pid, flush=True)
child.wait()
"""
# Prints each signal. SIGUSR1 ends it, after all earlier ones.
LISTENER = """
import signal, sys
numbers = {signal.SIGINT, signal.SIGQUIT, signal.SIGUSR1}
signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
print("ready", flush=True)
print("read", input(), flush=True)
while (number := signal.sigwait(numbers)) != signal.SIGUSR1:
    print(signal.Signals(number).name, flush=True)
print("end")
"""
SHARED_BROKER = """
import asyncio, os, signal, kraftig, pytest

@pytest.fixture(scope="session")
def servers(kraftig_broker):
    return kraftig_broker.bootstrap_servers

@pytest.mark.parametrize("fault", [
    lambda it: it.kill(1), lambda it: (it.kill(1), it.kill(101)), lambda it: it.pause(1), lambda it: it.close(),
    lambda it: (os.kill(it.pid, signal.SIGKILL), it.close()), lambda it: None])
def test_fault(kraftig_broker, servers, fault):
    assert [node.state for node in kraftig_broker.nodes().values()] == ["running"] * 2
    assert kraftig_broker.bootstrap_servers == servers
    fault(kraftig_broker)

def test_async():
    async def main():
        async with kraftig.Cluster(1) as cluster:
            assert cluster.directory.exists()
        assert not cluster.directory.exists()
    asyncio.run(main())
"""


def start(*command):
    """Runs the command without a terminal, as in CI."""
    process = subprocess.Popen([KRAFTIG, "dev", "--", *command], stdout=subprocess.PIPE, text=True, start_new_session=True)
    kill_at_end(process)
    return process


def test_the_command_gets_the_cluster_the_streams_and_the_last_word(tmp_path):
    script = '"$0" produce t && "$0" consume t && kcat -Cqe -t t && kcat -b "$KAFKA_BOOTSTRAP_SERVERS" -F /dev/null -Cqe -t t; exit 7'
    other = {"KRAFTIG_BOOTSTRAP_SERVER": "127.0.0.1:1", "KRAFTIG_COMMAND_CONFIG": "/missing"}
    result = run(KRAFTIG, "dev", "--brokers", 3, "--topic", "t", "--", "sh", "-c", script, KRAFTIG, stdin="a\n", env=other, ok=False)
    assert (result.returncode, result.stdout) == (7, "a\n" * 3), result.stderr
    assert not list((tmp_path / "place").iterdir())


@pytest.mark.parametrize(("command", "status"), [(["/missing"], 127), (["/"], 126), (["sh", "-c", "kill -KILL $$"], 137), (["true", "--help"], 0)])
def test_exit_statuses_are_those_of_a_shell(command, status, tmp_path):
    assert run(KRAFTIG, "dev", "--", *command, ok=False).returncode == status
    assert not list((tmp_path / "place").iterdir())


@pytest.mark.parametrize(("name", "status", "stubborn"), [("SIGINT", -2, []), ("SIGTERM", 143, ["yes"]), ("SIGKILL", -9, []), ("SIGKILL", -9, ["yes"])])
def test_nothing_remains_after_a_signal(name, status, stubborn, tmp_path):
    process = start(sys.executable, "-c", FAMILY, *stubborn)
    ids = process.stdout.readline().split()
    assert len(ids) == 4
    os.killpg(process.pid, signal.Signals[name])
    assert process.wait(LIMIT_S) == status
    until("all processes have ended", lambda: all(map(has_ended, ids)))
    assert not list((tmp_path / "place").iterdir())


def test_a_command_ends_if_the_supervisor_is_killed_as_it_starts():
    """Whether the command or the supervisor runs first is a matter of chance, so this is repeated."""
    for _ in range(20):
        process = start("sh", "-c", "echo $$; kill -KILL $PPID; exec sleep 3600")
        command = process.stdout.readline().strip()
        assert process.wait(LIMIT_S) == -signal.SIGKILL
        until("the command has ended", partial(has_ended, command))


@pytest.mark.parametrize("end", ["typed", "SIGTERM", "SIGKILL"])
def test_on_a_terminal_only_the_processes_of_the_command_end(end, tmp_path):
    screen, terminal = pty.openpty()
    # A child in the background of a script ignores Ctrl-C.
    inner = "sleep 3600 & echo $PPID $$ $!; wait"
    pipe = "" if end == "typed" else "| (cat; echo piped)"
    script = ["bash", "-c", f'"$0" dev -- sh -c "$1" {pipe}; echo next', str(KRAFTIG), inner]
    process = subprocess.Popen(["env", "--default-signal=INT", "setsid", "--ctty", *script], stdin=terminal, stdout=subprocess.PIPE, text=True)
    kill_at_end(process)
    ids = process.stdout.readline().split()
    assert len(ids) == 3
    if end == "typed":
        os.write(screen, b"\x03")
    else:
        os.kill(int(ids[0]), signal.Signals[end])
    until("all processes have ended", lambda: all(map(has_ended, ids)))
    assert process.stdout.read() == ("" if end == "typed" else "piped\nnext\n")
    until("the data is deleted", lambda: not list((tmp_path / "place").iterdir()))
    os.close(screen)
    os.close(terminal)


def test_on_a_terminal_the_command_reads_and_gets_each_signal_once():
    screen, terminal = pty.openpty()
    command = ["setsid", "--ctty", str(KRAFTIG), "dev", "--", sys.executable, "-c", LISTENER]
    process = subprocess.Popen(command, stdin=terminal, stdout=subprocess.PIPE, text=True)
    kill_at_end(process)
    assert process.stdout.readline() == "ready\n"
    os.write(screen, b"typed\n")
    assert process.stdout.readline() == "read typed\n"
    process.send_signal(signal.SIGINT)
    assert process.stdout.readline() == "SIGINT\n"
    # While the supervisor is stopped, it cannot pass on a copy that merges with the terminal's signal.
    process.send_signal(signal.SIGSTOP)
    os.waitpid(process.pid, os.WUNTRACED)
    os.write(screen, b"\x03")
    assert process.stdout.readline() == "SIGINT\n"
    process.send_signal(signal.SIGCONT)
    process.send_signal(signal.SIGUSR1)
    assert (process.stdout.read(), process.wait(LIMIT_S)) == ("end\n", 0)
    os.close(screen)
    os.close(terminal)


@pytest.mark.parametrize("flags", ["", "--brokers 1"])
def test_the_end_of_the_parent_is_reported(flags, tmp_path):
    script = f'"$0" dev {flags} >{tmp_path}/line & until [ -s {tmp_path}/line ]; do sleep 0.05; done'
    assert "kraftig dev -- COMMAND" in run("sh", "-c", script, KRAFTIG).stderr


def test_settings_of_a_topic():
    cluster = dev_cluster(topics=["a", "b"], topic_settings={"a": {"cleanup.policy": "compact,delete", "preallocate": False}})
    a, b = (run(KRAFTIG, "configs", "-c", cluster.client_file, "--describe", "--topic", topic).stdout for topic in "ab")
    assert "cleanup.policy=compact,delete" in a and "preallocate=false" in a and "cleanup.policy" not in b
    for topics, words in (([], "Add --topic a"), (["a"], "Cannot create the topic a")):
        with pytest.raises(kraftig.Error, match=words):
            dev_cluster(topics=topics, topic_settings={"a": {"cleanup.policy": "none"}})


@pytest.mark.parametrize(("tls", "sasl", "protocol"), [(True, True, "SASL_SSL"), (True, False, "SSL"), (False, "plain", "SASL_PLAINTEXT"),
                                                       (False, "SCRAM-SHA-256", "SASL_PLAINTEXT")])
def test_the_files_of_a_secured_cluster_work(tls, sasl, protocol):
    cluster = dev_cluster(2, tls=tls, sasl=sasl, topics={"t": 2})
    assert cluster.client["security.protocol"] == protocol
    assert {file.stat().st_mode & 0o777 for file in (cluster.client_file, cluster.kcat_file)} == {0o600}
    cluster.restart(2)
    cluster.wait()
    producer = Producer(cluster.client)
    producer.produce("t", "a", partition=0)
    assert producer.flush(LIMIT_S) == 0
    run("kcat", "-F", cluster.kcat_file, "-P", "-t", "t", "-p", 1, stdin="b")
    assert sorted(run(KRAFTIG, "consume", "t", "-c", cluster.client_file).stdout.split()) == ["a", "b"]
    assert run(KRAFTIG, "consume", "t", "-b", cluster.bootstrap_servers, ok=False).returncode == 1


@pytest.mark.kafka
@pytest.mark.long
def test_the_client_of_java_logs_in_with_the_printed_file():
    script = '"$0" topics --bootstrap-server "$KAFKA_BOOTSTRAP_SERVERS" --command-config "$KRAFTIG_COMMAND_CONFIG" --list'
    assert run(KRAFTIG, "dev", "--tls", "--sasl", "--topic", "t", "--", "sh", "-c", script, KAFKA).stdout == "t\n"


def test_status_names_a_failed_login_once(tmp_path):
    cluster = dev_cluster(3, sasl=True)
    (file := tmp_path / "client").write_text(cluster.client_file.read_text().replace(cluster.client["sasl.password"], "a]b"))
    [problem] = json.loads(run(KRAFTIG, "status", "-c", file, "--json", "--timeout-ms", LIMIT_S * 1000, ok=False).stdout)["problems"]
    assert problem["sentence"].count("Authentication failed") == 1 and problem["help"].endswith("#logins-fail"), problem
    run(KRAFTIG, "configs", "-c", cluster.client_file, "--alter", "--user", "kraftig", "--add-config", "SCRAM-SHA-512=[password=a]b]")
    until("the password works", lambda: run(KRAFTIG, "topics", "--list", "-c", file, ok=False).returncode == 0)


def test_the_shared_broker_recovers(tmp_path):
    (tmp_path / "test_shared.py").write_text(SHARED_BROKER)
    env = {"PYTHONPATH": str(ROOT / "packaging/python"), "KRAFTIG": str(KRAFTIG)}
    result = run(sys.executable, "-m", "pytest", "-p", "kraftig.pytest_plugin", tmp_path / "test_shared.py", env=env, limit=3 * LIMIT_S)
    assert "7 passed" in result.stdout


def test_a_missing_command_is_a_warning():
    process = subprocess.Popen([KRAFTIG, "dev", "--"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    kill_at_end(process)
    assert "No command follows --" in process.stderr.readline()
    assert "bootstrap_servers" in json.loads(process.stdout.readline())
