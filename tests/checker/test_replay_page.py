"""Opens the pages of `kraftig-check replay --html` for the traces of a real cluster, as they are and with a damaged line."""

import re
import shutil

import pytest

from tests.checker.browser import Browser
from tests.checker.texts import check_contrast, check_layout
from tests.harness.cluster import Cluster
from tests.harness.programs import KRAFTIG, KRAFTIG_CHECK, run

# A trace of the first leader, a pattern in it, its replacement, and the subject of the diagram.
DAMAGES = {
    "quorum": ("quorum", r'("becameLeader","epoch":)', r"\g<1>7", "metadata quorum"),
    "lifecycle": ("partitions", r'"serve"', '"exit"', "broker lifecycle"),
    "partition": ("partitions", r'"leadsNoMore"|"leads"', '{"truncate":7}', "partition numbers-"),
    "controller": ("controller", r'("published":\{"end":)', r"\g<1>7", ""),
}


@pytest.fixture(scope="module")
def browser():
    return Browser(1280, 900)


@pytest.fixture(scope="module")
def traces(tmp_path_factory):
    """The traces of three nodes whose leader has shut down, in directories that are named by their ids, and the id of that leader."""
    cluster = Cluster(tmp_path_factory.mktemp("cluster"), combined="kkk", traced=True)
    cluster.start()
    leader, epoch = cluster.leader()
    run(KRAFTIG, "topics", "--bootstrap-server", leader.bootstrap, "--create", "--topic", "numbers", "--partitions", 3, "--replication-factor", 3)
    cluster.in_sync("numbers")
    cluster.stop(leader.node_id)
    cluster.leader(after=epoch)
    cluster.kill()
    directory = tmp_path_factory.mktemp("traces")
    for node in cluster.nodes.values():
        shutil.copytree(node.traces()[0].parent, directory / str(node.node_id))
    return directory, leader.node_id


def open_page(browser, traces, page, name):
    """Opens the page of a replay, and returns the exit status."""
    status = run(KRAFTIG_CHECK, "replay", traces, "--html", page, ok=False).returncode
    browser.open(page.as_uri())
    browser.picture(f"replay-{name}", whole=True)
    assert (browser.console(), browser.resources()) == ([], [])
    return status


def test_an_election_and_a_shutdown_are_drawn(browser, traces, tmp_path):
    directory, first_leader = traces
    assert open_page(browser, directory, tmp_path / "run.html", "accepted") == 0
    texts = lambda section, part: browser.select(f"#counterexample-{section} .diagram {part}", "[...e.querySelectorAll('text')].map((t) => t.textContent).join(' ')")
    assert len(set(texts(1, ".now.leader"))) >= 2
    assert {"Vote", "granted"} <= {label.split()[0] for label in browser.select("#counterexample-1 .kind", "e.textContent")}
    assert "stops serving: controlled shutdown complete" in texts(2, ".own")
    roles = browser.select("#counterexample-2 .details", f"e.querySelectorAll('.lane')[{first_leader - 1}].querySelector('.role ins')?.textContent")
    assert [role for role in roles if role][-4:] == ["fenced", "online", "stopping", "offline"]
    check_layout(browser, ".counterexample")
    check_contrast(browser, "body")


@pytest.mark.parametrize("name", DAMAGES)
def test_the_steps_before_a_violation_are_drawn(browser, traces, tmp_path, name):
    trace, pattern, replacement, subject = DAMAGES[name]
    directory = shutil.copytree(traces[0], tmp_path / "traces")
    file = directory / str(traces[1]) / f"{trace}.jsonl"
    text, count = re.subn(pattern, replacement, file.read_text(), count=1)
    assert count == 1
    file.write_text(text)
    assert open_page(browser, directory, tmp_path / "run.html", name) == 1
    (title,) = browser.select(".counterexample h2")
    assert title.startswith("The steps before the violation") and subject in title
    assert "is broken" in browser.select(".banner.violation", "e.textContent")[0]
    assert f"{file}:{browser.select('.lines th')[-1]}:" in browser.select(".sentence")[0]
