/**
 * The public page `/status`. It shows neither rejected requests nor storage, which would tell an attacker how far a
 * flood has got.
 */
import { html, raw } from "hono/html";
import type { Discovery } from "#discovery/service/service.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { cacheResult } from "#lib/limits/cache-result.ts";
import type { Markup, PageContent } from "#wire/web/page.ts";
import { verdict } from "#wire/web/status.ts";
import { ActivityView, PERIOD_NAMES } from "./activity-view.ts";

/** All visitors share the totals, which are read from the registry and rendered at most once in this interval. */
const CACHE_MS = 10_000;

/** Returns a function that renders the page from the health check's result. */
export function createStatusPage(
  discovery: Discovery,
): (failure: string | undefined) => Promise<PageContent> {
  const figures = cacheResult(CACHE_MS, () => readFigures(discovery));
  return async (failure) => ({
    title: "Status",
    main: html`${renderVerdict(discovery, failure)}${await figures()}`,
  });
}

function renderVerdict(discovery: Discovery, failure: string | undefined): Markup {
  if (failure !== undefined)
    return verdict(
      "bad",
      "The service is failing",
      "New tokens and registrations may fail. Running clusters are not affected.",
    );
  if (discovery.storage.problem !== undefined)
    return verdict(
      "warning",
      "The service is full",
      "It is rejecting new tokens for now. Members can still register with existing tokens.",
    );
  return verdict("good", "All systems operational", "You can create tokens, and members can register.");
}

async function readFigures(discovery: Discovery): Promise<Markup> {
  const view = await ActivityView.open(discovery, "month").catch((error: unknown) => {
    if (!(error instanceof EnvironmentError)) throw error;
  });
  if (view === undefined) return html`<p class="empty">The totals are unavailable.</p>`;
  const figures = await html`<section aria-labelledby="totals"><h2 id="totals">Last ${PERIOD_NAMES.month}</h2>
${view.renderCharts([view.buildCountSeries("created"), view.buildCountSeries("completed"), view.buildCountSeries("queries")])}</section>
${view.renderOutages()}`;
  return raw(String(figures));
}
