"""The Java client and franz-go over SASL_SSL, with each mechanism."""

import time
import uuid
from pathlib import Path

from tests.security.access import READ, TOPIC, WRITE
from tests.security.cases_clients import claims, scram_user
from tests.security.checks import eventually, same
from tests.security.connection import jwt
from tests.harness.programs import KAFKA, run
from tests.harness.waiting import LIMIT_S
from tests.security.registry import CASES
from tests.security.users import OAUTH, PLAIN, SCRAM, USERS, jaas

MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")
FRANZ = Path(__file__).resolve().parents[1] / "clients" / "franz"


def credentials(m, mechanism):
    """Returns the password of alice, or a token for her."""
    if mechanism == "OAUTHBEARER":
        return jwt(claims(), m.certificates.path("server.key"))
    if mechanism.startswith("SCRAM"):
        same(scram_user(m, "alice", mechanism)["ErrorCode"], 0)
        eventually(lambda: m.login("alice", mechanism, "SASL_SSL", tls=m.certificates.client()).close())
    return USERS["alice"]


def java(m, mechanism):
    """Kafka's console tools."""
    password = credentials(m, mechanism)
    lines = [
        "security.protocol=SASL_SSL",
        f"sasl.mechanism={mechanism}",
        "ssl.truststore.type=PEM",
        f"ssl.truststore.location={m.certificates.path('ca.crt')}",
        "enable.idempotence=false",
        "group.id=open",
    ]
    options = ""
    if mechanism == "OAUTHBEARER":
        token = Path(m.nodes.path("token.jwt"))
        token.write_text(password)
        url = token.as_uri()
        lines += [
            f"sasl.jaas.config={OAUTH} required;",
            "sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
            "sasl.oauthbearer.jwt.retriever.class=org.apache.kafka.common.security.oauthbearer.FileJwtRetriever",
            f"sasl.oauthbearer.token.endpoint.url={url}",
        ]
        options = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={url}"
    else:
        lines.append(f"sasl.jaas.config={jaas(PLAIN if mechanism == 'PLAIN' else SCRAM, username='alice', password=password)}")
    file = Path(m.nodes.path("java.client"))
    file.write_text("\n".join(lines))
    topic, value = f"java-{mechanism.lower()}", f"java-{uuid.uuid4()}"
    m.create(topic)
    m.allow("alice", (TOPIC, topic, WRITE), (TOPIC, topic, READ), settle=True)
    common = ("--bootstrap-server", f"localhost:{m.port['SASL_SSL']}", "--topic", topic, "--command-config", file)
    run(KAFKA, "console-producer", *common, stdin=value + "\n", env={"KAFKA_OPTS": options})
    read = run(KAFKA, "console-consumer", *common, "--from-beginning", "--max-messages", 1, env={"KAFKA_OPTS": options})
    same(read.stdout, value + "\n")


def franz(m, mechanism):
    program = Path(m.nodes.path("franz-secure"))
    if not program.exists():
        run("go", "-C", FRANZ, "build", "-o", program, "./secure", limit=3 * LIMIT_S)
    password, value = credentials(m, mechanism), f"franz-{time.time()}"
    bootstrap = f"localhost:{m.port['SASL_SSL']}"
    same(run(program, bootstrap, m.certificates.path("ca.crt"), mechanism, "alice", password, "open", value).stdout, value + "\n")


for _name, _client in (("Java", java), ("franz-go", franz)):
    for _mechanism in MECHANISMS:
        CASES.append((f"{_name} SASL_SSL {_mechanism}", "main", lambda m, client=_client, mechanism=_mechanism: client(m, mechanism)))
