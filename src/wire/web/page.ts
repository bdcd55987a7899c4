/** A whole document around what a page shows, and the headers that every page goes out with. */
import { html } from "hono/html";
import { VERSION } from "../../lib/version.ts";
import { assetName } from "./assets.ts";

/** Text that is escaped already: what `html` makes. */
export type Markup = ReturnType<typeof html>;

/** `place` is seen from the root. */
export type Link = readonly [text: string, place: string];

export interface Page {
  /** To the other pages; the first leads home. */
  readonly links: readonly Link[];
  /** The place of the link that leads here. */
  readonly here?: string;
  /** Of the window; also what a screen reader says first. */
  readonly title: string;
  /** From this page's address to the place that all others are below: `""`, or `../../` for each folder between. */
  readonly root: string;
  readonly main: Markup;
  /** The page hears of changes at its own address: for as long as it is open, or only while somebody sees it. */
  readonly live?: "open" | "seen";
  /** To sign out with, and the like. */
  readonly aside?: Markup;
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Nothing is loaded from elsewhere, nothing inline runs, nobody may frame the page. An address can be a secret (a token is):
 * it is told to nobody, kept by no cache and found by no search.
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

export async function pageResponse(page: Page): Promise<Response> {
  const text = String(await documentOf(page));
  return new Response(text, { status: page.status ?? 200, headers: { ...HEADERS, ...page.headers } });
}

function documentOf({ links, here, title, root, main, live, aside = html`` }: Page): Markup {
  const asset = (file: string): string => `${root}assets/${assetName(file)}`;
  const link = ([text, place]: Link): Markup =>
    html`<a href="${root + place || "./"}"${place === here ? html` aria-current="page"` : ""}>${text}</a> `;
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title} · quorate</title>
<link rel="icon" href="${asset("icon.svg")}">
<link rel="stylesheet" href="${asset("page.css")}">
<script type="module" src="${asset("page.js")}"></script>
</head>
<body>
<header>
<nav aria-label="Pages">${links.map(link)}</nav>
${aside}
${live !== undefined ? html`<p id="line" role="status">As of when it was loaded. <a href="">Look again</a></p>` : ""}
</header>
<main id="main"${live === undefined ? "" : html` data-live="${live}"`}>${main}</main>
<p class="spoken" id="spoken" role="status"></p>
<footer>quorate ${VERSION}</footer>
</body>
</html>
`;
}
