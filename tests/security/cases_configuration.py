"""Configurations, each with a node of its own."""

import time

from tests.security.certificates import Certificates
from tests.security.checks import errors, eventually, same
from tests.security.connection import Closed, Connection
from tests.security.main_node import AUTHORIZER
from tests.harness.assertions import one_line
from tests.harness.waiting import LIMIT_S
from tests.security.registry import CASES, case, refuses
from tests.security.users import PLAIN, jaas, users

JAAS_FILE = """// For all listeners that have none of their own.
KafkaServer {
    org.apache.kafka.common.security.plain.PlainLoginModule required
    username="admin"
    password="admin-secret"
    user_admin="admin-secret"
    user_alice="for-others";
};
/* This one has. */
c.KafkaServer {
    org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin-secret" user_admin="admin-secret" user_alice="alice-secret" user_bob=bob;
};
"""
SASL = {"listener.name.c.plain.sasl.jaas.config": jaas(PLAIN, **users("admin", ["admin"]))}
TLS = {
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,C:SSL",
    "ssl.keystore.location": "{tls}/server.p12",
    "ssl.keystore.password": "store-secret",
    "ssl.keystore.type": "PKCS12",
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": "{tls}/ca.crt",
}


class Small:
    """A node with one listener for clients, C."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.port = nodes.ports(["CONTROLLER", "C"])

    def properties(self, more):
        return {
            "process.roles": "broker,controller",
            "node.id": 1,
            "controller.quorum.voters": f"1@127.0.0.1:{self.port['CONTROLLER']}",
            "controller.listener.names": "CONTROLLER",
            "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in self.port.items()),
            "log.dirs": self.nodes.path("small"),
            "inter.broker.listener.name": "C",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,C:SASL_PLAINTEXT",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.enabled.mechanisms": "PLAIN",
            "offsets.topic.replication.factor": 1,
            **more,
        }

    def connect(self, tls=None):
        return Connection(self.nodes.messages, self.port["C"], tls)


@case("jaas file from KAFKA_OPTS, and allow.everyone.if.no.acl.found", "own")
def _(nodes):
    path, small = nodes.path("jaas.conf"), Small(nodes)
    with open(path, "w") as f:
        f.write(JAAS_FILE)
    more = {"authorizer.class.name": AUTHORIZER, "super.users": "User:admin;User:ANONYMOUS", "allow.everyone.if.no.acl.found": "true"}
    nodes.run("small", small.properties(more), options=f"-Djava.security.auth.login.config={path}")

    def login(user, password):
        with small.connect() as c:
            c.authenticate("PLAIN", user, password)
            return errors(c.send("DescribeProducers", 0, Topics=[{"Name": name, "PartitionIndexes": [0]} for name in ("free", "bound")]))

    nodes.wait("small", lambda: login("admin", "admin-secret"))
    refuses(lambda: login("alice", "for-others"), 58)
    same(login("bob", "bob"), [3, 3])
    with small.connect() as c:
        c.authenticate("PLAIN", "admin", "admin-secret")
        entry = {"ResourceType": 2, "ResourceName": "bound", "Principal": "User:alice", "Host": "*", "Operation": 3, "PermissionType": 3}
        same(errors(c.send("CreateAcls", 3, Creations=[entry])), [])
    eventually(lambda: same((login("alice", "alice-secret"), login("bob", "bob")), ([3, 3], [3, 29])))


def start(small, settings, tls):
    """Starts a formatted node. Returns `None` if it serves clients, else its output."""
    nodes = small.nodes
    nodes.write("small", small.properties(settings))
    before, process, end = len(nodes.log("small")) if "small" in nodes.running else 0, nodes.start("small"), time.monotonic() + LIMIT_S
    while process.poll() is None:
        assert time.monotonic() < end, "it neither ends nor serves clients"
        try:
            with small.connect(tls) as c:
                c.send("ApiVersions", 3, ClientSoftwareName="test", ClientSoftwareVersion="1")
            return None
        except (Closed, OSError):
            time.sleep(0.1)
    assert process.returncode, "it ended without an error"
    return nodes.log("small")[before:]


def refused(name, good, *, without=(), **wrong):
    """Registers a case: a node must start with `good`, and must not start if it is changed by `wrong`. Its message is not compared."""

    def check(nodes):
        small, tls = Small(nodes), None
        settings = dict(good)
        if good is TLS:
            certificates = Certificates(nodes.path("tls"))
            certificates.sign("server", "/CN=localhost")
            certificates.pkcs12("server")
            tls = certificates.client()
        changed = {**settings, **{key.replace("_", "."): value for key, value in wrong.items()}}
        changed = {key: value for key, value in changed.items() if key not in without}

        def placed(values):
            return {key: value.replace("{tls}", nodes.path("tls")) for key, value in values.items()}

        done = nodes.format("small", small.properties(placed(settings)))
        same((done.returncode, done.stderr), (0, ""))
        output = start(small, placed(settings), tls)
        assert output is None, f"the node does not start with the correct configuration either: {one_line(output)}"
        nodes.stop()
        assert start(small, placed(changed), tls) is not None, "it runs"

    CASES.append((f"config refused: {name}", "own", check))


refused("a keystore's wrong password", TLS, ssl_keystore_password="wrong")
refused("a keystore that is not there", TLS, ssl_keystore_location="{tls}/none.p12")
refused("brokers that would not trust themselves", TLS, ssl_truststore_location="{tls}/other.crt")
refused("a wrong ssl.client.auth", TLS, ssl_client_auth="maybe")
refused("a wrong mapping rule", TLS, ssl_principal_mapping_rules="RULE:^CN=(.*)$")
refused("SASL without a JAAS configuration", SASL, without=SASL)
refused("a JAAS configuration without a mechanism in its key", SASL, without=SASL, sasl_jaas_config=jaas(PLAIN, username="a", password="b"))
refused("a JAAS configuration without its semicolon", SASL, listener_name_c_plain_sasl_jaas_config=jaas(PLAIN, username="a", password="b")[:-1])
refused("a mechanism between brokers that is not enabled", SASL, sasl_mechanism_inter_broker_protocol="SCRAM-SHA-256")
refused("an unknown early listener", SASL, early_start_listeners="D")
