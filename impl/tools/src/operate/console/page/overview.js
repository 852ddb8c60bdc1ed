// The overview: what `kraftig status` prints, with plots.

import { href, live } from "./api.js";
import { element } from "./dom.js";
import { count, dateTime, duration, known, number, size, time, version } from "./format.js";
import { plot } from "./plot.js";
import { GROUP_COLUMNS, TOPIC_COLUMNS, nodeBadge, titled } from "./widgets.js";
import { badge, card, empty, groupLink, note, omitted, table, topicLink } from "./widgets.js";

/** @typedef {import("./widgets.js").Column} Column */

/** @type {Column[]} */
const BROKER_COLUMNS = [
  { title: "Id", cell: ({ id }) => brokerLink(id, id) },
  {
    title: "Address",
    kind: "name",
    cell: ({ id, address, rack, release }) => [
      brokerLink(id, titled(address)),
      rack && element("small", {}, ` ${rack}`),
      release,
    ],
  },
  { title: "State", cell: nodeBadge },
  { title: "Leaders", kind: "number", cell: (broker) => number(broker.leaders) },
  { title: "Replicas", kind: "number", cell: (broker) => number(broker.replicas) },
  { title: "Free disk", kind: "number", cell: ({ disks }) => (disks[0] ? disks.map(disk) : "–") },
];

/** @type {Column[]} */
const DAMAGE_COLUMNS = [
  { title: "Broker", cell: ({ id }) => brokerLink(id, id) },
  { title: "Damaged replicas", kind: "number", cell: (row) => number(row.damagedReplicas) },
  { title: "Repairs", kind: "number", cell: (row) => number(row.repairs) },
  { title: "Set aside", kind: "number", cell: (row) => size(row.setAsideBytes) },
  { title: "Age of scrub", kind: "number", cell: (row) => duration(row.scrubAgeMs) },
];

/** @type {Column[]} */
const TIERING_COLUMNS = [
  { title: "Broker", cell: ({ broker }) => brokerLink(broker, broker) },
  { title: "Store", cell: store },
  { title: "Partitions", kind: "number", cell: (row) => number(row.tieredPartitions) },
  { title: "In the store", kind: "number", cell: (row) => size(row.remoteBytes) },
  { title: "To upload", kind: "number", cell: (row) => size(row.backlogBytes) },
  { title: "Segments to upload", kind: "number", cell: (row) => number(row.backlogSegments) },
];

/** @type {Column[]} */
const VOTER_COLUMNS = [
  { title: "Id", cell: (voter) => known(voter.id) },
  { title: "Address", kind: "name", cell: (voter) => [titled(voter.address), voter.release] },
  { title: "State", cell: nodeBadge },
  { title: "Lag", kind: "number", cell: (voter) => number(voter.lag) },
];

/** @type {Column[]} */
const PARTITION_COLUMNS = [
  { title: "Topic", kind: "name", cell: (row) => topicLink(row.topic) },
  { title: "Partition", kind: "number", cell: (row) => row.partition },
];

/** @type {Column[]} */
const REASSIGNMENT_COLUMNS = [
  ...PARTITION_COLUMNS,
  { title: "Adding", cell: (row) => row.adding.join(", ") },
  { title: "Removing", cell: (row) => row.removing.join(", ") },
];

/** @type {Column[]} */
const TRANSACTION_COLUMNS = [
  ...PARTITION_COLUMNS,
  { title: "Producer id", kind: "number", cell: (row) => row.producerId },
  { title: "Start offset", kind: "number", cell: (row) => row.startOffset },
  { title: "Last record", cell: (row) => dateTime(row.lastTimestampMs) },
];

const RATES = [
  { field: "writtenPerSecond", label: "written" },
  { field: "committedPerSecond", label: "committed by groups" },
];

/** @param {import("./api.js").Page} page */
export function showOverview(page) {
  live(page, "overview", (data) => [
    verdict(data),
    element("div.pair", {}, [
      plot("Records per second", RATES, data.history),
      plot("Lag of all groups", [{ field: "lag", label: "records" }], data.history),
    ]),
    data.clusterId !== null && [
      element("div.pair", {}, brokers(data), quorum(data)),
      element("div.pair", {}, [
        excerpt("Busiest topics", "topics", TOPIC_COLUMNS, data.topics),
        excerpt("Groups by lag", "groups", GROUP_COLUMNS, data.groups),
      ]),
    ],
    unlessEmpty("Reassignments", REASSIGNMENT_COLUMNS, data.reassignments),
    unlessEmpty("Hanging transactions", TRANSACTION_COLUMNS, data.hangingTransactions),
    data.tieredStorage.length > 0 && card("Tiered storage", table(TIERING_COLUMNS, data.tieredStorage)),
    damage(data.brokers),
  ]);
}

/** @param {any} data */
function verdict(data) {
  const { problems, notes, unchecked } = data;
  const title = problems.total === 0 ? "Healthy" : count(data.causes, "problem");
  const skipped = unchecked.map((/** @type {any} */ part) => `${part.subject} (${part.reason})`);
  return element(`section.card.verdict.${problems.total === 0 ? "good" : "bad"}`, {}, [
    element("div.heading", {}, element("h1", {}, title), note(`as of ${time(data.timeMs)}`)),
    element("p.summary", {}, summary(data)),
    element("ul.problems", {}, problems.rows.map(finding)),
    omitted(problems),
    element("ul.notes", {}, notes.rows.map(finding)),
    omitted(notes),
    skipped.length > 0 && note(`Not checked: ${skipped.join(", ")}.`),
  ]);
}

/** @param {any} data */
function summary({ clusterId, brokers, partitions, topics, internalTopics, groups, releases }) {
  if (clusterId === null) return null;
  const online = brokers.filter((/** @type {any} */ broker) => broker.state === "online").length;
  const unhealthy = [
    partitions?.offline > 0 && `${number(partitions.offline)} offline`,
    partitions?.underMinIsr > 0 && `${number(partitions.underMinIsr)} below min. ISR`,
    partitions?.unwritable > 0 && `${number(partitions.unwritable)} blocked`,
    partitions?.unreadable > 0 && `${number(partitions.unreadable)} unreadable in part`,
    partitions?.underReplicated > 0 && `${number(partitions.underReplicated)} under-replicated`,
  ].filter(Boolean).join(", ");
  const versions = new Set(Object.values(releases).map(version));
  const facts = [
    `${online} of ${count(brokers.length, "broker")} online`,
    partitions && count(topics.total, "topic") + (internalTopics ? ` and ${number(internalTopics)} internal` : ""),
    partitions && count(partitions.total, "partition") + (unhealthy && ` (${unhealthy})`),
    count(groups.total, "group"),
    versions.size > 1 && `${versions.size} different versions`,
  ];
  return facts.filter(Boolean).join(" · ");
}

/**
 * @typedef {object} Finding
 * @property {string} sentence
 * @property {string} command
 * @property {string} help A link to the manual.
 * @property {boolean} consequence
 * @property {string[]} topics
 * @property {string[]} groups
 */

/** @param {Finding} finding */
function finding({ sentence, command, help, consequence, topics, groups }) {
  const links = [...topics.map(topicLink), ...groups.map(groupLink)];
  const text = element("p", {}, sentence);
  const subjects = links.length > 0 && element("div.subjects", {}, links);
  if (consequence) return element("li.consequence", {}, text, subjects);
  const remedy = element("a.help", { href: href("help", { section: help.split("#")[1] }) }, "What to do");
  return element("li", {}, text, subjects, element("code.command", {}, command), remedy);
}

/** @param {any} disk */
function disk({ path, failed, totalBytes, freeBytes }) {
  const title = totalBytes === null ? path : `${path}: ${size(freeBytes)} of ${size(totalBytes)}`;
  return element("div", { title }, failed ? badge("bad", "failed") : size(freeBytes));
}

/** @param {any} row */
function store({ enabled, error }) {
  if (!enabled) return badge("bad", "not configured");
  return error === null ? badge("good", "no error") : badge("bad", "failing");
}

/** @param {any[]} brokers */
function damage(brokers) {
  const rows = brokers.filter((it) => it.integrity).map((it) => ({ id: it.id, ...it.integrity }));
  return rows.length > 0 && card("Damage and scrubs", table(DAMAGE_COLUMNS, rows));
}

/**
 * @param {number} broker
 * @param {import("./dom.js").Content} content
 */
function brokerLink(broker, content) {
  return element("a", { href: href("broker", { broker }) }, content);
}

/**
 * Adds a line with the version to each node, unless none reports one, as in a cluster of Kafka.
 * @param {{id: number}[]} nodes
 * @param {Record<number, any>} releases
 */
function withReleases(nodes, releases) {
  if (Object.keys(releases).length === 0) return nodes;
  return nodes.map((node) => {
    const text = releases[node.id] ? version(releases[node.id]) : "version unknown";
    return { ...node, release: element("small.release", { title: text }, text) };
  });
}

/** @param {any} data */
function brokers({ brokers, releases }) {
  return card("Brokers", table(BROKER_COLUMNS, withReleases(brokers, releases)));
}

/** @param {any} data */
function quorum({ quorum, releases }) {
  if (!quorum) return card("Controllers", empty("The quorum was not checked."));
  const state = quorum.leaderId === null ? "no leader" : `epoch ${known(quorum.leaderEpoch)}`;
  const voters = withReleases(quorum.voters, releases);
  return card(
    ["Controllers", element("a", { href: href("metadata") }, state)],
    voters.length > 0 ? table(VOTER_COLUMNS, voters) : empty("No voter is known."),
  );
}

/**
 * Returns a card with the first rows of the page `path`.
 * @param {string} title
 * @param {string} path
 * @param {Column[]} columns
 * @param {{total: number, rows: unknown[]}} list
 */
function excerpt(title, path, columns, { total, rows }) {
  if (total === 0) return card(title, empty(`No ${path}.`));
  return card([title, element("a", { href: href(path) }, `all ${path}`)], table(columns, rows));
}

/**
 * @param {string} title
 * @param {Column[]} columns
 * @param {{total: number, rows: unknown[]}} list
 */
function unlessEmpty(title, columns, list) {
  return list.total > 0 && card(title, table(columns, list.rows), omitted(list));
}
