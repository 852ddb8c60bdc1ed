"""Certificates that must not pass: revoked ones, and those whose names only seem to be allowed."""

import ssl

import pytest

from tests.harness import clocks
from tests.harness.assertions import has
from tests.harness.connection import Connection
from tests.harness.node import Node
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import until
from tests.security.certificates import Certificates

EC = "ec -pkeyopt ec_paramgen_curve:P-256"
CHECK_REVOCATION = "-Dcom.sun.net.ssl.checkRevocation=true"


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    files = Certificates(tmp_path_factory.mktemp("certificates"))
    files.sign("team", "/CN=team", key=EC, is_ca=True)
    for name, ca in [("server", "ca"), ("alice", "ca"), ("bob", "ca"), ("member", "team")]:
        files.sign(name, f"/CN={name}", ca, EC)
    return files


class Listener:
    """A node with a listener that requires certificates."""

    def __init__(self, base, files, **keys):
        self.files, self.node, (self.port,) = files, Node("kraftig", base), free_ports(1)
        tls = {"ssl.keystore.type": "PEM", "ssl.keystore.location": files.pem("server"), "ssl.truststore.type": "PEM",
               "ssl.truststore.location": files.path("ca.crt"), "ssl.client.auth": "required"}
        properties = self.node.properties
        self.node.configure(listeners=f"{properties['listeners']},SSL://127.0.0.1:{self.port}", **tls | keys,
                            listener_security_protocol_map=properties["listener.security.protocol.map"] + ",SSL:SSL")
        self.node.format()

    def accepted(self, *names):
        def is_accepted(name):
            try:
                with Connection(self.port, tls=self.files.client(name)) as client:
                    return client.send("ApiVersions", 0)
            except (ssl.SSLError, OSError):
                return False
        return [name for name in names if is_accepted(name)]


def test_revocation_lists_are_applied_and_reloaded(tmp_path, files):
    lists = tmp_path / "lists.pem"
    lists.write_text(files.revocation_list("ca"))
    listener = Listener(tmp_path / "node", files, ssl_crl_location=lists)
    node = listener.node.start()
    assert listener.accepted("alice", "bob", "member") == ["alice", "bob"]
    until("the reason is logged", lambda: "has no current list that CN=team has signed" in node.output())
    of_team = files.revocation_list("team")
    for text, expected in [
        (files.revocation_list("ca", "bob") + of_team, ["alice", "member"]),
        (files.revocation_list("ca", "team") + of_team, ["alice", "bob"]),
        (files.revocation_list("ca", flags="-crl_lastupdate 20200101000000Z -crl_nextupdate 20200102000000Z") + of_team, ["member"]),
        (Certificates(tmp_path).revocation_list("ca"), []),  # of another CA with the same name
    ]:
        lists.write_text(text)
        run(KRAFTIG, "configs", "-b", node.bootstrap, "--alter", "--broker", 1, "--add-config", f"listener.name.ssl.ssl.crl.location={lists}")
        until(f"only {expected} are accepted", lambda expected=expected: listener.accepted("alice", "bob", "member") == expected)


@pytest.mark.skipif(bool(clocks.MISSING), reason=str(clocks.MISSING))
def test_an_expired_list_of_the_listener_between_brokers_can_be_replaced(tmp_path, files):
    lists = tmp_path / "lists.pem"
    lists.write_text(files.revocation_list("ca", flags="-crldays 1"))
    listener = Listener(tmp_path / "node", files, ssl_crl_location=lists)
    node = listener.node
    node.configure(inter_broker_listener_name="SSL", advertised_listeners=f"PLAINTEXT://{node.bootstrap},SSL://localhost:{listener.port}")
    clock = clocks.Clock(tmp_path / "clock")
    node.env |= dict(variable.split("=", 1) for variable in clock.command[1:])
    node.start()
    assert listener.accepted("alice") == ["alice"]
    clock.set(2 * 24 * 3600)
    assert listener.accepted("alice") == []
    until("a warning is logged", lambda: any("WARN" in line and "list of CN=ca" in line and "nextUpdate" in line for line in node.output().splitlines()))

    def replace(text):
        lists.write_text(text)
        return run(KRAFTIG, "configs", "-b", node.bootstrap, "--alter", "--broker", 1, "--add-config", f"listener.name.ssl.ssl.crl.location={lists}", ok=False)
    assert replace(files.revocation_list("ca", "bob")).returncode == 0
    until("the new list applies", lambda: listener.accepted("alice", "bob") == ["alice"])
    # Now the brokers accept each other, and a change must preserve that.
    has(replace(files.revocation_list("ca", "server")).stderr, "is revoked")
    assert listener.accepted("alice", "bob") == ["alice"]


def test_a_list_covers_the_certificates_with_its_directory_name_as_distribution_point(tmp_path, files):
    def point(name):
        return f"[point]\nfullname=dirName:name\n[name]\nO=Example\nCN={name}\n"
    for name, part in [("covered", "CRL1"), ("revoked", "CRL1"), ("elsewhere", "CRL2")]:
        files.sign(name, f"/CN={name}", key=EC, extensions="crlDistributionPoints=point", sections=point(part))
    scope = "[scope]\nissuingDistributionPoint=critical,@point\n" + point("CRL1")
    (tmp_path / "lists.pem").write_text(files.revocation_list("ca", "revoked", flags="-crlexts scope", sections=scope))
    listener = Listener(tmp_path / "node", files, ssl_crl_location=tmp_path / "lists.pem")
    listener.node.start()
    assert listener.accepted("covered", "revoked", "elsewhere", "alice") == ["covered"]


def test_a_revoked_ca_is_rejected_although_the_trust_store_has_it(tmp_path, files):
    (tmp_path / "lists.pem").write_text(files.revocation_list("ca", "team") + files.revocation_list("team"))
    (tmp_path / "cas.pem").write_text(files.read("ca.crt") + files.read("team.crt"))
    listener = Listener(tmp_path / "node", files, **{"ssl.truststore.location": tmp_path / "cas.pem", "ssl.crl.location": tmp_path / "lists.pem"})
    listener.node.start()
    assert listener.accepted("alice", "member") == ["alice"]


def test_a_revoked_client_receives_the_reason(tmp_path, files):
    (tmp_path / "lists.pem").write_text(files.revocation_list("ca", "bob", "team") + files.revocation_list("team"))
    listener = Listener(tmp_path / "node", files, ssl_crl_location=tmp_path / "lists.pem")
    listener.node.start()
    for name in ("bob", "member"):
        (tmp_path / "client").write_text(f"security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.location={files.pem(name)}\n"
                                         f"ssl.truststore.type=PEM\nssl.truststore.location={files.path('ca.crt')}\n")
        result = run(KRAFTIG, "topics", "-b", f"localhost:{listener.port}", "--command-config", tmp_path / "client", "--list", ok=False)
        has(result.stdout + result.stderr, "it is revoked")


def test_the_java_option_for_revocations_needs_lists_for_all_cas(tmp_path, files):
    listener = Listener(tmp_path / "node", files)
    node, options = listener.node, {"KAFKA_OPTS": CHECK_REVOCATION}
    node.env |= options
    has(node.refused()[1], "checkRevocation", "ssl.crl.location")
    has(run(KRAFTIG, "migration", "check", "-c", node.file, env=options, ok=False).stdout, "checkRevocation")
    (tmp_path / "team.pem").write_text(files.revocation_list("team"))
    node.configure(ssl_crl_location=tmp_path / "team.pem")
    node.start()
    assert listener.accepted("member") == []
    until("the reason is logged", lambda: "depends on the CA CN=team, which may be revoked" in node.output())


@pytest.mark.parametrize("string_mask", ["utf8only", "MASK:4", "MASK:2048"], ids=["UTF8String", "TeletexString", "BMPString"])
def test_name_constraints_hold_for_each_type_of_string(tmp_path, files, string_mask):
    files.sign("limited", "/CN=limited", key=EC, is_ca=True, extensions="nameConstraints=critical,permitted;DNS:team.test")
    for name, host in [("inside", "a.team.test"), ("outside", "a.other.test")]:
        files.sign(name, f"/CN={host}", "limited", EC, extensions="", string_mask=string_mask)
    listener = Listener(tmp_path, files)
    listener.node.start()
    assert listener.accepted("inside", "outside") == ["inside"]
