/** A block of text with a Copy button. */
import { html } from "hono/html";
import type { Markup } from "./page.ts";

/** @param label The button's label for screen readers. */
export function copyable(text: string | Markup, label: string): Markup {
  return html`<div class="command"><pre tabindex="0"><code>${text}</code></pre><button type="button" class="copy" aria-label="${label}">Copy</button></div>`;
}
