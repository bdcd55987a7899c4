/** A small chart with a caption and a text alternative. It is SVG without inline styles, which the CSP forbids. */

import { html } from "hono/html";
import type { Markup } from "./components.ts";

/** The size of a chart in SVG units. The page scales it. */
const WIDTH = 120;
const HEIGHT = 40;

export interface Chart {
  readonly name: string;
  /** The page with the details, to which the name links. */
  readonly href?: string;
  /** The large figure in the caption. */
  readonly headline: string;
  /** The time span and the meaning of the headline, for screen readers, such as `in the last minutes: now 3/s`. */
  readonly summary: string;
  /** Oldest first. A bar without a value is left out. */
  readonly values: readonly (number | undefined)[];
  readonly format: (value: number) => string;
  /** The value at the top edge. Without a finite limit, the chart is scaled to its peak. */
  readonly limit?: number;
  /** Replaces the limit or the peak in the caption. */
  readonly note?: string | undefined;
  /** Draws bars instead of a line. */
  readonly bars?: Bars;
}

export interface Bars {
  /** One for each value. */
  readonly labels: readonly string[];
  /** The words below the left and the right edge. */
  readonly axis: readonly [string, string];
  /**
   * The spans to shade as outages, where 0 is the left edge and 1 the right edge. A time without data stays blank
   * instead, because shading it would look like full bars.
   */
  readonly outages: readonly (readonly [from: number, to: number])[];
}

export function chart(content: Chart): Markup {
  const { name, headline, summary, values, format, limit = Number.POSITIVE_INFINITY, bars } = content;
  const peak = Math.max(...values.map((value) => value ?? 0), 0);
  const top = Number.isFinite(limit) ? Math.max(limit, peak) : peak * (bars === undefined ? 1.5 : 1.05);
  const note = content.note ?? (Number.isFinite(limit) ? `of ${format(limit)}` : `peak ${format(peak)}`);
  const heights = values.map((value = 0) => (top === 0 ? 0 : (value / top) * (HEIGHT - 2)));
  const axis = bars && html`<p aria-hidden="true">${bars.axis.map((text) => html`<span>${text}</span>`)}</p>`;
  const title = content.href === undefined ? name : html`<a href="${content.href}">${name}</a>`;
  return html`<figure><figcaption>${title} <b>${headline}</b> ${note}</figcaption><svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none" role="img" aria-label="${name} ${summary}, ${note}">${bars === undefined ? drawLine(heights) : drawBars(content, bars, heights)}</svg>${axis}</figure>`;
}

function drawLine(heights: readonly number[]): Markup {
  const step = WIDTH / Math.max(1, heights.length - 1);
  const points = heights.map((y, at) => `${(at * step).toFixed(1)},${(HEIGHT - 1 - y).toFixed(1)}`).join(" ");
  const area = heights.length < 2 ? "" : `0,${HEIGHT} ${points} ${WIDTH},${HEIGHT}`;
  return html`<polygon points="${area}"/><polyline points="${points}"/>`;
}

/**
 * Draws the bars and the outages. A zero is a grey stub, so that it differs from a gap. Other bars have a minimum
 * height and outages a minimum width, so that they stay visible.
 */
function drawBars({ values, format }: Chart, { labels, outages }: Bars, heights: readonly number[]): Markup {
  const step = WIDTH / values.length;
  const shaded = outages.map(([from, to]) => {
    const width = Math.max(0.6, (to - from) * WIDTH);
    return html`<path class="down" d="M${Math.min(from * WIDTH, WIDTH - width).toFixed(1)} 0h${width.toFixed(1)}V${HEIGHT}h-${width.toFixed(1)}z"/>`;
  });
  return html`${shaded}${values.map((value, at) => {
    if (value === undefined) return "";
    const height = Math.max(value === 0 ? 0.8 : 1.2, heights[at] ?? 0).toFixed(1);
    return html`<path${value === 0 ? html` class="zero"` : ""} d="M${at * step + 0.5} ${HEIGHT}v-${height}h${step - 1}V${HEIGHT}z"><title>${labels[at]}: ${format(value)}</title></path>`;
  })}`;
}
