// The parts that several pages share.

import { href, remember } from "./api.js";
import { element } from "./dom.js";
import { known, number } from "./format.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {import("./api.js").Page} Page */
/** @typedef {"good" | "doubt" | "bad" | "plain" | "accent"} Tone */

/**
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: any) => Content} cell
 * @property {"number" | "name"} [kind] Numbers are aligned right. Long names wrap.
 * @property {string} [sort] The parameter `sort` that orders the rows by this column.
 */

const MAX_NAME_LENGTH = 250;

/**
 * @param {Content} title
 * @param {...Content} content
 */
export function card(title, ...content) {
  return element("section.card", {}, title && element("h2", {}, title), content);
}

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function badge(tone, text) {
  return element(`span.badge.${tone}`, {}, text);
}

/** @param {Content} text */
export function empty(text) {
  return element("p.empty", {}, text);
}

/** @param {Content} text */
export function note(text) {
  return element("p.note", {}, text);
}

/** @param {[string, Content][]} pairs */
export function figures(pairs) {
  const figure = (/** @type {[string, Content]} */ [name, value]) =>
    element("div.card", {}, element("dt", {}, name), element("dd", {}, value));
  return element("dl.figures", {}, pairs.map(figure));
}

/**
 * @param {Column[]} columns
 * @param {any[]} rows
 * @param {Page} [page] Makes the headings links that sort the rows.
 */
export function table(columns, rows, page) {
  const heading = (/** @type {Column} */ { title, kind, sort }) => {
    if (!page || !sort) return element("th", { class: kind }, title);
    const link = {
      href: href(page.path, { ...page.parameters, sort, page: null }),
      "aria-current": (page.parameters.sort ?? "name") === sort,
    };
    return element("th", { class: kind }, element("a", link, title));
  };
  const line = (/** @type {any} */ row) =>
    element("tr", {}, columns.map(({ kind, cell }) => element("td", { class: kind }, cell(row))));
  const head = element("thead", {}, element("tr", {}, columns.map(heading)));
  const body = element("tbody", {}, rows.map(line));
  return element("div.scroll", {}, element("table", {}, head, body));
}

/**
 * Returns the links to the other pages of a table.
 * @param {Page} page
 * @param {{number: number, count: number}} part
 */
export function pager(page, part) {
  if (part.count === 1) return null;
  /** @type {(text: string, target: number) => Content} */
  const link = (text, target) => {
    const isEnabled = target >= 1 && target <= part.count && target !== part.number;
    const to = isEnabled && href(page.path, { ...page.parameters, page: target });
    return element(`a.button.${text.toLowerCase()}`, { href: to }, text);
  };
  return element("nav.pager", { "aria-label": "Pages of the table" }, [
    link("First", 1),
    link("Previous", part.number - 1),
    element("span", {}, `Page ${number(part.number)} of ${number(part.count)}`),
    link("Next", part.number + 1),
    link("Last", part.count),
  ]);
}

/**
 * Returns a note about the rows of a list that the server has omitted.
 * @param {{total: number, rows: unknown[]}} list
 */
export function omitted({ total, rows }) {
  return total > rows.length && note(`and ${number(total - rows.length)} more`);
}

/**
 * Returns a row of links, of which one is the current page.
 * @param {{text: string, to: string, isCurrent: boolean}[]} links
 */
export function tabs(links) {
  const tab = (/** @type {typeof links[0]} */ { text, to, isCurrent }) =>
    element("a", { href: to, "aria-current": isCurrent && "page" }, text);
  return element("nav.tabs", {}, links.map(tab));
}

/**
 * Returns the input for the parameter `filter`.
 * @param {Page} page
 * @param {() => void} refresh
 */
export function filterInput(page, refresh) {
  const input = element("input.filter", {
    type: "search",
    placeholder: "Filter by name",
    "aria-label": "Filter by name",
    value: page.parameters.filter,
    oninput: () => {
      remember(page, { filter: input.value, page: "" });
      refresh();
    },
  });
  return input;
}

/**
 * Omits the middle of a name that is longer than that of any topic.
 * @param {string} name
 */
function shortened(name) {
  const half = MAX_NAME_LENGTH / 2;
  return name.length > MAX_NAME_LENGTH ? `${name.slice(0, half)}…${name.slice(-half)}` : name;
}

/**
 * Returns a text that may be cut, with a tooltip that has all of it.
 * @param {string | null} text
 */
export function titled(text) {
  return element("span", { title: text }, shortened(known(text)));
}

/** @param {string} name */
export function topicLink(name) {
  return element("a", { href: href("records", { topic: name }), title: name }, name);
}

/** @param {string} id */
export function groupLink(id) {
  return element("a", { href: href("group", { group: id }), title: id }, shortened(id) || '""');
}

/** @type {Record<string, [Tone, string]>} */
const NODE_STATES = {
  online: ["good", "online"],
  fenced: ["doubt", "fenced"],
  down: ["bad", "down"],
  silent: ["bad", "not responding"],
  leader: ["accent", "leader"],
  follower: ["good", "follower"],
  "not-fetching": ["bad", "not fetching"],
  running: ["doubt", "running"],
  unreachable: ["bad", "unreachable"],
};

/** @param {{state: string}} node */
export function nodeBadge({ state }) {
  return badge(...NODE_STATES[state]);
}

/** @type {Record<string, [Tone, string]>} */
const PARTITION_STATES = {
  healthy: ["good", "in sync"],
  "under-replicated": ["doubt", "under-replicated"],
  unreadable: ["bad", "unreadable in part"],
  unwritable: ["bad", "blocked"],
  "under-min-isr": ["bad", "below min. ISR"],
  offline: ["bad", "offline"],
};

/** @param {string} state */
export function partitionBadge(state) {
  return badge(...PARTITION_STATES[state]);
}

/** @param {{state: string, stuck: boolean, behind: boolean}} group */
export function groupBadge({ state, stuck, behind }) {
  if (stuck) return badge("bad", "stuck");
  if (behind) return badge("doubt", "behind");
  if (state === "Stable") return badge("good", "stable");
  const words = state.replace(/(?<=.)[A-Z]/g, " $&").toLowerCase();
  return badge(state === "Empty" ? "plain" : "doubt", words);
}

/** @type {Column[]} */
export const SETTING_COLUMNS = [
  { title: "Key", cell: ({ key }) => element("code.wrap", {}, key) },
  {
    title: "Value",
    cell: ({ value, sensitive }) =>
      sensitive ? element("i", {}, "hidden") : element("code.wrap", {}, known(value)),
  },
  { title: "Source", cell: (it) => badge(it.source === "default" ? "plain" : "accent", it.source) },
];

/** @type {Column[]} */
export const TOPIC_COLUMNS = [
  {
    title: "Topic",
    kind: "name",
    sort: "name",
    cell: (topic) => [topicLink(topic.name), topic.internal && element("small", {}, " internal")],
  },
  { title: "State", sort: "state", cell: (topic) => partitionBadge(topic.state) },
  { title: "Partitions", kind: "number", sort: "partitions", cell: (it) => number(it.partitions) },
  { title: "Replicas", kind: "number", cell: (topic) => number(topic.replicas) },
  { title: "Records/s", kind: "number", sort: "rate", cell: (it) => number(it.recordsPerSecond) },
];

/** @type {Column[]} */
export const GROUP_COLUMNS = [
  {
    title: "Group",
    kind: "name",
    sort: "name",
    cell: ({ id }) => groupLink(id),
  },
  { title: "State", cell: groupBadge },
  { title: "Members", kind: "number", sort: "members", cell: (group) => number(group.members) },
  { title: "Records/s", kind: "number", cell: (group) => number(group.recordsPerSecond) },
  { title: "Lag", kind: "number", sort: "lag", cell: (group) => number(group.lag) },
];
