/** The public page `/status`. It shows neither refusals nor storage, which would tell an attacker how far a flood has got. */
import { html, raw } from "hono/html";
import type { Discovery } from "#discovery/service/service.ts";
import { EnvironmentError } from "#lib/errors.ts";
import type { Markup, PageContent } from "#wire/web/page.ts";
import { verdict } from "#wire/web/status.ts";
import { ActivityView, PERIOD_NAMES } from "./activity-view.ts";

/** All visitors share one reading of the registry, and one rendering, for this long. */
const CACHE_MS = 10_000;

export class StatusPage {
  readonly #discovery: Discovery;
  #figures: Promise<Markup> | undefined;
  #readAt = 0;

  constructor(discovery: Discovery) {
    this.#discovery = discovery;
  }

  /** @param failure The health check's result. */
  async render(failure: string | undefined): Promise<PageContent> {
    if (this.#figures === undefined || performance.now() - this.#readAt > CACHE_MS) {
      this.#readAt = performance.now();
      this.#figures = this.#read();
    }
    return { title: "Status", main: html`${this.#verdict(failure)}${await this.#figures}` };
  }

  #verdict(failure: string | undefined): Markup {
    if (failure !== undefined)
      return verdict(
        "bad",
        "The service is failing",
        "New tokens and registrations may fail. Running clusters are not affected.",
      );
    if (this.#discovery.storage.problem !== undefined)
      return verdict(
        "warning",
        "The service is full",
        "It refuses new tokens for now. Members can still register with existing tokens.",
      );
    return verdict("good", "The service works", "You can create tokens, and members can register.");
  }

  async #read(): Promise<Markup> {
    const view = await ActivityView.open(this.#discovery, "month").catch((error: unknown) => {
      if (!(error instanceof EnvironmentError)) throw error;
    });
    if (view === undefined) return html`<p class="empty">The totals are unavailable.</p>`;
    const figures =
      await html`<section aria-labelledby="totals"><h2 id="totals">Last ${PERIOD_NAMES.month}</h2>
${view.charts([view.count("created"), view.count("completed"), view.count("queries")])}</section>
${view.outages()}`;
    return raw(String(figures));
  }
}
