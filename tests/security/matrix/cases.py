"""The keys, signatures, stores, chains and names that are compared."""

from collections.abc import Iterator

from tests.security.matrix.files import CA, DAYS, HOST, KEY_PASSWORD, P256, PASSWORD, Kit
from tests.security.matrix.peers import Case, Settings

BOTH = ["TLSv1.2", "TLSv1.3"]
RSA = "RSA -pkeyopt rsa_keygen_bits:"
CURVE = "EC -pkeyopt ec_paramgen_curve:"
PSS = "-sigopt rsa_padding_mode:pss"


def roles(kit: Kit, name: str, keys: Settings, trust: Settings | None = None, **options) -> Iterator[Case]:
    """Yields a case in which the server has the keys, and one in which the client has them. The other side has the trust store."""
    tested, other = keys | kit.trust("ca.crt"), kit.pem("node") | (trust or kit.trust("ca.crt"))
    yield Case(f"{name}, of the server", tested, other, **options)
    yield Case(f"{name}, of the client", other | {"ssl.client.auth": "required"}, tested, **options)


def key_types(kit: Kit) -> Iterator[Case]:
    only_tls13 = {"RSASSA-PSS": "RSASSA-PSS", "Ed448": "Ed448"}
    for algorithm, size in [("RSA", 1024), ("RSA", 2048), ("RSA", 2560), ("RSA", 3072), ("RSA", 4160), ("EC", 256), ("EC", 384), ("EC", 521),
                            ("Ed25519", 255), ("Ed448", 448), ("RSASSA-PSS", 2048), ("DSA", 2048)]:
        name = f"keytool-{algorithm}-{size}"
        store = kit.keytool(f"{name}.p12", f"-genkeypair -alias a -keyalg {algorithm} -keysize {size} -dname CN=localhost -validity {DAYS}")
        refusal = "1024 bits" if size == 1024 else "DSA" if algorithm == "DSA" else ""
        for version in BOTH:
            limit = only_tls13.get(algorithm, "") if version == "TLSv1.2" else ""
            yield from roles(kit, name, kit.keys(store), kit.trust(store, PASSWORD), refusal=refusal or limit, versions=[version], lenient=not refusal)
    for name, key in {
        "RSA-exponent-3": f"{RSA}2048 -pkeyopt rsa_keygen_pubexp:3", "P-384": f"{CURVE}P-384", "P-521": f"{CURVE}P-521",
        "Ed25519": "ED25519", "Ed448": "ED448", "RSA-PSS": "RSA-PSS", "secp256k1": f"{CURVE}secp256k1", "brainpool": f"{CURVE}brainpoolP256r1",
        "RSA-PSS-SHA-256": "RSA-PSS -pkeyopt rsa_pss_keygen_md:sha256 -pkeyopt rsa_pss_keygen_mgf1_md:sha256 -pkeyopt rsa_pss_keygen_saltlen:32",
    }.items():
        yield from roles(kit, f"openssl-{name}", kit.keys(kit.pkcs12(kit.issue(name, "ca", HOST, key=key))))


def signatures(kit: Kit) -> Iterator[Case]:
    kit.openssl("dsaparam -out dsa 2048")
    digests = ["-sha224", "-sha256", "-sha384", "-sha512"]
    padded = [f"{PSS} -sha256", f"{PSS} -sha384 -sigopt rsa_pss_saltlen:digest", f"{PSS} -sha512 -sigopt rsa_pss_saltlen:20"]
    for root, key, variants in [
        ("RSA", f"{RSA}2048", [*digests, *padded, "-sha512-256", "-sha1", "-md5", f"{PSS} -sha1", "-sha3-256"]),
        ("RSA-1024", f"{RSA}1024", [""]), ("RSA-PSS", "RSA-PSS", [""]), ("DSA", "-paramfile dsa", [""]), ("Ed25519", "ED25519", [""]), ("Ed448", "ED448", [""]),
        ("P-256", P256, [*digests, "-sha1"]), ("P-384", f"{CURVE}P-384", digests), ("P-521", f"{CURVE}P-521", digests),
    ]:
        ca = kit.issue(f"ca-{root}", "", CA, key=key)
        for number, options in enumerate(variants):
            leaf = kit.issue(f"by-{root}-{number}", ca, HOST, options=options)
            refusal = next((text for word, text in {"sha1": "SHA-1", "sha3-": "SHA-3", "1024": "1024 bits", "DSA": "DSA"}.items() if word in root + options), "")
            # Java also requires that the TLS version has a name for the algorithm.
            is_unnamed = options in ("-sha224", "-sha512-256")
            yield from roles(kit, f"signed by {root} {options}", kit.pem(leaf), kit.trust(f"{ca}.crt"), refusal=refusal, lenient=is_unnamed)
    kit.issue("ca-SHA-1", "", CA, key_of="ca-RSA", options="-sha1")
    yield from roles(kit, "a root with SHA-1", kit.pem(kit.issue("by-SHA-1-root", "ca-SHA-1", HOST), "ca-SHA-1"), kit.trust("ca-SHA-1.crt"))


def key_stores(kit: Kit) -> Iterator[Case]:
    def case(name: str, keys: Settings, lenient: bool = False) -> Case:
        return Case(name, keys, kit.trust("ca.crt"), lenient=lenient)

    ciphers = ["PBE-SHA1-3DES", "PBE-SHA1-2DES", "PBE-SHA1-RC2-40", "PBE-SHA1-RC2-128", "PBE-SHA1-RC4-40", "PBE-SHA1-RC4-128", "PBE-MD5-DES", "PBE-SHA1-DES"]
    variants = [f"-legacy -keypbe {cipher} -certpbe {cipher}" for cipher in [*ciphers, "aes-128-cbc", "aes-192-cbc", "des-ede3-cbc", "NONE"]]
    variants += [f"-macalg {digest}" for digest in ["sha1", "sha224", "sha384", "sha512", "sha512-224", "sha512-256"]]
    for number, options in enumerate(["", "-legacy", "-nomac", "-noiter -nomaciter", "-certpbe NONE", *variants]):
        yield case(f"PKCS12 {options}", kit.keys(kit.pkcs12("node", "ca", file=f"openssl-{number}.p12", options=options)), lenient=True)
    for number, password in enumerate(["", "with blanks", "pässwörd", "🔑"]):
        for options in ["", "-legacy"]:
            store = kit.pkcs12("node", file=f"password-{number}{options}.p12", options=options, password=password)
            yield case(f"PKCS12 {options} with the password '{password}'", kit.keys(store, password), lenient=True)
            yield case(f"PKCS12 {options} without the password '{password}'", kit.keys(store, "wrong"))
    for digest, bits in [(1, 128), (224, 256), (384, 128), (512, 256)]:
        algorithm = f"PBEWithHmacSHA{digest}AndAES_{bits}"
        properties = {f"keystore.pkcs12.{part}ProtectionAlgorithm": algorithm for part in ("key", "cert")} | {"keystore.pkcs12.macAlgorithm": f"HmacPBESHA{digest}"}
        yield case(f"PKCS12 {algorithm}", kit.keys(kit.convert("node", f"{algorithm}.p12", "PKCS12", properties=properties)))
    for kind in ["JKS", "JCEKS", "PKCS12"]:
        store = kit.convert("node", f"node.{kind}", kind)
        for declared in ["JKS", "jceks", "PKCS12"]:
            yield case(f"{kind} declared as {declared}", kit.keys(store, kind=declared), lenient=True)
        # With the type JKS, keytool also changes the password of a key in a PKCS12 store.
        store = kit.convert("node", f"key-password.{kind}", kind)
        kit.keytool(store, f"-keypasswd -alias node -new {KEY_PASSWORD} -storetype {kind.replace('PKCS12', 'JKS')}")
        for password in [KEY_PASSWORD, None, "wrong"]:
            yield case(f"{kind} with the key password {password}", kit.keys(store, kind=kind, key_password=password))
        store = f"aliases.{kind}"
        if kind != "JKS":
            kit.keytool(store, f"-genseckey -alias secret -keyalg AES -keysize 128 -keypass {PASSWORD} -storetype {kind}")
        kit.keytool(store, f"-genkeypair -alias old -keyalg DSA -dname CN=old -keypass {PASSWORD} -storetype {kind}")
        kit.keytool(store, f"-importcert -alias ca -file {kit.path('ca.crt')} -storetype {kind}")
        yield case(f"{kind} with several aliases", kit.keys(kit.convert("node", store, kind), kind=kind))
    for name in ["node", kit.issue("node-RSA", "ca", HOST, key=f"{RSA}2048")]:
        store = kit.convert(name, "two-types.p12", "PKCS12")
    for kind in ["RSA", "ECDSA"]:
        suites = {"ssl.cipher.suites": f"TLS_ECDHE_{kind}_WITH_AES_128_GCM_SHA256"}
        yield Case(f"two types of keys with a suite for {kind}", kit.keys(store) | suites, kit.trust("ca.crt"), versions=["TLSv1.2"])


def trust_stores(kit: Kit) -> Iterator[Case]:
    plain = {"keystore.pkcs12.certProtectionAlgorithm": "NONE"}
    for name, kind, properties in [("JKS", "JKS", {}), ("JCEKS", "JCEKS", {}), ("PKCS12", "PKCS12", {}), ("legacy", "PKCS12", {"keystore.pkcs12.legacy": ""}),
                                   ("unencrypted", "PKCS12", plain), ("passwordless", "PKCS12", plain | {"keystore.pkcs12.macAlgorithm": "NONE"})]:
        store = kit.keytool(f"trust.{name}", f"-importcert -alias ca -file {kit.path('ca.crt')} -storetype {kind}", properties)
        for password in [PASSWORD, None, "wrong"]:
            yield Case(f"trust store {name} with the password {password}", kit.pem("node"), kit.trust(store, password, kind))
    kit.openssl(f"pkcs12 -export -nokeys -in ca.crt -passout pass:{PASSWORD} -out trust.openssl")
    yield Case("trust store of openssl", kit.pem("node"), kit.trust("trust.openssl", PASSWORD))


def pem_texts(kit: Kit) -> Iterator[Case]:
    key, certificate = kit.read("node.key"), kit.read("node.crt")
    text = key + certificate
    for name, changed in {
        "CRLF": text.replace("\n", "\r\n"), "a byte-order mark": "\ufeff" + text, "no last line break": text.strip(), "indentation": text.replace("\n", "\n\t "),
        "the key last": certificate + key, "no padding": text.replace("=", ""), "fewer dashes": text.replace("-----", "---"),
        "attributes": kit.openssl(f"pkcs12 -in {kit.pkcs12('node', 'ca')} -passin pass:{PASSWORD} -nodes"),
        "a description": key + kit.openssl("x509 -text -in node.crt"), "parameters": kit.openssl("ecparam -name prime256v1") + text,
        "another label": text.replace(" PRIVATE", " EC PRIVATE").replace(" CERTIFICATE", " X509 CERTIFICATE"),
        "trust settings": key + kit.openssl("x509 -in node.crt -trustout -addtrust serverAuth"),
        "a comment": text + "".join(f"# {line}\n" for line in kit.read("ca.crt").splitlines()),
        "a traditional key": kit.openssl("ec -in node.key") + certificate, "two keys": key + text,
        "a traditional RSA key": kit.openssl(f"rsa -traditional -in {kit.issue('old', 'ca', HOST, key=RSA + '2048')}.key") + kit.read("old.crt"),
    }.items():
        yield Case(f"PEM with {name}", kit.keys(kit.write(f"{name}.pem", changed)), kit.trust("ca.crt"))
    for name, blank in {"lines": "\n", "blanks": " "}.items():
        keys = {"ssl.keystore.type": "PEM", "ssl.keystore.key": key.replace("\n", blank), "ssl.keystore.certificate.chain": certificate.replace("\n", blank)}
        yield Case(f"PEM in values with {name}", keys, {"ssl.truststore.type": "PEM", "ssl.truststore.certificates": kit.read("ca.crt").replace("\n", blank)})
    for options in ["-v1 PBE-SHA1-3DES", "-v1 PBE-MD5-DES", "-v1 PBE-SHA1-RC4-128", "-v1 PBE-SHA1-RC2-128", "-v2 des3", "-v2 aes256", "-v2 aes128 -v2prf hmacWithSHA1"]:
        encrypted = kit.openssl(f"pkcs8 -topk8 -provider legacy -provider default -in node.key {options} -passout pass:{KEY_PASSWORD}")
        file = kit.write(f"encrypted{options.replace(' ', '-')}.pem", encrypted + certificate)
        yield Case(f"PEM {options}", kit.keys(file, key_password=KEY_PASSWORD), kit.trust("ca.crt"), lenient=True)
        yield Case(f"PEM {options} with a wrong password", kit.keys(file, key_password="wrong"), kit.trust("ca.crt"))


def extensions(kit: Kit) -> Iterator[Case]:
    """Each case is a list of the extensions of intermediate CAs, and then those of the peer."""
    required = "certificatePolicies=1.2.3\npolicyConstraints=critical,requireExplicitPolicy:0\n"
    mapped = required + "policyMappings=critical,1.2.3:1.2.4\n"
    permitted, excluded = "nameConstraints=critical,permitted;", "nameConstraints=critical,excluded;"
    for name, levels in {
        "version-1": [CA, ""], "version-1-below-two": [CA, CA, ""], "version-1-ca": ["", HOST], "is-ca": [CA, "basicConstraints=CA:true\n"],
        "not-a-ca": ["basicConstraints=CA:false\n", HOST], "ca-cannot-sign": ["basicConstraints=CA:true\nkeyUsage=digitalSignature\n", HOST],
        "eight-cas": [*[CA] * 8, HOST], "ca-for-mail": [CA + "extendedKeyUsage=emailProtection\n", HOST],
        "path-length": ["basicConstraints=CA:true,pathlen:1\n", CA, HOST], "path-too-long": ["basicConstraints=CA:true,pathlen:0\n", CA, HOST],
        "critical-policy": ["certificatePolicies=critical,1.2.3\n"], "critical-policy-of-ca": [CA + "certificatePolicies=critical,1.2.3\n", HOST],
        "required-policy": [CA + required, "certificatePolicies=1.2.3\n"], "other-policy": [CA + required, "certificatePolicies=1.2.4\n"],
        "no-policy": [CA + required, HOST], "mapped-policy": [CA + mapped, "certificatePolicies=1.2.4\n"],
        "unmapped-policy": [CA + mapped, "certificatePolicies=1.2.3\n"], "any-policy": [CA + required, "certificatePolicies=2.5.29.32.0\n"],
        "inhibited-policy": [CA + required + "inhibitAnyPolicy=critical,0\n", "certificatePolicies=2.5.29.32.0\n"],
        "critical-unknown": ["1.2.3=critical,ASN1:NULL\n"], "critical-unknown-of-ca": [CA + "1.2.3=critical,ASN1:NULL\n", HOST], "unknown": ["1.2.3=ASN1:NULL\n"],
        "critical-usages": ["extendedKeyUsage=critical,serverAuth,clientAuth\nsubjectAltName=critical,DNS:localhost\n"],
        "only-server": ["extendedKeyUsage=serverAuth\n"], "step-up": ["extendedKeyUsage=msSGC\n"], "netscape": ["nsCertType=server\n"],
        "permitted-host": [CA + permitted + "DNS:localhost\n", HOST], "other-host": [CA + permitted + "DNS:kit.org\n", HOST],
        "other-common-name": [CA + permitted + "DNS:kit.org\n", ""], "excluded-host": [CA + excluded + "DNS:localhost\n", CA, HOST],
        "permitted-address": [CA + permitted + "IP:10.0.0.0/255.0.0.0\n", "subjectAltName=IP:10.1.1.1\n"],
        "other-address": [CA + permitted + "IP:10.0.0.0/255.0.0.0\n", "subjectAltName=IP:11.1.1.1\n"],
        "permitted-subject": [CA + permitted + "dirName:kit\n", HOST], "excluded-subject": [CA + excluded + "dirName:kit\n", HOST],
        "permitted-mail": [CA + permitted + "email:kit.org\n", "subjectAltName=email:a@kit.org\n"],
        "permitted-uri": [CA + permitted + "URI:.kit.org\n", "subjectAltName=URI:spiffe://a.kit.org/b\n"],
    }.items():
        issuers = ["ca"]
        for number, level in enumerate(levels[:-1]):
            issuers.insert(0, kit.issue(f"{name}-ca{number}", issuers[0], level))
        leaf = kit.issue(name, issuers[0], levels[-1], subject="/O=Kit/CN=localhost")
        yield from roles(kit, name, kit.pem(leaf, *issuers[:-1]))


def chains(kit: Kit) -> Iterator[Case]:
    kit.issue("middle", "ca", CA)
    kit.issue("leaf", "middle", HOST)
    kit.issue("other-ca", "", CA)
    kit.issue("cross", "other-ca", CA, key_of="ca", subject="/CN=ca")
    kit.issue("same-name", "", CA, subject="/CN=ca")
    kit.issue("printable", "", CA, key_of="ca", subject="/CN=CA", mask="nombstr")
    kit.issue("expired-ca", "", CA, key_of="ca", subject="/CN=ca", options="-days -1")
    kit.issue("expired-middle", "ca", CA, key_of="middle", subject="/CN=middle", options="-days -1")
    kit.issue("version-1-root", "", "", key_of="ca", subject="/CN=ca")
    kit.issue("new-key", "ca", CA, subject="/CN=ca")
    kit.issue("by-new-key", "new-key", HOST)
    kit.issue("named-as-ca", "ca", HOST, subject="/CN=ca")
    kit.issue("constrained", "", CA + "nameConstraints=critical,permitted;DNS:kit.org\n", key_of="ca", subject="/CN=ca")
    for number, (chain, trusted) in enumerate([
        ("leaf middle ca", "ca"), ("leaf", "ca"), ("leaf", "middle"), ("leaf", "leaf"), ("leaf ca middle", "ca"), ("leaf other-ca middle", "ca"),
        ("leaf middle cross", "other-ca"), ("leaf middle cross", "ca"), ("leaf middle", "other-ca"), ("leaf middle", "same-name"), ("leaf middle", "same-name ca"),
        ("leaf middle", "printable"), ("leaf middle", "expired-ca"), ("leaf expired-middle", "ca"), ("leaf expired-middle", "middle"),
        ("leaf middle", "version-1-root"), ("by-new-key new-key", "ca"), ("named-as-ca ca", "ca"), ("leaf middle", "constrained"),
    ]):
        keys = kit.keys(kit.pkcs12(*chain.split(), file=f"chain-{number}.p12"))
        trust = kit.trust(kit.write(f"trust-{number}.crt", kit.read(*(f"{name}.crt" for name in trusted.split()))))
        refusal = "name constraints" if trusted == "constrained" else ""
        yield Case(f"the chain {chain} with trust in {trusted}", keys, trust, refusal=refusal, versions=BOTH)


def unusual_cas(kit: Kit) -> Iterator[Case]:
    kit.issue("only-kit", "ca", CA + "nameConstraints=critical,permitted;DNS:kit.org\n")
    _, of_client = roles(kit, "user-name", kit.pem(kit.issue("svc_orders", "only-kit", ""), "only-kit"))
    of_server, _ = roles(kit, "two-dots", kit.pem(kit.issue("two-dots", "only-kit", "", subject="/CN=localhost.."), "only-kit"))
    yield from (of_client, of_server)
    # An empty list of permitted names, and then localhost as an excluded one.
    kit.issue("empty-list-ca", "ca", CA + f"2.5.29.30=critical,DER:3011a000a10d300b8209{b'localhost'.hex()}\n")
    yield from roles(kit, "empty-list", kit.pem(kit.issue("empty-list", "empty-list-ca", HOST), "empty-list-ca"))
    others = [kit.issue(f"namesake-{number}", "", CA, subject="/CN=ca") for number in range(11)]
    trust = kit.write("namesakes.crt", kit.read(*(f"{name}.crt" for name in [*others, "ca"])))
    yield Case("twelve CAs with one name", kit.pem("node"), kit.trust(trust))


def host_names(kit: Kit) -> Iterator[Case]:
    for number, (subject, names, hosts) in enumerate([
        ("a.kit.org", "", "a.kit.org A.Kit.org b.kit.org"), ("*.kit.org", "", "a.kit.org"), ("127.0.0.1", "", "127.0.0.1"),
        ("a.kit.org", "IP:127.0.0.1,IP:::1", "a.kit.org 127.0.0.1 ::1 127.0.0.2"), ("a.kit.org", "DNS:b.kit.org", "a.kit.org b.kit.org b.kit.org."),
        ("x", "DNS:*.kit.org", "a.kit.org kit.org a.b.kit.org"), ("x", "DNS:*.*.kit.org", "a.b.kit.org a.kit.org"), ("x", "DNS:b*-*.kit.org", "b1-2.kit.org b1.kit.org"),
        ("x", "DNS:a*.kit.org", "a.kit.org"), ("x", "DNS:*", "a"), ("x", "DNS:127.0.0.1", "127.0.0.1"), ("a/CN=b", "", "a b"),
    ]):
        keys = kit.pem(kit.issue(f"host-{number}", "ca", f"subjectAltName={names}\n" if names else "", subject=f"/CN={subject}"))
        for host in hosts.split():
            only_java_17_accepts = (names, host) == ("DNS:*.*.kit.org", "a.b.kit.org")
            yield Case(f"CN={subject} {names} for the host {host}", keys, kit.trust("ca.crt"), host=host, lenient=only_java_17_accepts)


GROUPS = [key_stores, trust_stores, pem_texts, extensions, chains, unusual_cas, host_names, signatures, key_types]

# Mapping rules, each with a name.
RULES = [
    (r"RULE:^CN=(?!admin)([^,]+).*/$1/,DEFAULT", "CN=admin,O=Kit"), (r"RULE:^CN=(?!admin)([^,]+).*/$1/,DEFAULT", "CN=alice,O=Kit"),
    (r"RULE:(?i)^cn=(\p{Alnum}++),\QO=Kit\E$/$1/U", "CN=a1,O=Kit"), (r"RULE:CN=(?<user>\w+),OU=\k<user>/${user}/", "CN=a,OU=a"),
    ("RULE:.*/x/", "CN=a"), ("RULE:(.*)/<$1>/", "CN=a"), ("RULE:CN=(.*?)/$1/", "CN=ä,O=b"), ("RULE:.*?/-/", "CN=ä"),
]
