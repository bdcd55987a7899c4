/** A line of numbers over time, with what it says in summary beside it. */
import { html } from "hono/html";
import type { Markup } from "../../../wire/web/page.ts";
import { SAMPLES_MAX } from "./history.ts";

/** The size of a chart in SVG units. The page scales it. */
const WIDTH = SAMPLES_MAX - 1;
const HEIGHT = 40;

/** Draws a line chart with a text alternative. The newest value comes last and is drawn at the right edge. */
export function chart(name: string, values: readonly number[], format: (value: number) => string): Markup {
  const shown = values.slice(-SAMPLES_MAX);
  const top = Math.max(...shown, 0);
  const last = shown.at(-1);
  const points = shown.map((value, at) => {
    const height = top === 0 ? 0 : (value / top) * (HEIGHT - 2);
    return `${WIDTH - shown.length + 1 + at},${(HEIGHT - 1 - height).toFixed(1)}`;
  });
  const summary = last === undefined ? "no value yet" : `now ${format(last)}, at most ${format(top)}`;
  return html`<figure><figcaption>${name} <b>${last === undefined ? "…" : format(last)}</b></figcaption><svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none" role="img" aria-label="${name} of the last minutes: ${summary}"><polyline points="${points.join(" ")}"/></svg></figure>`;
}
