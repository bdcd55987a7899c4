/** Tabs made of radio buttons, which work by keyboard and without JavaScript. */
import { html } from "hono/html";
import type { Markup } from "./page.ts";

export interface Tab {
  /** Unique on the page and stable, so that a live update keeps the selected tab. */
  readonly id: string;
  readonly label: string;
  readonly content: Markup;
}

/** @param name The group's name, unique on the page. @param title The group's label for screen readers. */
export function tabs(name: string, title: string, items: readonly Tab[]): Markup {
  return html`<div class="tabs" id="${name}" role="group" aria-label="${title}">${items.map(
    ({ id, label, content }, at) =>
      html`<label id="${id}-tab"><input type="radio" name="${name}"${at === 0 ? html` checked` : ""}>${label}</label><div id="${id}">${content}</div>`,
  )}</div>`;
}
