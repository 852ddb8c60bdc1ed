"""A connection to a listener, request by request, and the client's part of SASL."""

import base64
import hashlib
import hmac
import json
import secrets
import socket
import ssl
import struct
import subprocess

from tests.harness.messages import has
from tests.harness.waiting import LIMIT_S


class Closed(Exception):
    """The node closed the connection."""


class Connection:
    """A connection to one listener of a node, request by request."""

    def __init__(self, messages, port, tls=None, name="localhost", client_id="test"):
        self.messages, self.correlation, self.client_id, self.usable = messages, 0, client_id, True
        self.authenticated: dict = {}  # the last response of the authentication
        self.socket = socket.create_connection(("127.0.0.1", port), LIMIT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=name)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def take(self, n):
        out = b""
        while len(out) < n:
            try:
                part = self.socket.recv(n - len(out))
            except (ConnectionError, ssl.SSLError) as e:
                raise Closed(str(e)) from e
            if not part:
                raise Closed("by the node")
            out += part
        return out

    def frame(self, data):
        """Sends bytes with their size, and returns those that come back."""
        self.usable = False  # until there is an answer
        try:
            self.socket.sendall(struct.pack(">i", len(data)) + data)
        except (ConnectionError, ssl.SSLError) as e:
            raise Closed(str(e)) from e
        answer = self.take(struct.unpack(">i", self.take(4))[0])
        self.usable = True
        return answer

    def request(self, api, v, data):
        """Encodes a request. TimeoutMs is 10 s unless the caller sets it."""
        self.correlation += 1
        timeout = next((f["name"] for f in self.messages.by_name[api + "Request"]["fields"] if f["name"].lower() == "timeoutms" and has(f["versions"], v)), None)
        data = {**({timeout: 10000} if timeout else {}), **data}
        key, name = self.messages.key(api), self.client_id.encode()
        head = struct.pack(">hhih", key, v, self.correlation, len(name)) + name
        return head + (b"\0" if self.messages.flexible(api + "Request", v) else b"") + self.messages.encode(api + "Request", v, data)

    def send(self, api, v, **data):
        answer = self.frame(self.request(api, v, data))
        assert struct.unpack(">i", answer[:4])[0] == self.correlation, "the answer is for another request"
        skip = 5 if self.messages.flexible(api + "Response", v) and api != "ApiVersions" else 4
        return self.messages.decode(api + "Response", v, answer[skip:])

    # SASL. `authenticate` returns the last SaslAuthenticate response, or raises Refused with one.

    def handshake(self, mechanism, v=1):
        return self.send("SaslHandshake", v, Mechanism=mechanism)

    def token(self, data):
        answer = self.send("SaslAuthenticate", 2, AuthBytes=data)
        if answer["ErrorCode"]:
            raise Refused(answer["ErrorCode"], answer["ErrorMessage"])
        return answer

    def authenticate(self, mechanism, user, password, **more):
        answer = self.handshake(mechanism)
        if answer["ErrorCode"]:
            raise Refused(answer["ErrorCode"], ",".join(sorted(answer["Mechanisms"])))
        if mechanism == "PLAIN":
            return self.token(f"{more.get('authzid', '')}\0{user}\0{password}".encode())
        if mechanism == "OAUTHBEARER":
            extra = "".join(f"{k}={x}\1" for k, x in more.items())
            answer = self.token(f"n,,\1auth=Bearer {password}\1{extra}\1".encode())
            if answer["AuthBytes"]:  # the reason, which is to be acknowledged
                reason = answer["AuthBytes"].decode()
                try:
                    self.token(b"\1")
                except Refused as e:
                    raise Refused(e.code, e.text) from None
                raise Refused(0, reason)
            return answer
        return scram(self.token, mechanism, user, password, **more)


class Refused(Exception):
    """The node refuses the credentials."""

    def __init__(self, code, text):
        super().__init__(f"error {code}: {text}")
        self.code, self.text = code, text


def scram(step, mechanism, user, password, token=False, nonce=None, authzid=None):
    algorithm = "sha256" if mechanism.endswith("256") else "sha512"
    mac = lambda key, text: hmac.new(key, text, algorithm).digest()
    name = user.replace("=", "=3D").replace(",", "=2C")
    gs2 = f"n,{'a=' + authzid if authzid else ''},"
    first = f"n={name},r={nonce or secrets.token_hex(12)}" + (",tokenauth=true" if token else "")
    answer = step((gs2 + first).encode())["AuthBytes"].decode()
    part = dict(p.split("=", 1) for p in answer.split(","))
    salted = hashlib.pbkdf2_hmac(algorithm, password.encode(), base64.b64decode(part["s"]), int(part["i"]))
    key = mac(salted, b"Client Key")
    last = f"c={base64.b64encode(gs2.encode()).decode()},r={part['r']}"
    signed = ",".join([first, answer, last]).encode()
    proof = bytes(a ^ b for a, b in zip(key, mac(hashlib.new(algorithm, key).digest(), signed)))
    final = step(f"{last},p={base64.b64encode(proof).decode()}".encode())
    assert final["AuthBytes"].decode() == "v=" + base64.b64encode(mac(mac(salted, b"Server Key"), signed)).decode(), "the server does not know the password"
    return final


def jwt(claims, key=None, kid="one", algorithm="RS256"):
    """A token; unsecured without a key."""
    part = lambda x: base64.urlsafe_b64encode(x if isinstance(x, bytes) else json.dumps(x).encode()).rstrip(b"=").decode()
    if not key:
        return part({"alg": "none"}) + "." + part(claims) + "."
    text = part({"alg": algorithm, "kid": kid, "typ": "JWT"}) + "." + part(claims)
    signed = subprocess.run(["openssl", "dgst", "-sha256", "-sign", key], input=text.encode(), capture_output=True, check=True).stdout
    return text + "." + part(signed)
