"""Saves some cases with Kafka's results, for the test `recorded_cases_end_as_with_kafka` of kraftig-security."""

import json
import re
import shutil
from pathlib import Path

from tests.security.matrix.peers import Case, Settings

# The names of the cases, which are chosen to reach each part of the code in a few seconds.
SELECTED = re.compile(
    r"""keytool-(RSA-1024|RSA-2560|EC-256|EC-521|Ed25519-255|Ed448-448|RSASSA-PSS-2048|DSA-2048),\ of\ the\ server
    | signed\ by\ (P-256\ -sha512|RSA\ -sha1|RSA\ -sigopt\ \S+\ -sha256|RSA-1024\ |DSA\ ),\ of\ the\ client
    | PKCS12\ (-legacy|-nomac|-macalg\ sha512|-legacy\ -keypbe\ PBE-(SHA1-RC4-128|MD5-DES)\ .*|\ with\ the\ password\ '')
    | JCEKS\ declared\ as\ jceks | PKCS12\ with\ the\ key\ password\ key-secret
    | trust\ store\ unencrypted\ with\ the\ password\ (None|wrong)
    | PEM\ (with\ (trust\ settings|a\ comment|another\ label)|-v2\ des3)
    | (version-1|not-a-ca|ca-for-mail|path-too-long|critical-policy|(mapped|other|inhibited)-policy|critical-unknown-of-ca|(permitted|excluded)-subject
      |other-common-name|user-name|empty-list),\ of\ the\ client
    | two-dots,\ of\ the\ server | twelve\ CAs\ with\ one\ name
    | the\ chain\ leaf\ (middle\ cross\ with\ trust\ in\ other-ca|middle\ with\ trust\ in\ (same-name|printable|constrained)|expired-middle\ with\ trust\ in\ ca)
    """,
    re.VERBOSE,
)

# For the cases that Kafka rejects, too: a part of the name, and a part of kraftig's message.
CAUSES = {
    "password wrong": "Wrong password", "not-a-ca": "may not issue", "path-too-long": "only 0 further CAs", "-policy": "lacks a certificate policy",
    "critical-unknown": "critical extension 1.2.3", "other-common-name": "name constraints", "excluded-subject": "name constraints",
    "same-name": "invalid signature", "expired-middle": "CN=middle, which has expired",
    "two-dots": "but not for localhost", "empty-list": "name constraints",
}


class Fixtures:
    """A directory with files, and with one case in each line of cases.jsonl."""

    def __init__(self, directory: Path) -> None:
        self.dir = directory
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()

    def add(self, case: Case, version: str, principal: str | None) -> None:
        """Saves a case if it is selected. `principal` is None if Kafka rejects it."""
        if not SELECTED.fullmatch(case.name) or version != "TLSv1.3":
            return
        if principal is None and case.lenient:
            principal = "ANONYMOUS"
        if case.refusal or principal is None:
            result = {"error": case.refusal or next(cause for part, cause in CAUSES.items() if part in case.name)}
        else:
            result = {"principal": principal}
        line = {"name": case.name, **result, "server": self.copy(case.server), "client": self.copy(case.client)}
        with (self.dir / "cases.jsonl").open("a") as cases:
            print(json.dumps(line), file=cases)

    def copy(self, settings: Settings) -> Settings:
        """Copies the stores, and returns settings with their new names."""
        names = {key: Path(value).name.replace(" ", "-") for key, value in settings.items() if key.endswith(".location")}
        for key, name in names.items():
            shutil.copyfile(settings[key], self.dir / name)
        return settings | names
