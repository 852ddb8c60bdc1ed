"""librdkafka with each protocol and mechanism."""

import time
import uuid
from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.harness.waiting import LIMIT_S, until
from tests.security.checks import eventually
from tests.security.sasl import MECHANISMS
from tests.security.secure_node import PROTOCOLS, SESSION_MS


def settings(node, listener, mechanism=None):
    """Returns the configuration of alice."""
    found = {"bootstrap.servers": node.address(listener), "security.protocol": PROTOCOLS[listener], "log_level": 0,
             "socket.timeout.ms": 8000, "reconnect.backoff.ms": 50, "ssl.ca.location": node.certificates.path("ca.crt")}
    if listener == "MTLS":
        found |= {"ssl.certificate.location": node.certificates.path("alice.chain"), "ssl.key.location": node.certificates.path("alice.key")}
    if mechanism == "OAUTHBEARER" and listener == "SASL_PLAINTEXT":
        found |= {"enable.sasl.oauthbearer.unsecure.jwt": True, "sasl.oauthbearer.config": "principal=alice"}
    elif mechanism == "OAUTHBEARER":
        found["oauth_cb"] = lambda _: (node.credentials(mechanism), time.time() + 300)
    elif mechanism:
        found |= {"sasl.username": "alice", "sasl.password": node.credentials(mechanism, listener)}
    return found | ({"sasl.mechanism": mechanism} if mechanism else {})


@pytest.mark.parametrize(("listener", "mechanism"), [
    *((listener, None) for listener in ("PLAINTEXT", "TLS", "MTLS", "WANT")),
    *((listener, mechanism) for listener in ("SASL_PLAINTEXT", "SASL_SSL") for mechanism in MECHANISMS),
    ("REAUTH", "PLAIN"),
])
def test_produce_and_consume(node, listener, mechanism):
    config, value, reports = settings(node, listener, mechanism), uuid.uuid4().bytes, []
    producer = Producer({**config, "linger.ms": 0})
    producer.produce("open", value, partition=0, on_delivery=lambda *report: reports.append(report))
    producer.flush(LIMIT_S)
    [(error, delivered)] = reports
    assert error is None
    with closing(Consumer({**config, "group.id": "open", "enable.auto.commit": False, "fetch.wait.max.ms": 50})) as consumer:
        consumer.assign([TopicPartition("open", 0, delivered.offset())])
        assert until("the record is consumed", lambda: (message := consumer.poll(1)) and not message.error() and message.value()) == value


def first_error(config):
    """Returns the first error that librdkafka reports for a connection, other than its loss."""
    names = []
    producer = Producer({**config, "error_cb": lambda error: names.append(error.name())})

    def reported():
        producer.poll(0.1)
        return next((name for name in names if name not in ("_ALL_BROKERS_DOWN", "_TRANSPORT")), None)
    return until("librdkafka reports an error", reported)


def test_wrong_password_gives_an_authentication_error(node):
    assert first_error(settings(node, "SASL_SSL", "PLAIN") | {"sasl.password": "wrong"}) == "_AUTHENTICATION"


def test_sasl_on_a_plaintext_listener_gives_an_error(node):
    assert first_error(settings(node, "PLAINTEXT", "PLAIN") | {"security.protocol": "SASL_PLAINTEXT"}) in ("_AUTHENTICATION", "_UNSUPPORTED_FEATURE")


def test_reauthentication_causes_no_errors(node):
    def session():
        errors = []
        producer = Producer({**settings(node, "REAUTH", "PLAIN"), "linger.ms": 0, "message.timeout.ms": 10000, "error_cb": errors.append})
        end = time.monotonic() + 1.3 * SESSION_MS / 1000
        while time.monotonic() < end:
            producer.produce("open", b"v", partition=0, on_delivery=lambda error, _: errors.append(error))
            assert producer.flush(12) == 0
            time.sleep(0.3)
        assert [error for error in errors if error is not None] == []

    # librdkafka re-authenticates shortly before the session ends. On a busy machine that may be too late.
    eventually(session, 90)
