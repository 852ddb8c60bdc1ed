#!/usr/bin/env python3
"""Writes the certificates and stores of the tests with openssl and keytool, and what Java says about the certificates.

Usage: make_stores.py      (needs openssl 3 and a JDK from 17.0.21 on; replaces the files in this directory)

The store password is `store-secret`, that of the keys in JKS and PEM files `key-secret`.
"""

import subprocess
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
STORE, KEY = "store-secret", "key-secret"
DAYS = "36500"
EC = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
SIGNS = "basicConstraints=critical,CA:true\nkeyUsage=critical,keyCertSign,cRLSign\n"
NODE = "subjectAltName=DNS:localhost,IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n"

# Certificates that a CA of the trust store has issued: subject and extensions. Without extensions they have version 1.
ISSUED = {
    "node": ("/O=Kit/CN=localhost", NODE),
    "renewed": ("/O=kit /CN=LOCALHOST", "subjectAltName=DNS:localhost,IP:127.0.0.1,DNS:new\n"),
    "other-subject": ("/O=Kit/CN=other", "subjectAltName=DNS:localhost,IP:127.0.0.1\n"),
    "other-names": ("/O=Kit/CN=localhost", "subjectAltName=DNS:localhost\n"),
    "version-1": ("/CN=version 1", ""),
    "is-ca": ("/CN=localhost", "basicConstraints=critical,CA:true\n"),
    "only-signs-certificates": ("/CN=ca", SIGNS),
    "only-server": ("/CN=server", "extendedKeyUsage=serverAuth\n"),
    "ca-only-server": ("/CN=server", "basicConstraints=CA:true\nextendedKeyUsage=serverAuth\n"),
    "any-usage": ("/CN=any", "extendedKeyUsage=anyExtendedKeyUsage\n"),
    "cannot-sign": ("/CN=cannot sign", "keyUsage=critical,keyAgreement\n"),
    "unknown-critical": ("/CN=unknown", "basicConstraints=CA:true\n1.2.3.4=critical,ASN1:NULL\n"),
    # Names of principals.
    "name-usual": ("/C=DE/O=Kit\\, Inc./OU=Data Team/CN=Alice", ""),
    "name-e-mail": ("/DC=org/DC=kit/UID=7/CN=bob/emailAddress=bob@kit.org", ""),
    "name-escaped": ("/street= Main\\+1 /L=a\\=b/ST=#1 \\<x\\>;/O=\\\"q\\\"\\\\/CN= \\  ", ""),
    "name-several": ("/O=a+OU=b/CN=c+UID=d", ""),
    "name-unicode": ("/CN=Zoë 北京/title=Dr/serialNumber=1", ""),
}


def run(*command: str | Path, text: str = "") -> str:
    done = subprocess.run([str(part) for part in command], input=text, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


class Kit:
    """Creates certificates in a temporary directory."""

    def __init__(self, directory: Path) -> None:
        self.dir = directory

    def self_signed(self, name: str, subject: str, extensions: str, new: list[str] | None = None) -> None:
        config = self.dir / "config"
        config.write_text(f"[req]\ndistinguished_name=dn\nx509_extensions=own\n[dn]\n[own]\n{extensions}")
        run("openssl", "req", "-x509", "-config", config, *(new or EC), "-nodes", "-days", DAYS, "-subj", subject,
            "-keyout", self.dir / f"{name}.key", "-out", self.dir / f"{name}.crt")

    def issue(self, name: str, subject: str, extensions: str, ca: str = "ca", mask: str = "utf8only") -> None:
        config = self.dir / "config"
        config.write_text(f"[req]\ndistinguished_name=dn\nstring_mask={mask}\n[dn]\n[own]\n{extensions}")
        request = self.dir / f"{name}.csr"
        run("openssl", "req", "-new", "-config", config, *EC, "-nodes", "-utf8", "-multivalue-rdn", "-subj", subject, "-keyout", self.dir / f"{name}.key", "-out", request)
        own: list[str | Path] = ["-extfile", config, "-extensions", "own"] if extensions else []
        run("openssl", "x509", "-req", "-in", request, "-CA", self.dir / f"{ca}.crt", "-CAkey", self.dir / f"{ca}.key", "-CAcreateserial", "-days", DAYS, *own,
            "-out", self.dir / f"{name}.crt")

    def expired(self, name: str, key: str, ca: str = "") -> None:
        """Issues a certificate for an existing request in the year 2000."""
        config = self.dir / "config"
        (self.dir / "index").write_text("")
        config.write_text(f"[ca]\ndefault_ca=x\n[x]\ndatabase={self.dir}/index\nnew_certs_dir={self.dir}\nrand_serial=yes\ndefault_md=sha256\npolicy=p\n[p]\ncommonName=supplied\n")
        issuer: list[str | Path] = ["-cert", self.dir / f"{ca}.crt", "-keyfile", self.dir / f"{ca}.key"] if ca else ["-selfsign", "-keyfile", self.dir / f"{key}.key"]
        run("openssl", "ca", "-batch", "-config", config, *issuer, "-startdate", "20000101000000Z", "-enddate", "20010101000000Z", "-notext",
            "-in", self.dir / f"{key}.csr", "-out", self.dir / f"{name}.crt")

    def read(self, *names: str) -> str:
        return "".join((self.dir / f"{name}.crt").read_text() for name in names)

    def trust(self, path: Path, kind: str, names: list[str]) -> None:
        path.unlink(missing_ok=True)
        for name in names:
            run("keytool", "-importcert", "-noprompt", "-alias", name, "-file", self.dir / f"{name}.crt", "-keystore", path, "-storetype", kind, "-storepass", STORE)


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        kit = Kit(Path(directory))
        kit.self_signed("ca", "/CN=Kit CA", SIGNS)
        kit.self_signed("unknown-ca", "/CN=Unknown CA", SIGNS)
        for name, (subject, extensions) in ISSUED.items():
            kit.issue(name, subject, extensions)
        kit.issue("name-bmp", "/CN=Ł 1", "", mask="pkix")
        kit.issue("unknown", "/CN=unknown", NODE, ca="unknown-ca")
        kit.issue("unknown-version-1", "/CN=unknown", "", ca="unknown-ca")
        kit.expired("expired", "version-1", ca="ca")
        kit.expired("pinned-expired", "node")
        kit.self_signed("pinned-ca", "/CN=pinned", "basicConstraints=critical,CA:true\n")
        kit.self_signed("self-signed", "/CN=localhost", "basicConstraints=critical,CA:true\n")
        kit.self_signed("pinned", "/CN=pinned leaf", "basicConstraints=critical,CA:false\n")
        kit.issue("issued-by-pinned", "/CN=issued", NODE, ca="pinned")
        kit.issue("version-1-by-pinned", "/CN=issued", "", ca="pinned")
        kit.issue("intermediate", "/CN=Kit intermediate", SIGNS)
        kit.issue("chained", "/CN=localhost", NODE, ca="intermediate")

        chains = {name: [name] for name in [*ISSUED, "name-bmp", "unknown", "unknown-version-1", "expired", "pinned-expired", "pinned-ca", "self-signed", "pinned"]}
        chains |= {"issued-by-pinned": ["issued-by-pinned", "pinned"], "version-1-by-pinned": ["version-1-by-pinned", "pinned"], "chained": ["chained", "intermediate"]}
        for name, chain in chains.items():
            (HERE / f"{name}.crt").write_text(kit.read(*chain))
        (HERE / "ca.crt").write_text(kit.read("ca"))

        trusted = ["ca", "pinned", "pinned-ca", "pinned-expired"]
        kit.trust(HERE / "trust.jks", "JKS", trusted)
        kit.trust(HERE / "trust.p12", "PKCS12", trusted)
        lines = run("java", HERE / "CheckChains.java", HERE / "trust.jks", *[HERE / f"{name}.crt" for name in chains])
        (HERE / "java.tsv").write_text(lines)

        def key(name: str, *options: str) -> str:
            return run("openssl", "pkcs8", "-topk8", "-in", kit.dir / f"{name}.key", *options)

        for name in ("node", "chained", "self-signed", "renewed", "other-subject", "other-names", "is-ca", "version-1", "expired", "unknown"):
            source = "version-1" if name == "expired" else name
            (HERE / f"{name}.pem").write_text(key(source, "-nocrypt") + kit.read(*chains[name]))
        # The issuer comes first, as in many files.
        (HERE / "unsorted.pem").write_text(kit.read("ca", "intermediate", "chained") + key("chained", "-nocrypt"))
        (HERE / "encrypted-3des.pem").write_text(key("node", "-v1", "PBE-SHA1-3DES", "-passout", f"pass:{KEY}") + kit.read("node"))
        (HERE / "encrypted-aes.pem").write_text(key("node", "-passout", f"pass:{KEY}") + kit.read("node"))
        (HERE / "not-pkcs8.pem").write_text(run("openssl", "ec", "-in", kit.dir / "node.key") + kit.read("node"))

        chained = kit.dir / "chain"
        chained.write_text(kit.read("chained", "intermediate"))
        for name, options in {"key.p12": [], "key-3des.p12": ["-keypbe", "PBE-SHA1-3DES", "-certpbe", "PBE-SHA1-3DES", "-macalg", "sha1"]}.items():
            run("openssl", "pkcs12", "-export", "-inkey", kit.dir / "chained.key", "-in", chained, "-name", "chained", *options, "-out", HERE / name, "-passout", f"pass:{STORE}")
        (HERE / "key.jks").unlink(missing_ok=True)
        run("keytool", "-importkeystore", "-noprompt", "-srckeystore", HERE / "key.p12", "-srcstoretype", "PKCS12", "-srcstorepass", STORE, "-destkeystore", HERE / "key.jks",
            "-deststoretype", "JKS", "-deststorepass", STORE, "-srcalias", "chained", "-destkeypass", KEY)


if __name__ == "__main__":
    main()
