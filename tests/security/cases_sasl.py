"""SASL, frame by frame, and re-authentication (KIP-368)."""

import time

from tests.security.cases_clients import claims, librdkafka, scram_user
from tests.security.checks import eventually, same
from tests.security.connection import jwt
from tests.security.main_node import SESSION_MS
from tests.security.registry import case, closes, refuses
from tests.security.users import USERS


@case("sasl handshake returns the enabled mechanisms")
def _(m):
    for listener, tls in (("SASL_PLAINTEXT", None), ("SASL_SSL", m.certificates.client())):
        if listener not in m.port:
            continue
        expected = " ".join(sorted(m.mechanisms[listener]))
        for mechanism, error in (("PLAIN", 0), ("GSSAPI", 33), ("plain", 33)):
            with m.connect(listener, tls) as c:
                answer = c.handshake(mechanism)
                same((answer["ErrorCode"], " ".join(sorted(answer["Mechanisms"]))), (error, expected))
                if error:
                    closes(lambda: c.handshake("PLAIN"))


@case("sasl ApiVersions is allowed once, before the handshake")
def _(m):
    ask = lambda c: c.send("ApiVersions", 3, ClientSoftwareName="test", ClientSoftwareVersion="1")
    with m.connect() as c:
        same(ask(c)["ErrorCode"], 0)
        closes(lambda: ask(c))
    with m.connect() as c:
        c.handshake("PLAIN")
        closes(lambda: (ask(c), ask(c)))


@case("sasl connection is closed if another request comes first")
def _(m):
    for api, v, body in (("Metadata", 12, {"Topics": None}), ("SaslAuthenticate", 2, {"AuthBytes": b"\0alice\0alice-secret"})):
        with m.connect() as c:
            closes(lambda: c.send(api, v, **body))


@case("sasl request instead of a token gets ILLEGAL_SASL_STATE")
def _(m):
    with m.connect() as c:
        c.handshake("PLAIN")
        same(c.send("Heartbeat", 4, GroupId="g", MemberId="m")["ErrorCode"], 34)
        closes(lambda: c.send("Heartbeat", 4, GroupId="g", MemberId="m"))


@case("sasl PLAIN errors give the reason")
def _(m):
    def token(data):
        c = m.connect()
        c.handshake("PLAIN")
        c.token(data)
        return c

    for data, text in (
        (b"\0alice\0wrong", "Authentication failed: Invalid username or password"),
        (b"\0stranger\0wrong", "Authentication failed: Invalid username or password"),
        (b"\0alice\0", "Authentication failed: password not specified"),
        (b"\0\0secret", "Authentication failed: username not specified"),
        (b"alice\0alice-secret", "Invalid SASL/PLAIN response: expected 3 tokens, got 2"),
        (b"bob\0alice\0alice-secret", "Authentication failed: Client requested an authorization id that is different from username"),
    ):
        refuses(lambda: token(data), 58, text)
    token(b"alice\0alice\0alice-secret").close()


@case("sasl SCRAM errors do not reveal whether the user exists")
def _(m):
    scram_user(m, "alice", "SCRAM-SHA-256")
    eventually(lambda: m.login("alice", "SCRAM-SHA-256").close())
    text = "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256"
    refuses(lambda: m.login("alice", "SCRAM-SHA-256", password="wrong"), 58, text)
    refuses(lambda: m.login("stranger", "SCRAM-SHA-256", password="wrong"), 58, text)
    refuses(lambda: m.login("alice", "SCRAM-SHA-256", authzid="bob"), 58, "Authentication failed: Client requested an authorization id that is different from username")


@case("sasl failure response is delayed")
def _(m):
    with m.connect() as c:
        c.handshake("PLAIN")
        start = time.time()
        refuses(lambda: c.token(b"\0alice\0wrong") and c)
        assert time.time() - start > 0.09, "connection.failed.authentication.delay.ms is 100"
        closes(lambda: c.token(b"\0alice\0alice-secret"))


@case("sasl handshake after authentication, without a session lifetime")
def _(m):
    for c in (m.login("alice"), m.connect("PLAINTEXT")):
        with c:
            answer = c.handshake("PLAIN")
            same((answer["ErrorCode"], answer["Mechanisms"]), (34, []))
            answer = c.send("SaslAuthenticate", 2, AuthBytes=b"")
            same((answer["ErrorCode"], answer["ErrorMessage"]), (34, "SaslAuthenticate request received after successful authentication"))


@case("oauth unsecured tokens with the default validator")
def _(m):
    login = lambda **c: m.login("", "OAUTHBEARER", password=jwt({k: x for k, x in {"sub": "carol", "exp": time.time() + 60, **c}.items() if x is not None}))
    with login() as c:
        assert 50000 < c.authenticated["SessionLifetimeMs"] <= 60000, c.authenticated
    refuses(lambda: login(exp=time.time() - 10), 58, '{"status":"invalid_token"}')
    refuses(lambda: login(exp=None), 58, '{"status":"invalid_token"}')
    refuses(lambda: login(sub=None), 58, '{"status":"invalid_token"}')


@case("oauth signed tokens: signature, time, audience, issuer")
def _(m):
    tls, key = m.certificates.client(), m.certificates.path("server.key")
    login = lambda key=key, kid="one", **c: m.login("", "OAUTHBEARER", "SASL_SSL", jwt({k: x for k, x in claims(**c).items() if x is not None}, key, kid), tls)
    with login() as c:
        same(m.principal(c), "User:alice")
    login(aud="other").close()
    login(exp=time.time() - 20).close()  # within the clock skew of 30 s
    bad = '{"status":"invalid_token"}'
    for wrong in (
        {"key": m.certificates.path("alice.key")},
        {"kid": "two"},
        {"key": None},
        {"aud": "elsewhere"},
        {"aud": None},
        {"iss": "https://other.test"},
        {"exp": time.time() - 60},
        {"exp": None},
        {"iat": None},
        {"sub": None},
    ):
        refuses(lambda: login(**wrong), 58, bad)


@case("reauth session lifetime is returned")
def _(m):
    with m.login("alice", listener="REAUTH") as c:
        same(c.authenticated["SessionLifetimeMs"], SESSION_MS)
    with m.login("alice") as c:
        same(c.authenticated["SessionLifetimeMs"], 0)


@case("reauth keeps a connection open; an expired session is closed at its next request")
def _(m):
    with m.login("alice", listener="REAUTH") as c, m.login("alice", listener="REAUTH") as idle:
        time.sleep(0.55 * SESSION_MS / 1000)
        same(c.authenticate("PLAIN", "alice", USERS["alice"])["SessionLifetimeMs"], SESSION_MS)
        time.sleep(0.55 * SESSION_MS / 1000)
        same(m.principal(c), "User:alice")
        closes(lambda: m.principal(idle))


@case("reauth by librdkafka causes no errors")
def _(m):
    from confluent_kafka import Producer

    def session():
        seen, done = [], []
        producer = Producer({**librdkafka(m, "REAUTH", mechanism="PLAIN"), "linger.ms": 0, "message.timeout.ms": 10000, "error_cb": lambda e: seen.append(e.str())})
        end = time.time() + 1.3 * SESSION_MS / 1000
        while time.time() < end:
            producer.produce("open", b"v", partition=0, on_delivery=lambda e, _: done.append(e))
            same(producer.flush(12), 0)
            time.sleep(0.3)
        same(([e for e in done if e], seen), ([], []))

    # librdkafka re-authenticates shortly before the session ends. On a busy machine that may be too late once.
    eventually(session, 2.5 * SESSION_MS / 1000)
