import pytest

from tests.harness.cluster import Member


@pytest.fixture(scope="module")
def node(server, tmp_path_factory):
    """A node that all tests of a module share. It must stop cleanly after them."""
    node = Member(server, tmp_path_factory.mktemp("node"), num_partitions=2)
    node.format()
    yield node.start()
    node.stop()
