import pytest

from tests.harness import cleanup
from tests.security.secure_node import SecureNode


def pytest_itemcollected(item):
    # The node's stores are made by keytool, which needs a JVM.
    if "node" in item.fixturenames:
        item.add_marker("kafka")


@pytest.fixture(scope="package")
def node(server, tmp_path_factory, request):
    """One node for all modules of this folder."""
    with cleanup.scope() as deferred:
        node = SecureNode(server, tmp_path_factory.mktemp("secure"))
        node.set_up()
        request.addfinalizer(deferred.pop_all().close)
    return node
