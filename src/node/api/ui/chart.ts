/** A line of numbers over time, with what it says in words beside it. */
import { html } from "hono/html";
import type { Markup } from "../../../wire/web/page.ts";
import { SAMPLES_MAX } from "./history.ts";

/** Units of the drawing; the page stretches it. */
const WIDTH = SAMPLES_MAX - 1;
const HEIGHT = 40;

/** @param values Oldest first; the newest stands at the right edge. @param show With its unit. */
export function chart(name: string, values: readonly number[], show: (value: number) => string): Markup {
  const shown = values.slice(-SAMPLES_MAX);
  const top = Math.max(...shown, 0);
  const last = shown.at(-1);
  const points = shown.map((value, at) => {
    const height = top === 0 ? 0 : (value / top) * (HEIGHT - 2);
    return `${WIDTH - shown.length + 1 + at},${(HEIGHT - 1 - height).toFixed(1)}`;
  });
  const words = last === undefined ? "no value yet" : `now ${show(last)}, at most ${show(top)}`;
  return html`<figure><figcaption>${name} <b>${last === undefined ? "…" : show(last)}</b></figcaption><svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none" role="img" aria-label="${name} of the last minutes: ${words}"><polyline points="${points.join(" ")}"/></svg></figure>`;
}
