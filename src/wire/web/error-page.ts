/** The pages for unknown addresses and failed requests. */
import { html } from "hono/html";
import type { Markup, PageContent } from "./page.ts";
import { formatMessageHtml, verdict } from "./status.ts";

/** @param root See `Page.root`. */
export function notFoundPage(root: string): PageContent {
  const title = "Page not found";
  return {
    title,
    main: html`<div class="not-found"><p class="code">404</p><h1>${title}</h1><p>There is no page at this address. Check it for typing errors.</p>${homeLink(root)}</div>`,
  };
}

export function errorPage(status: number, message: string, root: string): PageContent {
  const title = status >= 500 ? "Request failed" : "Request rejected";
  return { title, main: html`${verdict("bad", title, formatMessageHtml(message))}<p>${homeLink(root)}</p>` };
}

function homeLink(root: string): Markup {
  return html`<a class="button" href="${root || "./"}">Go to the home page</a>`;
}
