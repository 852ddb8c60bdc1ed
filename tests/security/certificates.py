"""Certificates and key stores for tests."""

import base64
import json
import os
import ssl

from tests.harness.programs import run


def command(*parts):
    """Runs a command and returns its output."""
    return run(*parts).stdout


class Certificates:
    """An authority and what it signs, as PEM, PKCS12 and JKS. Passwords are `store-secret` and, for keys in JKS, `key-secret`."""

    STORE, KEY = "store-secret", "key-secret"

    def __init__(self, directory):
        self.dir = directory
        os.makedirs(directory, exist_ok=True)
        self.authority("ca")
        self.authority("other")

    def path(self, name):
        return os.path.join(self.dir, name)

    def read(self, name):
        return open(self.path(name)).read()

    def authority(self, name):
        command(
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "rsa:2048",
            "-nodes",
            "-days",
            "30",
            "-subj",
            f"/CN={name}",
            "-addext",
            "basicConstraints=critical,CA:true",
            "-addext",
            "keyUsage=critical,keyCertSign,cRLSign",
            "-keyout",
            self.path(name + ".key"),
            "-out",
            self.path(name + ".crt"),
        )

    def sign(self, name, subject, names="DNS:localhost,IP:127.0.0.1", ca="ca", days="30", curve=None, is_ca=False):
        """NAME.key (PKCS8), NAME.crt and NAME.chain (with its authority)."""
        new = ["-newkey", "ec", "-pkeyopt", f"ec_paramgen_curve:{curve}"] if curve else ["-newkey", "rsa:2048"]
        command("openssl", "req", *new, "-nodes", "-subj", subject, "-utf8", "-keyout", self.path(name + ".key"), "-out", self.path(name + ".csr"))
        with open(self.path(name + ".ext"), "w") as f:
            f.write(f"subjectAltName={names}\nbasicConstraints=critical,CA:{'true' if is_ca else 'false'}\nsubjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid\n")
            f.write("keyUsage=critical,keyCertSign,cRLSign\n" if is_ca else "extendedKeyUsage=serverAuth,clientAuth\n")
        command(
            "openssl",
            "x509",
            "-req",
            "-in",
            self.path(name + ".csr"),
            "-CA",
            self.path(ca + ".crt"),
            "-CAkey",
            self.path(ca + ".key"),
            "-CAcreateserial",
            "-days",
            days,
            "-extfile",
            self.path(name + ".ext"),
            "-out",
            self.path(name + ".crt"),
        )
        chain = ca + ".chain" if os.path.exists(self.path(ca + ".chain")) else ca + ".crt"
        with open(self.path(name + ".chain"), "w") as f:
            f.write(self.read(name + ".crt") + self.read(chain))
        return name

    def pkcs12(self, name):
        command(
            "openssl",
            "pkcs12",
            "-export",
            "-inkey",
            self.path(name + ".key"),
            "-in",
            self.path(name + ".chain"),
            "-name",
            name,
            "-out",
            self.path(name + ".p12"),
            "-passout",
            "pass:" + self.STORE,
        )
        return self.path(name + ".p12")

    def jks(self, name):
        """The key has a password of its own, which only JKS can have."""
        self.pkcs12(name)
        command(
            "keytool",
            "-importkeystore",
            "-noprompt",
            "-srckeystore",
            self.path(name + ".p12"),
            "-srcstoretype",
            "PKCS12",
            "-srcstorepass",
            self.STORE,
            "-destkeystore",
            self.path(name + ".jks"),
            "-deststoretype",
            "JKS",
            "-deststorepass",
            self.STORE,
            "-srcalias",
            name,
            "-destkeypass",
            self.KEY,
        )
        return self.path(name + ".jks")

    def truststore(self, name="ca", kind="JKS"):
        path = self.path(f"{name}.trust.{kind.lower()}")
        if os.path.exists(path):
            return path
        command("keytool", "-importcert", "-noprompt", "-alias", name, "-file", self.path(name + ".crt"), "-keystore", path, "-storetype", kind, "-storepass", self.STORE)
        return path

    def pem(self, name, password=None):
        """One file with the key, encrypted if there is a password, and the chain."""
        key = command(
            "openssl", "pkcs8", "-topk8", "-in", self.path(name + ".key"), *(["-v1", "PBE-SHA1-3DES", "-passout", "pass:" + password] if password else ["-nocrypt"])
        )
        with open(self.path(name + ".pem"), "w") as f:
            f.write(key + self.read(name + ".chain"))
        return self.path(name + ".pem")

    def jwks(self, name, kid="one"):
        modulus = command("openssl", "rsa", "-in", self.path(name + ".key"), "-noout", "-modulus").strip().split("=")[1]
        b64 = lambda b: base64.urlsafe_b64encode(b).rstrip(b"=").decode()
        with open(self.path(name + ".jwks"), "w") as f:
            json.dump({"keys": [{"kty": "RSA", "use": "sig", "alg": "RS256", "kid": kid, "n": b64(bytes.fromhex(modulus)), "e": "AQAB"}]}, f)
        return self.path(name + ".jwks")

    def client(self, certificate=None, ca="ca", least=None, most=None, check=True):
        """An SSLContext for clients."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.path(ca + ".crt"))
        if not check:
            context.check_hostname = False
        if certificate:
            context.load_cert_chain(self.path(certificate + ".chain"), self.path(certificate + ".key"))
        if least:
            context.minimum_version = least
        if most:
            context.maximum_version = most
        return context
