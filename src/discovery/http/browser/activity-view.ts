/** The charts, outages and table of one period, for the console's overview and the status page. */

import { html } from "hono/html";
import {
  type ActivityBucket,
  addCounts,
  computeMedianMs,
  type Interval,
  joinIntervals,
  PERIODS,
  type Period,
  type ServiceActivity,
} from "#discovery/rules/admin/activity.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import { formatRoughDuration } from "#lib/time/rough-duration.ts";
import { type Bars, type Chart, chart } from "#net/web/chart.ts";
import type { Markup } from "#net/web/components.ts";
import { renderDate } from "./time-text.ts";

/** The maximum number of outages in the list. Earlier outages appear only in the charts. */
const LISTED_OUTAGES_MAX = 5;
const NAMES = {
  created: "Tokens created",
  completed: "Clusters completed",
  refused: "Rejected requests",
  queries: "DNS queries",
};
export const PERIOD_NAMES: Readonly<Record<Period, string>> = { day: "24 hours", month: "30 days" };

type Series = Omit<Chart, "summary" | "bars">;

/** Adds thousands separators. `toLocaleString` would load the locale data, which blocks the event loop. */
export const formatCount = (count: number): string => String(count).replaceAll(/\B(?=(\d{3})+$)/g, ",");

export class ActivityView {
  readonly #activity: ServiceActivity;
  readonly #period: Period;
  readonly #buckets: readonly ActivityBucket[];
  readonly #from: number;
  readonly #outages: readonly Interval[];

  /** @throws EnvironmentError if the registry cannot be read. */
  static async open(discovery: Discovery, period: Period): Promise<ActivityView> {
    const { activity, buckets } = await discovery.activity.readPeriod(period);
    return new ActivityView(activity, period, buckets);
  }

  private constructor(activity: ServiceActivity, period: Period, buckets: readonly ActivityBucket[]) {
    this.#activity = activity;
    this.#period = period;
    this.#buckets = buckets;
    this.#from = this.#buckets[0]?.from ?? 0;
    this.#outages = activity.outages.filter(([from, to]) => to > this.#from && from < activity.now);
  }

  /** The first start with this registry, in milliseconds since 1970. */
  get since(): number {
    return this.#activity.since;
  }

  /** Milliseconds since 1970. */
  get lastBackupAt(): number | undefined {
    return this.#activity.lastBackupAt;
  }

  get #unit(): string {
    return this.#period === "day" ? "hour" : "day";
  }

  buildCountSeries(name: keyof typeof NAMES): Series {
    const values = this.#buckets.map(({ counts }) => counts && (counts[name] ?? 0));
    const known = values.map((value) => value ?? 0);
    const total = known.reduce((sum, value) => sum + value);
    const peak = `peak ${formatCount(Math.max(...known))} per ${this.#unit}`;
    const note = total === 0 ? "in this period" : peak;
    return { name: NAMES[name], headline: formatCount(total), note, values, format: formatCount };
  }

  buildCompletionSeries(): Series {
    const median = computeMedianMs(addCounts(this.#buckets.map(({ counts }) => counts)));
    const values = this.#buckets.map(({ counts }) => computeMedianMs(counts));
    const peak = formatRoughDuration(Math.max(...values.map((value) => value ?? 0)), "short");
    return {
      name: "Time to complete",
      headline: median === undefined ? "No data" : formatRoughDuration(median, "short"),
      note: median === undefined ? "in this period" : `median, peak ${peak}`,
      values,
      format: (ms) => formatRoughDuration(ms, "short"),
    };
  }

  buildStorageSeries(used: number, limit: number): Series {
    const values = [...this.#buckets.slice(0, -1).map(({ bytes }) => bytes), used];
    return { name: "Storage", headline: formatBinarySize(used), values, format: formatBinarySize, limit };
  }

  /** Draws the charts and their legend, and repeats their numbers in a table. */
  renderCharts(all: readonly Series[]): Markup {
    const { buckets, bucketMs } = PERIODS[this.#period];
    const toPosition = (ms: number): number =>
      Math.min(1, Math.max(0, (ms - this.#from) / (buckets * bucketMs)));
    const labels = this.#buckets.map(({ from }) => {
      const text = new Date(from).toUTCString();
      return this.#period === "day" ? text.slice(17, 22) : text.slice(5, 11).replace(/^0/, "");
    });
    const unknownUntil = Math.floor(this.#activity.since / bucketMs) * bucketMs;
    const isYoung = unknownUntil > this.#from;
    // Merge outages that would touch in the chart, so that many short outages do not make the page large.
    const shaded = joinIntervals(this.#outages, bucketMs / 4);
    const bars: Bars = {
      labels,
      axis: this.#period === "day" ? ["24 h ago", "now"] : [labels[0] ?? "", "today"],
      outages: shaded.map(([from, to]) => [toPosition(from), toPosition(to)]),
    };
    const summary = `in the last ${PERIOD_NAMES[this.#period]}`;
    const rows = labels.map(
      (label, at) =>
        html`<tr><th scope="row">${label}${all.map(({ values, format }) => html`<td>${values[at] === undefined ? "–" : format(values[at])}`)}`,
    );
    return html`<div id="charts" class="bars">${all.map((series) => chart({ ...series, bars, summary: `${summary}: ${series.headline}` }))}</div>
<p class="hint legend"><span>One bar per ${this.#unit}, in UTC</span> ${this.#outages.length > 0 ? html`<span class="down">Outage</span>` : ""} ${isYoung ? html`<span>No data before ${renderDate(this.#activity.since)}</span>` : ""}</p>
<div class="folds"><details><summary>Show as a table</summary><div class="numbers" role="region" aria-label="The numbers of the charts" tabindex="0"><table><thead><tr><th>UTC${all.map(({ name }) => html`<th>${name}`)}<tbody>${rows.toReversed()}</table></div></details></div>`;
  }

  renderOutages(): Markup {
    const items = this.#outages
      .slice(-LISTED_OUTAGES_MAX)
      .map(
        ([from, to]) =>
          html`<li>${renderDate(from)} <span>down for ${formatRoughDuration(to - from, "short")}</span></li>`,
      );
    const earlier = this.#outages.length - items.length;
    const { since } = this.#activity;
    const none = html`<p class="hint">None ${since > this.#from ? html`since ${renderDate(since)}` : `in the last ${PERIOD_NAMES[this.#period]}`}.</p>`;
    return html`<section aria-labelledby="outages"><h2 id="outages">Outages</h2>
${items.length === 0 ? none : html`<ul class="members outages">${items.toReversed()}</ul>`}
${earlier > 0 ? html`<p class="more">The charts show ${earlier} more.</p>` : ""}</section>`;
  }
}
