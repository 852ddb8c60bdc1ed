"""Starts `kraftig console`, and uses its page in a browser."""

import http.client
import json
import re
import subprocess
from urllib.parse import urlencode

from tests.harness.cleanup import kill_at_end, temp_dir
from tests.harness.programs import KRAFTIG
from tests.harness.waiting import LIMIT_S, until


class Console:
    """A process that serves the console. `arguments` are those of kraftig."""

    def __init__(self, browser, *arguments):
        self.browser = browser
        self.log = temp_dir() / "console.log"
        with open(self.log, "w") as log:
            self.process = subprocess.Popen([KRAFTIG, *map(str, arguments)], stdout=log, stderr=log)
        kill_at_end(self.process)
        self.port = int(until("the console prints its URL", self._printed_port))
        self.url = f"http://127.0.0.1:{self.port}/" + (f"?token={self.token}" if self.token else "")

    @classmethod
    def of(cls, browser, brokers, *flags):
        return cls(browser, "console", "-b", brokers, "--address", "127.0.0.1:0", *flags)

    def _printed_port(self):
        assert self.process.poll() is None, self.log.read_text()
        found = re.search(r"The console is at http://127\.0\.0\.1:(\d+)(?:/\?token=(\S+))?\n", self.log.read_text())
        self.token = found and found[2]
        return found and found[1]

    def request(self, target, method="GET", **headers):
        """Sends a request without a browser. Returns the status and the body."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=LIMIT_S)
        connection.request(method, target, headers={name.replace("_", "-"): value for name, value in headers.items()})
        with connection.getresponse() as response:
            return response.status, response.read().decode()

    def data(self, name, **parameters):
        """Returns the JSON of an API, as soon as it succeeds: the console finds a new topic with its next survey."""
        def succeeds():
            status, body = self.request(f"/api/{name}?{urlencode(parameters)}")
            return status == 200 and body
        return json.loads(until(f"/api/{name} succeeds", succeeds, every_s=0.2))

    def open(self, path="", **parameters):
        self.browser.open("about:blank")
        self.browser.open(f"{self.url}#/{path}?{urlencode(parameters)}")

    def texts(self, selector):
        return self.browser.select(selector, "e.textContent")

    def shows(self, selector, expected):
        """Waits until the texts of the matching elements are equal to a list, or one of them contains a string."""
        def matches():
            found = self.texts(selector)
            return found == expected if isinstance(expected, list) else any(expected in text for text in found)
        try:
            until("the page changes", matches, every_s=0.1)
        except AssertionError:
            raise AssertionError(f"{selector} does not show {expected!r:.300}, but {self.texts(selector)!r:.1000}; {self.texts('.notice')}") from None

    def click(self, selector, text=""):
        """Clicks the first matching element that contains a text."""
        self.shows(selector, text)
        point = ("const e = [...document.querySelectorAll(arguments[0])].find((e) => e.textContent.includes(arguments[1]));"
                 "e.scrollIntoView({ block: 'nearest' }); const { left, top, height } = e.getClientRects()[0]; return [left + 4, top + height / 2];")
        x, y = (round(at) for at in self.browser.script(point, selector, text))
        strokes = [{"type": "pointerMove", "x": x, "y": y}, {"type": "pointerDown", "button": 0}, {"type": "pointerUp", "button": 0}]
        self.browser.call("POST", "/actions", {"actions": [{"type": "pointer", "id": "mouse", "actions": strokes}]})

    def enter(self, selector, value):
        """Sets the value of an input or a selection, with the events of a user's change."""
        change = ("const e = document.querySelector(arguments[0]); e.value = arguments[1];"
                  "for (const type of ['input', 'change']) e.dispatchEvent(new Event(type, { bubbles: true }));")
        self.browser.script(change, selector, str(value))

    def check_page(self, picture):
        """Checks that the page has only its own elements and resources, that no script has failed, and that it fits into the window."""
        assert self.browser.select("main :is(img, script, iframe, marquee)", "e.outerHTML") == []
        assert [name for name in self.browser.resources() if not name.startswith(self.url)] == []
        assert [line for line in self.browser.console() if "/api/" not in line] == []
        assert self.browser.script("return document.documentElement.scrollWidth <= innerWidth")
        for scheme in ("dark", "light"):
            self.browser.emulate(scheme)
            self.browser.picture(f"console-{picture}-{scheme}")
