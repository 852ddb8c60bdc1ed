// Displays the page that the fragment of the URL names, and the health of the cluster above it.

import { href, repeat, request } from "./api.js";
import { showBroker } from "./broker.js";
import { element, update, visible } from "./dom.js";
import { count } from "./format.js";
import { showGroup, showGroups } from "./groups.js";
import { showHelp } from "./help.js";
import { showOverview } from "./overview.js";
import { showRecords } from "./records.js";
import { showTimeline } from "./timeline.js";
import { showPartitions, showSettings, showTopics } from "./topics.js";
import { badge, card, empty } from "./widgets.js";

/** @type {Map<string, {section: string, show: (page: import("./api.js").Page) => void}>} */
const PAGES = new Map([
  ["", { section: "overview", show: showOverview }],
  ["broker", { section: "overview", show: showBroker }],
  ["help", { section: "overview", show: showHelp }],
  ["topics", { section: "topics", show: showTopics }],
  ["records", { section: "topics", show: showRecords }],
  ["partitions", { section: "topics", show: showPartitions }],
  ["settings", { section: "topics", show: showSettings }],
  ["groups", { section: "groups", show: showGroups }],
  ["group", { section: "groups", show: showGroup }],
  ["metadata", { section: "metadata", show: showTimeline }],
]);

const root = /** @type {HTMLElement} */ (document.querySelector("main"));
const health = /** @type {HTMLElement} */ (document.querySelector("#health"));
const ownRelease = /** @type {HTMLElement} */ (document.querySelector("#release"));
let controller = new AbortController();

function navigate() {
  controller.abort();
  controller = new AbortController();
  const [path, ...search] = location.hash.replace(/^#\/?/, "").split("?");
  const parameters = Object.fromEntries(new URLSearchParams(search.join("?")));
  const page = PAGES.get(path);
  for (const link of document.querySelectorAll("header nav a")) {
    link.ariaCurrent = link.getAttribute("data-section") === page?.section ? "page" : null;
  }
  root.replaceChildren();
  if (page) page.show({ path, parameters, root, signal: controller.signal });
  else root.append(card(null, empty("There is no such page.")));
  const title = root.querySelector("h1")?.textContent ?? "Overview";
  document.title = `${visible(title)} · kraftig console`;
  scrollTo(0, 0);
}

addEventListener("hashchange", navigate);
navigate();

const { signal } = new AbortController();
repeat(signal, async () => {
  try {
    const { clusterId, problems, release } = await request("health", {}, signal);
    update(ownRelease, `console ${release}`);
    const state = problems ? badge("bad", count(problems, "problem")) : badge("good", "healthy");
    update(health, [
      element("span.cluster", { title: "The id of the cluster" }, clusterId),
      element("a", { href: href("") }, state),
    ]);
  } catch {
    update(health, badge("doubt", "disconnected"));
  }
});
