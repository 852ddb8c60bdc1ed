"""TLS, the principals of connections, and the replacement of certificates."""

import ssl
import time

from tests.security.cases_clients import scram_user
from tests.security.checks import eventually, same
from tests.security.connection import jwt
from tests.security.registry import case, closes


@case("principal of an unauthenticated connection is ANONYMOUS")
def _(m):
    for listener, tls in (("PLAINTEXT", None), ("TLS", m.certificates.client()), ("WANT", m.certificates.client()), ("TLS", m.certificates.client("alice"))):
        with m.connect(listener, tls) as c:
            same(m.principal(c), "User:ANONYMOUS")


@case("principal of a certificate is its distinguished name")
def _(m):
    with m.connect("WANT", m.certificates.client("alice")) as c:
        same(m.principal(c), "User:CN=Alice,OU=Data Team,O=Example\\, Inc.,C=DE")


@case("principal mapping uses the first rule that matches")
def _(m):
    for certificate, name in (("alice", "alice"), ("server", "node-localhost"), ("inline", "CN=localhost")):
        with m.connect("MTLS", m.certificates.client(certificate)) as c:
            same(m.principal(c), "User:" + name)


@case("principal of a SASL connection is the user name")
def _(m):
    scram_user(m, "bob", "SCRAM-SHA-512")
    with eventually(lambda: m.login("bob", "SCRAM-SHA-512")) as c:
        same(m.principal(c), "User:bob")
    with m.login("", "OAUTHBEARER", password=jwt({"sub": "carol", "exp": time.time() + 60})) as c:
        same(m.principal(c), "User:carol")


@case("tls versions are configured per listener")
def _(m):
    v12, v13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
    for listener, version, taken in (
        ("TLS", v12, True),
        ("TLS", v13, True),
        ("SASL_SSL", v13, True),
        ("SASL_SSL", v12, False),
        ("PICKY", v12, True),
        ("PICKY", v13, False),
    ):
        if listener not in m.port:
            continue
        connect = lambda: m.connect(listener, m.certificates.client(least=version, most=version))
        if taken:
            with connect() as c:
                c.send("ApiVersions", 3, ClientSoftwareName="test", ClientSoftwareVersion="1")
        else:
            closes(connect)


@case("tls cipher suites are configured per listener")
def _(m):
    with m.connect("PICKY", m.certificates.client()) as c:
        same(c.socket.cipher()[0], "ECDHE-ECDSA-AES256-GCM-SHA384")


def first_answer(m, listener, tls):
    with m.connect(listener, tls) as c:
        return c.send("ApiVersions", 3, ClientSoftwareName="test", ClientSoftwareVersion="1")


@case("tls connection without the required client certificate is closed")
def _(m):
    closes(lambda: first_answer(m, "MTLS", m.certificates.client()))


@case("tls client on a plaintext listener, and plaintext client on a TLS listener")
def _(m):
    closes(lambda: m.connect("PLAINTEXT", m.certificates.client()))
    closes(lambda: first_answer(m, "TLS", None))


def served(m, listener):
    with m.connect(listener, m.certificates.client(check=False)) as c:
        return c.socket.getpeercert()


def reconfigure(m, **values):
    configs = [{"Name": k, "ConfigOperation": 0 if v is not None else 1, "Value": v} for k, v in values.items()]
    return m.admin.send("IncrementalAlterConfigs", 1, Resources=[{"ResourceType": 4, "ResourceName": "1", "Configs": configs}])["Responses"][0]


@case("reload of a keystore from another path, and back")
def _(m):
    key = "listener.name.tls.ssl.keystore.location"
    before, old = served(m, "TLS")["serialNumber"], m.connect("TLS", m.certificates.client())
    same(reconfigure(m, **{key: m.certificates.jks("renewed")})["ErrorCode"], 0)
    eventually(lambda: same(served(m, "TLS")["serialNumber"] != before, True))
    same(m.principal(old), "User:ANONYMOUS")
    old.close()
    same(reconfigure(m, **{key: None})["ErrorCode"], 0)
    eventually(lambda: same(served(m, "TLS")["serialNumber"], before))


@case("config passwords are not returned by DescribeConfigs")
def _(m):
    answer = m.admin.send("DescribeConfigs", 4, Resources=[{"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": None}])["Results"][0]["Configs"]
    values = {c["Name"]: (c["Value"], c["IsSensitive"]) for c in answer}
    for key in ("delegation.token.secret.key", "listener.name.tls.ssl.keystore.password", "listener.name.sasl_plaintext.plain.sasl.jaas.config"):
        if key in values:
            same(values[key], (None, True))
    assert "delegation.token.secret.key" in values
