/** Dates and durations on pages. */

import { html } from "hono/html";
import { plural } from "#lib/plural.ts";
import { TIME_UNITS } from "#lib/time/rough-duration.ts";
import type { Markup } from "#net/web/components.ts";

/** Formats milliseconds since 1970 as `31 Dec 2026, 18:30 UTC`. */
export function renderDate(ms: number): Markup {
  const [, day, month, year, time = ""] = new Date(ms).toUTCString().split(" ");
  return renderTimeElement(ms, `${Number(day)} ${month} ${year}, ${time.slice(0, 5)} UTC`);
}

/** Formats a past time as `2 days ago` or `just now`. */
export function renderTimeAgo(ms: number, now: number): Markup {
  const unit = TIME_UNITS.find((each) => each.long !== "second" && now - ms >= each.ms);
  return renderTimeElement(
    ms,
    unit ? `${plural(Math.floor((now - ms) / unit.ms), unit.long)} ago` : "just now",
  );
}

/** Formats milliseconds exactly, as `7 days` or `90 minutes`. */
export function formatExactDuration(ms: number): string {
  const unit = TIME_UNITS.find((each) => ms % each.ms === 0) ?? TIME_UNITS[3];
  return plural(ms / unit.ms, unit.long);
}

function renderTimeElement(ms: number, text: string): Markup {
  return html`<time datetime="${new Date(ms).toISOString()}">${text}</time>`;
}
