/** The pages of the key browser for both APIs: a folder listing and a single key. */
import { html } from "hono/html";
import { humanBytes } from "#lib/go/human-bytes.ts";
import { truncate } from "#lib/truncate.ts";
import type { Markup } from "#wire/web/page.ts";
import { banner, verdict } from "#wire/web/status.ts";
import { KEY_LENGTH_MAX, type KeyView, type Level } from "./keys.ts";

export interface Content {
  readonly title: string;
  readonly main: Markup;
}

/** A value with more characters is truncated and cannot be edited. */
const SHOWN_MAX = 16_000;
/** Each link to a parent folder repeats the path before it, so only this many of the nearest folders get one. */
const CRUMBS_MAX = 12;
/** A folder with a longer path gets no link. */
const CRUMB_LENGTH_MAX = 512;
/** Characters that a listing shows of a key that is too long to open. */
const LONG_KEY_SHOWN = 100;

export function levelPage(folder: string, { entries, next }: Level, mayWrite: boolean): Content {
  const title = folder === "" || folder === "/" ? "Keys" : folder;
  return {
    title,
    main: html`${folder === "" ? "" : crumbs(folder)}<h1>${title}</h1>
${finder(folder)}
${entries.length === 0 ? html`<p class="empty">No keys found.</p>` : ""}
<ul class="keys">${entries.map(({ key, isFolder }) =>
      key.length > KEY_LENGTH_MAX
        ? html`<li>${truncate(key.slice(folder.length), LONG_KEY_SHOWN)}</li>`
        : html`<li${isFolder ? html` class="folder"` : ""}><a href="${addressOf(isFolder ? { folder: key } : { key })}">${key.slice(folder.length) || key}</a></li>`,
    )}</ul>
${next === undefined ? "" : html`<p><a href="${addressOf({ folder, from: next.slice(0, KEY_LENGTH_MAX) })}">Next page</a></p>`}
${mayWrite ? newKey(folder) : ""}`,
  };
}

/** @param note The reason why a change was not saved. */
export function keyPage(view: KeyView, mayWrite: boolean, note?: string): Content {
  const { key, text, bytes, facts, revision } = view;
  const shown = text?.slice(0, SHOWN_MAX);
  const isWhole = shown !== undefined && shown.length === text?.length;
  const size = html`<div><dt>Size</dt><dd>${humanBytes(bytes)}</dd></div>`;
  // Forms send every line break as CRLF, so a value that contains CR would not survive editing.
  const value =
    mayWrite && isWhole && !shown.includes("\r")
      ? changeForms(key, shown, revision)
      : html`<pre class="value" tabindex="0">${shown ?? "Binary value. Read it with quorate ctl get."}</pre>`;
  return {
    title: key,
    main: html`${crumbs(key)}<h1>${key}</h1>
${note === undefined ? "" : banner("bad", "Not saved", html`${note}`)}
${value}
${shown !== undefined && !isWhole ? html`<p class="hint">Value truncated. Read all of it with <code>quorate ctl get</code>.</p>` : ""}
<dl class="pairs card">${facts.map(([name, fact]) => html`<div><dt>${name}</dt><dd>${fact}</dd></div>`)}${size}</dl>`,
  };
}

export function missingPage(key: string, mayWrite: boolean): Content {
  const title = "Key not found";
  return {
    title,
    main: html`${crumbs(key)}${verdict("neutral", title, html`<span class="url">${key}</span>`)}${mayWrite ? newKey(key) : ""}`,
  };
}

/** Renders links to the parent folders. */
function crumbs(key: string): Markup {
  const above = [
    ...key
      .slice(0, -1)
      .slice(0, CRUMB_LENGTH_MAX)
      .matchAll(/(?<=.)\//g),
  ]
    .slice(-CRUMBS_MAX)
    .map(({ index }) => key.slice(0, index + 1));
  return html`<nav class="crumbs" aria-label="Parent folders"><a href="?">Keys</a>${above.map((folder, at) => html` <a href="${addressOf({ folder })}">${folder.slice(above[at - 1]?.length ?? 0)}</a>`)}</nav>`;
}

function finder(folder: string): Markup {
  return html`<form class="finder"><label>Filter by prefix <input name="folder" value="${folder}" autocapitalize="off" spellcheck="false"></label><button>Filter</button></form>`;
}

function changeForms(key: string, text: string, revision: number): Markup {
  const hidden = html`<input type="hidden" name="key" value="${key}"><input type="hidden" name="revision" value="${revision}">`;
  // Browsers drop the first newline in a textarea.
  return html`<form method="post" class="fields">${hidden}<label>Value<textarea name="value" rows="8" spellcheck="false">
${text}</textarea></label><button>Save</button></form>
<form method="post"><details id="deletion"><summary>Delete this key</summary>${hidden}<button class="danger" name="delete" value="yes">Delete permanently</button></details></form>`;
}

function newKey(folder: string): Markup {
  return html`<details id="new"><summary>New key</summary><form method="post" class="fields"><input type="hidden" name="revision" value="0"><label>Key<input name="key" value="${folder}" required autocapitalize="off" spellcheck="false"></label><label>Value<textarea name="value" rows="4" spellcheck="false"></textarea></label><button>Save</button></form></details>`;
}

/** Returns a link relative to the current page, so that it stays within the same API. */
export function addressOf(parameters: Readonly<Record<string, string>>): string {
  return `?${new URLSearchParams(parameters).toString()}`;
}
