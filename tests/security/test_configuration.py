"""Configurations, each with its own node."""

import pytest

from tests.harness.node import Node
from tests.harness.waiting import LIMIT_S, until
from tests.security.acls import AUTHORIZER, Op, creation, topic
from tests.security.certificates import Certificates
from tests.security.checks import TOPIC_DENIED, UNKNOWN_TOPIC, assert_refused, becomes, errors
from tests.security.sasl import PLAIN, SaslClient, jaas, plain_logins
from tests.security.secure_node import store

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
JAAS_KEY = "listener.name.c.plain.sasl.jaas.config"


class SmallNode(Node):
    """A node with one listener for clients, C: SASL_PLAINTEXT, or SSL with `tls`, the context of its clients."""

    def __init__(self, kind, base, tls=None, **properties):
        super().__init__(kind, base, advertised_listeners=None, inter_broker_listener_name="C", sasl_mechanism_inter_broker_protocol="PLAIN",
                         sasl_enabled_mechanisms="PLAIN", listener_security_protocol_map=f"CONTROLLER:PLAINTEXT,C:{'SSL' if tls else 'SASL_PLAINTEXT'}")
        self.tls = tls
        self.configure(listeners=self.properties["listeners"].replace("PLAINTEXT", "C"), **properties)
        assert self.storage("format", "-t", self.random_uuid(), "-c", self.file).stderr == ""

    def connect(self, port=None, limit_s=LIMIT_S):
        client = SaslClient(self.port, limit_s=limit_s, tls=self.tls)
        return client if self.tls else client.login("admin")

    def responds(self):
        try:
            with SaslClient(self.port, tls=self.tls) as client:
                return client.api_versions()
        except OSError:
            return None


def test_jaas_file_from_kafka_opts_and_allow_everyone_if_no_acl_found(server, tmp_path):
    node = SmallNode(server, tmp_path, authorizer_class_name=AUTHORIZER, super_users="User:admin;User:ANONYMOUS", allow_everyone_if_no_acl_found="true")
    (tmp_path / "jaas.conf").write_text(JAAS_FILE)
    node.env = {"KAFKA_OPTS": f"-Djava.security.auth.login.config={tmp_path / 'jaas.conf'}"}
    node.start()

    def read_both(user, password):
        with SaslClient(node.port).login(user, password=password) as client:
            return errors(client.send("DescribeProducers", 0, Topics=[{"Name": name, "PartitionIndexes": [0]} for name in ("free", "bound")]))

    assert_refused(lambda: read_both("alice", "for-others"))
    assert read_both("bob", "bob") == [UNKNOWN_TOPIC, UNKNOWN_TOPIC]
    with node.connect() as admin:
        assert errors(admin.send("CreateAcls", 3, Creations=[creation("alice", topic(Op.READ, "bound"))])) == []
    becomes(lambda: read_both("bob", "bob"), [UNKNOWN_TOPIC, TOPIC_DENIED])
    assert read_both("alice", "alice-secret") == [UNKNOWN_TOPIC, UNKNOWN_TOPIC]


def assert_only_the_change_prevents_the_start(node, change):
    node.start().stop()
    node.configure(**change)
    node.spawn()
    until("the node ends or responds", lambda: not node.alive() or node.responds(), every_s=0.1)
    assert node.process.poll() not in (None, 0)


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    files = Certificates(tmp_path_factory.mktemp("certificates"))
    files.sign("server", "/CN=localhost")
    return files


@pytest.mark.parametrize(("key", "value"), [
    pytest.param("ssl.keystore.password", "wrong", id="wrong keystore password"),
    pytest.param("ssl.keystore.location", "{}/none.p12", id="missing keystore"),
    pytest.param("ssl.truststore.location", "{}/other.crt", id="brokers would not trust each other"),
    pytest.param("ssl.client.auth", "maybe", id="wrong ssl.client.auth"),
    pytest.param("ssl.principal.mapping.rules", "RULE:^CN=(.*)$", id="wrong mapping rule"),
])
def test_wrong_tls_configuration_is_refused(server, tmp_path, certificates, key, value):
    stores = store("keystore", "PKCS12", certificates.pkcs12("server")) | store("truststore", "PEM", certificates.path("ca.crt"))
    assert_only_the_change_prevents_the_start(SmallNode(server, tmp_path, certificates.client(), **stores), {key: value.format(certificates.dir)})


@pytest.mark.parametrize("change", [
    pytest.param({JAAS_KEY: None}, id="no JAAS configuration"),
    pytest.param({JAAS_KEY: None, "sasl.jaas.config": jaas(PLAIN, username="a", password="b")}, id="no mechanism in the JAAS key"),
    pytest.param({JAAS_KEY: jaas(PLAIN, username="a", password="b").removesuffix(";")}, id="no semicolon"),
    pytest.param({"sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256"}, id="mechanism between brokers is not enabled"),
    pytest.param({"early.start.listeners": "D"}, id="unknown early listener"),
])
def test_wrong_sasl_configuration_is_refused(server, tmp_path, change):
    assert_only_the_change_prevents_the_start(SmallNode(server, tmp_path, **{JAAS_KEY: plain_logins("admin")}), change)
