"""`kraftig cluster report`."""

import base64
import json

import pytest

from tests.harness.cluster import Cluster
from tests.harness.node import Node
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, run
from tests.harness.release import release
from tests.harness.records import batch
from tests.harness.waiting import LIMIT_S, until
from tests.security.sasl import jaas

SECRET = "Planted4Test"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"


def report(tmp_path, address, *flags, timeout_ms=LIMIT_S * 500):
    file = tmp_path / "report.json"
    file.unlink(missing_ok=True)
    printed = run(KRAFTIG, "cluster", "report", "-b", address, "-o", file, "--timeout-ms", timeout_ms, *flags).stdout
    text = file.read_text()
    assert printed.startswith(f"Wrote {file} ")
    for form in (SECRET, SECRET.encode().hex(), base64.b64encode(SECRET.encode()).decode()):
        assert [line for line in (text + printed).splitlines() if form in line] == []
    found = json.loads(text)
    assert all(line in printed for line in found["missing"])
    return found


def node_with_sasl(tmp_path, mechanism, login, **properties):
    """Returns a running node, and the address of its listener with SASL."""
    node, address = Node("kraftig", tmp_path, advertised_listeners=None, **properties), f"127.0.0.1:{free_ports(1)[0]}"
    node.configure(listeners=f"{node.properties['listeners']},USERS://{address}", sasl_enabled_mechanisms=mechanism,
                   listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
                   **{f"listener.name.users.{mechanism.lower()}.sasl.jaas.config": login})
    node.format()
    return node.start(), address


def test_report_has_every_node(tmp_path):
    cluster = Cluster(tmp_path, controllers="k", brokers="k")
    cluster.start()
    run(KRAFTIG, "topics", "-b", cluster[2].bootstrap, "--create", "--topic", "orders", "--config", "retention.ms=123456")
    cluster.in_sync("orders")
    found, (version, commit) = report(tmp_path, cluster[2].bootstrap), release()
    assert (found["missing"], found["status"]["clusterId"]) == ([], cluster.id)
    assert [(one["role"], one["id"], one["version"]) for one in found["nodes"]] == [("broker", 2, version), ("controller", 1, version)]
    assert found["nodes"][0]["topics"] == {"orders": {"retention.ms": "123456"}}
    for one in found["nodes"]:
        assert one["settings"]["file"]["process.roles"] == one["role"]
        assert one["features"]["metadata.version"]["level"] > 0
        assert one["quorum"]["leaderId"] == 1
        assert f'kraftig_build_info{{version="{version}",commit="{commit}"}} 1' in one["metrics"]


def test_report_has_no_secrets_or_records(tmp_path):
    (tmp_path / "vault").write_text(f"key={SECRET}\n")
    texts = {
        "sasl.oauthbearer.token.endpoint.url": (f"https://me:{SECRET}/ @{SECRET}@localhost/a?key={SECRET}", "https://[hidden]@localhost/a?[hidden]"),
        "sasl.oauthbearer.jwks.endpoint.url": (f"https://me:{SECRET}?@localhost/?mail=a@b&key={SECRET}", "https://[hidden]"),
        "sasl.oauthbearer.expected.issuer": (f"me:{SECRET}@localhost", "[hidden]@localhost"),
        "sasl.oauthbearer.scope": (f'all password="a {SECRET}"', "all password=[hidden]"),
        # What a stray backslash makes of the next line.
        "broker.rack": (f"a,delegation.token.secret.key = b {SECRET}", "a,delegation.token.secret.key =[hidden]"),
        "sasl.oauthbearer.sub.claim.name": (f"subssl.keystore.key:b {SECRET}", "subssl.keystore.key:[hidden]"),
    }
    keys = ["ssl.key.password", "plugin.login", "rsm.config.storage.aws.secret.access.key", "rsm.config.storage.aws.access.key.id", "sasl.kerberos.kinit.cmd",
            "config.providers.file.param.pin", SECRET]
    node, address = node_with_sasl(
        tmp_path, "PLAIN", jaas(PLAIN, user_admin=f"own-{SECRET}"), **dict.fromkeys(keys, SECRET), **{key: text for key, (text, _) in texts.items()},
        config_providers="file", config_providers_file_class="org.apache.kafka.common.config.provider.FileConfigProvider",
        delegation_token_secret_key=f"${{file:{tmp_path / 'vault'}:key}}")
    run(KRAFTIG, "configs", "-b", node.bootstrap, "--alter", "--broker", 1, "--add-config", f"plugin.changed={SECRET}")
    with node.connect() as connection:
        connection.create_topic("orders")
        until("the record is stored", lambda: connection.produce("orders", batch(SECRET.encode()))["ErrorCode"] == 0)
    client = tmp_path / "client.properties"
    client.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={jaas(PLAIN, username='admin', password=f'own-{SECRET}')}\n")
    settings = report(tmp_path, address, "--command-config", client)["nodes"][0]["settings"]
    assert settings["dynamic"] == {"plugin.changed": "[hidden]"}
    assert {key: settings["file"][key] for key in texts} == {key: shown for key, (_, shown) in texts.items()}
    for key in ("listeners", "controller.quorum.voters"):
        assert settings["file"][key] == node.properties[key]
    client.write_text(client.read_text().replace("own-", "wrong-"))
    assert "Authentication failed" in report(tmp_path, address, "--command-config", client)["missing"][0]


@pytest.mark.long
def test_report_of_a_cluster_without_a_quorum(tmp_path):
    cluster = Cluster(tmp_path, combined="kkk")
    cluster.start()
    cluster[2].pause()
    cluster[3].kill()
    found = report(tmp_path, cluster[1].bootstrap, timeout_ms=20_000)
    nodes = {(one["role"], one["id"]): one for one in found["nodes"]}
    assert nodes["broker", 1]["metrics"]
    assert nodes["controller", 1]["quorum"]["id"] == 1
    for reason in ("broker 2 does not respond in time", "broker 3 refuses connections"):
        assert f"version, certificates, features, settings, metrics: {reason}" in found["missing"]


@pytest.mark.kafka
@pytest.mark.slow
def test_report_of_kafka(tmp_path):
    node = Node("kafka", tmp_path, ssl_key_password=SECRET, plugin_login=SECRET)
    node.format()
    found = report(tmp_path, node.start().bootstrap)
    assert found["missing"] == ["version, certificates, metrics: broker 1 does not support DescribeNodeRequest"]
    assert found["nodes"][0]["settings"]["file"]["ssl.key.password"] == "[hidden]"
    assert found["nodes"][0]["features"]["metadata.version"]["level"] > 0
    assert found["nodes"][1]["quorum"]["leaderId"] == 1


def test_report_without_a_cluster_and_with_a_wrong_file(tmp_path):
    address, file = f"127.0.0.1:{free_ports(1)[0]}", tmp_path / "report.json"
    assert report(tmp_path, address)["missing"][0].startswith("all nodes: ")
    before = file.read_text()
    for path, words in ((file, "exists. Delete it"), (tmp_path / "absent" / "file", "Cannot write")):
        refused = run(KRAFTIG, "cluster", "report", "-b", address, "-o", path, ok=False)
        assert (refused.returncode, words in refused.stderr) == (1, True)
    assert (file.read_text(), file.stat().st_mode & 0o777) == (before, 0o600)
