// The remedy for a problem: a section of the manual's page on troubleshooting.

import { errorNotice, request } from "./api.js";
import { element } from "./dom.js";
import { card } from "./widgets.js";

const LINK = /\[([^\]]*)\]\([^)]*\)/g;
const EMPHASIS = /(`[^`]*`|\*\*[^*]*\*\*)/;

/** @param {string} text */
function inline(text) {
  return text.split(EMPHASIS).map((it) => {
    if (it.startsWith("`")) return element("code", {}, it.slice(1, -1));
    return it.startsWith("**") ? element("b", {}, it.slice(2, -2)) : it;
  });
}

/**
 * @param {string} line
 * @param {"th" | "td"} cell
 */
function row(line, cell) {
  const texts = line.slice(2, -2).split(" | ");
  return element("tr", {}, texts.map((text) => element(cell, {}, inline(text))));
}

/**
 * Displays a paragraph of Markdown. Lists and commands keep their lines.
 * @param {string} markdown
 */
function paragraph(markdown) {
  const text = markdown.replace(LINK, "$1");
  if (text.startsWith("|")) {
    const [head, , ...rest] = text.trim().split("\n");
    return element("table", {}, [row(head, "th"), ...rest.map((line) => row(line, "td"))]);
  }
  if (/^(```| {4}|\* |\d+\. )/.test(text)) {
    return element("pre", {}, text.replace(/^```.*\n|\n```$|^ {4}/gm, ""));
  }
  return element("p", {}, inline(text));
}

/** @param {import("./api.js").Page} page */
export async function showHelp({ parameters, root, signal }) {
  root.append(element("h1", {}, "Troubleshooting"));
  try {
    const [title, ...rest] = (await request("help", parameters, signal)).split("\n\n");
    root.append(card(title, element("div.manual", {}, rest.map(paragraph))));
  } catch (error) {
    if (!signal.aborted) root.append(errorNotice(error));
  }
}
