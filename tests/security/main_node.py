"""The node of the main cases: both roles, a listener of each kind, and ACLs."""

from tests.security.access import ALL, ALLOW, GROUP, LITERAL, READ, TOPIC, WRITE
from tests.security.certificates import Certificates
from tests.security.checks import errors, eventually, same
from tests.security.connection import Connection
from tests.security.users import MANY, OAUTH, PLAIN, SCRAM, USERS, jaas, users

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
PROTOCOLS = {
    "CONTROLLER": "SASL_PLAINTEXT",
    "BROKER": "SASL_SSL",
    "PLAINTEXT": "PLAINTEXT",
    "TLS": "SSL",
    "MTLS": "SSL",
    "WANT": "SSL",  # with a certificate or without
    "SASL_PLAINTEXT": "SASL_PLAINTEXT",
    "SASL_SSL": "SASL_SSL",
    "REAUTH": "SASL_PLAINTEXT",  # its sessions are short
    "PICKY": "SSL",  # one version of TLS, with one cipher suite
}
MECHANISMS = {
    "SASL_PLAINTEXT": ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"],
    "SASL_SSL": ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"],
    "REAUTH": ["PLAIN", "SCRAM-SHA-256"],
    "BROKER": ["SCRAM-SHA-512"],
    "CONTROLLER": ["PLAIN"],
}
SESSION_MS = 6000  # on the listener REAUTH


class Main:
    mechanisms = MECHANISMS

    def __init__(self, nodes):
        self.nodes, self.messages = nodes, nodes.messages
        self.port = nodes.ports(PROTOCOLS)
        self.settled = 0
        self._admin = None

    def create_certificates(self):
        c = self.certificates = Certificates(self.nodes.path("tls"))
        c.sign("server", "/O=Example/OU=Nodes/CN=localhost")
        c.sign("renewed", "/O=Example/OU=Nodes/CN=localhost")
        c.sign("intermediate", "/CN=Intermediate", is_ca=True)
        c.sign("chained", "/O=Example/CN=localhost", ca="intermediate", curve="P-256")
        c.sign("inline", "/CN=localhost")
        c.sign("alice", "/C=DE/O=Example\\, Inc./OU=Data Team/CN=Alice")
        c.jwks("server")

    def properties(self):
        c = self.certificates
        names = list(self.port)
        logins = {
            "PLAIN": jaas(PLAIN, **users("admin", [*USERS, *MANY])),
            "SCRAM-SHA-256": f"{SCRAM} required;",
            "SCRAM-SHA-512": f"{SCRAM} required;",
            "OAUTHBEARER": jaas(OAUTH, unsecuredLoginStringClaim_sub="admin"),
        }
        of_listeners = {}

        def listener(name, own_logins=(), **keys):
            prefix = f"listener.name.{name.lower()}."
            if name in MECHANISMS:
                of_listeners[prefix + "sasl.enabled.mechanisms"] = ",".join(MECHANISMS[name])
                for mechanism in MECHANISMS[name]:
                    of_listeners[f"{prefix}{mechanism.lower()}.sasl.jaas.config"] = {**logins, **dict(own_logins)}[mechanism]
            of_listeners.update({prefix + key.replace("_", "."): value for key, value in keys.items()})

        listener("CONTROLLER", {"PLAIN": jaas(PLAIN, **users("node", ["node", "admin", "outsider"]))})
        listener(
            "BROKER",
            {"SCRAM-SHA-512": jaas(SCRAM, username="broker", password="broker-secret")},
            ssl_keystore_type="PKCS12",
            ssl_keystore_location=c.pkcs12("server"),
            ssl_keystore_password=c.STORE,
            ssl_truststore_location=c.truststore(),
            ssl_truststore_password=c.STORE,
        )
        listener("TLS", ssl_keystore_location=c.jks("server"), ssl_keystore_password=c.STORE, ssl_key_password=c.KEY)
        listener(
            "MTLS",
            ssl_client_auth="required",
            ssl_keystore_type="PKCS12",
            ssl_keystore_location=c.pkcs12("chained"),
            ssl_keystore_password=c.STORE,
            ssl_truststore_type="PKCS12",
            ssl_truststore_location=c.truststore(kind="PKCS12"),
            ssl_truststore_password=c.STORE,
            ssl_principal_mapping_rules=r"RULE:^CN=([^,]+),OU=Nodes.*$/node-$1/, RULE:^CN=([^,]+),.*$/$1/L, DEFAULT",
        )
        listener(
            "WANT",
            ssl_client_auth="requested",
            ssl_keystore_type="PEM",
            ssl_keystore_key=c.read("inline.key"),
            ssl_keystore_certificate_chain=c.read("inline.chain"),
            ssl_truststore_type="PEM",
            ssl_truststore_certificates=c.read("ca.crt"),
        )
        listener("SASL_PLAINTEXT")
        listener(
            "SASL_SSL",
            {"OAUTHBEARER": f"{OAUTH} required;"},
            ssl_keystore_type="PEM",
            ssl_keystore_location=c.pem("server", c.KEY),
            ssl_key_password=c.KEY,
            ssl_truststore_type="PEM",
            ssl_truststore_location=c.path("ca.crt"),
            ssl_enabled_protocols="TLSv1.3",
        )
        listener("REAUTH", connections_max_reauth_ms=SESSION_MS)
        listener(
            "PICKY",
            ssl_keystore_type="PEM",
            ssl_keystore_location=c.pem("chained"),
            ssl_enabled_protocols="TLSv1.2",
            ssl_cipher_suites="TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
        )
        signed_tokens = {
            "server.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
            "oauthbearer.jwt.validator.class": "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
            "oauthbearer.jwks.endpoint.url": "file://" + c.path("server.jwks"),
            "oauthbearer.expected.audience": "kafka,other",
            "oauthbearer.expected.issuer": "https://issuer.test",
        }
        of_listeners.update({f"listener.name.sasl_ssl.oauthbearer.sasl.{key}": value for key, value in signed_tokens.items()})

        def addresses(host, names):
            return ",".join(f"{name}://{host}:{self.port[name]}" for name in names)

        return {
            "process.roles": "broker,controller",
            "node.id": 1,
            "controller.quorum.voters": f"1@127.0.0.1:{self.port['CONTROLLER']}",
            "log.dirs": self.nodes.path("main"),
            "controller.listener.names": "CONTROLLER",
            "listeners": addresses("127.0.0.1", names),
            "advertised.listeners": addresses("localhost", names[1:]),
            "listener.security.protocol.map": ",".join(f"{name}:{protocol}" for name, protocol in PROTOCOLS.items()),
            "inter.broker.listener.name": "BROKER",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "authorizer.class.name": AUTHORIZER,
            "super.users": "User:admin; User:node;User:broker",
            "delegation.token.secret.key": "token-secret",
            "offsets.topic.replication.factor": 1,
            "offsets.topic.num.partitions": 1,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1,
            "transaction.state.log.num.partitions": 1,
            "group.initial.rebalance.delay.ms": 0,
            **of_listeners,
        }

    def start(self):
        self.create_certificates()
        users = ("SCRAM-SHA-512=[name=broker,password=broker-secret]", 'SCRAM-SHA-256=[name="first",iterations=8192,password="first secret"]')
        allowed = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://{self.certificates.path('server.jwks')}"
        self.nodes.run("main", self.properties(), *(part for user in users for part in ("--add-scram", user)), options=allowed)
        self.nodes.wait("main", lambda: self.admin)
        eventually(self.check_broker, 30)
        self.create("open", "known")
        self.create_internal_topics()
        # Not WRITE for User:*, as it would authorize every user for "any topic".
        self.allow("*", (TOPIC, "open", READ), (GROUP, "open", ALL))
        for user in ("ANONYMOUS", "alice", "CN=Alice,OU=Data Team,O=Example\\, Inc.,C=DE", "u060", "u061", "u065"):
            self.allow(user, (TOPIC, "open", WRITE))
        self.settle()

    def check_broker(self):
        assert self.admin.send("Metadata", 12, Topics=[])["Brokers"], "no broker is registered"

    def create_internal_topics(self):
        """Creates the internal topics and allocates producer ids, so that the cases can run in any order."""
        partition = {"PartitionIndex": 0, "CommittedOffset": 0}
        for api, version, body in (
            ("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": ["gr"]}),
            ("FindCoordinator", 4, {"KeyType": 1, "CoordinatorKeys": ["tx"]}),
            ("OffsetCommit", 9, {"GroupId": "first", "Topics": [{"Name": "known", "Partitions": [partition]}]}),
            ("InitProducerId", 4, {"TransactionalId": "first", "TransactionTimeoutMs": 60000}),
            ("InitProducerId", 4, {"TransactionalId": None, "TransactionTimeoutMs": 0}),
        ):
            eventually(lambda: same(set(errors(self.admin.send(api, version, **body))) & {14, 15, 16}, set()), 30)

    @property
    def admin(self):
        """A connection of a super user; a new one if a case has broken the last one."""
        if not self._admin or not self._admin.usable:
            self._admin = self.login()
        return self._admin

    def connect(self, listener="SASL_PLAINTEXT", tls=None, **more):
        return Connection(self.messages, self.port[listener], tls, **more)

    def login(self, user="admin", mechanism="PLAIN", listener="SASL_PLAINTEXT", password=None, tls=None, client_id="test", **more):
        connection = self.connect(listener, tls, client_id=client_id)
        try:
            connection.authenticated = connection.authenticate(mechanism, user, password or USERS.get(user, "p"), **more)
        except BaseException:
            connection.close()
            raise
        return connection

    def create(self, *names):
        """Creates topics with one partition, waits for their leaders, and returns their ids by name."""
        created = self.admin.send("CreateTopics", 7, Topics=[{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1} for name in names])
        assert all(topic["ErrorCode"] in (0, 36) for topic in created["Topics"]), created
        return eventually(lambda: self.ids(names))

    def ids(self, names):
        topics = self.admin.send("Metadata", 12, Topics=[{"Name": name} for name in names], AllowAutoTopicCreation=False)["Topics"]
        assert all(topic["ErrorCode"] == 0 and all(one["LeaderId"] >= 0 for one in topic["Partitions"]) for topic in topics), topics
        return {topic["Name"]: topic["TopicId"] for topic in topics}

    def allow(self, user, *acls, permission=ALLOW, pattern=LITERAL, host="*", settle=False):
        """Creates ACLs, given as (type, name, operation). With `settle` it waits until the broker applies them."""
        common = {"Principal": user if ":" in user else "User:" + user, "Host": host, "PermissionType": permission, "ResourcePatternType": pattern}
        creations = [{"ResourceType": kind, "ResourceName": name, "Operation": operation, **common} for kind, name, operation in acls]
        results = self.admin.send("CreateAcls", 3, Creations=creations)["Results"]
        assert not any(result["ErrorCode"] for result in results), results
        if settle:
            self.settle()

    def settle(self):
        """Waits until the broker applies a new ACL, and so all that were created before."""
        self.settled += 1
        name = f"settled-{self.settled}"
        self.allow("outsider", (TOPIC, name, READ))
        with self.login("outsider") as c:
            asked = [{"Name": name, "PartitionIndexes": [0]}]
            eventually(lambda: same(c.send("DescribeProducers", 0, Topics=asked)["Topics"][0]["Partitions"][0]["ErrorCode"], 3))

    def principal(self, connection):
        """Returns the principal of a connection, which each CreateDelegationToken response contains."""
        answer = connection.send("CreateDelegationToken", 3, MaxLifetimeMs=1000)
        return f"{answer['TokenRequesterPrincipalType']}:{answer['TokenRequesterPrincipalName']}"
