#!/usr/bin/env python3
"""The commands of docs/security.md, literally: a cluster gets TLS, users and ACLs while clients write and read. No acknowledged record may be lost,
and no write may wait for much longer than during a restart without changes.

    secure.py [--quick]

Without --quick, each stage is also undone and repeated. Runs in its own namespaces, so that the ports, /tmp/kraftig-replicated and the list of processes are those of a
new machine. Needs root or user namespaces, OpenSSL 3, and `ip`, `mount`, `ss` and `unshare`.
"""
import os
import re
import shutil
import subprocess
import sys
import textwrap
import threading
import time
from collections.abc import Callable
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition

from tests.harness.assertions import eq, has, one_line
from tests.harness.node import Checks, arguments, time_limit_s
from tests.harness.programs import KRAFTIG, ROOT, run
from tests.harness.waiting import LIMIT_S, until

INSIDE = "KRAFTIG_SECURE_INSIDE"
DATA = Path("/tmp/kraftig-replicated")
TOPIC = "orders"
OPEN = "localhost:9292,localhost:9294,localhost:9296"
SECURED = "localhost:9392,localhost:9394,localhost:9396"
START = """
    id=$(kraftig storage random-uuid)
    for f in config/replicated/*; do kraftig storage format --cluster-id "$id" --config "$f"; done
    for f in config/replicated/*; do kraftig server start "$f" 2> /dev/null & done
    until kraftig topics --bootstrap-server localhost:9292 --create --topic orders --partitions 6 --replication-factor 3; do sleep 0.1; done
"""

# Each fails. The last ones start a new broker, and then all nodes, whose names are not in super.users.
MISTAKES = """
    set +e
    client() { timeout 5 kraftig topics --bootstrap-server $1 --command-config wrong.properties --describe --topic orders; }
    sed 's/password=.*/password="wrong";/' shop.properties > wrong.properties; client localhost:9392
    echo > wrong.properties; client localhost:9392
    grep ^ssl shop.properties > wrong.properties; echo security.protocol=SSL >> wrong.properties; client localhost:9392
    grep -v ^ssl shop.properties > wrong.properties; client localhost:9392
    cp shop.properties wrong.properties; client 127.0.0.1:9392
    timeout 5 kraftig console-consumer --bootstrap-server localhost:9392 --command-config shop.properties --topic other \\
        --partition 0 --offset earliest --max-messages 1
    openssl req $key -keyout other.key -subj /CN=node-1 -addext subjectAltName=DNS:other |
        openssl x509 -req -copy_extensions copy -CA ca.crt -CAkey ca.key -out other.crt
    cat other.key other.crt > other.pem
    kraftig configs "${tools[@]}" --alter --broker 1 --add-config listener.name.clients.ssl.keystore.location=$PWD/other.pem
    certificate node-4
    sed 's/node-1/node-4/; s/^node.id=1/node.id=4/; s/^process.roles=.*/process.roles=broker/' node-1.properties > node-4.properties
    echo listeners=CLIENTS://localhost:9398 >> node-4.properties
    kraftig storage format --cluster-id $id --config node-4.properties
    timeout 5 kraftig server start node-4.properties 2> node-4.log
    kraftig server stop
    while pgrep -f "server start" > /dev/null; do sleep 0.1; done
    for n in 1 2 3; do
        echo "super.users=User:admin,User:node,User:CN=node-1" >> node-$n.properties
        timeout 5 kraftig server start node-$n.properties 2>> node-$n.log &
    done
    wait
    set -e
"""

if INSIDE not in os.environ:
    os.environ[INSIDE] = "1"
    namespaces = ["unshare", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    os.execvp("unshare", [*namespaces, sys.executable, *sys.argv])

a = arguments(__doc__, quick={"action": "store_true", "help": "do not undo the stages"})
check = Checks()
FOLDER = a.dir / "secured"


def sections() -> dict[str, list[str]]:
    """Returns the blocks of commands below each heading of the page."""
    _, *parts = re.split(r"^##+ (.*)\n", (ROOT / "docs" / "security.md").read_text(), flags=re.M)
    return {title: [textwrap.dedent(block) for block in re.findall(r"(?:^    .*\n)(?:(?:    .*)?\n)*", text, re.M)]
            for title, text in zip(parts[::2], parts[1::2])}


class Shell:
    """A shell in which the commands run one after the other, as in a terminal. A command that fails ends it."""

    def __init__(self, folder: Path) -> None:
        self.output = folder / "output"
        path = f"{folder}:{os.environ['PATH']}"
        (folder / "kraftig").symlink_to(KRAFTIG)
        with self.output.open("wb") as output:
            self.process = subprocess.Popen(["bash", "-e", "-o", "pipefail"], cwd=folder, stdin=subprocess.PIPE, stdout=output, stderr=output,
                                            env={**os.environ, "PATH": path}, text=True)
        self.blocks = 0

    def __call__(self, commands: str) -> str:
        """Runs commands and returns their output."""
        self.blocks += 1
        end, start = f"end of block {self.blocks}\n", self.output.stat().st_size
        assert self.process.stdin
        self.process.stdin.write(f"{commands}\necho; echo '{end.strip()}'\n")
        self.process.stdin.flush()

        def printed() -> str:
            return self.output.read_bytes()[start:].decode()
        until(f"the end of {one_line(commands)!r}", lambda: printed().endswith(end) or self.process.poll() is not None)
        eq(self.process.poll(), None, f"status of the shell ({one_line(printed())})")
        return printed().removesuffix(end)


class Application:
    """Writes numbers with acks=all, and reads them as a member of a group."""

    def __init__(self) -> None:
        self.written = 0
        self.acknowledged: set[int] = set()
        self.last_read = -1
        self.errors: list[str] = []
        self.longest_s = 0.0

    def start(self, settings: dict[str, str]) -> None:
        self.is_stopping = False
        self.threads = [threading.Thread(target=work, args=(settings,), daemon=True) for work in (self.write, self.read)]
        for thread in self.threads:
            thread.start()

    def stop(self) -> None:
        self.is_stopping = True
        for thread in self.threads:
            thread.join(LIMIT_S)
            assert not thread.is_alive(), "the application does not stop"

    def write(self, settings: dict[str, str]) -> None:
        producer = Producer({**settings, "acks": "all", "linger.ms": 0})
        while not self.is_stopping:
            producer.produce(TOPIC, str(self.written), on_delivery=self.on_delivery(self.written, time.monotonic()))
            self.written += 1
            producer.poll(0.01)
        producer.flush(LIMIT_S)

    def on_delivery(self, number: int, start: float) -> Callable[[KafkaError | None, Message], None]:
        def store(error: KafkaError | None, _: Message) -> None:
            if error:
                self.errors.append(str(error))
                return
            self.acknowledged.add(number)
            self.longest_s = max(self.longest_s, time.monotonic() - start)
        return store

    def read(self, settings: dict[str, str]) -> None:
        consumer = Consumer({**settings, "group.id": "shop", "auto.offset.reset": "earliest"})
        consumer.subscribe([TOPIC])
        while not self.is_stopping:
            message = consumer.poll(0.1)
            if message and not message.error():
                self.last_read = max(self.last_read, int(message.value()))
        consumer.close()

    def pause_s(self) -> float:
        """Waits until new records are written and read. Returns the longest time until an acknowledgement since the last call."""
        number = self.written
        until("new records are read", lambda: self.errors or self.last_read > number)
        eq(self.errors, [], "errors of the producer")
        longest, self.longest_s = self.longest_s, 0.0
        return longest


def new_machine() -> None:
    DATA.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "tmpfs", DATA)
    run("ip", "link", "set", "lo", "up")
    shutil.copytree(ROOT / "config", a.dir / "config")
    for file in (a.dir / "config" / "replicated").iterdir():
        # If a broker does not stop cleanly, writes wait until its session expires. A long session distinguishes that from a busy machine.
        file.write_text(f"{file.read_text()}\nbroker.session.timeout.ms=120000\n")
    shell(START)
    application.start({"bootstrap.servers": OPEN, "log_level": "0"})


def prepare() -> float:
    """Prepares the change, and restarts the nodes without one. Returns the longest pause of the application."""
    for commands in page["Prepare"]:
        shell(commands)
    application.pause_s()
    shell("for n in 1 2 3; do restart $n; done")
    return application.pause_s()


def settings(user: str) -> dict[str, str]:
    """Returns a user's settings for librdkafka, as the page shows them."""
    (password,) = re.findall('password="(.*)"', (FOLDER / f"{user}.properties").read_text())
    lines = page["Clients"][0].replace("shop", user).replace("PASSWORD", password).replace("ca.crt", str(FOLDER / "ca.crt"))
    return {"bootstrap.servers": SECURED, "log_level": "0", **dict(line.split("=", 1) for line in lines.split())}


def execute(commands: str) -> None:
    """Executes commands of the page. Before the old ports are checked, the application moves to the new ones."""
    if commands.startswith("ss "):
        application.stop()
        application.start(settings("shop"))
        application.pause_s()
        eq(shell(commands).strip(), "", "connections to the old ports")
        return
    shell(commands)
    pause_s = application.pause_s()
    assert pause_s < time_limit_s(normal_s), f"a write waited for {pause_s:.1f} s, and {normal_s:.1f} s during a restart without changes"
    pauses_s.append(pause_s)


def stage(number: int) -> None:
    """Executes a stage. Without --quick, also undoes it, and executes it again."""
    (commands,) = (blocks for title, blocks in page.items() if title.startswith(f"Stage {number}"))
    for block in commands if a.quick else (*commands, f"undo {number}", *commands):
        execute(block)


def secured() -> None:
    """The old listeners are closed, and the controllers use the new ones."""
    eq(run("ss", "-Hltn", "sport >= :9292 and sport <= :9297").stdout, "", "old listeners")
    has(shell(page["Stage 3: close the old listeners"][-1]), "all 3 voters are with it")


def nothing_is_lost() -> None:
    application.stop()
    eq(application.errors, [], "errors of the producer")
    consumer = Consumer({**settings("admin"), "group.id": "none", "enable.partition.eof": True, "enable.auto.commit": False})
    partitions = list(consumer.list_topics(TOPIC, LIMIT_S).topics[TOPIC].partitions)
    consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in partitions])
    found, ends = set(), 0
    while ends < len(partitions):
        message = consumer.poll(LIMIT_S)
        assert message, "no response to the consumer"
        if message.error():
            eq(message.error().code(), KafkaError._PARTITION_EOF, "error of the consumer")
            ends += 1
        else:
            found.add(int(message.value()))
    consumer.close()
    assert application.acknowledged, "no record was acknowledged"
    eq(sorted(application.acknowledged - found), [], "lost records")


def certificate() -> None:
    """Both listeners use the new certificate."""
    def serials() -> list[str]:
        return [shell(f"(openssl s_client -connect localhost:{port} < /dev/null 2> /dev/null || true) | openssl x509 -noout -serial") for port in (9392, 9393)]
    before = serials()
    for commands in page["Replace a certificate"]:
        shell(commands)
    new = re.findall("serial=.*", shell("openssl x509 -noout -serial -in node-1.crt"))
    until("both listeners use the new certificate", lambda: [re.findall("serial=.*", text) for text in serials()] == [new, new])
    assert new[0] not in before[0], "the certificate is the old one"


def quotas_and_tokens() -> None:
    has(shell("\n".join(page["Quotas"])), "consumer_byte_rate=2.097152E7")
    token_id, hmac = re.findall(r"^(\S{22}) +(\S+==) +User:shop", shell("\n".join(page["Delegation tokens"])), re.M)[0]
    listed = shell(f"""
        sed 's|username=.*|username="{token_id}" password="{hmac}" tokenauth="true";|' shop.properties > token.properties
        kraftig topics --bootstrap-server localhost:9392 --command-config token.properties --list""")
    eq(listed.strip(), TOPIC, "topics of the token's owner")


def messages() -> None:
    """Every message of the page's last table is that of a mistake."""
    line, command = page["Audit log"]
    shell(command)
    said = shell(MISTAKES + "cat node-?.log")
    has(said, line.strip().removesuffix("..."), "Principal = User:admin is Allowed")
    text = (ROOT / "docs" / "security.md").read_text().partition("## Messages")[2]
    has(said, *re.findall(r"^\| `(.*?)`", text, re.M))


page = sections()
shell, application = Shell(a.dir), Application()
pauses_s: list[float] = []
if check("an open cluster", new_machine) and (normal_s := check("preparation, and a restart", prepare)):
    if all(check(f"stage {number}", stage, number) for number in (1, 2, 3)):
        check("only secured connections", secured)
        check(f"writes waited for at most {max(pauses_s):.1f} s; nothing is lost", nothing_is_lost)
        check("a new certificate", certificate)
        check("quotas and delegation tokens", quotas_and_tokens)
        check("messages", messages)
check.finish()
