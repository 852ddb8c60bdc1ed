#!/usr/bin/env python3
"""Clicks through both explorers of `kraftig-check explore` in a browser: our pages, and Stateright's with `--stateright`.

    look_at_explorers [--only MODEL] [--pictures DIR]

Starts the explorers on free ports of the loopback address and takes some steps in each. Of the quorum it also follows the
counterexample of a known bug. --only tests one model; --pictures stores screenshots. Ends with `N passed, M failed`. Environment:
KRAFTIG_CHECK (the binary, default target/release/kraftig-check).
"""
import argparse
import base64
import os
import re
import subprocess
import sys
import time
from pathlib import Path

from tests.checker.browser import Browser

KRAFTIG_CHECK = os.environ.get("KRAFTIG_CHECK", Path(__file__).resolve().parents[1] / "target" / "release" / "kraftig-check")
LIMIT_S = 120  # timeout for a page to show something
STEPS = 3

MODELS = {
    "quorum": "--mutant grants-twice --epochs 1 --values 0",
    "group": "",
    "partition": "",
    "broker": "",
    "cluster": "",
    "transaction": "--epochs 2",
    "kraft-tla": "--servers 2",
}
CULPRITS = re.compile(r"ElectionSafety.* An epoch has at most one leader\. Broken by nodes \d and \d, which both lead epoch 1\.", re.DOTALL)

# Parts of Stateright's page. It has no ids, so they are found by their bindings.
NEXT = 'ul[data-bind="foreach: selectedStep().nextSteps"] a'
PATH = ".path-list a"
STATE = 'section [data-bind*="white-space"]'
FOUND = 'ul[data-bind*="status().properties"] a'

parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("--only", choices=MODELS, metavar="MODEL", help=f"one of {', '.join(MODELS)}")
parser.add_argument("--pictures", type=Path, metavar="DIR", help="store screenshots there")
arguments = parser.parse_args()


class Explorer:
    """An explorer and the browser that shows it. Use it in a `with`: its end is the explorer's end."""

    def __init__(self, browser, model, *flags):
        self.browser, self.name = browser, "-".join([model, *(flag.strip("-") for flag in flags)])
        command = [KRAFTIG_CHECK, "explore", model, *MODELS[model].split(), "--address", "127.0.0.1:0", "--memory", "2GiB", *flags]
        self.process = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
        line = self.process.stderr.readline()
        self.url = re.search(r"http://127\.0\.0\.1:\d+", line)[0]

    def __enter__(self):
        self.browser.console()
        self.browser.go(self.url)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.process.stderr.close()

    def texts(self, selector):
        return self.browser.script("return [...document.querySelectorAll(arguments[0])].map((e) => e.innerText.trim())", selector)

    def wait(self, what, shown):
        """Returns what `shown` returns as soon as that is true."""
        end = time.monotonic() + LIMIT_S
        while not (found := shown()):
            assert time.monotonic() < end, f"{what}: not shown after {LIMIT_S} s"
            time.sleep(0.1)
        return found

    def picture(self, what):
        if arguments.pictures:
            (arguments.pictures / f"{self.name}-{what}.png").write_bytes(base64.b64decode(self.browser.picture()))

    def check_network(self):
        """Checks that all resources come from the explorer itself, and that no script fails."""
        fetched = self.browser.script("return performance.getEntriesByType('resource').map((entry) => entry.name)")
        foreign = [name for name in fetched if not name.startswith((self.url, "data:"))]
        assert not foreign, f"fetched from elsewhere: {foreign}"
        errors = [line for line in self.browser.console() if "rror" in line and "favicon" not in line]
        assert not errors, f"on the console: {errors}"


def ours(page):
    """Takes the first steps of the list."""
    taken = []
    for step in range(1, STEPS + 1):
        offered = page.wait("steps", lambda: page.texts(".next td a"))
        taken.append(offered[0])
        page.browser.click(".next td a")
        heading = f"After {step} step" + ("s" if step > 1 else "")
        page.wait(heading, lambda heading=heading: heading in page.texts(".next h2"))
        told = page.browser.script("return [...document.querySelectorAll('.told .action')].map((e) => e.textContent)")
        wanted = [f"{number} {action}" for number, action in enumerate(taken, 1)]
        assert told[1:] == wanted, f"the way is {told[1:]}, not {wanted}"
    page.picture("steps")
    page.check_network()


def our_counterexample(page):
    page.wait("the counterexample", lambda: page.texts(".found a"))
    page.browser.click(".found a")
    text = page.wait("its end", lambda: [text for text in page.texts(".next") if "A search ends here." in text])[0]
    assert CULPRITS.search(text), f"the culprits are not named: {text}"
    page.picture("counterexample")


def staterights(page):
    """Takes the first steps of the list, starting with the initial state."""
    taken = []
    for step in range(STEPS + 1):
        offered = page.wait("steps", lambda: page.texts(NEXT))
        taken.append(offered[0])
        page.browser.click(NEXT)
        path = page.wait("the path", lambda step=step: (path := page.texts(PATH)) and len(path) == step + 2 and path)
        assert path[1:] == taken, f"the path is {path[1:]}, not {taken}"
        state = page.wait("the state", lambda: page.texts(STATE)[0])
        assert "{" not in state and "Packed" not in state, f"a state is not readable: {state}"
        assert step == 0 or "→" in state or "no visible change" in state, f"a step shows no change: {state}"
    page.picture("steps")
    page.check_network()


def staterights_counterexample(page):
    page.browser.click("button")  # run to completion
    page.wait("the counterexample", lambda: any("ElectionSafety" in text for text in page.texts(FOUND)))
    page.wait("the end of the search", lambda: "Undecided" in page.texts("body")[0])
    assert "Safety holds" not in page.texts("body")[0], "a property holds although the search is incomplete"
    place = next(at for at, text in enumerate(page.texts(FOUND)) if "ElectionSafety" in text)
    page.browser.script("document.querySelectorAll(arguments[0])[arguments[1]].id = 'found'", FOUND, place)
    page.browser.click("#found")
    page.wait("the culprits", lambda: CULPRITS.search(page.texts(STATE)[0]))
    page.picture("counterexample")


def main():
    passed, failed = 0, 0
    if arguments.pictures:
        arguments.pictures.mkdir(parents=True, exist_ok=True)
    with Browser(1280, 900) as browser:
        for model in [arguments.only] if arguments.only else MODELS:
            for flags, steps, counterexample in [((), ours, our_counterexample), (("--stateright",), staterights, staterights_counterexample)]:
                with Explorer(browser, model, *flags) as page:
                    for look in [steps, counterexample] if model == "quorum" else [steps]:
                        try:
                            look(page)
                            passed += 1
                            print(f"ok   {page.name}: {look.__name__}")
                        except (AssertionError, IndexError) as error:
                            failed += 1
                            page.picture("failed")
                            print(f"FAIL {page.name}: {look.__name__}: {error}")
    print(f"{passed} passed, {failed} failed")
    return failed > 0


sys.exit(main())
