"""Clicks through both explorers of `kraftig-check explore` in a browser: our pages, and Stateright's with `--stateright`."""

import re
import subprocess

import pytest

from tests.checker.browser import Browser
from tests.harness.cleanup import kill_at_end
from tests.harness.programs import KRAFTIG_CHECK
from tests.harness.waiting import until

STEPS = 3
# Without crashes a state has few successors. Stateright reconstructs its counterexamples for each successor that it shows.
QUORUM = "quorum --mutant grants-twice --epochs 1 --values 0 --crashes 0"
OTHER_MODELS = ["group", "partition", "broker", "cluster", "transaction --epochs 2", "kraft-tla --servers 2"]
# Stateright's threads find different counterexamples. In some of them, the first leader has resigned.
VIOLATION = re.compile(r"ElectionSafety.* An epoch has at most one leader\. Broken by nodes? \d[^.]* epoch 1\.", re.DOTALL)

# Parts of Stateright's page. It has no ids, so they are found by their bindings.
NEXT = 'ul[data-bind="foreach: selectedStep().nextSteps"] a'
PATH = ".path-list a"
STATE = 'section [data-bind*="white-space"]'
FOUND = 'ul[data-bind*="status().properties"] a'


@pytest.fixture(scope="module")
def browser():
    return Browser(1280, 900)


def explore(browser, arguments):
    """Starts an explorer on a free port, and opens it. Returns its URL."""
    command = [KRAFTIG_CHECK, "explore", *arguments.split(), "--address", "127.0.0.1:0", "--memory", "2GiB"]
    process = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
    kill_at_end(process)
    url = re.search(r"http://127\.0\.0\.1:\d+", process.stderr.readline())[0]
    browser.open(url)
    return url


def shown(what, look):
    return until(f"the page shows {what}", look, every_s=0.1)


def check_network(browser, url):
    """Checks that all resources come from the explorer itself, and that no script fails."""
    assert [name for name in browser.resources() if not name.startswith((url, "data:"))] == []
    assert [line for line in browser.console() if "rror" in line and "favicon" not in line] == []


def our_steps(browser):
    """Takes the first steps of the list."""
    taken = []
    for step in range(1, STEPS + 1):
        action = shown("steps", lambda: browser.select(".next td a"))[0]
        taken.append(f"{step} {action}")
        browser.click(".next td a")
        heading = f"After {step} step" + ("s" if step > 1 else "")
        shown(heading, lambda: heading in browser.select(".next h2"))
        assert browser.select(".details .action", "e.textContent")[1:] == taken


def our_counterexample(browser):
    shown("the counterexample", lambda: browser.select(".found a"))
    browser.click(".found a")
    assert VIOLATION.search(shown("its end", lambda: [text for text in browser.select(".next") if "A search ends here." in text])[0])


def stateright_steps(browser):
    """Takes the first steps of the list, starting with the initial state."""
    taken = []
    for step in range(STEPS + 1):
        taken.append(shown("steps", lambda: browser.select(NEXT))[0])
        browser.click(NEXT)
        assert shown("the path", lambda: len(path := browser.select(PATH)) == step + 2 and path)[1:] == taken
        state = shown("the state", lambda: browser.select(STATE)[0])
        assert "{" not in state and "Packed" not in state, "a state is not readable"
        assert step == 0 or "→" in state or "no visible change" in state, "a step shows no change"


def stateright_counterexample(browser):
    browser.click("button")  # run to completion
    shown("the counterexample", lambda: any("ElectionSafety" in text for text in browser.select(FOUND)))
    shown("the end of the search", lambda: "Undecided" in browser.select("body")[0])
    assert "Safety holds" not in browser.select("body")[0], "a property holds although the search is incomplete"
    place = next(at for at, text in enumerate(browser.select(FOUND)) if "ElectionSafety" in text)
    browser.script("document.querySelectorAll(arguments[0])[arguments[1]].id = 'found'", FOUND, place)
    browser.click("#found")
    shown("the violation", lambda: VIOLATION.search(browser.select(STATE)[0]))


@pytest.mark.parametrize(("flag", "steps", "counterexample"), [("", our_steps, our_counterexample), ("--stateright", stateright_steps, stateright_counterexample)],
                         ids=["ours", "stateright"])
@pytest.mark.parametrize("model", [QUORUM, *(pytest.param(model, marks=pytest.mark.slow) for model in OTHER_MODELS)], ids=lambda model: model.split()[0])
def test_explorer(browser, step, model, flag, steps, counterexample):
    url = explore(browser, f"{model} {flag}")
    step("steps", steps, browser)
    browser.picture(f"{model.split()[0]}{flag}-steps")
    step("network and console", check_network, browser, url)
    if model == QUORUM:
        step("counterexample", counterexample, browser)
        browser.picture(f"quorum{flag}-counterexample")
