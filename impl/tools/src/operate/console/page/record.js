// A row of the list of records, which opens to show the whole record.

import { errorNotice, request } from "./api.js";
import { decode, preview, render } from "./bytes.js";
import { element, update } from "./dom.js";
import { count, dateTime, size } from "./format.js";
import { badge, note, omitted } from "./widgets.js";

/** @typedef {import("./bytes.js").Field} Field */

/** The length of a field that is shown first. Browsers are slow with megabytes of text. */
const FIRST_LENGTH = 16 << 10;
/** Time for the browser to start a download. */
const DOWNLOAD_MS = 60_000;
/**
 * The mark in the list, if any, and the explanation for each outcome of a transaction.
 * @type {Record<string, {mark?: [import("./widgets.js").Tone, string], text: string}>}
 */
const OUTCOMES = {
  committed: { text: "Its transaction was committed." },
  aborted: {
    mark: ["bad", "aborted"],
    text: "Its transaction was aborted. Consumers with read_committed skip it.",
  },
  open: {
    mark: ["doubt", "open"],
    text: "Its transaction is open. Consumers with read_committed wait for its end.",
  },
  unknown: {
    mark: ["plain", "outcome unknown"],
    text: "Its transaction may be aborted. The broker reports that when earlier ones have ended.",
  },
};

export class RecordRow {
  /**
   * @param {import("./api.js").Page} page
   * @param {any} record The record with the first bytes of its fields.
   */
  constructor(page, record) {
    this.page = page;
    this.record = record;
    /** @type {any} The whole record, while the row is open. */
    this.whole = null;
    /** @type {unknown} */
    this.error = null;
    this.lengths = { key: FIRST_LENGTH, value: FIRST_LENGTH };
    this.element = element("details.record", { ontoggle: () => this.toggle() });
    this.draw();
  }

  get format() {
    return this.page.parameters.format ?? "auto";
  }

  async toggle() {
    [this.whole, this.error] = [null, null];
    this.draw();
    if (!this.element.open) return;
    const { partition, offset } = this.record;
    const parameters = { topic: this.page.parameters.topic, partition, offset };
    try {
      this.whole = await request("record", parameters, this.page.signal);
      // The transaction may have ended since the list was read.
      this.record.transaction = this.whole.transaction;
    } catch (error) {
      this.error = error;
    }
    this.draw();
  }

  draw() {
    const { timestamp, partition, offset, key, value, transaction } = this.record;
    const mark = OUTCOMES[transaction]?.mark;
    const summary = element("summary.columns", {}, [
      element("span.time", {}, dateTime(timestamp)),
      element("span.partition.number", {}, partition),
      element("span.offset.number", {}, offset),
      element("code.key", {}, this.line(key)),
      element("code.value", {}, mark && badge(...mark), this.line(value)),
      element("span.size.number", {}, size(value?.size)),
    ]);
    update(this.element, [summary, this.element.open && element("div.whole", {}, this.details())]);
  }

  /** @param {Field | null} field */
  line(field) {
    if (field === null) return element("i", {}, "null");
    return field.size === 0 ? element("i", {}, "empty") : preview(field, this.format);
  }

  details() {
    if (this.error) return errorNotice(this.error);
    if (!this.whole) return note("Loading…");
    const { headers, transaction } = this.whole;
    const header = (/** @type {{key: Field, value: Field | null}} */ { key, value }) => [
      element("dt", {}, preview(key, "auto")),
      element("dd", {}, this.line(value)),
    ];
    return [
      transaction && note(OUTCOMES[transaction].text),
      this.field("key", "Key"),
      this.field("value", "Value"),
      headers.total > 0 && [
        element("h3", {}, count(headers.total, "header")),
        element("dl.headers", {}, headers.rows.map(header)),
        omitted(headers),
      ],
    ];
  }

  /**
   * @param {"key" | "value"} name
   * @param {string} title
   */
  field(name, title) {
    /** @type {Field | null} */
    const field = this.whole[name];
    if (field === null) return element("h3", {}, title, element("small", {}, "null"));
    const bytes = decode(field);
    const isWhole = bytes.length === field.size;
    const { kind, text, isCut } = render(bytes, isWhole, this.format, this.lengths[name]);
    const facts = [
      isWhole ? size(field.size) : `the first ${size(bytes.length)} of ${size(field.size)}`,
      this.format === "json" && kind !== "JSON" ? "not JSON" : kind,
    ];
    const save = () => this.download(name, bytes);
    const showMore = () => {
      this.lengths[name] *= 4;
      this.draw();
    };
    return [
      element("h3", {}, title, element("small", {}, facts.join(" · ")), [
        isWhole && element("button.link", { onclick: save }, "Download"),
      ]),
      element(`pre.${name}.${kind.toLowerCase()}`, { tabindex: 0 }, text),
      isCut && element("button.more", { onclick: showMore }, `Show more of the ${name}`),
    ];
  }

  /**
   * @param {string} name
   * @param {Uint8Array<ArrayBuffer>} bytes
   */
  download(name, bytes) {
    const { partition, offset } = this.record;
    const file = `${this.page.parameters.topic}-${partition}-${offset}.${name}`;
    const url = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
    element("a", { href: url, download: file }).click();
    setTimeout(() => URL.revokeObjectURL(url), DOWNLOAD_MS);
  }
}
