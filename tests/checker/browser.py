"""Controls a headless Chromium over WebDriver. Needs the Debian packages chromium, chromium-driver and a font (fonts-dejavu-core).

If the variable KRAFTIG_PICTURES names a directory, screenshots are stored there.
"""

import base64
import json
import os
import re
import shutil
import subprocess
import urllib.request
from pathlib import Path

from tests.harness.cleanup import defer, kill_at_end, temp_dir
from tests.harness.waiting import LIMIT_S

KEYS = {"left": "\ue012", "right": "\ue014", "home": "\ue011"}


class Browser:
    """A browser window, which is closed at the end of the test or module."""

    def __init__(self, width, height):
        assert shutil.which("chromium") and shutil.which("chromedriver"), "install Debian's packages chromium and chromium-driver"
        env = {**os.environ, "TMPDIR": str(temp_dir())}  # Chromium does not remove its directories
        driver = subprocess.Popen(["chromedriver", "--port=0"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=env)
        kill_at_end(driver)
        started = next(filter(None, (re.search(r"started successfully on port (\d+)", line) for line in driver.stdout)), None)
        assert started, "chromedriver does not start"
        self.url = f"http://127.0.0.1:{started[1]}/session"
        args = ["--headless=new", "--disable-gpu", "--hide-scrollbars", f"--window-size={width},{height}"]
        args += ["--no-sandbox"] if os.geteuid() == 0 else []
        options = {"goog:chromeOptions": {"binary": shutil.which("chromium"), "args": args}, "goog:loggingPrefs": {"browser": "ALL"}}
        self.url += "/" + self.call("POST", "", {"capabilities": {"alwaysMatch": options}})["sessionId"]
        defer(lambda: self.call("DELETE", ""))
        self.resize(width, height)

    def call(self, method, path, body=None):
        data = json.dumps(body).encode() if body is not None else None
        request = urllib.request.Request(self.url + path, data, {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=LIMIT_S) as response:
                return json.load(response)["value"]
        except urllib.error.HTTPError as error:
            raise AssertionError(json.load(error)["value"]["message"].splitlines()[0]) from None

    def devtools(self, command, **params):
        return self.call("POST", "/goog/cdp/execute", {"cmd": command, "params": params})

    def resize(self, width, height):
        """Resizes the page itself, excluding the window's frame."""
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def open(self, url):
        """Loads a page, and discards the console messages of the previous one."""
        self.console()
        self.call("POST", "/url", {"url": url})

    def script(self, script, *args):
        return self.call("POST", "/execute/sync", {"script": script, "args": list(args)})

    def select(self, selector, expression="e.innerText.trim()"):
        """Evaluates an expression for each matching element `e`. By default, returns their visible texts."""
        return self.script(f"return [...document.querySelectorAll(arguments[0])].map((e) => {expression})", selector)

    def resources(self):
        """Returns the URLs that the page has fetched."""
        return self.script("return performance.getEntriesByType('resource').map((entry) => entry.name)")

    def press(self, key):
        """Presses a key, with the current focus."""
        strokes = [{"type": kind, "value": KEYS[key]} for kind in ("keyDown", "keyUp")]
        self.call("POST", "/actions", {"actions": [{"type": "key", "id": "keyboard", "actions": strokes}]})

    def click(self, selector):
        """Clicks near the left end of the first matching element. In a text of several lines, clicks the first line."""
        point = (
            "const e = document.querySelector(arguments[0]); e.scrollIntoView({ block: 'nearest' });"
            "const { left, top, height } = e.getClientRects()[0]; return [left + 8, top + height / 2];"
        )
        x, y = (round(at) for at in self.script(point, selector))
        strokes = [{"type": "pointerMove", "x": x, "y": y}, {"type": "pointerDown", "button": 0}, {"type": "pointerUp", "button": 0}]
        self.call("POST", "/actions", {"actions": [{"type": "pointer", "id": "mouse", "actions": strokes}]})

    def emulate(self, scheme="light", medium=""):
        """Emulates a light or dark colour scheme, or the medium `print`."""
        self.devtools("Emulation.setEmulatedMedia", media=medium, features=[{"name": "prefers-color-scheme", "value": scheme}])

    def console(self):
        """Returns the new console messages: script errors, blocked or missing resources."""
        return [entry["message"] for entry in self.call("POST", "/se/log", {"type": "browser"})]

    def picture(self, name, whole=False):
        """Stores a screenshot of the visible part or the whole page."""
        if directory := os.environ.get("KRAFTIG_PICTURES"):
            Path(directory).mkdir(parents=True, exist_ok=True)
            Path(directory, f"{name}.png").write_bytes(base64.b64decode(self.devtools("Page.captureScreenshot", captureBeyondViewport=whole)["data"]))
