"""Fixtures and options of all system tests. docs/internals/testing.md explains how to run them."""

import os
import signal

import pytest

from tests.harness import cleanup, image, traces
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG
from tests.harness.steps import as_subtests

pytest.register_assert_rewrite("tests.security.checks", "tests.security.secure_node")

FAILED_STEPS = pytest.StashKey[list[str]]()


def pytest_addoption(parser):
    parser.addoption("--server", choices=["kraftig", "kafka"], default="kraftig", help="the node under test; kafka shows whether a test itself is right")
    parser.addoption("--seeds", help="the seeds of the tests that inject random faults, such as 7 or 1-20")


def pytest_configure():
    # pytest stops the run at a KeyboardInterrupt. After a SystemExit it would go on with the next test.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # They would apply to every tool that a test runs.
    for variable in ("KRAFTIG_BOOTSTRAP_SERVER", "KRAFTIG_COMMAND_CONFIG"):
        os.environ.pop(variable, None)
    # The nodes of Kafka run too briefly for Java's optimizing compiler to save the CPU time that it takes.
    os.environ.setdefault("KAFKA_OPTS", "-XX:TieredStopAtLevel=1")


def pytest_report_header():
    return f"Kafka: {os.environ['KAFKA_VERSION']}, kraftig: {KRAFTIG}" + ("" if KRAFTIG.is_file() else " is missing: run `cargo build --release`, or set KRAFTIG")


def pytest_generate_tests(metafunc):
    """Runs a test that has the argument `seed` once for each seed of --seeds, or else of its marker `seeds`."""
    if marker := metafunc.definition.get_closest_marker("seeds"):
        first, _, last = (metafunc.config.getoption("seeds") or "").partition("-")
        metafunc.parametrize("seed", range(int(first), int(last or first) + 1) if first else marker.args, ids="seed {}".format)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    """Fails a test whose steps have failed. pytest does so too, but only after it has decided to remove the test's directory."""
    yield
    if failed := item.stash.get(FAILED_STEPS, []):
        pytest.fail(f"failed steps: {'; '.join(failed)}", pytrace=False)


@pytest.fixture(scope="module", autouse=True)
def cleanup_after_module():
    with cleanup.scope():
        yield


@pytest.fixture(autouse=True)
def cleanup_after_test(tmp_path):
    """Depends on `tmp_path`, so that processes end before their directory is removed."""
    with cleanup.scope():
        yield


@pytest.fixture
def replayed(cleanup_after_test):
    """The nodes of the test write traces, which must refine the model."""
    with traces.replayed():
        yield


@pytest.fixture
def step(request, subtests):
    return as_subtests(subtests, request.node.stash.setdefault(FAILED_STEPS, []))


@pytest.fixture(scope="session")
def server(request):
    """The kind of the node under test."""
    return request.config.getoption("server")


@pytest.fixture
def node(server, tmp_path):
    """A new, running node that is both broker and controller. It must stop cleanly after the test."""
    node = Node(server, tmp_path / "node")
    node.format()
    yield node.start()
    if node.alive():
        node.stop()


@pytest.fixture(scope="session")
def image_tree(tmp_path_factory):
    """The files of the image: `image_tree.container(tmp_path / "name", env={...})` runs commands in a copy of them."""
    if not image.are_permitted():
        pytest.skip("containers need namespaces")
    return image.ImageTree(tmp_path_factory.mktemp("image") / "root")
