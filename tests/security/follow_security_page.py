"""The commands of docs/security.md, literally: a cluster gets TLS, users and ACLs while clients write and read. No acknowledged record may be lost,
and no write may wait for much longer than during a restart without changes.

    python -m tests.security.follow_security_page DIRECTORY once|undo

With `undo`, each stage is also undone and repeated. It stops all kraftig processes that it sees, so test_secure_running_cluster.py starts it in new
namespaces.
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

from tests.harness.assertions import eq, has, one_line, time_limit_s
from tests.harness.programs import KRAFTIG, ROOT, run
from tests.harness.steps import Step, failures_of
from tests.harness.waiting import LIMIT_S, until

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


class Operator:
    """Follows the page in a shell, while the application runs."""

    def __init__(self, directory: Path, undoes: bool) -> None:
        self.dir, self.undoes, self.normal_pause_s = directory, undoes, 0.0
        self.page, self.shell, self.application = sections(), Shell(directory), Application()

    def follow(self, step: Step) -> None:
        is_prepared = step("an open cluster", self.start_open_cluster) and step("preparation, and a restart", self.prepare)
        if is_prepared and all(step(f"stage {number}", self.stage, number) for number in (1, 2, 3)):
            step("only secured connections", self.only_secured_connections)
            step("nothing is lost", self.nothing_is_lost)
            step("a new certificate", self.replace_certificate)
            step("quotas and delegation tokens", self.quotas_and_tokens)
            step("messages", self.messages)

    def start_open_cluster(self) -> None:
        DATA.mkdir(exist_ok=True)
        run("mount", "-t", "tmpfs", "tmpfs", DATA)
        run("ip", "link", "set", "lo", "up")
        shutil.copytree(ROOT / "config", self.dir / "config")
        for file in (self.dir / "config" / "replicated").iterdir():
            # If a broker does not stop cleanly, writes wait until its session expires. A long session distinguishes that from a busy machine.
            file.write_text(f"{file.read_text()}\nbroker.session.timeout.ms=120000\n")
        self.shell(START)
        self.application.start({"bootstrap.servers": OPEN, "log_level": "0"})

    def prepare(self) -> None:
        """Prepares the change, and restarts the nodes without one. Measures the pause of the application."""
        for commands in self.page["Prepare"]:
            self.shell(commands)
        self.application.pause_s()
        self.shell("for n in 1 2 3; do restart $n; done")
        self.normal_pause_s = self.application.pause_s()

    def settings(self, user: str) -> dict[str, str]:
        """Returns a user's settings for librdkafka, as the page shows them."""
        (password,) = re.findall('password="(.*)"', (self.dir / "secured" / f"{user}.properties").read_text())
        lines = self.page["Clients"][0].replace("shop", user).replace("PASSWORD", password).replace("ca.crt", str(self.dir / "secured" / "ca.crt"))
        return {"bootstrap.servers": SECURED, "log_level": "0", **dict(line.split("=", 1) for line in lines.split())}

    def execute(self, commands: str) -> None:
        """Executes commands of the page. Before the old ports are checked, the application moves to the new ones."""
        if commands.startswith("ss "):
            self.application.stop()
            self.application.start(self.settings("shop"))
            self.application.pause_s()
            eq(self.shell(commands).strip(), "", "connections to the old ports")
            return
        self.shell(commands)
        pause_s = self.application.pause_s()
        assert pause_s < time_limit_s(self.normal_pause_s), f"a write waited for {pause_s:.1f} s, and {self.normal_pause_s:.1f} s during a restart without changes"
        print(f"writes waited for at most {pause_s:.1f} s")

    def stage(self, number: int) -> None:
        """Executes a stage. With `undoes`, also undoes it, and executes it again."""
        (commands,) = (blocks for title, blocks in self.page.items() if title.startswith(f"Stage {number}"))
        for block in (*commands, f"undo {number}", *commands) if self.undoes else commands:
            self.execute(block)

    def only_secured_connections(self) -> None:
        """The old listeners are closed, and the controllers use the new ones."""
        eq(run("ss", "-Hltn", "sport >= :9292 and sport <= :9297").stdout, "", "old listeners")
        has(self.shell(self.page["Stage 3: close the old listeners"][-1]), "all 3 voters are with it")

    def nothing_is_lost(self) -> None:
        self.application.stop()
        eq(self.application.errors, [], "errors of the producer")
        consumer = Consumer({**self.settings("admin"), "group.id": "none", "enable.partition.eof": True, "enable.auto.commit": False})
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
        assert self.application.acknowledged, "no record was acknowledged"
        eq(sorted(self.application.acknowledged - found), [], "lost records")

    def replace_certificate(self) -> None:
        """Both listeners use the new certificate."""
        def serials() -> list[str]:
            command = "(openssl s_client -connect localhost:{} < /dev/null 2> /dev/null || true) | openssl x509 -noout -serial"
            return [self.shell(command.format(port)) for port in (9392, 9393)]
        before = serials()
        for commands in self.page["Replace a certificate"]:
            self.shell(commands)
        new = re.findall("serial=.*", self.shell("openssl x509 -noout -serial -in node-1.crt"))
        until("both listeners use the new certificate", lambda: [re.findall("serial=.*", text) for text in serials()] == [new, new])
        assert new[0] not in before[0], "the certificate is the old one"

    def quotas_and_tokens(self) -> None:
        has(self.shell("\n".join(self.page["Quotas"])), "consumer_byte_rate=2.097152E7")
        token_id, hmac = re.findall(r"^(\S{22}) +(\S+==) +User:shop", self.shell("\n".join(self.page["Delegation tokens"])), re.M)[0]
        listed = self.shell(f"""
            sed 's|username=.*|username="{token_id}" password="{hmac}" tokenauth="true";|' shop.properties > token.properties
            kraftig topics --bootstrap-server localhost:9392 --command-config token.properties --list""")
        eq(listed.strip(), TOPIC, "topics of the token's owner")

    def messages(self) -> None:
        """Every message of the page's last table is that of a mistake."""
        line, command = self.page["Audit log"]
        self.shell(command)
        output = self.shell(MISTAKES + "cat node-?.log")
        has(output, line.strip().removesuffix("..."), "Principal = User:admin is Allowed")
        text = (ROOT / "docs" / "security.md").read_text().partition("## Messages")[2]
        has(output, *re.findall(r"^\| `(.*?)`", text, re.M))


if __name__ == "__main__":
    assert os.getpid() == 1, "this program must be the first process of its namespace"
    sys.exit(failures_of(Operator(Path(sys.argv[1]), sys.argv[2] == "undo").follow) or 0)
