"""SASL, request by request, and re-authentication (KIP-368)."""

import time

import pytest

from tests.security.checks import ILLEGAL_SASL_STATE, UNSUPPORTED_SASL_MECHANISM, assert_refused, closes
from tests.security.sasl import MECHANISMS, claims, jwt
from tests.security.secure_node import SESSION_MS

OTHER_AUTHZID = "Authentication failed: Client requested an authorization id that is different from username"
INVALID_TOKEN = '{"status":"invalid_token"}'


@pytest.fixture
def client(node):
    """A connection after the handshake for PLAIN."""
    with node.open() as client:
        client.handshake("PLAIN")
        yield client


@pytest.mark.parametrize("listener", ["SASL_PLAINTEXT", "SASL_SSL"])
@pytest.mark.parametrize(("mechanism", "error"), [("PLAIN", 0), ("GSSAPI", UNSUPPORTED_SASL_MECHANISM), ("plain", UNSUPPORTED_SASL_MECHANISM)])
def test_handshake_returns_the_enabled_mechanisms(node, listener, mechanism, error):
    with node.open(listener) as client:
        response = client.handshake(mechanism)
        assert (response["ErrorCode"], sorted(response["Mechanisms"])) == (error, sorted(MECHANISMS))
        if error:
            with closes():
                client.handshake("PLAIN")


def test_api_versions_is_allowed_once_before_the_handshake(node, client):
    with node.open() as before_handshake:
        assert before_handshake.api_versions()["ErrorCode"] == 0
        with closes():
            before_handshake.api_versions()
    with closes():
        client.api_versions()
        client.api_versions()


def test_connection_is_closed_if_another_request_comes_first(node):
    with node.open() as client, closes():
        client.send("Metadata", 12, Topics=None)
    with node.open() as client, closes():
        client.step("\0alice\0alice-secret")


def test_request_instead_of_a_token_gets_illegal_sasl_state(client):
    assert client.send("Heartbeat", 4, GroupId="g", MemberId="m")["ErrorCode"] == ILLEGAL_SASL_STATE
    with closes():
        client.send("Heartbeat", 4, GroupId="g", MemberId="m")


@pytest.mark.parametrize(("tokens", "message"), [
    (",alice,wrong", "Authentication failed: Invalid username or password"),
    (",stranger,wrong", "Authentication failed: Invalid username or password"),
    (",alice,", "Authentication failed: password not specified"),
    (",,secret", "Authentication failed: username not specified"),
    ("alice,alice-secret", "Invalid SASL/PLAIN response: expected 3 tokens, got 2"),
    ("bob,alice,alice-secret", OTHER_AUTHZID),
])
def test_plain_errors_give_the_reason(client, tokens, message):
    assert_refused(lambda: client.step(tokens.replace(",", "\0")), message)


def test_plain_accepts_the_user_as_authorization_id(client):
    client.step("alice\0alice\0alice-secret")


def test_scram_errors_do_not_reveal_whether_the_user_exists(node):
    node.set_scram_password("alice", "SCRAM-SHA-256")
    message = "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256"
    assert_refused(lambda: node.login("alice", "SCRAM-SHA-256", "wrong"), message)
    assert_refused(lambda: node.login("stranger", "SCRAM-SHA-256", "wrong"), message)
    assert_refused(lambda: node.login("alice", "SCRAM-SHA-256", authzid="bob"), OTHER_AUTHZID)


def test_failure_response_is_delayed(client):
    start = time.monotonic()
    assert_refused(lambda: client.step("\0alice\0wrong"))
    assert time.monotonic() - start > 0.09, "connection.failed.authentication.delay.ms is 100"
    with closes():
        client.step("\0alice\0alice-secret")


def test_handshake_after_authentication_without_a_session_lifetime(node):
    for client in (node.login("alice"), node.open("PLAINTEXT")):
        with client:
            assert client.handshake("PLAIN") == {"ErrorCode": ILLEGAL_SASL_STATE, "Mechanisms": []}
            response = client.send("SaslAuthenticate", 2)
            assert (response["ErrorCode"], response["ErrorMessage"]) == (ILLEGAL_SASL_STATE, "SaslAuthenticate request received after successful authentication")


def test_oauth_unsecured_tokens_with_the_default_validator(node):
    def login(**changes):
        return node.login("", "OAUTHBEARER", jwt({"sub": "carol", "exp": int(time.time()) + 60, **changes}))

    with login() as client:
        assert 50000 < client.session_ms <= 60000
    for changes in ({"exp": time.time() - 10}, {"exp": None}, {"sub": None}):
        assert_refused(lambda: login(**changes), INVALID_TOKEN)


def test_oauth_signed_tokens(node):
    def login(key="server.key", kid="one", **changes):
        return node.login("", "OAUTHBEARER", jwt(claims(**changes), key and node.certificates.path(key), kid), "SASL_SSL")

    with login() as client:
        assert client.principal() == "User:alice"
    login(aud="other").close()
    login(exp=time.time() - 20).close()  # within the clock skew of 30 s
    wrong_signatures: list[dict] = [{"key": "alice.key"}, {"kid": "two"}, {"key": None}]
    wrong_claims: list[dict] = [{"aud": "elsewhere"}, {"iss": "https://other.test"}, {"exp": time.time() - 60}]
    missing_claims = [{name: None} for name in ("aud", "exp", "iat", "sub")]
    for changes in (*wrong_signatures, *wrong_claims, *missing_claims):
        assert_refused(lambda: login(**changes), INVALID_TOKEN)


@pytest.mark.parametrize(("listener", "session_ms"), [("REAUTH", SESSION_MS), ("SASL_PLAINTEXT", 0)])
def test_session_lifetime_is_returned(node, listener, session_ms):
    with node.login("alice", listener=listener) as client:
        assert client.session_ms == session_ms


def test_expired_session_is_closed_at_its_next_request_unless_it_is_renewed(node):
    with node.login("alice", listener="REAUTH") as renewed, node.login("alice", listener="REAUTH") as idle:
        time.sleep(0.55 * SESSION_MS / 1000)
        assert renewed.login("alice").session_ms == SESSION_MS
        time.sleep(0.55 * SESSION_MS / 1000)
        assert renewed.principal() == "User:alice"
        with closes():
            idle.principal()
