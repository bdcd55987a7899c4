/** The pages of the key browser for both APIs: a folder listing and a single key. */

import { html } from "hono/html";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { truncate } from "#lib/truncate.ts";
import { banner, type Markup, verdict } from "#net/web/components.ts";
import type { Page } from "#net/web/page.ts";
import {
  type FolderEntry,
  type FolderListing,
  KEY_LENGTH_MAX,
  type KeyEntry,
  type KeyView,
} from "./key-access.ts";
import { displayKey, getParentFolder, toPrintableText } from "./key-text.ts";
import { formatHexDump, indentJson } from "./value-text.ts";

export type UiPageContent = Pick<Page, "title" | "main" | "status" | "headers">;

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

/** The characters that the starts of earlier pages may take in a link. Beyond them, only the first page has a link. */
const TRAIL_LENGTH_MAX = 2000;

export interface ListingPlace {
  /** A key prefix, or "" for all keys. */
  readonly folder: string;
  /** The starts of the earlier pages and then of this one. Neither API can list backwards cheaply. */
  readonly trail: readonly string[];
}

/** Lists as many entries as fit into a page, and links to the rest. */
export function renderFolderPage(
  place: ListingPlace,
  listing: FolderListing,
  mayWrite: boolean,
): UiPageContent {
  const { folder } = place;
  const title = folder === "" || folder === "/" ? "Keys" : displayKey(folder);
  const rows: Markup[] = [];
  let bytes = 0;
  for (const entry of listing.entries) {
    const row = renderRow(entry, getParentFolder(folder));
    bytes += measureBytes(row);
    if (bytes > HTML_BYTES_MAX && rows.length > 0) break;
    rows.push(row);
  }
  const newKey = html`<a class="button" href="${buildQueryLink({ key: folder, edit: "0" })}">New key</a>`;
  return {
    title,
    main: html`${folder === "" ? "" : renderBreadcrumbs(folder)}<div class="heading"><h1>${title}</h1>${mayWrite ? newKey : ""}</div>
${listing.count === 0 ? "" : html`<p class="hint">${formatKeyCount(listing.count)}${listing.isPartial ? " that you may read" : ""}</p>`}
${renderFilterForm(folder)}
${rows.length === 0 ? html`<p class="empty">No keys found${listing.isPartial ? " that you may read" : ""}.</p>` : html`<ul class="keys">${rows}</ul>`}
${renderPager(place, listing, rows.length)}`,
  };
}

function renderPager({ folder, trail }: ListingPlace, listing: FolderListing, rows: number): Markup {
  const { entries, skipped, count } = listing;
  const next = entries[rows]?.key ?? listing.next;
  if (next === undefined && skipped === 0) return html``;
  const link = (label: string, starts: readonly string[]): Markup => {
    const query = starts.map((from) => `&${new URLSearchParams({ from }).toString()}`);
    while (query.length > 1 && query.join("").length > TRAIL_LENGTH_MAX) query.shift();
    return html`<a href="${buildQueryLink({ folder })}${query.join("")}">${label}</a>`;
  };
  const shown = entries.slice(0, rows).map((entry) => (entry.type === "folder" ? (entry.count ?? 1) : 1));
  const last = shown.reduce((sum, keys) => sum + keys, skipped);
  const position = `Keys ${formatNumber(skipped + 1)} to ${formatNumber(last)} of ${formatNumber(count)}`;
  return html`<nav class="key-pages" aria-label="Pages of keys"><span class="hint">${rows === 0 ? "" : position}</span>
${skipped === 0 ? "" : link("First page", [])}
${trail.length > 1 ? link("Previous page", trail.slice(0, -1)) : ""}
${next === undefined ? "" : link("Next page", [...(trail.length === 0 ? [""] : trail), next.slice(0, KEY_LENGTH_MAX)])}</nav>`;
}

function renderRow(entry: FolderEntry | KeyEntry, folder: string): Markup {
  const { key } = entry;
  const name = displayKey(key.startsWith(folder) ? key.slice(folder.length) || key : key);
  const link =
    key.length > KEY_LENGTH_MAX
      ? html`<span>${truncate(name, LONG_KEY_SHOWN)}</span>`
      : html`<a href="${buildQueryLink(entry.type === "folder" ? { folder: key } : { key })}">${name}</a>`;
  if (entry.type === "folder")
    return html`<li class="folder">${link}${entry.count === undefined ? "" : html`<small>${formatKeyCount(entry.count)}</small>`}</li>`;
  const { preview, bytes, expiry } = entry;
  return html`<li>${link}<small>${formatHumanBytes(bytes)}</small><samp>${preview}</samp>${expiry === undefined ? "" : html`<small class="lease">${expiry}</small>`}</li>`;
}

const formatNumber = (count: number): string => count.toLocaleString("en");

function formatKeyCount(count: number): string {
  return `${formatNumber(count)} ${count === 1 ? "key" : "keys"}`;
}

function measureBytes(markup: Markup): number {
  // oxlint-disable-next-line typescript/no-base-to-string -- Markup without a promise in it is a string.
  return Buffer.byteLength(String(markup));
}

/** Renders the page of a single key. @param isRaw Shows JSON as it is stored. */
export function renderKeyPage(view: KeyView, mayWrite: boolean, isRaw: boolean): UiPageContent {
  const { key, value, facts, revision } = view;
  const isEditable = mayWrite && toEditableText(value) !== undefined;
  const edit = html`<a class="button" href="${buildQueryLink({ key, edit: String(revision) })}">Edit</a>`;
  return {
    title: displayKey(key),
    main: html`${renderBreadcrumbs(key)}<div class="heading"><h1>${displayKey(key)}</h1>${isEditable ? edit : ""}</div>
${mayWrite && !isEditable ? html`<p class="hint">A form would alter this value, because it is binary, long or has carriage returns. Change it with <code>quorate ctl put</code>.</p>` : ""}${renderValue(view, isRaw)}
<dl class="pairs card">${[...facts, ["Size", formatHumanBytes(value.length)]].map(([name, fact]) => html`<div><dt>${name}</dt><dd>${fact}</dd></div>`)}</dl>
${mayWrite ? html`<form method="post" action="?"><details id="deletion"><summary>Delete this key</summary><input type="hidden" name="key" value="${key}"><input type="hidden" name="revision" value="${revision}"><button class="danger" name="delete" value="yes">Delete permanently</button></details></form>` : ""}`,
  };
}

/** Returns undefined for a value that would not survive editing. Forms send every line break as CRLF, so CR would not. */
export function toEditableText(value: Uint8Array): string | undefined {
  const text = toPrintableText(value);
  return text !== undefined && truncateToFit(text) === text && !text.includes("\r") ? text : undefined;
}

/** Renders a value as a hex dump or as text, with a link to download it. */
export function renderValue({ key, value }: KeyView, isRaw: boolean): Markup {
  if (value.length === 0) return html`<p class="empty">The value is empty.</p>`;
  const self = buildQueryLink({ key });
  const download = html`<a href="${self}&amp;download">Download</a>`;
  const cut = banner(
    "neutral",
    "Value truncated",
    html`It has ${formatHumanBytes(value.length)}, and this page only shows its start. <a href="${self}&amp;download">Download the whole value</a>.`,
  );
  const text = toPrintableText(value);
  if (text === undefined)
    return html`${value.length > DUMPED_MAX ? cut : ""}<nav class="views" aria-label="Format"><a href="${self}" aria-current="page">Binary value</a>${download}</nav><pre class="value dump" tabindex="0">${formatHexDump(value.subarray(0, DUMPED_MAX))}</pre>`;
  const json = indentJson(text, SHOWN_MAX);
  const link = (label: string, toRaw: boolean): Markup =>
    html`<a href="${self}${toRaw ? "&raw" : ""}"${toRaw === isRaw ? html` aria-current="page"` : ""}>${label}</a>`;
  const views =
    json === undefined ? link("Text", isRaw) : [link("Formatted JSON", false), link("Raw value", true)];
  const whole = isRaw ? text : (json ?? text);
  const shown = truncateToFit(whole);
  // Browsers drop the first newline in a pre element.
  return html`${shown === whole ? "" : cut}<nav class="views" aria-label="Format">${views}${download}</nav><pre class="value" tabindex="0">
${shown}</pre>`;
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
    status: 404,
    main: html`${renderBreadcrumbs(key)}${verdict("neutral", title, html`<span class="url">${displayKey(key)}</span>`)}${mayWrite ? html`<p><a class="button" href="${buildQueryLink({ key, edit: "0" })}">Create this key</a></p>` : ""}`,
  };
}

/** Renders links to the parent folders. */
export function renderBreadcrumbs(key: string): Markup {
  const above = [
    ...key
      .slice(0, -1)
      .slice(0, CRUMB_LENGTH_MAX)
      .matchAll(/(?<=.)\//g),
  ]
    .slice(-CRUMBS_MAX)
    .map(({ index }) => key.slice(0, index + 1));
  return html`<nav class="crumbs" aria-label="Parent folders"><a href="?">Keys</a>${above.map((folder, at) => html` <a href="${buildQueryLink({ folder })}">${displayKey(folder.slice(above[at - 1]?.length ?? 0))}</a>`)}</nav>`;
}

function renderFilterForm(folder: string): Markup {
  return html`<form class="finder"><input type="hidden" name="folder" value="${folder}"><label>Filter by prefix <input name="prefix" value="${displayKey(folder)}" autocapitalize="off" spellcheck="false"></label><button>Filter</button></form>`;
}

/** Returns a link relative to the current page, so that it stays within the same API. */
export function buildQueryLink(parameters: Readonly<Record<string, string>>): string {
  return `?${new URLSearchParams(parameters).toString()}`;
}
