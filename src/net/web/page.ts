/** The HTML layout and response headers shared by all pages. */

import { html } from "hono/html";
import { VERSION } from "#lib/version.ts";
import { getAssetName } from "./assets.ts";
import { formatMessageHtml, type Markup, verdict } from "./components.ts";

/** `path` is relative to the root. */
export type Link = readonly [text: string, path: string];

export type PageContent = Pick<Page, "title" | "main" | "status">;

export interface Page {
  /** The navigation links, which follow the link to the home page. */
  readonly links: readonly Link[];
  /** The path of the link to mark as the current page. */
  readonly here?: string;
  readonly title: string;
  /** The relative path from this page to the root, such as `""` or `../../`. */
  readonly root: string;
  readonly main: Markup;
  /** The style sheets in `public/` that follow base.css. The default is page.css. */
  readonly styles?: readonly string[];
  /** Enables live updates from the page's own URL while the page is visible. */
  readonly isLive?: boolean;
  /** Set if the page stays true while its server is down. Any other page says so in its heading. */
  readonly isTimeless?: boolean;
  /** Extra header content, such as a sign-out button. */
  readonly aside?: Markup;
  /** The HTTP status. The default is 200. */
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * These headers forbid external resources, inline scripts and framing. A URL may contain a secret token, so they also
 * disable referrers, caching and indexing.
 */
const HEADERS = {
  "Content-Type": "text/html; charset=utf-8",
  "Content-Security-Policy": [
    "default-src 'none'",
    "style-src 'self'",
    "script-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "form-action 'self'",
    "base-uri 'none'",
    "frame-ancestors 'none'",
  ].join("; "),
  "Cache-Control": "no-store",
  Vary: "Accept",
  "Referrer-Policy": "no-referrer",
  "X-Content-Type-Options": "nosniff",
  "X-Robots-Tag": "noindex, nofollow",
};

export async function renderPageResponse(page: Page): Promise<Response> {
  const text = String(await renderDocument(page));
  return new Response(text, { status: page.status ?? 200, headers: { ...HEADERS, ...page.headers } });
}

/** A page at a deeper path uses absolute links, because every relative link would grow with the path. */
const RELATIVE_DEPTH_MAX = 16;

/** Returns the relative path from a URL to `prefix`. Relative links keep working under a proxy's path prefix. */
export function getRelativeRoot(url: string, prefix = "/"): string {
  const depth = new URL(url).pathname.slice(prefix.length).split("/").length - 1;
  return depth > RELATIVE_DEPTH_MAX ? prefix : "../".repeat(depth);
}

function renderDocument({
  links,
  here,
  title,
  root,
  main,
  styles = ["page.css"],
  isLive = false,
  isTimeless = false,
  aside = html``,
}: Page): Markup {
  const asset = (file: string): string => `${root}assets/${getAssetName(file)}`;
  const link = ([text, path]: Link): Markup =>
    html`<a href="${root + path || "./"}"${path === here ? html` aria-current="page"` : ""}>${text}</a> `;
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title} · quorate</title>
<link rel="icon" href="${asset("icon.svg")}">
${["base.css", ...styles].map((style) => html`<link rel="stylesheet" href="${asset(style)}">`)}
<script type="module" src="${asset("copy.js")}"></script>
${isTimeless ? "" : html`<script type="module" src="${asset("page.js")}"></script>`}
</head>
<body>
<header>
<a class="brand" href="${root || "./"}"><img src="${asset("icon.svg")}" alt="" width="22" height="22">quorate</a>
<nav aria-label="Pages">${links.map(link)}</nav>
${aside}
${isLive ? html`<p id="line" role="status">Live updates are off. <a href="">Reload</a></p>` : ""}
</header>
<main id="main">${main}</main>
<p class="spoken" id="spoken" role="status"></p>
<footer>quorate ${VERSION}</footer>
</body>
</html>
`;
}

// ---- the pages for unknown addresses and failed requests

/** @param root See `Page.root`. */
export function notFoundPage(root: string): PageContent {
  const title = "Page not found";
  return {
    title,
    main: html`<div class="not-found"><p class="code">404</p><h1>${title}</h1><p>There is no page at this address. Check it for typing errors.</p>${homeLink(root)}</div>`,
  };
}

/** @param isForm Whether the request was a form. Every form is safe to send again. */
export function errorPage(status: number, message: string, root: string, isForm = false): PageContent {
  const title = status >= 500 ? "Request failed" : "Request rejected";
  const isTransient = status >= 500 || status === 429;
  const retry = html`<p>To send the form again with what you have entered, reload this page. Nothing is done twice.</p>`;
  return {
    title,
    main: html`${verdict("bad", title, formatMessageHtml(message))}${isForm && isTransient ? retry : ""}<p>${homeLink(root)}</p>`,
  };
}

function homeLink(root: string): Markup {
  return html`<a class="button" href="${root || "./"}">Go to the home page</a>`;
}
