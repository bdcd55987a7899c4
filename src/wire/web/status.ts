/** Verdicts, banners and badges. Each has a colour, an icon and words, so that none depends on colour alone. */
import { html } from "hono/html";
import type { Markup } from "./page.ts";

export type Tone = "good" | "pending" | "warning" | "bad" | "neutral";

/** SVG paths on a grid of 24 by 24. */
const ICONS: Readonly<Record<Tone | "leader", string>> = {
  leader: "M7 16V9l2.5 3L12 7.5l2.5 4.5L17 9v7z",
  good: "m7 12.5 3.5 3.5 6.5-7.5",
  pending: "M12 6v6.5l4 2.5",
  warning: "M12 6.5v6.5m0 4.4v.1",
  bad: "m8 8 8 8m0-8-8 8",
  neutral: "M7 12h10",
};

function icon(tone: keyof typeof ICONS): Markup {
  return html`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d="${ICONS[tone]}"/></svg>`;
}

/** The headline of a page. A warning or a failure is drawn as a banner. */
export function verdict(tone: Tone, title: string, detail: string | Markup): Markup {
  return html`<div class="verdict ${tone}">${icon(tone)}<h1>${title}</h1><p>${detail}</p></div>`;
}

export function banner(tone: Tone, title: string, content: Markup): Markup {
  return html`<div class="banner ${tone}" role="${tone === "bad" ? "alert" : "note"}">${icon(tone)}<strong>${title}</strong><div>${content}</div></div>`;
}

export function badge(tone: keyof typeof ICONS, text: string): Markup {
  return html`<span class="badge ${tone}">${icon(tone)}${text}</span>`;
}

/** Capitalizes an error message, ends it with a full stop and marks its flags as code. */
export function formatMessageHtml(message: string): Markup {
  const text = message.replace(/^(?!etcd|quorate)[a-z](?=[a-z]* )/, (first) => first.toUpperCase());
  const parts = (/[.?…]$/.test(text) ? text : `${text}.`).split(/(?<= )(--[a-z][a-z0-9-]{3,}(?: FILE)?)/);
  return html`${parts.map((part, at) => (at % 2 === 0 ? part : html`<code>${part}</code>`))}`;
}
