"""Clicks through both explorers of `kraftig-check explore` in a browser, for every model: our pages, and Stateright's with `--stateright`."""

import re
import subprocess

import pytest

from tests.checker.browser import Browser
from tests.checker.texts import check_contrast, check_layout
from tests.harness.cleanup import kill_at_end
from tests.harness.programs import KRAFTIG_CHECK, run
from tests.harness.waiting import until

STEPS = 2
# Each model with a short counterexample, before which the search reaches a witness. Only kraft-tla has no known bugs.
MODELS = {
    "quorum": "--mutant grants-twice --epochs 1 --values 0 --crashes 0",
    "quorum-accidents": "--mutant follows-strangers --accident standalone --values 0",
    "group": "--mutant assigns-what-others-read --protocol consumer --generations 3",
    "partition": "--mutant counts-what-was-sent",
    "lifecycle": "--mutant stops-at-first-response --faults 0",
    "broker": "--mutant former-registration-is-taken --brokers 1 --with late",
    "cluster": "--mutant crashed-stays-eligible",
    "transaction": "--mutant any-epoch-ends --late 0",
    "client": "--mutant aborted-are-not-listed --records 0 --elections 0 --crashes 0",
    "cleanup": "--mutant joins-without-deletion --writes 1 --with deletions",
    "repair": "--mutant leads-after-resigning --brokers 2 --min-insync 1 --writes 0 --with cuts,timeouts",
    "tiering": "--mutant unfinished-copy-counts --writes 0 --elections 0 --with failures",
    "moves": "--mutant cancelled-move-stops-cleanly",
    "coordinator": "--mutant continues-after-failed-append --nodes 1 --epochs 1",
    "authorizer": "--mutant first-acl-wins",
    "sasl": "--mutant session-never-ends",
    "quota": "--mutant lower-quota-pauses-for-long",
    "sender": "--mutant never-splits --faults 1",
    "connection": "--mutant ready-response-overtakes",
    "fetch-session": "--mutant loses-wake-up",
    "levels": "--mutant former-report-is-stored --directories 1",
    "share": "--mutant any-member-acknowledges --offsets 1 --faults 0",
    "share-group": "--mutant resets-with-members --changes 2 --faults 0",
    "streams-group": "--mutant silence-revokes --members 2 --changes 2 --faults 0",
    "kraft-tla": "--servers 2 --restarts 1 --check-illegal-state",
}
EACH_MODEL = [pytest.param(model, marks=() if model == "quorum" else pytest.mark.slow) for model in MODELS]

# Parts of Stateright's page. It has no ids, so they are found by their bindings.
STATUS = 'ul[data-bind="with: status"]'
NEXT = 'ul[data-bind="foreach: selectedStep().nextSteps"] a'
PATH = ".path-list a"
STATE = 'section [data-bind*="white-space"]'
PROPERTIES = 'ul[data-bind*="status().properties"] li'


@pytest.fixture(scope="module")
def browser():
    return Browser(1280, 900)


def explore(browser, model, *flags):
    """Starts an explorer on a free port, and opens it. Returns its URL."""
    command: list = [KRAFTIG_CHECK, "explore", model, *MODELS[model].split(), *flags, "--address", "127.0.0.1:0", "--memory", "2GiB", "--threads", "1"]
    process = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
    kill_at_end(process)
    url = re.search(r"http://127\.0\.0\.1:\d+", process.stderr.readline())[0]
    browser.open(url)
    return url


def shown(what, look):
    return until(f"the page shows {what}", look, every_s=0.1)


def drawn_actions(browser):
    return browser.select(".diagram .step", "e.ariaLabel")[1:]


def assert_drawn(browser, choices):
    """Choices with the same action have their differences in brackets."""
    for action, choice in zip(drawn_actions(browser), choices, strict=True):
        assert choice == action or choice.startswith(f"{action} [")


def check_network(browser, url):
    """Checks that all resources come from the explorer itself, and that no script fails."""
    assert [name for name in browser.resources() if not name.startswith((url, "data:"))] == []
    assert [line for line in browser.console() if "rror" in line and "favicon" not in line] == []


def check_look(browser, name, within):
    check_layout(browser, within)
    for scheme in ("dark", "light"):
        browser.emulate(scheme)
        browser.picture(f"{name}-{scheme}")
        check_contrast(browser, within)


def at_step(browser, count):
    heading = {0: "Start", 1: "After 1 step"}.get(count, f"After {count} steps")
    shown(heading, lambda: browser.script("return document.readyState") == "complete" and browser.select(".next h2") == [heading])


def our_steps(browser):
    """Takes the first choices, and returns to the start by the diagram."""
    taken = []
    for step in range(1, STEPS + 1):
        taken.append(browser.select(".next td a")[0])
        browser.click(".next td a")
        at_step(browser, step)
        assert_drawn(browser, taken)
        diagram, choices = (browser.select(part, "e.getBoundingClientRect().toJSON()")[0] for part in (".sequence", ".next"))
        assert diagram["right"] <= choices["left"] and diagram["top"] == choices["top"], "the diagram is not beside the choices"
    browser.click('.diagram [data-step="1"]')
    at_step(browser, 1)
    browser.click(".next .start")
    at_step(browser, 0)


def our_counterexample(browser, model):
    """Follows the link to the counterexample, and plays its last step again."""
    steps = int(re.search(r"in (\d+) steps", browser.select(".found a")[0])[1])
    browser.click(".found a")
    at_step(browser, steps)
    browser.click(".next .back")
    at_step(browser, steps - 1)
    browser.click('[data-play="counterexample"]')
    at_step(browser, steps)
    assert "A search ends here." in browser.select(".next")[0]
    assert "Violated by" in " ".join(browser.select(".banner.violation text", "e.textContent"))
    bugs = re.findall(r"--mutant (\S+)", MODELS[model])
    assert [re.fullmatch(r"Known bug (\S+): .{10,}", text)[1] for text in browser.select(".known-bug")] == bugs
    assert len(browser.select(".step.bug", "true")) == len(bugs)


def test_every_model_is_explored():
    assert re.findall(r"^  (\S+)  ", run(KRAFTIG_CHECK, "explore", "--help").stdout.split("Options:")[0], re.M) == [*MODELS, "help"]


@pytest.mark.parametrize("model", EACH_MODEL)
def test_our_explorer(browser, step, model):
    url = explore(browser, model)
    shown("the counterexample", lambda: browser.select(".found a"))
    step("steps", our_steps, browser)
    step("counterexample", our_counterexample, browser, model)
    step("layout and colours", check_look, browser, model, "body")
    step("network and console", check_network, browser, url)


def test_a_student_follows_an_election(browser):
    url = explore(browser, "quorum")
    shown("the counterexample", lambda: browser.select(".found a"))
    last = browser.select(".found a", "e.pathname")[0]
    browser.open(url + last)
    assert browser.select(".step.bug", "e.dataset.step") == ["8"]
    assert len(browser.select(".cards .leads")) == 2
    assert sorted(browser.select(".cards .entry")) == ["1:L1", "1:L2"]
    assert browser.select(".cards .entry", "getComputedStyle(e).backgroundColor")[0] != "rgba(0, 0, 0, 0)"

    browser.open(url + last.rsplit("/", 1)[0])
    assert browser.select(".events tr:has(.shows-bug) .breaks") == ["breaks ElectionSafety, LogMatching"]
    assert not any("lost" in action for action in browser.select(".events a"))
    browser.picture("choices")
    is_visible = lambda: set(browser.select(".faults a", "e.checkVisibility()"))
    assert is_visible() == {False}
    browser.click(".faults summary")
    assert is_visible() == {True}

    browser.open(url)
    browser.click('[data-play="run"]')
    shown("a leader", lambda: any("Leader" in text for text in browser.select(".diagram .now", "e.textContent")))


def stateright_steps(browser):
    """Takes the first steps of the list, starting with the initial state."""
    taken = []
    shown("the properties, which move the steps down", lambda: browser.select(PROPERTIES))
    shown("the diagram of the initial state", lambda: browser.select(".diagram .step", "true"))
    for step in range(STEPS + 1):
        taken.append(shown("steps", lambda: browser.select(NEXT))[0])
        browser.click(NEXT)
        assert shown("the path", lambda: len(path := browser.select(PATH)) == step + 2 and path)[1:] == taken
        assert_drawn(browser, taken[1:])
        state = shown("the state", lambda: browser.select(STATE)[0])
        assert "{" not in state and "Packed" not in state, "a state is not readable"
        assert step == 0 or "→" in state or "no visible change" in state, "a step shows no change"


def test_crashes_come_last_in_staterights_explorer(browser, monkeypatch):
    monkeypatch.setitem(MODELS, "lifecycle", "")
    explore(browser, "lifecycle", "--stateright")
    shown("the properties, which move the steps down", lambda: browser.select(PROPERTIES))
    shown("the initial state", lambda: browser.select(NEXT))
    browser.click(NEXT)
    steps = shown("steps", lambda: len(steps := browser.select(NEXT)) > 1 and steps)
    is_crash = ["crashes" in step for step in steps if "crashes" in step or "signal" in step]
    assert is_crash == [False, False, True, True, True, True], steps


def follow_discovery(browser, summary):
    """Follows the link of the first property with this summary."""
    place = next(at for at, text in enumerate(browser.select(PROPERTIES)) if summary in text)
    link = f"{PROPERTIES}:nth-of-type({place + 1}) a"
    path = browser.select(link, "e.hash")[0].removeprefix("#/steps")
    browser.click(link)
    shown("the path", lambda: browser.script("return app.selectedStep().path") == path)
    assert len(drawn_actions(browser)) == path.count("/") - 1


def stateright_search(browser, model):
    status = browser.select(STATUS)[0]
    assert re.search(r"Bounds: .*\d", status) and re.findall(r"Known bug (\S+): ", status) == re.findall(r"--mutant (\S+)", MODELS[model])
    browser.click("button")  # run to completion
    shown("the end of the search", lambda: "Progress: Done" in browser.select(STATUS)[0])
    assert "Safety holds" not in browser.select("body")[0], "a property holds although the search is incomplete"
    follow_discovery(browser, "Example found: Sometimes")
    follow_discovery(browser, "Counterexample found: Always")
    shown("the violation", lambda: " is broken. " in browser.select(STATE)[0] and browser.select(".banner.violation", "true"))


@pytest.mark.parametrize("model", EACH_MODEL)
def test_staterights_explorer(browser, step, model):
    url = explore(browser, model, "--stateright")
    step("steps", stateright_steps, browser)
    step("search", stateright_search, browser, model)
    step("layout and colours", check_look, browser, f"{model}-stateright", ".diagram")
    step("network and console", check_network, browser, url)
