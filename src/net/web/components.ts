/** The small parts from which pages are built. */
import { html } from "hono/html";

/** HTML that is already escaped. */
export type Markup = ReturnType<typeof html>;

// ---- verdicts, banners and badges
// Each has a colour, an icon and words, so that none depends on colour alone.

export type Tone = "good" | "pending" | "warning" | "bad" | "neutral";

/** SVG paths on a grid of 24 by 24. */
const ICONS: Readonly<Record<Tone | "leader", string>> = {
  leader: "M7 16V9l2.5 3L12 7.5l2.5 4.5L17 9v7z",
  good: "m7 12.5 3.5 3.5 6.5-7.5",
  pending: "M12 6v6.5l4 2.5",
  warning: "M12 6.5v6.5m0 4.4v.1",
  bad: "m8 8 8 8m0-8-8 8",
  neutral: "M12 11v6.5m0-11v.1",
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

/** A message can quote a stranger's text, so only a plain command of quorate may look like the page's own advice. */
const COMMAND_OR_FLAG = /(`quorate [\w /-]+`|(?<= )--[a-z][a-z0-9-]{3,}(?: FILE)?)/;

/** Capitalizes an error message, ends it with a full stop and marks its commands and flags as code. */
export function formatMessageHtml(message: string): Markup {
  const text = message.replace(/^(?!etcd|quorate)[a-z](?=[a-z]* )/, (first) => first.toUpperCase());
  const parts = (/[.?…]$/.test(text) ? text : `${text}.`).split(COMMAND_OR_FLAG);
  return html`${parts.map((part, at) => (at % 2 === 0 ? part : html`<code>${part.replaceAll("`", "")}</code>`))}`;
}

// ---- copyable text

/** @param label The button's label for screen readers. */
export function copyable(text: string | Markup, label: string): Markup {
  return html`<div class="command"><pre tabindex="0"><code>${text}</code></pre><button type="button" class="copy" aria-label="${label}">Copy</button></div>`;
}

// ---- links to the documentation

/** `path` is relative to `docs/`. */
export type Guide = readonly [title: string, text: string, path: string];

/** @param root The relative path to the site's root. */
export function guideLinks(root: string, guides: readonly Guide[]): Markup {
  return html`<nav class="guides" id="guides" aria-label="Guides">${guides.map(
    ([title, text, path]) => html`<a href="${root}docs/${path}"><b>${title}</b> ${text}</a>`,
  )}</nav>`;
}

// ---- tabs made of radio buttons, which work by keyboard and without JavaScript.

export interface Tab {
  /** Unique on the page and stable, so that a live update keeps the selected tab. */
  readonly id: string;
  readonly label: string;
  readonly content: Markup;
}

/** @param name The group's name, unique on the page. @param title The label before the tabs. */
export function tabs(name: string, title: string, items: readonly Tab[]): Markup {
  return html`<div class="tabs" id="${name}" role="group" aria-label="${title}">${items.map(
    ({ id, label, content }, at) =>
      html`<label id="${id}-tab"><input type="radio" name="${name}"${at === 0 ? html` checked` : ""}>${label}</label><div id="${id}">${content}</div>`,
  )}</div>`;
}

// ---- the parts that pages with a sign-in and forms share

/**
 * Browsers would omit the Origin header under a stricter referrer policy, and we need it to check where a form came
 * from.
 */
export const FORM_HEADERS = { "Referrer-Policy": "same-origin" };

/** The response to an accepted form. @param cookie A Set-Cookie value. */
export function seeOther(location: string, cookie?: string): Response {
  const headers = { Location: location, "Cache-Control": "no-store" };
  return new Response(null, {
    status: 303,
    headers: cookie === undefined ? headers : { ...headers, "Set-Cookie": cookie },
  });
}

export function signOutForm(user: string, action: string): Markup {
  return html`<form method="post" action="${action}">${user} <button class="plain">Sign out</button></form>`;
}

export function hiddenFields(
  fields: Iterable<readonly [name: string, value: string | number | undefined]>,
): Markup {
  const present = [...fields].filter(([, value]) => value !== undefined);
  return html`${present.map(([name, value]) => html`<input type="hidden" name="${name}" value="${value}">`)}`;
}
