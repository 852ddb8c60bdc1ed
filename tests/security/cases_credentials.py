"""SCRAM credentials and delegation tokens."""

from tests.security.cases_clients import scram_user
from tests.security.checks import eventually, same
from tests.security.registry import case, refuses


@case("scram users created by the format command")
def _(m):
    with m.login("first", "SCRAM-SHA-256", password="first secret") as c:
        same(m.principal(c), "User:first")
    same(m.admin.send("DescribeUserScramCredentials", 0, Users=[{"Name": "first"}])["Results"][0]["CredentialInfos"], [{"Mechanism": 1, "Iterations": 8192}])


@case("scram credentials are created, changed and deleted")
def _(m):
    login = lambda password: m.login("dave", "SCRAM-SHA-256", password=password)
    refuses(lambda: login("one"), 58)
    for password, iterations in (("one", 4096), ("two", 16384)):
        same(scram_user(m, "dave", "SCRAM-SHA-256", password, iterations)["ErrorCode"], 0)
        eventually(lambda: login(password).close())
    refuses(lambda: login("one"), 58)
    refuses(lambda: m.login("dave", "SCRAM-SHA-512", password="two"), 58)
    with login("two") as old:
        same(m.admin.send("AlterUserScramCredentials", 0, Deletions=[{"Name": "dave", "Mechanism": 1}])["Results"][0]["ErrorCode"], 0)
        eventually(lambda: refuses(lambda: login("two"), 58))
        same(m.principal(old), "User:dave")


def new_token(connection, **more):
    answer = connection.send("CreateDelegationToken", 3, MaxLifetimeMs=more.pop("life", 600000), **more)
    same(answer["ErrorCode"], 0)
    return answer


def by_token(m, token, listener="SASL_PLAINTEXT", mechanism="SCRAM-SHA-256"):
    import base64

    return m.login(token["TokenId"], mechanism, listener, base64.b64encode(token["Hmac"]).decode(), token=True)


@case("token authenticates its owner")
def _(m):
    with m.login("alice") as c:
        token = new_token(c)
        same((len(token["Hmac"]), token["PrincipalName"], token["TokenRequesterPrincipalName"]), (64, "alice", "alice"))
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        with eventually(lambda: by_token(m, token, mechanism=mechanism)) as c:
            same(m.principal(c), "User:alice")
            same(c.send("CreateDelegationToken", 3, MaxLifetimeMs=1000)["ErrorCode"], 64)
            assert 0 < c.authenticated["SessionLifetimeMs"] <= 600000, c.authenticated


@case("token is renewed and expired by its owner and renewers")
def _(m):
    with m.login("u055") as owner, m.login("u056") as renewer, m.login("u057") as other:
        token = new_token(owner, Renewers=[{"PrincipalType": "User", "PrincipalName": "u056"}])
        eventually(lambda: by_token(m, token).close())
        renew = lambda c: c.send("RenewDelegationToken", 2, Hmac=token["Hmac"], RenewPeriodMs=60000)
        same([renew(c)["ErrorCode"] for c in (owner, renewer, other)], [0, 0, 63])
        same(other.send("RenewDelegationToken", 2, Hmac=b"none", RenewPeriodMs=60000)["ErrorCode"], 62)
        same(other.send("ExpireDelegationToken", 2, Hmac=token["Hmac"], ExpiryTimePeriodMs=-1)["ErrorCode"], 63)
        same(renewer.send("ExpireDelegationToken", 2, Hmac=token["Hmac"], ExpiryTimePeriodMs=-1)["ErrorCode"], 0)
        eventually(lambda: refuses(lambda: by_token(m, token), 58))


@case("token requests need an authenticated connection")
def _(m):
    for listener, tls in (("PLAINTEXT", None), ("TLS", m.certificates.client())):
        with m.connect(listener, tls) as c:
            same(c.send("CreateDelegationToken", 3, MaxLifetimeMs=1000)["ErrorCode"], 64)
            same(c.send("DescribeDelegationToken", 3, Owners=None)["ErrorCode"], 64)
    with m.connect("MTLS", m.certificates.client("alice")) as c:
        same(c.send("CreateDelegationToken", 3, MaxLifetimeMs=1000)["ErrorCode"], 0)
