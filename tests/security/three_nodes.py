"""A cluster of a controller and two brokers: mutual TLS to the controller, SCRAM between the brokers."""

from tests.security.certificates import Certificates
from tests.security.checks import eventually
from tests.security.connection import Connection
from tests.security.main_node import AUTHORIZER
from tests.security.users import PLAIN, SCRAM, USERS, jaas, users

LISTENERS = {1: ("CONTROLLER",), 2: ("INTERNAL", "CLIENTS"), 3: ("INTERNAL", "CLIENTS"), 4: ("INTERNAL", "CLIENTS")}


class Cluster:
    """Node 1 is the controller, 2 and 3 are brokers. A case starts node 4, whose certificate has no rights."""

    def __init__(self, nodes):
        self.nodes, self.messages = nodes, nodes.messages
        self.port = nodes.ports([(node, listener) for node, listeners in LISTENERS.items() for listener in listeners])

    def create_certificates(self):
        self.certificates = Certificates(self.nodes.path("tls"))
        for node in (1, 2, 3):
            self.certificates.sign(f"node{node}", f"/O=Example/CN=node{node}")
        self.certificates.sign("node4", "/O=Example/CN=stranger")
        self.certificates.sign("alice", "/CN=alice")

    def properties(self, node):
        c = self.certificates
        common = {
            "process.roles": "controller" if node == 1 else "broker",
            "node.id": node,
            "controller.quorum.voters": f"1@localhost:{self.port[1, 'CONTROLLER']}",
            "controller.listener.names": "CONTROLLER",
            "log.dirs": self.nodes.path(f"data-{node}"),
            "listeners": ",".join(f"{name}://127.0.0.1:{self.port[node, name]}" for name in LISTENERS[node]),
            "listener.security.protocol.map": "CONTROLLER:SSL,INTERNAL:SASL_SSL,CLIENTS:SASL_PLAINTEXT",
            "listener.name.controller.ssl.client.auth": "required",
            "ssl.principal.mapping.rules": "RULE:^CN=([^,]*).*$/$1/",
            "authorizer.class.name": AUTHORIZER,
            "delegation.token.secret.key": "token-secret",
            "super.users": "User:node1;User:node2;User:node3;User:internal;User:admin",
            "ssl.keystore.type": "PKCS12",
            "ssl.keystore.location": c.pkcs12(f"node{node}"),
            "ssl.keystore.password": c.STORE,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": c.path("ca.crt"),
        }
        if node == 1:
            return common
        return {
            **common,
            "advertised.listeners": common["listeners"].replace("127.0.0.1", "localhost"),
            "inter.broker.listener.name": "INTERNAL",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "listener.name.internal.sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "listener.name.internal.scram-sha-512.sasl.jaas.config": jaas(SCRAM, username="internal", password="internal-secret"),
            "listener.name.clients.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
            "listener.name.clients.scram-sha-256.sasl.jaas.config": f"{SCRAM} required;",
            "listener.name.clients.plain.sasl.jaas.config": jaas(PLAIN, **users("admin", ["admin", "alice", "bob", "outsider"])),
            "offsets.topic.replication.factor": 1,
            "group.initial.rebalance.delay.ms": 0,
        }

    def start(self):
        self.create_certificates()
        for node in (1, 2, 3):
            self.nodes.run(f"node-{node}", self.properties(node), "--add-scram", "SCRAM-SHA-512=[name=internal,password=internal-secret]")
        for node in (2, 3):
            self.nodes.wait(f"node-{node}", lambda: self.login("admin", node).close())
        eventually(lambda: self.login("admin", 2).close())

    def login(self, user, node, mechanism="PLAIN", password=None, **more):
        connection = Connection(self.messages, self.port[node, "CLIENTS"])
        try:
            connection.authenticate(mechanism, user, password or USERS[user], **more)
        except BaseException:
            connection.close()
            raise
        return connection
