#!/usr/bin/env python3
"""Tests the pages of `kraftig-check check --html` and `kraftig-check live --html` in a browser.

    look_at_report [--only PAGE] [--break NAME] [--pictures DIR]

Writes pages with and without counterexamples, opens them in a headless Chromium of 1280 by 800 pixels, and compares the visible
content with the output of the check. --break damages each page first, which must be detected. --pictures stores screenshots.
--only tests one page. Ends with `N passed, M failed`. Environment: KRAFTIG_CHECK (the binary, default target/release/kraftig-check).
"""
import argparse
import base64
import json
import os
import re
import subprocess
import sys
import tempfile
import traceback
from pathlib import Path

from tests.checker.browser import Browser

KRAFTIG_CHECK = os.environ.get("KRAFTIG_CHECK", Path(__file__).resolve().parents[1] / "target" / "release" / "kraftig-check")
WIDTH, HEIGHT = 1280, 800
NARROW = 420  # width of a phone
CONTRAST = 4.5  # between text and background: WCAG 2, level AA

CHECKS = {
    "clean": "check quorum --nodes 3 --epochs 1 --values 1 --crashes 0",
    "partial": "check quorum --nodes 3 --epochs 2 --values 1 --max-depth 10",
    "sampled": "check quorum --swarm 0..20",
    "short": "check quorum --mutant grants-twice --epochs 1 --values 0",
    "long": "check quorum --mutant no-divergence --nodes 3 --epochs 2 --values 0 --crashes 0",
    "five": "check quorum --mutant grants-twice --nodes 5 --epochs 1 --values 0",
    "slots": "check quorum --mutant grants-twice --epochs 1 --values 0 --network slots",
    "tla": "check kraft-tla --servers 2 --restarts 1 --check-illegal-state",
    "kept": "live quorum --nodes 2",
    "loop": "live quorum --values 0 --mutant refuses-without-leader",
    "stays": "live quorum --values 0 --mutant never-checks-quorum --promise NoZombieLeader",
}

# How to damage a page: a text in it, and its replacement.
BREAKS = {
    "script": (r"const turn = [\s\S]*</script>", "</script>"),
    "bar": (r'<g class="level">.*</g>\n', ""),
    "count": (r"<dd>[0-9,]+</dd>", "<dd>1,234</dd>"),
    "change": (r'<tr class="changed">', "<tr>"),
    "lane": (r'<g class="lane">.*</g>\n', ""),
    "loop": (r' data-begins="[0-9]+"', ""),
    "bracket": (r'<path class="around"[^>]*/>', ""),
    "colour": (r"--quiet: #9ba8af", "--quiet: #45505a"),
    "wide": (r"max-width: 1240px", "min-width: 1500px"),
    "narrow": (r"\.kind, \.in, \.now text \{", ".kind, .in, .now text { letter-spacing: 6px;"),
    "outside": (r"<body>", '<body><img alt="" src="http://127.0.0.1:9/logo.png">'),
}

# Visible texts, each with its box, colour and background.
TEXTS = """
const seen = (e) => e.checkVisibility() && e.getBoundingClientRect().width > 0;
const solid = (colour) => colour !== "none" && !/, 0\\)$/.test(colour);
const behind = (e) => {
  for (let at = e; at; at = at.parentElement) {
    const colour = getComputedStyle(at).backgroundColor;
    if (solid(colour)) return colour;
  }
  return "rgb(255, 255, 255)";
};
const texts = [];
for (const e of document.body.querySelectorAll("*")) {
  const own = [...e.childNodes].some((node) => node.nodeType === 3 && node.data.trim());
  if (!own || !seen(e) || ["SCRIPT", "STYLE", "title"].includes(e.tagName)) continue;
  const range = document.createRange();
  range.selectNodeContents(e);
  const { left, top, right, bottom } = range.getBoundingClientRect();
  const svg = e.ownerSVGElement;
  const style = getComputedStyle(e);
  let back = behind(svg || e), box = null;
  for (let at = svg && e.previousElementSibling; at; at = at.previousElementSibling) {
    if (at.tagName !== "rect") continue;
    const fill = getComputedStyle(at).fill;
    box = at.getBoundingClientRect().toJSON();
    const around = box.top <= top && bottom <= box.bottom && at.getAttribute("class") !== "hit";
    if (around && solid(fill)) back = fill;
    break;
  }
  texts.push({ text: e.textContent.trim().slice(0, 60), left, top, right, bottom, colour: svg ? style.fill : style.color,
               back, box: svg && e.matches(".in, .now text, .head text") ? box : null,
               svg: svg ? [...document.querySelectorAll("svg")].indexOf(svg) : -1 });
}
return texts;
"""

BEYOND = """
const found = [...document.body.querySelectorAll("*")].filter((e) => {
  const { left, right, width } = e.getBoundingClientRect();
  return width > 0 && (left < -0.5 || right > innerWidth + 0.5);
});
if (document.scrollingElement.scrollWidth > innerWidth) found.push(document.scrollingElement);
return found.map((e) => `${e.tagName} ${e.getAttribute("class") || ""}`);
"""

# The currently visible part of a counterexample.
SHOWN = """
const section = document.querySelectorAll(".counterexample")[arguments[0]];
const all = (selector) => [...section.querySelectorAll(selector)].filter((e) => e.checkVisibility());
const box = (e) => { const { top, bottom } = e.getBoundingClientRect(); return [top, bottom]; };
const on = all(".told");
return {
  slider: section.querySelector("input").value,
  told: on.map((e) => e.dataset.step),
  row: all(".step.on").map((e) => e.dataset.step),
  output: section.querySelector("output").textContent,
  turns: on.flatMap((e) => [...e.querySelectorAll(".turn")].map((turn) => turn.textContent)),
  onward: !section.querySelector(".onward").disabled,
  changed: on.flatMap((e) => [...e.querySelectorAll(".lane.changed")].map((lane) =>
    lane.querySelector("h3").textContent + ": " + [...lane.querySelectorAll("tr.changed")].map((tr) => tr.textContent).join(", "))),
  boxes: [...all(".step.on"), ...all(".told .action"), ...all(".controls")].map(box),
  under: box(section.querySelector(".head"))[1],
};
"""

# The fields of each lane after each step, computed from the differences, starting with the initial state.
HELD = """
const section = document.querySelectorAll(".counterexample")[arguments[0]];
const held = {}, wrong = [];
return [[...section.querySelectorAll(".told")].map((told) => {
  for (const lane of told.querySelectorAll(".lane:has(table)")) {
    const name = lane.querySelector("h3").textContent;
    for (const tr of lane.querySelectorAll("tr")) {
      const field = `${name}: ${tr.querySelector("th")?.textContent ?? ""}`;
      const [old, now] = ["del", "ins"].map((tag) => tr.querySelector(tag)?.textContent);
      const value = now ?? tr.querySelector("td").textContent;
      if (field in held && held[field] !== (old ?? value)) wrong.push(`step ${told.dataset.step}, ${field} from ${old ?? value}`);
      held[field] = value;
    }
  }
  return { ...held };
}), wrong];
"""

# The position of a loop's bracket, of the steps in it, and of the bar under the slider.
BRACKET = """
const section = document.querySelectorAll(".counterexample")[arguments[0]];
const boxes = (selector) => [...section.querySelectorAll(selector)].map((e) => e.getBoundingClientRect().toJSON());
return { around: boxes(".around"), turns: boxes(".diagram .turn"), steps: boxes(".diagram .step"), round: boxes(".round i"), slider: boxes(".track input"),
         said: [...section.querySelectorAll(".diagram .turn")].map((e) => e.textContent) };
"""

parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("--only", choices=CHECKS, metavar="PAGE", help=f"just this one of {', '.join(CHECKS)}")
parser.add_argument("--break", dest="spoil", choices=BREAKS, help="spoil each page so, before it is looked at")
parser.add_argument("--pictures", type=Path, help="keep what the browser showed in this directory")
arguments = parser.parse_args()
passed, failed = 0, 0


def check(what, look, *args):
    """Runs a check, which fails with an AssertionError."""
    global passed, failed
    try:
        look(*args)
        passed += 1
        print(f"ok   {what}")
    except AssertionError as error:
        failed += 1
        print(f"FAIL {what}: {error}")
    except (KeyError, IndexError, TypeError, ValueError):
        failed += 1
        print(f"FAIL {what}: {traceback.format_exc(limit=-1).splitlines()[-1]}")


def eq(got, want, what):
    assert got == want, f"{what}: got {got!r}, want {want!r}"


def luminance(colour):
    parts = [int(part) / 255 for part in re.findall(r"\d+", colour)[:3]]
    linear = [part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts]
    return 0.2126 * linear[0] + 0.7152 * linear[1] + 0.0722 * linear[2]


def contrast(one, other):
    light, dark = sorted((luminance(one), luminance(other)), reverse=True)
    return (light + 0.05) / (dark + 0.05)


class Page:
    """The page of one check, and the output of that check."""

    def __init__(self, browser, name, flags, directory):
        self.browser, self.name, self.file = browser, name, directory / f"{name}.html"
        command = [KRAFTIG_CHECK, *flags.split(), "--json", "--html", self.file]
        self.said = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, check=False).stdout
        self.json = json.loads(self.said.splitlines()[-1])
        # The steps; for an infinite behaviour also the step after which its loop begins.
        self.actions = [way["steps"] if "steps" in way else way["stem"] + way["loop"] for way in self.json["counterexamples"]]
        self.begins = [len(way["stem"]) if "stem" in way else None for way in self.json["counterexamples"]]
        self.ways = [(way["title"], len(actions)) for way, actions in zip(self.json["counterexamples"], self.actions)]
        if arguments.spoil:
            pattern, by = BREAKS[arguments.spoil]
            spoiled, _ = re.subn(pattern, lambda _: by, self.file.read_text(), count=1 if arguments.spoil != "change" else 0)
            self.file.write_text(spoiled)

    def picture(self, what, whole=False):
        if arguments.pictures:
            (arguments.pictures / f"{self.name}-{what}.png").write_bytes(base64.b64decode(self.browser.picture(whole)))

    def texts(self, selector):
        return self.browser.script("return [...document.querySelectorAll(arguments[0])].map((e) => e.innerText.trim())", selector)

    def count(self, selector):
        return self.browser.script("return document.querySelectorAll(arguments[0]).length", selector)

    # ---------- content
    def verdict(self):
        self.picture("top")
        heading = self.browser.script(
            'const e = document.querySelector("h1"); const { top, bottom, width } = e.getBoundingClientRect();'
            "return [e.innerText, top, bottom, width, e.checkVisibility()]"
        )
        eq(heading[0].split()[-1], self.json["verdict"], "the verdict")
        assert heading[4] and heading[3] > 100 and 0 <= heading[1] < heading[2] <= HEIGHT, f"it is not in view: {heading}"

    def figures(self):
        said = {name: value for name, value in (text.split("\n")[:2] for text in self.texts(".figures div"))}
        if "promises" in self.json:
            eq(said["states"], f"{self.json['states']:,}", "states")
            eq(said["edges"], f"{self.json['edges']:,}", "edges")
        else:
            eq(said.get("unique states", "0"), f"{self.json['unique']:,}", "unique states")
            eq(said["generated"], f"{self.json['generated']:,}", "generated states")
        eq(said["depth"], str(self.json["depth"]), "the depth")
        rows = dict(row.split("\t") for row in self.texts(".bounds tr"))
        eq(rows["bounds"], re.search(r"^bounds +(.*)$", self.said, re.M)[1], "bounds")
        eq(rows["network"], self.json["network"], "the network")
        eq(rows.get("mutants", ""), ", ".join(self.json["mutants"]), "mutants")

    def levels(self):
        if "promises" in self.json:
            return eq(self.count(".levels"), 0, "levels")
        eq(self.count(".levels .level rect"), len(self.json["levels"]), "bars")
        # innerText contains only visible text. The exact count appears when the mouse is over a bar.
        told = self.browser.script('return [...document.querySelectorAll(".level title")].map((e) => e.textContent)')
        eq(told, [f"level {level}: {count:,} new states" for level, count in enumerate(self.json["levels"])], "what the bars tell")
        heights = self.browser.script('return [...document.querySelectorAll(".level rect")].map((e) => e.getBoundingClientRect().height)')
        most = max(self.json["levels"], default=1)
        for height, count in zip(heights, self.json["levels"]):
            assert height >= 1 and abs(height / max(heights) - count / most) < 0.01, f"{count} states of {most} are {height} of {max(heights)} pixels"

    def promises(self):
        rows = [row.split("\t") for row in self.texts(".properties tr")]
        wanted = {}
        for name, promise in self.json["promises"].items():
            owed = f"owed in {promise['owed']:,} states" if promise["owed"] else "never owed within these bounds"
            wanted[name] = ["left out"] if promise["standing"] == "left out" else [promise["standing"], owed]
        eq({name: [standing.split(" ", 1)[1], *more] for name, standing, *more in rows}, wanted, "promises")

    def coverage(self):
        standing = dict(row.split("\t") for row in self.texts(".properties tr"))
        # The meaning of the property is below its name.
        standing = {name.split("\n")[0]: text.split(" ", 1)[1] for name, text in standing.items()}
        eq(standing, self.json["properties"], "properties")
        rows = {cells[0]: cells[-1] for cells in (row.split("\t") for row in self.texts(".coverage tr"))}
        eq(sorted(rows), sorted(self.json["witnesses"]), "names")
        for name, witness in self.json["witnesses"].items():
            nothing = ("not seen" if self.json["complete"] else "not yet") if witness["required"] else "not required"
            eq(rows[name], f"{witness['count']:,}" if witness["seen"] else nothing, name)
        eq(self.count(".coverage .bar i"), sum(witness["seen"] for witness in self.json["witnesses"].values()), "bars")

    # ---------- layout
    def quiet(self):
        eq(self.browser.console(), [], "the console")
        eq(self.browser.script("return performance.getEntriesByType('resource').map((e) => e.name)"), [], "what was fetched")

    def within(self):
        eq(self.browser.script(BEYOND), [], f"what goes beyond {WIDTH} pixels")

    def held_in_a_hand(self):
        self.browser.resize(NARROW, HEIGHT)
        try:
            self.picture("narrow")
            eq(self.browser.script(BEYOND), [], f"what goes beyond {NARROW} pixels")
        finally:
            self.browser.resize(WIDTH, HEIGHT)

    def apart(self):
        texts = self.browser.script(TEXTS)
        assert len(texts) > 40, f"{len(texts)} texts"
        by_svg = {}
        for text in texts:
            if text["svg"] >= 0:
                by_svg.setdefault(text["svg"], []).append(text)
            box = text["box"]
            if box:
                fits = box["left"] <= text["left"] and text["right"] <= box["right"]
                assert fits, f"{text['text']!r} does not fit into its box: {text['right'] - text['left']:.0f} of {box['width']:.0f} pixels"
        for drawn in by_svg.values():
            for at, one in enumerate(drawn):
                for other in drawn[at + 1 :]:
                    wide = min(one["right"], other["right"]) - max(one["left"], other["left"])
                    tall = min(one["bottom"], other["bottom"]) - max(one["top"], other["top"])
                    assert wide < 1 or tall < 3, f"{one['text']!r} and {other['text']!r} overlap by {wide:.0f} x {tall:.0f} pixels"

    def readable(self, scheme):
        self.browser.look(scheme)
        self.picture(scheme, whole=True)
        texts = self.browser.script(TEXTS)
        body = self.browser.script("return getComputedStyle(document.body).backgroundColor")
        assert luminance(body) < 0.05 if scheme == "dark" else luminance(body) > 0.8, f"behind it all is {body}"
        poor = {(t["text"], t["colour"], t["back"]) for t in texts if contrast(t["colour"], t["back"]) < CONTRAST}
        self.browser.look()
        eq(sorted(poor), [], "texts that are hard to read")

    def printed(self):
        self.browser.look(medium="print")
        self.picture("print", whole=True)
        steps = self.browser.script('return [...document.querySelectorAll(".told")].filter((e) => e.checkVisibility()).length')
        controls = self.browser.script('return [...document.querySelectorAll(".controls")].filter((e) => e.checkVisibility()).length')
        self.browser.look()
        eq((steps, controls), (sum(steps + 1 for _, steps in self.ways), 0), "steps and controls in print")

    # ---------- counterexamples
    def shapes(self):
        eq(self.texts(".counterexample h2"), [title for title, _ in self.ways], "titles")
        # Additional lanes: committed records, and for networks with individual messages these; for kraft-tla its clients and messages.
        bounds = self.json["bounds"]
        lanes = bounds["servers"] + 2 if "servers" in bounds else bounds["nodes"] + (1 if self.json["network"] == "rpc" else 2)
        for at, (_, steps) in enumerate(self.ways):
            within = f"#counterexample-{at + 1} "
            eq(self.count(within + ".head .lane"), lanes, "lanes")
            eq(self.count(within + ".diagram .step"), steps + 1, "steps and the start")
            told = self.browser.script("return [...document.querySelectorAll(arguments[0])].map((e) => e.textContent)", within + ".told .action")
            eq(told[1:], [f"{n} {step}" for n, step in enumerate(self.actions[at], 1)], "what happens")

    def shown(self, at, step, last, round=1):
        """Checks that the counterexample shows this step completely, and returns its content."""
        shown = self.browser.script(SHOWN, at)
        where = f"at step {step}"
        eq((shown["slider"], shown["told"], shown["row"]), (str(step), [str(step)], [str(step)]), where)
        inside = self.begins[at] is not None and step > self.begins[at]
        eq(shown["output"], f"step {step} of {last}" + (f", round {round}" if inside else "") if step else "start", where)
        return shown

    def turns(self, at):
        last = self.ways[at][1]
        self.browser.script("document.querySelectorAll('.counterexample input')[arguments[0]].focus()", at)
        self.browser.press("home")
        eq(self.shown(at, 0, last)["changed"], [], "changed at the start")
        before = []
        for step in range(1, last + 1):
            self.browser.press("right")
            shown = self.shown(at, step, last)
            assert shown["changed"] and all(": " in lane and "→" in lane for lane in shown["changed"]), f"step {step} changes {shown['changed']}"
            assert shown["changed"] != before, f"step {step} shows the difference of the step before: {before}"
            before = shown["changed"]
            inside = all(0 <= top < bottom <= HEIGHT for top, bottom in shown["boxes"])
            assert inside, f"step {step} is not in view: {shown['boxes']}"
        self.picture(f"last-{at + 1}")
        for step in reversed(range(1, last)):
            self.browser.press("left")
            shown = self.shown(at, step, last)
            inside = all(0 <= top < bottom <= HEIGHT for top, bottom in shown["boxes"])
            assert inside and shown["boxes"][0][0] >= shown["under"] - 1, f"back at step {step}: {shown['boxes']} under {shown['under']}"

    def other_ways(self, at):
        """Selects steps with the mouse, with the buttons, and with keys while nothing has the focus."""
        within, last = f"#counterexample-{at + 1} ", self.ways[at][1]
        self.browser.click(within + '.diagram [data-step="3"]')
        self.shown(at, 3, last)
        self.browser.click(within + ".onward")
        self.shown(at, 4, last)
        self.browser.click(within + ".back")
        self.shown(at, 3, last)
        self.browser.script("document.activeElement.blur()")
        self.browser.script("document.querySelectorAll('.counterexample')[arguments[0]].scrollIntoView()", at)
        self.browser.press("right")
        self.shown(at, 4, last)

    def goes_round(self, at):
        """Checks that a loop continues with its first step after the last one, and back, and that the state is then that of the loop's start."""
        begins, last = self.begins[at], self.ways[at][1]
        states, wrong = self.browser.script(HELD, at)
        eq((len(states), wrong), (last + 1, []), "states, and differences from what was not so")
        assert states[0] and states[begins] == states[last], f"the loop does not close: {set(states[begins].items()) ^ set(states[last].items())}"
        within = f"#counterexample-{at + 1} "
        self.browser.click(within + f'.diagram [data-step="{last}"]')
        closing = self.shown(at, last, last)
        drawn = self.browser.script(BRACKET, at)
        if begins == last:
            eq((closing["onward"], len(drawn["around"]), len(drawn["round"])), (False, 0, 0), "a way on, a bracket and a bar where nothing happens any more")
            eq(drawn["said"], closing["turns"], "what is drawn and told of the end")
            assert drawn["turns"][0]["top"] >= drawn["steps"][last]["bottom"] - 1, f"what is said of the end is not under it: {drawn}"
            return
        eq((len(drawn["around"]), len(drawn["turns"]), len(drawn["round"])), (1, 2, 1), "brackets, their ends, bars under the slider")
        bracket, (opens, closes) = drawn["around"][0], drawn["turns"]
        assert bracket["height"] > 20 and opens["top"] <= bracket["top"] <= opens["bottom"], f"the bracket does not begin where the loop does: {drawn}"
        assert closes["top"] <= bracket["bottom"] <= closes["bottom"], f"the bracket does not end where the loop does: {drawn}"
        held = [step for step, box in enumerate(drawn["steps"]) if opens["bottom"] <= box["top"] + 1 and box["bottom"] <= closes["top"] + 1]
        eq(held, list(range(begins + 1, last + 1)), "steps between both ends")
        slider, bar = drawn["slider"][0], drawn["round"][0]
        knob = slider["left"] + 8 + (slider["width"] - 16) * begins / last
        assert abs(bar["left"] - knob) < 2 and abs(bar["right"] - slider["right"] + 8) < 2, f"the bar under the slider is not where the loop is: {drawn}"
        self.browser.script("document.querySelectorAll('.counterexample input')[arguments[0]].focus()", at)
        for step, round in [(begins + 1, 2), (last, 1), (begins + 1, 2)]:
            self.browser.press("left" if step == last else "right")
            shown = self.shown(at, step, last, round)
            inside = all(0 <= top < bottom <= HEIGHT for top, bottom in shown["boxes"])
            assert inside, f"step {step} of round {round} is not in view: {shown['boxes']}"
        self.picture(f"round-{at + 1}")
        self.browser.press("left")
        self.browser.click(within + ".onward")
        self.shown(at, begins + 1, last, 2)
        self.browser.click(within + f'.diagram [data-step="{begins}"]')
        opening = self.shown(at, begins, last)
        eq(drawn["said"], opening["turns"] + closing["turns"], "the drawing and the description of the loop")
        self.browser.press("right")
        self.shown(at, begins + 1, last, 1)

    def all(self):
        self.browser.look()
        self.browser.console()
        self.browser.open(self.file)
        for what, look in [
            ("the verdict is in view", self.verdict),
            ("figures and bounds are those of the check", self.figures),
            ("a bar for each level", self.levels),
            ("promises", self.promises) if "promises" in self.json else ("properties and coverage", self.coverage),
            ("nothing goes beyond the window", self.within),
            ("nothing goes beyond a narrow one", self.held_in_a_hand),
            ("no text is on another, or outside its box", self.apart),
            ("counterexamples, lanes and steps", self.shapes),
        ]:
            check(f"{self.name}: {what}", look)
        for scheme in ("light", "dark"):
            check(f"{self.name}: it can be read where {scheme} is preferred", self.readable, scheme)
        check(f"{self.name}: every step is printed", self.printed)
        for at, (name, _) in enumerate(self.ways):
            check(f"{self.name}: the slider, where {name}", self.turns, at)
            check(f"{self.name}: mouse and keys, where {name}", self.other_ways, at)
            if self.begins[at] is not None:
                check(f"{self.name}: for ever, where {name}", self.goes_round, at)
        check(f"{self.name}: nothing on the console, nothing fetched", self.quiet)


if arguments.pictures:
    arguments.pictures.mkdir(parents=True, exist_ok=True)
with tempfile.TemporaryDirectory(prefix="kraftig-") as directory, Browser(WIDTH, HEIGHT) as browser:
    for name in [arguments.only] if arguments.only else CHECKS:
        Page(browser, name, CHECKS[name], Path(directory)).all()
print(f"{passed} passed, {failed} failed")
sys.exit(failed > 0)
