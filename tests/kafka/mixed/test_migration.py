"""Follows docs/upgrade.md with three controllers and three brokers, with TLS and ACLs, while clients run. `-s` shows the pauses."""

import os
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.harness.assertions import eq, has
from tests.harness.cluster import Cluster
from tests.harness.programs import KRAFTIG, ROOT, kafka_release, output_when_ready, run
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.mixed.workload import PARTITIONS, TOPICS, History, Workload
from tests.security.certificates import Certificates

PAGE = (ROOT / "docs" / "upgrade.md").read_text()
KEYS: dict = {
    "listener.security.protocol.map": "CONTROLLER:SSL,CLIENTS:SSL",
    "inter.broker.listener.name": "CLIENTS",
    "ssl.client.auth": "required",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:CN=node",
    "min.insync.replicas": 2,
    "offsets.topic.replication.factor": 3,
    "transaction.state.log.replication.factor": 3,
    "transaction.state.log.min.isr": 2,
    "transaction.state.log.num.partitions": 4,
    "log.cleaner.dedupe.buffer.size": 8_000_000,
}
SMALL_JVM = {"KAFKA_HEAP_OPTS": "-Xmx300M", "KAFKA_OPTS": "-XX:TieredStopAtLevel=1 -XX:-UseG1GC -XX:+UseSerialGC"}


def command(start):
    """Returns the page's command that starts with this text."""
    return re.search(rf"^    ({re.escape(start)}.*)$", PAGE, re.M)[1]


class Operator:
    def __init__(self, base, kind):
        self.base, self.certificates = base, Certificates(base)
        for user in ("node", "admin", "app"):
            self.certificates.sign(user, f"/CN={user}")
        kinds = {"kafka": "aaa", "kraftig": "kkk"}[kind]
        self.cluster = Cluster(base, controllers=kinds, brokers=kinds, voters=[1, 2, 3], release=kafka_release(), **KEYS, **self.stores("node"))
        for node in self.cluster.nodes.values():
            node.env = SMALL_JVM
            node.configure(**{key: node.properties[key].replace("PLAINTEXT", "CLIENTS") for key in ("listeners", "advertised.listeners") if key in node.properties})
        self.bootstrap = ",".join(node.bootstrap for node in self.cluster.brokers.values())
        (base / "kraftig").symlink_to(KRAFTIG)

    def stores(self, user):
        return {"ssl.keystore.type": "PEM", "ssl.keystore.location": self.certificates.pem(user),
                "ssl.truststore.type": "PEM", "ssl.truststore.location": self.certificates.path("ca.crt")}

    def client_file(self, user):
        keys = {"bootstrap.servers": self.bootstrap, "security.protocol": "SSL", **self.stores(user)}
        (file := self.base / f"{user}.properties").write_text("".join(f"{key}={value}\n" for key, value in keys.items()))
        return file

    def shell(self, line, node, user="admin", **kw):
        """Runs a command in the directory of a node, with the variables of the page."""
        env = {"PATH": f"{self.base}:{os.environ['PATH']}", "KRAFTIG_BOOTSTRAP_SERVER": self.bootstrap, "KRAFTIG_COMMAND_CONFIG": str(self.files[user]),
               "id": str(node.node_id)}
        return run("env", "-C", node.base, "bash", "-c", f"exec {line}", env=env, **kw)

    def start(self):
        self.files = {user: self.client_file(user) for user in ("node", "admin", "app")}
        with ThreadPoolExecutor() as pool:
            list(pool.map(self.cluster.format, self.cluster.nodes.values()))
        self.cluster.spawn()
        for node in self.cluster.brokers.values():
            self.shell(command("kraftig migration wait"), node, "node", limit=2 * LIMIT_S)
        for topic in (*TOPICS, "secret"):
            output_when_ready(KRAFTIG, "topics", "-b", self.bootstrap, "--command-config", self.files["node"], "--create", "--if-not-exists", "--topic", topic,
                              "--partitions", len(PARTITIONS), "--replication-factor", 3)
        # The permissions that the page names, and those of the application.
        for acl in ("admin --cluster --operation Describe --operation DescribeConfigs --operation Alter",
                    "admin --topic '*' --group '*' --operation Describe --operation DescribeConfigs",
                    "app --topic app- --group app- --transactional-id app- --resource-pattern-type prefixed --operation All"):
            self.shell(f"kraftig acls --add --allow-principal User:CN={acl}", node, "node")
        until("the ACLs are in effect", lambda: all(self.topics_of_app(node) == sorted(TOPICS) for node in self.cluster.brokers.values()))
        settings = {"bootstrap.servers": self.bootstrap, "security.protocol": "SSL", "ssl.ca.location": self.certificates.path("ca.crt"),
                    "ssl.certificate.location": self.certificates.path("app.crt"), "ssl.key.location": self.certificates.path("app.key")}
        self.workload = Workload(self.files["app"], settings)
        self.workload.progresses()

    def topics_of_app(self, broker):
        return sorted(self.shell(f"kraftig topics -b {broker.bootstrap} --list", broker, "app").stdout.split())

    def check(self):
        for node in self.cluster.nodes.values():
            # A node of a busy machine may respond too late, which is the status 3.
            def completed(node=node):
                result = self.shell(command("kraftig migration check"), node, ok=False)
                return result.returncode != 3 and result
            result = until("the check is complete", completed)
            eq(result.returncode, 0, f"status of the check ({result.stdout}{result.stderr})")
            has(result.stdout, f"files of node {node.node_id}", "settings of controller 1", "settings of broker 6", "settings of 8 topics", "Ready")
        print(result.stdout)
        result = self.shell(command("kraftig migration check"), node, "app", ok=False)
        eq(result.returncode, 3, f"status of a check without permissions ({result.stdout})")
        has(result.stdout, "This user may not see its settings", "This user may not see all topics and groups")

    def replace_all(self, kind):
        """Replaces the controllers, then the brokers. A transaction stays open meanwhile."""
        self.workload.command("begin")
        self.workload.pauses_s()
        pauses, before = {}, self.cluster[1].kind
        for node in self.cluster.nodes.values():
            start = time.monotonic()
            node.stop()
            node.kind = kind
            node.spawn()
            has(self.shell(command("kraftig migration wait"), node, limit=2 * LIMIT_S).stdout, "The next may go")
            if node.node_id in self.cluster.brokers:
                # A leader may leave the ISR on a busy machine.
                until("the preferred leaders are elected", lambda node=node: self.shell(command("kraftig leader-election"), node, ok=False).returncode == 0)
                eq(self.topics_of_app(node), sorted(TOPICS), "the topics that ACLs show to the application")
            self.workload.progresses()
            pauses[node.node_id] = self.workload.pauses_s()
            shown = ", ".join(f"{topic} {seconds:.2f} s" for topic, seconds in sorted(pauses[node.node_id].items()))
            print(f"node {node.node_id} to {kind} in {time.monotonic() - start:.0f} s, load {os.getloadavg()[0]:.1f}; longest pauses: {shown}", flush=True)
        self.workload.command("commit")
        print(f"from {before} to {kind}: the longest pause is {max(max(of_node.values()) for of_node in pauses.values()):.2f} s", flush=True)

    def finish(self):
        self.workload.finish()
        history = self.workload.history
        print(f"acknowledged: {sum(map(len, history.acknowledged.values()))} records, {len(history.transactions)} transactions; errors: {history.errors}")
        eq([error for error in history.errors if error.startswith(("java:", "librdkafka:"))], [], "errors of the idempotent producers")


@pytest.mark.slow
@pytest.mark.kafka
@pytest.mark.parametrize("kinds", ["kafka kraftig kafka kafka", "kraftig kraftig"], ids=["there and back, then a roll of Kafka", "a roll of kraftig"])
def test_replacing_all_nodes_loses_and_doubles_nothing(tmp_path, kinds):
    first, *others = kinds.split()
    operator = Operator(tmp_path, first)
    operator.start()
    operator.check()
    for kind in others:
        operator.replace_all(kind)
    operator.finish()


@pytest.mark.parametrize(("fault", "message"), [
    (lambda history, logs: logs["app-java"].clear(), "lost records"),
    (lambda history, logs: logs["app-java"].update({(0, 1): "a"}), "doubled records"),
    (lambda history, logs: logs["app-copy"].clear(), "the copy"),
    (lambda history, logs: logs["app-transactions"].update({(0, 0): "7"}), "visible records"),
    (lambda history, logs: history.add("transaction", "7", "committed"), "visible records"),
    (lambda history, logs: history.add("done", "commit"), "long transactions"),
    (lambda history, logs: history.read["copier"].clear(), "has missed"),
    (lambda history, logs: history.add("read", "copier", 0, 0), "after it was committed"),
])
def test_detects_a_wrong_history(fault, message):
    history, logs = History(), {topic: {(0, 0): "a"} if topic in ("app-java", "app-copy") else {} for topic in TOPICS}
    history.add("acknowledged", "app-java", 0, 0, "a", 0.1)
    for group in ("copier", "java-classic", "java-consumer"):
        history.add("read", group, 0, 0)
        history.add("committed", group, 0, 1)
    history.check(logs)
    fault(history, logs)
    with pytest.raises(AssertionError, match=message):
        history.check(logs)
