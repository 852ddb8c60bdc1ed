"""Controls a headless Chromium over WebDriver, using only Python's standard library.

Requires the Debian packages chromium, chromium-driver and a font (fonts-dejavu-core).
"""
import json
import os
import re
import shutil
import subprocess
import tempfile
import urllib.request

LIMIT_S = 180  # timeout for a response of the browser
KEYS = {"left": "\ue012", "right": "\ue014", "home": "\ue011"}


class Browser:
    """A browser window. Use it in a `with` statement, which closes the browser at its end."""

    def __init__(self, width, height):
        missing = [name for name in ("chromium", "chromedriver") if not shutil.which(name)]
        if missing:
            raise SystemExit(f"no {' and no '.join(missing)} here: install Debian's packages chromium and chromium-driver")
        self.scratch = tempfile.TemporaryDirectory(prefix="browser-", ignore_cleanup_errors=True)  # Chromium does not remove its directories
        env = {**os.environ, "TMPDIR": self.scratch.name}
        self.driver = subprocess.Popen(["chromedriver", "--port=0"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=env)
        for line in self.driver.stdout:
            started = re.search(r"started successfully on port (\d+)", line)
            if started:
                break
        else:
            raise SystemExit("chromedriver does not start")
        self.url = f"http://127.0.0.1:{started[1]}/session"
        args = ["--headless=new", "--disable-gpu", "--hide-scrollbars", f"--window-size={width},{height}"]
        args += ["--no-sandbox"] if os.geteuid() == 0 else []
        options = {"goog:chromeOptions": {"binary": shutil.which("chromium"), "args": args}, "goog:loggingPrefs": {"browser": "ALL"}}
        try:
            session = self.call("POST", "", {"capabilities": {"alwaysMatch": options}})
        except BaseException:
            self.driver.kill()
            raise
        self.url += "/" + session["sessionId"]
        self.resize(width, height)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        try:
            self.call("DELETE", "")
        finally:
            self.driver.terminate()
            self.driver.wait()
            self.scratch.cleanup()

    def call(self, method, path, body=None):
        data = json.dumps(body).encode() if body is not None else None
        request = urllib.request.Request(self.url + path, data, {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=LIMIT_S) as answer:
                return json.load(answer)["value"]
        except urllib.error.HTTPError as error:
            raise AssertionError(json.load(error)["value"]["message"].splitlines()[0]) from None

    def devtools(self, command, **params):
        return self.call("POST", "/goog/cdp/execute", {"cmd": command, "params": params})

    def resize(self, width, height):
        """Resizes the page itself, excluding the window's frame."""
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def open(self, path):
        self.go(path.absolute().as_uri())

    def go(self, url):
        self.call("POST", "/url", {"url": url})

    def script(self, script, *args):
        return self.call("POST", "/execute/sync", {"script": script, "args": list(args)})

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

    def look(self, scheme="light", medium=""):
        """Emulates a light or dark colour scheme, or the medium `print`."""
        self.devtools("Emulation.setEmulatedMedia", media=medium, features=[{"name": "prefers-color-scheme", "value": scheme}])

    def console(self):
        """Returns the new console messages: script errors, blocked or missing resources."""
        return [entry["message"] for entry in self.call("POST", "/se/log", {"type": "browser"})]

    def picture(self, whole=False):
        """Returns a screenshot of the visible part or the whole page, as a PNG in base 64."""
        return self.devtools("Page.captureScreenshot", captureBeyondViewport=whole)["data"]
