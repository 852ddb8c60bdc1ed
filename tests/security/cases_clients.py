"""Clients: each protocol with each mechanism."""

import hashlib
import os
import time
import uuid

from tests.security.checks import eventually, same
from tests.security.connection import jwt
from tests.security.registry import CASES, case
from tests.security.users import USERS


def librdkafka(m, listener, **more):
    c = m.certificates
    conf = {"bootstrap.servers": f"localhost:{m.port[listener]}", "broker.address.family": "v4", "log_level": 0, "socket.timeout.ms": 8000, "reconnect.backoff.ms": 50}
    protocol = {"PLAINTEXT": "PLAINTEXT", "SASL_PLAINTEXT": "SASL_PLAINTEXT", "REAUTH": "SASL_PLAINTEXT", "SASL_SSL": "SASL_SSL"}.get(listener, "SSL")
    conf["security.protocol"] = protocol
    if "SSL" in protocol:
        conf["ssl.ca.location"] = c.path("ca.crt")
    mechanism = more.pop("mechanism", None)
    if mechanism:
        conf |= {"sasl.mechanism": mechanism, **({} if mechanism == "OAUTHBEARER" else {"sasl.username": "alice", "sasl.password": USERS["alice"]})}
    certificate = more.pop("certificate", None)
    if certificate:
        conf |= {"ssl.certificate.location": c.path(certificate + ".chain"), "ssl.key.location": c.path(certificate + ".key")}
    return {**conf, **{k.replace("_", "."): v for k, v in more.items() if k != "oauth_cb"}, **({"oauth_cb": more["oauth_cb"]} if "oauth_cb" in more else {})}


def round_trip(conf):
    """Produces a record and consumes it."""
    from confluent_kafka import Consumer, Producer, TopicPartition

    value, reports = uuid.uuid4().bytes, []
    producer = Producer({**conf, "message.timeout.ms": 10000, "linger.ms": 0})
    producer.produce("open", value, partition=0, on_delivery=lambda e, r: reports.append((e, r)))
    producer.flush(12)
    assert reports and not reports[0][0], f"not delivered: {reports}"
    consumer = Consumer({**conf, "group.id": "open", "enable.auto.commit": False, "fetch.wait.max.ms": 50})
    try:
        consumer.assign([TopicPartition("open", 0, reports[0][1].offset())])
        end = time.time() + 10
        while time.time() < end:
            got = consumer.poll(1)
            if got and not got.error():
                return same(got.value(), value)
        raise AssertionError("the record did not come back")
    finally:
        consumer.close()


def client_error(conf, seconds=8):
    """The first error that librdkafka reports for a connection."""
    from confluent_kafka import Producer

    seen = []
    client = Producer({**conf, "error_cb": lambda e: seen.append(e.name())})
    end = time.time() + seconds
    while time.time() < end:
        client.poll(0.1)
        found = [e for e in seen if e not in ("_ALL_BROKERS_DOWN", "_TRANSPORT")]
        if found:
            return found[0]
    return seen[0] if seen else None


def scram_user(m, name, mechanism="SCRAM-SHA-512", password=None, iterations=4096):
    """As clients send it: the salted password."""
    salt = os.urandom(16)
    salted = hashlib.pbkdf2_hmac("sha256" if mechanism.endswith("256") else "sha512", (password or USERS.get(name, "p")).encode(), salt, iterations)
    return m.admin.send(
        "AlterUserScramCredentials",
        0,
        Upsertions=[{"Name": name, "Mechanism": 1 if mechanism.endswith("256") else 2, "Iterations": iterations, "Salt": salt, "SaltedPassword": salted}],
    )["Results"][0]


def claims(**more):
    now = int(time.time())
    return {"sub": "alice", "iss": "https://issuer.test", "aud": ["kafka"], "iat": now - 100, "exp": now + 300, "scope": "a b", **more}


def clients(listener, mechanism=None, certificate=None):
    def check(m):
        more = {}
        if mechanism and mechanism.startswith("SCRAM"):
            same(scram_user(m, "alice", mechanism)["ErrorCode"], 0)
            eventually(lambda: m.login("alice", mechanism, listener, tls=m.certificates.client() if "SSL" in listener else None).close())
        if mechanism == "OAUTHBEARER" and listener == "SASL_PLAINTEXT":
            more = {"enable_sasl_oauthbearer_unsecure_jwt": True, "sasl_oauthbearer_config": "principal=alice"}
        elif mechanism == "OAUTHBEARER":
            more = {"oauth_cb": lambda _: (jwt(claims(), m.certificates.path("server.key")), time.time() + 300)}
        round_trip(librdkafka(m, listener, mechanism=mechanism, certificate=certificate, **more))

    what = " ".join(x for x in (listener, mechanism, certificate and "with a certificate") if x)
    CASES.append((f"client {what}", "main", check))


for _listener, _mechanism, _certificate in [
    ("PLAINTEXT", None, None),
    ("TLS", None, None),
    ("MTLS", None, "alice"),
    ("WANT", None, None),
    ("SASL_PLAINTEXT", "PLAIN", None),
    ("SASL_PLAINTEXT", "SCRAM-SHA-256", None),
    ("SASL_PLAINTEXT", "SCRAM-SHA-512", None),
    ("SASL_PLAINTEXT", "OAUTHBEARER", None),
    ("SASL_SSL", "PLAIN", None),
    ("SASL_SSL", "SCRAM-SHA-256", None),
    ("SASL_SSL", "SCRAM-SHA-512", None),
    ("SASL_SSL", "OAUTHBEARER", None),
    ("REAUTH", "PLAIN", None),
]:
    clients(_listener, _mechanism, _certificate)


@case("client with a wrong password gets an authentication error")
def _(m):
    same(client_error(librdkafka(m, "SASL_SSL", mechanism="PLAIN", sasl_password="wrong")), "_AUTHENTICATION")


@case("client with SASL on a PLAINTEXT listener gets an error")
def _(m):
    assert client_error(librdkafka(m, "PLAINTEXT", security_protocol="SASL_PLAINTEXT", mechanism="PLAIN")) in ("_AUTHENTICATION", "_UNSUPPORTED_FEATURE")
