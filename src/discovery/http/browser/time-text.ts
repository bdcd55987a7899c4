/** Dates and durations on pages. */

import { html } from "hono/html";
import { plural } from "#lib/plural.ts";
import type { Markup } from "#net/web/components.ts";

const UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
] as const;
const SHORT_UNITS = [
  ["days", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
] as const;

/** Formats milliseconds since 1970 as `31 Dec 2026, 18:30 UTC`. */
export function renderDate(ms: number): Markup {
  const [, day, month, year, time = ""] = new Date(ms).toUTCString().split(" ");
  return renderTimeElement(ms, `${Number(day)} ${month} ${year}, ${time.slice(0, 5)} UTC`);
}

/** Formats a past time as `2 days ago` or `just now`. */
export function renderTimeAgo(ms: number, now: number): Markup {
  for (const [unit, length] of UNITS) {
    const count = Math.floor((now - ms) / length);
    if (count > 0) return renderTimeElement(ms, `${plural(count, unit)} ago`);
  }
  return renderTimeElement(ms, "just now");
}

/** Formats milliseconds exactly, as `7 days` or `90 minutes`. */
export function formatExactDuration(ms: number): string {
  const [unit, length] = UNITS.find(([, each]) => ms % each === 0) ?? ["second", 1000];
  return plural(ms / length, unit);
}

function renderTimeElement(ms: number, text: string): Markup {
  return html`<time datetime="${new Date(ms).toISOString()}">${text}</time>`;
}

/** Formats a duration as `45 s`, `2.5 min`, `14 h` or `3 days`. */
export function formatShortDuration(ms: number): string {
  const [unit, length] = SHORT_UNITS.find(([, least]) => ms >= 2 * least) ?? ["s", 1000];
  return `${Number((ms / length).toFixed(ms < 10 * length ? 1 : 0))} ${unit}`;
}
