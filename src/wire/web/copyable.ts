/** Text to take along: a command, an address. */
import { html } from "hono/html";
import type { Markup } from "./page.ts";

/** @param label What a screen reader says of the button. */
export function copyable(text: string | Markup, label: string): Markup {
  return html`<div class="command"><pre><code>${text}</code></pre><button type="button" class="copy" aria-label="${label}">Copy</button></div>`;
}
