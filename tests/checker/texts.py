"""Checks that the texts of a page can be read: they fit, do not overlap, and have enough contrast."""

import re
from itertools import combinations

from tests.harness.assertions import eq

CONTRAST = 4.5  # between text and background: WCAG 2, level AA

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
for (const e of document.querySelectorAll(`${arguments[0]} *`)) {
  const own = [...e.childNodes].some((node) => node.nodeType === 3 && node.data.trim());
  if (!own || !seen(e) || e.disabled || ["SCRIPT", "STYLE", "title"].includes(e.tagName)) continue;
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
               back, box: svg && e.matches(".in, .now text, .head text, .banner text") ? box : null,
               svg: svg ? [...document.querySelectorAll("svg")].indexOf(svg) : -1 });
}
return texts;
"""


def luminance(colour):
    parts = [int(part) / 255 for part in re.findall(r"\d+", colour)[:3]]
    linear = [part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts]
    return 0.2126 * linear[0] + 0.7152 * linear[1] + 0.0722 * linear[2]


def contrast(one, other):
    light, dark = sorted((luminance(one), luminance(other)), reverse=True)
    return (light + 0.05) / (dark + 0.05)


def check_layout(browser, within):
    """Checks the texts of the pictures in the elements that the selector `within` matches."""
    texts = [text for text in browser.script(TEXTS, within) if text["svg"] >= 0]
    for text in texts:
        assert "…" not in text["text"], f"{text['text']!r} is cut"
        if box := text["box"]:
            assert box["left"] <= text["left"] and text["right"] <= box["right"], f"{text['text']!r} does not fit into its box"
    for one, other in combinations(texts, 2):
        wide = min(one["right"], other["right"]) - max(one["left"], other["left"])
        tall = min(one["bottom"], other["bottom"]) - max(one["top"], other["top"])
        assert one["svg"] != other["svg"] or wide < 1 or tall < 3, f"{one['text']!r} and {other['text']!r} overlap"


def check_contrast(browser, within):
    texts = browser.script(TEXTS, within)
    assert texts, f"{within} has no texts"
    poor = {(text["text"], text["colour"], text["back"]) for text in texts if contrast(text["colour"], text["back"]) < CONTRAST}
    eq(sorted(poor), [], "texts that are hard to read")
