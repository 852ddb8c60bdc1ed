"""Makes the pictures of the manual with the programs in target/release: `python -m tests.pictures [NAME...]`."""

import base64
import sys

from tests.checker.browser import Browser
from tests.harness.cleanup import temp_dir
from tests.harness.programs import KRAFTIG_CHECK, ROOT, run
from tests.operations.console_picture import show_console, show_records

DIRECTORY = ROOT / "docs" / "pictures"
WIDTH, HEIGHT = 1200, 785  # the overview ends below its nodes
SCALE = 1.5


def counterexample(browser):
    page = temp_dir() / "report.html"
    run(KRAFTIG_CHECK, *"check quorum --mutant grants-twice --epochs 1 --values 0 --html".split(), page, ok=False)
    browser.open(page.as_uri())
    return ".counterexample .walk"


# Each function opens a page, and returns the selector of the part to show, or None for the window.
PICTURES = {"counterexample": counterexample, "console": show_console, "console-records": show_records}


def make(browser, name):
    selector = PICTURES[name](browser)
    area = browser.select(selector, "e.getBoundingClientRect().toJSON()")[0] if selector else {"x": 0, "y": 0, "width": WIDTH, "height": HEIGHT}
    margin = 12 if selector else 0
    clip = {"x": area["x"] - margin, "y": area["y"] - margin, "width": area["width"] + 2 * margin, "height": area["height"] + 2 * margin, "scale": SCALE}
    file = DIRECTORY / f"{name}.png"
    file.write_bytes(base64.b64decode(browser.devtools("Page.captureScreenshot", clip=clip, captureBeyondViewport=True)["data"]))
    print(file.relative_to(ROOT))


def main(names):
    if unknown := set(names) - set(PICTURES):
        sys.exit(f"there is no picture {', '.join(sorted(unknown))}; the pictures are {', '.join(PICTURES)}")
    DIRECTORY.mkdir(exist_ok=True)
    browser = Browser(WIDTH, HEIGHT)
    browser.emulate("light")
    for name in names or PICTURES:
        make(browser, name)


if __name__ == "__main__":
    main(sys.argv[1:])
