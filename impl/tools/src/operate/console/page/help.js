// The remedy for a problem: a section of the manual's page on troubleshooting.

import { errorNotice, request } from "./api.js";
import { element } from "./dom.js";
import { card } from "./widgets.js";

const LINK = /\[([^\]]*)\]\([^)]*\)/g;
const EMPHASIS = /(`[^`]*`|\*\*[^*]*\*\*)/;

/**
 * Displays a paragraph of Markdown. Tables, lists and commands keep their lines.
 * @param {string} markdown
 */
function paragraph(markdown) {
  const text = markdown.replace(LINK, "$1");
  if (/^(```| {4}|\||\* |\d+\. )/.test(text)) {
    return element("pre", {}, text.replace(/^```.*\n|\n```$|^ {4}/gm, ""));
  }
  const part = (/** @type {string} */ it) => {
    if (it.startsWith("`")) return element("code", {}, it.slice(1, -1));
    return it.startsWith("**") ? element("b", {}, it.slice(2, -2)) : it;
  };
  return element("p", {}, text.split(EMPHASIS).map(part));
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
