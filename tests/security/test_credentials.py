"""SCRAM credentials and delegation tokens."""

import base64

from tests.security.checks import assert_refused, errors, eventually

TOKEN_NOT_FOUND, TOKEN_OWNER_MISMATCH, TOKEN_REQUEST_NOT_ALLOWED = 62, 63, 64
TOKEN_LIFETIME_MS = 600_000


def test_format_creates_scram_users(node):
    with node.login("first", "SCRAM-SHA-256", "first secret") as client:
        assert client.principal() == "User:first"
    [result] = node.admin.send("DescribeUserScramCredentials", 0, Users=[{"Name": "first"}])["Results"]
    assert result["CredentialInfos"] == [{"Mechanism": 1, "Iterations": 8192}]


def test_scram_credentials_are_created_changed_and_deleted(node):
    def login(password, mechanism="SCRAM-SHA-256"):
        return node.login("dave", mechanism, password)

    assert_refused(lambda: login("one"))
    node.set_scram_password("dave", "SCRAM-SHA-256", "one")
    node.set_scram_password("dave", "SCRAM-SHA-256", "two", iterations=16384)
    assert_refused(lambda: login("one"))
    assert_refused(lambda: login("two", "SCRAM-SHA-512"))
    with login("two") as earlier:
        assert errors(node.admin.send("AlterUserScramCredentials", 0, Deletions=[{"Name": "dave", "Mechanism": 1}])) == []
        eventually(lambda: assert_refused(lambda: login("two")))
        assert earlier.principal() == "User:dave"


def create_token(client, **fields):
    return client.send("CreateDelegationToken", 3, MaxLifetimeMs=TOKEN_LIFETIME_MS, **fields)


def login_with(node, token, mechanism="SCRAM-SHA-256"):
    return node.login(token["TokenId"], mechanism, base64.b64encode(token["Hmac"]).decode(), is_token=True)


def test_token_authenticates_its_owner(node):
    with node.login("alice") as client:
        token = create_token(client)
    assert (token["ErrorCode"], len(token["Hmac"]), token["PrincipalName"], token["TokenRequesterPrincipalName"]) == (0, 64, "alice", "alice")
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        with eventually(lambda: login_with(node, token, mechanism)) as client:
            assert client.principal() == "User:alice"
            assert errors(create_token(client)) == [TOKEN_REQUEST_NOT_ALLOWED]
            assert 0 < client.session_ms <= TOKEN_LIFETIME_MS


def test_only_owner_and_renewers_renew_and_expire_a_token(node):
    name = node.new_user()
    with node.login(node.new_user()) as owner, node.login(name) as renewer, node.login(node.new_user()) as other:
        token = create_token(owner, Renewers=[{"PrincipalType": "User", "PrincipalName": name}])
        assert errors(token) == []
        eventually(lambda: login_with(node, token).close())

        def renew(client, hmac=token["Hmac"]):
            return client.send("RenewDelegationToken", 2, Hmac=hmac, RenewPeriodMs=60000)["ErrorCode"]

        def expire(client):
            return client.send("ExpireDelegationToken", 2, Hmac=token["Hmac"], ExpiryTimePeriodMs=-1)["ErrorCode"]

        assert [renew(owner), renew(renewer), renew(other), renew(other, b"none")] == [0, 0, TOKEN_OWNER_MISMATCH, TOKEN_NOT_FOUND]
        assert [expire(other), expire(renewer)] == [TOKEN_OWNER_MISMATCH, 0]
    eventually(lambda: assert_refused(lambda: login_with(node, token)))


def test_token_requests_need_an_authenticated_connection(node):
    for listener in ("PLAINTEXT", "TLS"):
        with node.open(listener) as client:
            assert errors(create_token(client)) == [TOKEN_REQUEST_NOT_ALLOWED]
            assert errors(client.send("DescribeDelegationToken", 3, Owners=None)) == [TOKEN_REQUEST_NOT_ALLOWED]
    with node.open("MTLS", "alice") as client:
        assert errors(create_token(client)) == []
