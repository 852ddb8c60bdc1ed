"""TLS, the principals of connections, and the replacement of certificates."""

import time
from ssl import TLSVersion

import pytest

from tests.security.checks import becomes, closes, errors
from tests.security.sasl import jwt
from tests.security.secure_node import ALICE_DN

THIS_BROKER = {"ResourceType": 4, "ResourceName": "1"}
SET, DELETE = 0, 1


@pytest.mark.parametrize(("listener", "certificate", "name"), [
    ("PLAINTEXT", None, "ANONYMOUS"),
    ("TLS", None, "ANONYMOUS"),
    ("TLS", "alice", "ANONYMOUS"),
    ("WANT", None, "ANONYMOUS"),
    ("WANT", "alice", ALICE_DN),
    # The first mapping rule that matches applies.
    ("MTLS", "alice", "alice"),
    ("MTLS", "server", "node-localhost"),
    ("MTLS", "inline", "CN=localhost"),
])
def test_principal_without_sasl(node, listener, certificate, name):
    with node.open(listener, certificate) as client:
        assert client.principal() == f"User:{name}"


def test_principal_of_a_sasl_connection_is_the_user_name(node):
    node.set_scram_password("bob", "SCRAM-SHA-512")
    with node.login("bob", "SCRAM-SHA-512") as client:
        assert client.principal() == "User:bob"
    with node.login("", "OAUTHBEARER", jwt({"sub": "carol", "exp": time.time() + 60})) as client:
        assert client.principal() == "User:carol"


@pytest.mark.parametrize(("listener", "enabled"), [("TLS", "TLSv1_2 TLSv1_3"), ("SASL_SSL", "TLSv1_3"), ("STRICT", "TLSv1_2")])
@pytest.mark.parametrize("version", ["TLSv1_2", "TLSv1_3"])
def test_versions_are_configured_per_listener(node, listener, enabled, version):
    tls = node.certificates.client(version=TLSVersion[version])
    if version in enabled:
        with node.open(listener, tls=tls) as client:
            client.api_versions()
    else:
        with closes():
            node.open(listener, tls=tls)


def test_cipher_suites_are_configured_per_listener(node):
    with node.open("STRICT") as client:
        assert client.socket.cipher()[0] == "ECDHE-ECDSA-AES256-GCM-SHA384"


def test_connection_without_the_required_client_certificate_is_closed(node):
    with closes():
        node.open("MTLS").api_versions()


def test_client_with_the_wrong_protocol_is_closed(node):
    with closes():
        node.open("PLAINTEXT", tls=node.certificates.client())
    with closes():
        node.open("TLS", tls=None).api_versions()


def test_keystore_is_reloaded_from_another_path_and_back(node):
    def serial_number():
        with node.open("TLS") as client:
            return client.socket.getpeercert()["serialNumber"]

    def alter_location(operation, value):
        config = {"Name": "listener.name.tls.ssl.keystore.location", "ConfigOperation": operation, "Value": value}
        assert errors(node.admin.send("IncrementalAlterConfigs", 1, Resources=[{**THIS_BROKER, "Configs": [config]}])) == []

    before = serial_number()
    with node.open("TLS") as earlier:
        alter_location(SET, node.certificates.jks("renewed"))
        becomes(lambda: serial_number() != before, True)
        assert earlier.principal() == "User:ANONYMOUS"
    alter_location(DELETE, None)
    becomes(serial_number, before)


def test_describe_configs_returns_no_passwords(node):
    [result] = node.admin.send("DescribeConfigs", 4, Resources=[{**THIS_BROKER, "ConfigurationKeys": None}])["Results"]
    values, hidden = {config["Name"]: (config["Value"], config["IsSensitive"]) for config in result["Configs"]}, (None, True)
    assert values["delegation.token.secret.key"] == hidden
    for key in ("listener.name.tls.ssl.keystore.password", "listener.name.sasl_plaintext.plain.sasl.jaas.config"):
        assert values.get(key, hidden) == hidden
