"""The operations that each API requires, by the rows of rights.py."""

from tests.security import rights
from tests.security.checks import errors, eventually, same
from tests.security.registry import CASES


def check_row(m, row, user, listener="SASL_PLAINTEXT"):
    """Sends the request of a row as a user without ACLs, then again after each ACL."""
    name, version, body, first, *steps = row
    with m.login(user, listener=listener) as c:

        def denied(expected):
            answer = c.send(name.split()[0], version, **body)
            same(set(errors(answer)) & rights.ERRORS, set(expected))

        denied(first)
        for acl, expected in steps:
            m.allow(user, acl)
            eventually(lambda: denied(expected))


def register():
    # The rows are built again for a running node, as they contain its topic ids.
    for index, (name, *_) in enumerate(rights.brokers({"known": bytes(16)})):
        CASES.append((f"api {name}", "main", lambda m, index=index: check_row(m, rights.brokers(m.ids(["known"]))[index], f"u{100 + index}")))
    for row in rights.controllers():
        CASES.append((f"api of controllers {row[0]}", "main", lambda m, row=row: check_row(m, row, "outsider", "CONTROLLER")))


register()
