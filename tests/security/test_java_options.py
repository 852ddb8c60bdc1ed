"""The Java options by which Kafka restricts classes."""

import pytest

from tests.harness.assertions import has
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, run

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
ENVIRONMENT = "org.apache.kafka.common.config.provider.EnvVarConfigProvider"
MODULE = f'{PLAIN} required username="a" password="b" user_a="b";'
IN_KEY = {"listener.name.controller.plain.sasl.jaas.config": MODULE}
IN_FILE = {"kraftig.jaas.file": f"KafkaServer {{ {MODULE} com.example.Other optional; }};"}
PROVIDER = {"config.providers": "env", "config.providers.env.class": ENVIRONMENT}


@pytest.mark.parametrize(("option", "forbidding", "allowing", "keys", "refused"), [
    ("allowed.login.modules", "com.example.Other", PLAIN, IN_KEY, PLAIN),
    ("disallowed.login.modules", "com.example.Other", "com.example.Unused", IN_FILE, "com.example.Other"),
    ("automatic.config.providers", "none", ENVIRONMENT, IN_KEY | PROVIDER, ENVIRONMENT),
], ids=["allowed", "disallowed", "providers"])
def test_a_forbidden_class_stops_the_start(tmp_path, option, forbidding, allowing, keys, refused):
    node = Node("kraftig", tmp_path)
    node.configure(listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", sasl_enabled_mechanisms="PLAIN",
                   sasl_mechanism_controller_protocol="PLAIN", **keys)
    node.format()
    node.env["KAFKA_OPTS"] = f"-Dorg.apache.kafka.{option}={forbidding}"
    has(node.refused()[1], option, f"{refused} is not allowed")
    has(run(KRAFTIG, "migration", "check", "-c", node.file, env=node.env, ok=False).stdout, option)
    node.env["KAFKA_OPTS"] = f"-Dorg.apache.kafka.{option}={allowing}"
    node.start()
