"""The client's part of SASL, and the login modules of server.properties."""

import base64
import hashlib
import hmac
import json
import secrets
import subprocess
import time

from tests.harness.node_client import Client

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule"
OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]
DIGESTS = {"SCRAM-SHA-256": "sha256", "SCRAM-SHA-512": "sha512"}


def password_of(user):
    # Only a correct parser of JAAS configurations accepts the special characters.
    return 'semi;colon "quoted" = \\' if user == "quoted" else f"{user}-secret"


def jaas(module, **options):
    escaped = {key: value.replace("\\", "\\\\").replace('"', '\\"') for key, value in options.items()}
    return f"{module} required" + "".join(f' {key}="{value}"' for key, value in escaped.items()) + ";"


def plain_logins(own, *others):
    """Returns the PlainLoginModule of a node that logs in as `own`, and accepts this user and the others."""
    return jaas(PLAIN, username=own, password=password_of(own), **{f"user_{user}": password_of(user) for user in (own, *others)})


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def claims(**changes):
    """Returns the claims of a token of alice that the validator of signed tokens accepts."""
    now = int(time.time())
    return {"sub": "alice", "iss": "https://issuer.test", "aud": ["kafka"], "iat": now - 100, "exp": now + 300, "scope": "a b", **changes}


def jwt(claims, key=None, kid="one"):
    """Returns a token with the claims that are not None. It is unsecured without a key."""
    claims = {name: value for name, value in claims.items() if value is not None}
    header = {"alg": "RS256", "kid": kid, "typ": "JWT"} if key else {"alg": "none"}
    text = ".".join(base64url(json.dumps(part).encode()) for part in (header, claims))
    signature = subprocess.run(["openssl", "dgst", "-sha256", "-sign", key], input=text.encode(), capture_output=True, check=True).stdout if key else b""
    return f"{text}.{base64url(signature)}"


class Refused(PermissionError):
    """The node refuses the credentials."""

    def __init__(self, code, message):
        super().__init__(f"error {code}: {message}")
        self.code, self.message = code, message


class SaslClient(Client):
    session_ms = None  # the session lifetime of the last authentication

    def api_versions(self):
        return self.send("ApiVersions", 3, ClientSoftwareName="test", ClientSoftwareVersion="1")

    def principal(self):
        """Returns the principal of the connection, which each CreateDelegationToken response contains."""
        response = self.send("CreateDelegationToken", 3, MaxLifetimeMs=1000)
        return f"{response['TokenRequesterPrincipalType']}:{response['TokenRequesterPrincipalName']}"

    def handshake(self, mechanism):
        return self.send("SaslHandshake", 1, Mechanism=mechanism)

    def step(self, message):
        """Sends one message of the mechanism, and returns that of the server."""
        response = self.send("SaslAuthenticate", 2, AuthBytes=message.encode())
        if response["ErrorCode"]:
            raise Refused(response["ErrorCode"], response["ErrorMessage"])
        self.session_ms = response["SessionLifetimeMs"]
        return response["AuthBytes"].decode()

    def login(self, user, mechanism="PLAIN", password=None, **scram_options):
        """Authenticates the connection and returns it, or raises Refused. The password of OAUTHBEARER is the token."""
        password = password or password_of(user)
        response = self.handshake(mechanism)
        if response["ErrorCode"]:
            raise Refused(response["ErrorCode"], ",".join(sorted(response["Mechanisms"])))
        if mechanism == "PLAIN":
            self.step(f"\0{user}\0{password}")
        elif mechanism != "OAUTHBEARER":
            self._scram(DIGESTS[mechanism], user, password, **scram_options)
        elif reason := self.step(f"n,,\1auth=Bearer {password}\1\1"):
            self.step("\1")  # the error follows when the client has acknowledged the reason
            raise Refused(0, reason)
        return self

    def _scram(self, digest, user, password, is_token=False, authzid=None):
        """RFC 5802, section 3."""
        gs2_header = f"n,{'a=' + authzid if authzid else ''},"
        client_first = f"n={user.replace('=', '=3D').replace(',', '=2C')},r={secrets.token_hex(12)}" + (",tokenauth=true" if is_token else "")
        server_first = self.step(gs2_header + client_first)
        attributes = dict(part.split("=", 1) for part in server_first.split(","))
        salted = hashlib.pbkdf2_hmac(digest, password.encode(), base64.b64decode(attributes["s"]), int(attributes["i"]))
        client_key, server_key = hmac.digest(salted, b"Client Key", digest), hmac.digest(salted, b"Server Key", digest)
        without_proof = f"c={base64.b64encode(gs2_header.encode()).decode()},r={attributes['r']}"
        signed = f"{client_first},{server_first},{without_proof}".encode()
        proof = bytes(a ^ b for a, b in zip(client_key, hmac.digest(hashlib.new(digest, client_key).digest(), signed, digest)))
        server_final = self.step(f"{without_proof},p={base64.b64encode(proof).decode()}")
        assert server_final == "v=" + base64.b64encode(hmac.digest(server_key, signed, digest)).decode(), "the server's signature is wrong"
