"""Creates keys, certificates and stores with openssl and keytool."""

import shlex
import subprocess
from pathlib import Path

from tests.security.matrix.peers import Peer, Settings

PASSWORD = "store-secret"
KEY_PASSWORD = "key-secret"
DAYS = 36500
P256 = "EC -pkeyopt ec_paramgen_curve:P-256"
CA = "basicConstraints=critical,CA:true\nkeyUsage=critical,keyCertSign\n"
# The defaults take seconds in a build without optimization.
FEW_ITERATIONS = {f"keystore.pkcs12.{part}IterationCount": "10" for part in ("keyPbe", "certPbe", "mac")} | {"jdk.jceks.iterationCount": "10000"}
HOST = "subjectAltName=DNS:localhost\n"


class Kit:
    """A directory with NAME.key and NAME.crt for each name. `ca` is the usual root, and has issued `node`."""

    def __init__(self, directory: Path, java: Peer) -> None:
        self.dir = directory
        self.java = java
        self.issue("ca", "", CA)
        self.issue("node", "ca", HOST)

    def path(self, file: str) -> str:
        return str(self.dir / file)

    def read(self, *files: str) -> str:
        return "".join((self.dir / file).read_text() for file in files)

    def write(self, file: str, text: str) -> str:
        (self.dir / file).write_bytes(text.encode())
        return file

    def openssl(self, arguments: str) -> str:
        done = subprocess.run(["openssl", *shlex.split(arguments)], cwd=self.dir, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"openssl {arguments}: {done.stderr}"
        return done.stdout

    def keytool(self, store: str, arguments: str, properties: Settings | None = None) -> str:
        words = ["-debug", "-noprompt", "-keystore", self.path(store), "-storepass", PASSWORD, *shlex.split(arguments)]
        verdict, text = self.java.request("keytool", arguments=words, properties=FEW_ITERATIONS | (properties or {}))
        assert verdict == "yes", f"keytool {arguments}: {text}"
        return store

    def issue(self, name: str, issuer: str, extensions: str, *, key: str = P256, key_of: str = "", subject: str = "", options: str = "",
              mask: str = "utf8only") -> str:
        """Creates a key and its certificate. Without an issuer it is self-signed, and without extensions it has version 1."""
        self.write(f"{name}.key", self.read(f"{key_of}.key") if key_of else self.openssl(f"genpkey {'' if key[0] == '-' else '-algorithm'} {key}"))
        self.write("config", f"[req]\ndistinguished_name=dn\nstring_mask={mask}\n[dn]\n[kit]\nO=Kit\n[own]\n{extensions}")
        self.openssl(f"req -new -config config -key {name}.key -subj '{subject or '/CN=' + name}' -out request")
        signer = f"-CA {issuer}.crt -CAkey {issuer}.key" if issuer else f"-signkey {name}.key"
        own = "-extfile config -extensions own" if extensions else ""
        self.openssl(f"x509 -req -in request {signer} -days {DAYS} {own} {options} -out {name}.crt")
        return name

    def keys(self, file: str, password: str | None = PASSWORD, kind: str = "", key_password: str | None = None) -> Settings:
        """Returns the settings for a key store."""
        is_pem = file.endswith(".pem")
        values = {"keystore.type": "PEM" if is_pem else kind or None, "keystore.password": None if is_pem else password, "key.password": key_password}
        return {"ssl.keystore.location": self.path(file)} | {f"ssl.{key}": value for key, value in values.items() if value is not None}

    def trust(self, file: str, password: str | None = None, kind: str = "") -> Settings:
        """Returns the settings for a trust store."""
        values = {"type": "PEM" if file.endswith((".crt", ".pem")) else kind or None, "password": password, "location": self.path(file)}
        return {f"ssl.truststore.{key}": value for key, value in values.items() if value is not None}

    def pem(self, name: str, *issuers: str) -> Settings:
        """Returns the settings for a PEM store with a key and its chain."""
        return self.keys(self.write(f"{name}.pem", self.read(f"{name}.key", *(f"{one}.crt" for one in (name, *issuers)))))

    def pkcs12(self, name: str, *issuers: str, file: str = "", options: str = "", password: str = PASSWORD) -> str:
        """Writes a PKCS12 store with a key and its chain."""
        file = file or f"{name}.p12"
        self.write("chain", self.read(*(f"{one}.crt" for one in (name, *issuers))))
        self.openssl(f"pkcs12 -export -inkey {name}.key -in chain -name {name} -iter 10 {options} -passout 'pass:{password}' -out {file}")
        return file

    def convert(self, name: str, file: str, kind: str, options: str = "", properties: Settings | None = None) -> str:
        """Adds a key with its certificate to a store of keytool."""
        source = f"-srckeystore {self.path(self.pkcs12(name))} -srcstorepass {PASSWORD} -srcalias {name}"
        return self.keytool(file, f"-importkeystore {source} -deststoretype {kind} {options}", properties)
