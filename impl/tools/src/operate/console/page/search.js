// Runs a search as a series of requests, and shows its progress.

import { element, update } from "./dom.js";
import { number, size } from "./format.js";

/** A search pauses after this many further matches, bytes or milliseconds. */
const PAUSE_AFTER = { matches: 50, bytes: 1 << 30, ms: 30_000 };

export class Search {
  /** @param {{key?: string, text?: string}} terms */
  constructor(terms) {
    this.terms = terms;
    this.matches = 0;
    this.bytes = 0;
    this.readOffsets = 0;
    this.remainingOffsets = 0;
    this.element = element("div.search");
  }

  /**
   * Sends requests until the search is complete, pauses, fails or is stopped.
   * @param {AbortSignal} signal Ends the search for good.
   * @param {(signal: AbortSignal) => Promise<any>} step Returns the next result, or `null`.
   */
  async start(signal, step) {
    const controller = new AbortController();
    const running = AbortSignal.any([signal, controller.signal]);
    const matches = this.matches + PAUSE_AFTER.matches;
    const bytes = this.bytes + PAUSE_AFTER.bytes;
    const deadline = performance.now() + PAUSE_AFTER.ms;
    const resume = element("button", { onclick: () => this.start(signal, step) }, "Continue");
    while (this.matches < matches && this.bytes < bytes && performance.now() < deadline) {
      this.draw("Searching", element("button", { onclick: () => controller.abort() }, "Stop"));
      const result = await step(running);
      if (!result) return this.draw("Stopped", resume);
      this.matches += result.records.length;
      this.bytes += result.fetchedBytes;
      this.readOffsets += result.readOffsets;
      this.remainingOffsets = result.remainingOffsets;
      if (result.hasMore) continue;
      const hasErrors = Object.keys(result.errors).length > 0;
      return hasErrors ? this.draw("Incomplete", resume) : this.draw("Complete", null);
    }
    this.draw("Paused", resume);
  }

  /**
   * @param {string} state
   * @param {HTMLElement | null} button
   */
  draw(state, button) {
    const total = this.readOffsets + this.remainingOffsets;
    const matches = `${number(this.matches)} ${this.matches === 1 ? "match" : "matches"}`;
    const offsets = `${number(this.readOffsets)} of ${number(total)} offsets`;
    const value = total > 0 ? this.readOffsets / total : Number(state === "Complete");
    update(this.element, [
      element("progress", { value, "aria-label": "Progress of the search" }),
      element("p", { role: "status" }, `${state}: ${matches} in ${offsets}`, [
        element("small", {}, ` · ${size(this.bytes)} read`),
      ]),
      button,
    ]);
  }
}
