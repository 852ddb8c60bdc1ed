"""The Java client, Apache Kafka's tools and franz-go, over SASL_SSL."""

import uuid

import pytest

from tests.harness.assertions import has
from tests.harness.programs import PROGRAMS, kafka_tool, run
from tests.harness.waiting import LIMIT_S
from tests.security.acls import Op, topic
from tests.security.certificates import STORE_PASSWORD
from tests.security.checks import eventually
from tests.security.sasl import MECHANISMS, OAUTH, PLAIN, SCRAM, jaas, password_of

pytestmark = pytest.mark.slow


def client_arguments(node, mechanism, properties):
    """Writes the configuration of a Java client. Returns the arguments with which a tool uses it."""
    file = node.base / "client.properties"
    file.write_text("".join(f"{key}={value}\n" for key, value in {"security.protocol": "SASL_SSL", "sasl.mechanism": mechanism, **properties}.items()))
    return "--bootstrap-server", node.address("SASL_SSL"), "--command-config", file


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_java_client(node, tmp_path, mechanism):
    password, env = node.credentials(mechanism), {}
    properties = {"ssl.truststore.type": "PEM", "ssl.truststore.location": node.certificates.path("ca.crt"), "enable.idempotence": "false", "group.id": "open"}
    if mechanism == "OAUTHBEARER":
        token = tmp_path / "token.jwt"
        token.write_text(password)
        env = {"KAFKA_OPTS": f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={token.as_uri()}"}
        properties |= {
            "sasl.jaas.config": jaas(OAUTH),
            "sasl.login.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
            "sasl.oauthbearer.jwt.retriever.class": "org.apache.kafka.common.security.oauthbearer.FileJwtRetriever",
            "sasl.oauthbearer.token.endpoint.url": token.as_uri(),
        }
    else:
        properties["sasl.jaas.config"] = jaas(PLAIN if mechanism == "PLAIN" else SCRAM, username="alice", password=password)
    name, line = f"java-{mechanism.lower()}", f"java-{uuid.uuid4()}\n"
    node.create_topic(name)
    node.allow("alice", topic(Op.WRITE, name), topic(Op.READ, name))
    arguments = ("--topic", name, *client_arguments(node, mechanism, properties))
    kafka_tool("console-producer", *arguments, stdin=line, env=env)
    assert kafka_tool("console-consumer", *arguments, "--from-beginning", "--max-messages", 1, env=env).stdout == line


@pytest.fixture(scope="module")
def franz(tmp_path_factory):
    program = tmp_path_factory.mktemp("franz") / "secure"
    run("go", "-C", PROGRAMS / "franz", "build", "-o", program, "./secure", limit=3 * LIMIT_S)
    return program


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_franz_go(node, franz, mechanism):
    value = f"franz-{uuid.uuid4()}"
    assert run(franz, node.address("SASL_SSL"), node.certificates.path("ca.crt"), mechanism, "alice", node.credentials(mechanism), "open", value).stdout == value + "\n"


def tool(node, *command, stdin="", user="admin"):
    """Runs a tool with a JKS trust store. Returns its output."""
    properties = {"sasl.jaas.config": jaas(PLAIN, username=user, password=password_of(user)),
                  "ssl.truststore.location": node.certificates.truststore(), "ssl.truststore.password": STORE_PASSWORD}
    result = kafka_tool(*command, *client_arguments(node, "PLAIN", properties), stdin=stdin, ok=user == "admin")
    return result.stdout + result.stderr


def test_kafka_acls_adds_lists_and_removes(node):
    acl = ("--allow-principal", "User:frank", "--producer", "--topic", "tool-", "--resource-pattern-type", "prefixed")
    tool(node, "acls", "--add", *acl)
    has(tool(node, "acls", "--list", "--principal", "User:frank"), "patternType=PREFIXED", "operation=WRITE")
    tool(node, "acls", "--remove", "--force", *acl)


def test_kafka_configs_creates_a_scram_user(node):
    tool(node, "configs", "--alter", "--add-config", "SCRAM-SHA-512=[iterations=8192,password=grace-secret]", "--entity-type", "users", "--entity-name", "grace")
    eventually(lambda: node.login("grace", "SCRAM-SHA-512").close())


def test_kafka_console_producer_reports_an_authorization_error(node):
    has(tool(node, "console-producer", "--topic", "known", stdin="x\n", user="outsider"), "TopicAuthorizationException", "Not authorized to access topics: [known]")
