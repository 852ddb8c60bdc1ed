"""Tests the security of a node from outside: TLS, SASL, ACLs, delegation tokens and quotas. Apache Kafka 4.2 passes all cases.

    python tests/security/cases.py [--only REGEX] [--list]

The main cases share one node that has a listener of each kind. The others have a cluster of three nodes, or a node each. The script needs openssl, and a JDK
for keytool and Kafka's tools.
"""

import re

from tests.security import cases_acls  # noqa: F401
from tests.security import cases_apis  # noqa: F401
from tests.security import cases_clients  # noqa: F401
from tests.security import cases_cluster  # noqa: F401
from tests.security import cases_configuration  # noqa: F401
from tests.security import cases_credentials  # noqa: F401
from tests.security import cases_other_clients  # noqa: F401
from tests.security import cases_quotas  # noqa: F401
from tests.security import cases_sasl  # noqa: F401
from tests.security import cases_stock_tools  # noqa: F401
from tests.security import cases_tls  # noqa: F401
from tests.security.main_node import Main
from tests.harness.messages import Messages
from tests.harness.node import Checks, arguments
from tests.security.nodes import Nodes
from tests.security.registry import CASES
from tests.security.three_nodes import Cluster


def main():
    a = arguments(
        __doc__,
        only={"default": "", "metavar": "REGEX", "help": "the cases whose names match, such as 'acl|api Fetch'"},
        list={"action": "store_true", "help": "print the names of the cases"},
    )
    wanted = [case for case in CASES if re.search(a.only, case[0])]
    if a.list:
        print("\n".join(name for name, _, _ in wanted))
        return
    checks, messages = Checks(), Messages.of_stock()

    def nodes_in(name):
        directory = a.dir / name
        directory.mkdir()
        return Nodes(a.server == "kafka", directory, messages)

    for on, shared in (("main", Main), ("cluster", Cluster)):
        cases = [(name, check) for name, place, check in wanted if place == on]
        if cases:
            nodes = nodes_in(on)
            subject = shared(nodes)
            if checks(f"start of the {on} node" if on == "main" else "start of the cluster", subject.start):
                for name, check in cases:
                    checks(name, check, subject)
            nodes.stop()
    for index, (name, on, check) in enumerate(wanted):
        if on == "own":
            nodes = nodes_in(f"own-{index}")
            checks(name, check, nodes)
            nodes.stop()
    checks.finish()


if __name__ == "__main__":
    main()
