"""Apache Kafka's tools."""

from tests.security.checks import eventually
from tests.harness.programs import KAFKA, run
from tests.security.registry import case
from tests.security.users import PLAIN, USERS, jaas


def tool(m, *command, stdin="", user="admin"):
    """Runs a tool with a JKS trust store. Returns its output."""
    lines = (
        "security.protocol=SASL_SSL",
        "sasl.mechanism=PLAIN",
        f"sasl.jaas.config={jaas(PLAIN, username=user, password=USERS[user])}",
        f"ssl.truststore.location={m.certificates.truststore()}",
        f"ssl.truststore.password={m.certificates.STORE}",
    )
    path = m.nodes.path(user + ".client")
    with open(path, "w") as f:
        f.write("\n".join(lines))
    done = run(KAFKA, *command, "--bootstrap-server", f"localhost:{m.port['SASL_SSL']}", "--command-config", path, stdin=stdin, ok=user == "admin")
    return done.stdout + done.stderr


@case("tool kafka-acls adds, lists and removes ACLs")
def _(m):
    acl = ("--allow-principal", "User:frank", "--producer", "--topic", "tool-", "--resource-pattern-type", "prefixed")
    tool(m, "acls", "--add", *acl)
    listed = tool(m, "acls", "--list", "--principal", "User:frank")
    assert "patternType=PREFIXED" in listed and "operation=WRITE" in listed, listed[-500:]
    tool(m, "acls", "--remove", "--force", *acl)


@case("tool kafka-configs creates a SCRAM user")
def _(m):
    user = ("--entity-type", "users", "--entity-name", "grace")
    tool(m, "configs", "--alter", "--add-config", "SCRAM-SHA-512=[iterations=8192,password=grace-secret]", *user)
    eventually(lambda: m.login("grace", "SCRAM-SHA-512", password="grace-secret").close())


@case("tool kafka-console-producer reports an authorization error")
def _(m):
    output = tool(m, "console-producer", "--topic", "known", stdin="x\n", user="outsider")
    assert "TopicAuthorizationException" in output and "Not authorized to access topics: [known]" in output, output[-500:]
