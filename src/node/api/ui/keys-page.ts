/** The pages of the key browser for both APIs: a folder listing and a single key. */

import { html } from "hono/html";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { truncate } from "#lib/truncate.ts";
import { banner, type Markup, verdict } from "#net/web/components.ts";
import {
  type FolderEntry,
  type FolderListing,
  KEY_LENGTH_MAX,
  type KeyEntry,
  type KeyView,
} from "./key-access.ts";
import { toPrintableText } from "./key-text.ts";
import { formatHexDump, indentJson } from "./value-text.ts";

export interface UiPageContent {
  readonly title: string;
  readonly main: Markup;
}

/** A value with more characters is truncated and cannot be edited. */
const SHOWN_MAX = 16_000;
/**
 * The bytes of HTML that the value or the rows of one page may take. A longer value is truncated, and a longer listing
 * continues on the next page.
 */
const HTML_BYTES_MAX = 30_000;
/** How many bytes of a binary value are shown. */
const DUMPED_MAX = 1024;
/**
 * How many of the nearest parent folders get a link. The number is limited because each link repeats the folder's whole
 * path.
 */
const CRUMBS_MAX = 12;
/** A folder with a longer path gets no link. */
const CRUMB_LENGTH_MAX = 512;
/** If a key is too long to open, a listing shows this many of its characters. */
const LONG_KEY_SHOWN = 100;

/** Lists as many entries as fit into a page, and links to the rest. @param folder A key prefix, or "" for all keys. */
export function renderFolderPage(folder: string, listing: FolderListing, mayWrite: boolean): UiPageContent {
  const title = folder === "" || folder === "/" ? "Keys" : folder;
  const rows: Markup[] = [];
  let bytes = 0;
  for (const entry of listing.entries) {
    const row = renderRow(entry, folder);
    bytes += measureBytes(row);
    if (bytes > HTML_BYTES_MAX && rows.length > 0) break;
    rows.push(row);
  }
  const next = listing.entries[rows.length]?.key ?? listing.next;
  return {
    title,
    main: html`${folder === "" ? "" : renderBreadcrumbs(folder)}<h1>${title}</h1>
${listing.count ? html`<p class="hint">${formatKeyCount(listing.count)}</p>` : ""}
${renderFilterForm(folder)}
${rows.length === 0 ? html`<p class="empty">No keys found.</p>` : html`<ul class="keys">${rows}</ul>`}
${next === undefined ? "" : html`<p><a href="${buildQueryLink({ folder, from: next.slice(0, KEY_LENGTH_MAX) })}">Next page</a></p>`}
${mayWrite ? renderNewKeyForm(folder) : ""}`,
  };
}

function renderRow(entry: FolderEntry | KeyEntry, folder: string): Markup {
  const { key } = entry;
  const name = key.slice(folder.length) || key;
  const link =
    key.length > KEY_LENGTH_MAX
      ? html`<span>${truncate(name, LONG_KEY_SHOWN)}</span>`
      : html`<a href="${buildQueryLink(entry.type === "folder" ? { folder: key } : { key })}">${name}</a>`;
  if (entry.type === "folder")
    return html`<li class="folder">${link}${entry.count === undefined ? "" : html`<small>${formatKeyCount(entry.count)}</small>`}</li>`;
  const { preview, bytes, expiry } = entry;
  return html`<li>${link}<small>${formatHumanBytes(bytes)}</small><samp>${preview}</samp>${expiry === undefined ? "" : html`<small class="lease">${expiry}</small>`}</li>`;
}

function formatKeyCount(count: number): string {
  return `${count.toLocaleString("en")} ${count === 1 ? "key" : "keys"}`;
}

function measureBytes(markup: Markup): number {
  // oxlint-disable-next-line typescript/no-base-to-string -- Markup without a promise in it is a string.
  return Buffer.byteLength(String(markup));
}

/**
 * Renders the page of a single key.
 * @param isRaw Shows JSON as it is stored.
 * @param note The reason why a change was not saved.
 */
export function renderKeyPage(
  view: KeyView,
  mayWrite: boolean,
  isRaw: boolean,
  note?: string,
): UiPageContent {
  const { key, value, facts, revision } = view;
  const hidden = html`<input type="hidden" name="key" value="${key}"><input type="hidden" name="revision" value="${revision}">`;
  return {
    title: key,
    main: html`${renderBreadcrumbs(key)}<h1>${key}</h1>
${note === undefined ? "" : banner("bad", "Not saved", html`${note}`)}
${renderValue(view, isRaw, mayWrite ? hidden : undefined)}
<dl class="pairs card">${[...facts, ["Size", formatHumanBytes(value.length)]].map(([name, fact]) => html`<div><dt>${name}</dt><dd>${fact}</dd></div>`)}</dl>
${mayWrite ? html`<form method="post"><details id="deletion"><summary>Delete this key</summary>${hidden}<button class="danger" name="delete" value="yes">Delete permanently</button></details></form>` : ""}`,
  };
}

/**
 * Renders a value as a hex dump, as text, or in a form for editing.
 * @param hidden The hidden fields of the form that saves the value, or undefined if the page is read-only.
 */
function renderValue({ key, value }: KeyView, isRaw: boolean, hidden: Markup | undefined): Markup {
  const cut = html`<p class="hint">Value truncated. Read all of it with <code>quorate ctl get</code>.</p>`;
  const text = toPrintableText(value);
  if (text === undefined)
    return html`<p class="hint">Binary value</p><pre class="value dump" tabindex="0">${formatHexDump(value.subarray(0, DUMPED_MAX))}</pre>${value.length > DUMPED_MAX ? cut : ""}`;
  const json = indentJson(text, SHOWN_MAX);
  // Forms send every line break as CRLF, so a value that contains CR would not survive editing.
  const isEditable = hidden !== undefined && truncateToFit(text) === text && !text.includes("\r");
  const link = (label: string, toRaw: boolean): Markup =>
    html`<a href="${buildQueryLink({ key })}${toRaw ? "&raw" : ""}"${toRaw === isRaw ? html` aria-current="page"` : ""}>${label}</a>`;
  const views =
    json === undefined
      ? ""
      : html`<nav class="views" aria-label="Format">${link("Formatted JSON", false)}${link(isEditable ? "Edit raw value" : "Raw value", true)}</nav>`;
  // Browsers drop the first newline in a textarea and in a pre element.
  if (isEditable && (isRaw || json === undefined))
    return html`${views}<form method="post" class="fields">${hidden}<label>Value<textarea name="value" rows="8" spellcheck="false">
${text}</textarea></label><button>Save</button></form>`;
  if (text === "") return html`<p class="empty">The value is empty.</p>`;
  const whole = isRaw ? text : (json ?? text);
  const shown = truncateToFit(whole);
  return html`${views}<pre class="value" tabindex="0">
${shown}</pre>${shown === whole ? "" : cut}`;
}

/** Returns as much of a value as a page has room for. An escaped character takes up to six bytes. */
function truncateToFit(text: string): string {
  let length = SHOWN_MAX;
  while (measureBytes(html`${text.slice(0, length)}`) > HTML_BYTES_MAX) length -= 1000;
  return text.slice(0, length);
}

export function renderMissingKeyPage(key: string, mayWrite: boolean): UiPageContent {
  const title = "Key not found";
  return {
    title,
    main: html`${renderBreadcrumbs(key)}${verdict("neutral", title, html`<span class="url">${key}</span>`)}${mayWrite ? renderNewKeyForm(key) : ""}`,
  };
}

/** Renders links to the parent folders. */
function renderBreadcrumbs(key: string): Markup {
  const above = [
    ...key
      .slice(0, -1)
      .slice(0, CRUMB_LENGTH_MAX)
      .matchAll(/(?<=.)\//g),
  ]
    .slice(-CRUMBS_MAX)
    .map(({ index }) => key.slice(0, index + 1));
  return html`<nav class="crumbs" aria-label="Parent folders"><a href="?">Keys</a>${above.map((folder, at) => html` <a href="${buildQueryLink({ folder })}">${folder.slice(above[at - 1]?.length ?? 0)}</a>`)}</nav>`;
}

function renderFilterForm(folder: string): Markup {
  return html`<form class="finder"><label>Filter by prefix <input name="folder" value="${folder}" autocapitalize="off" spellcheck="false"></label><button>Filter</button></form>`;
}

function renderNewKeyForm(folder: string): Markup {
  return html`<details id="new"><summary>New key</summary><form method="post" class="fields"><input type="hidden" name="revision" value="0"><label>Key<input name="key" value="${folder}" required autocapitalize="off" spellcheck="false"></label><label>Value<textarea name="value" rows="4" spellcheck="false"></textarea></label><button>Save</button></form></details>`;
}

/** Returns a link relative to the current page, so that it stays within the same API. */
export function buildQueryLink(parameters: Readonly<Record<string, string>>): string {
  return `?${new URLSearchParams(parameters).toString()}`;
}
