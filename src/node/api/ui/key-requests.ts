/**
 * Turns the key browser's links and forms into pages. Every change compares the key's revision, and also succeeds if
 * the key already is as wanted, so a form is safe to send twice. A form that fails comes back with its text.
 */

import type { HonoRequest } from "hono";
import { html } from "hono/html";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { banner, formatMessageHtml, type Markup, seeOther, verdict } from "#net/web/components.ts";
import { parseForm } from "#net/web/parse-form.ts";
import { type Draft, renderEditPage } from "./edit-page.ts";
import { KEY_LENGTH_MAX, type KeyAccess, KeyAccessError, type KeyView } from "./key-access.ts";
import { displayKey, getParentFolder, readTypedKey } from "./key-text.ts";
import {
  buildQueryLink,
  renderFolderPage,
  renderKeyPage,
  renderMissingKeyPage,
  toEditableText,
  type UiPageContent,
} from "./keys-page.ts";
import { renderUiSignInPage } from "./sign-in.ts";

/** One request's view of one API. */
export interface KeyBrowser {
  /** The page's path below `/ui/`. */
  readonly api: "keys" | "v2";
  readonly user: string;
  /** `--ui-write`. */
  readonly mayWrite: boolean;
  readonly hasLeader: boolean;
  /** Whether this page needs a sign-in although its API does not. */
  readonly isUnprotected: boolean;
  /** Signs in first if the form has a name and a password. @throws KeyAccessError */
  readonly open: (form?: URLSearchParams) => Promise<KeyAccess>;
}

/** An editable value has up to 16,000 characters, and URL encoding can turn each into nine bytes. */
const FORM_BYTES_MAX = 160_000;
/** More starts of earlier pages than a link can hold. */
const TRAIL_MAX = 300;

const KEY_TOO_LONG = `These pages handle keys of up to ${KEY_LENGTH_MAX} characters. Use \`quorate ctl\` for longer keys.`;
const TIMEOUT = /^(?:context deadline exceeded|etcdserver: request timed out)/;
const STATUSES = {
  signIn: 401,
  v2SignIn: 401,
  denied: 403,
  readOnly: 403,
  invalid: 400,
  failed: 503,
} as const;

export async function showKeys(request: HonoRequest, browser: KeyBrowser): Promise<UiPageContent | Response> {
  const query = parseForm(new URL(request.url).search) ?? new URLSearchParams();
  if (query.values().some(({ length }) => length > KEY_LENGTH_MAX))
    return { ...renderFailure("Request rejected", new KeyAccessError("invalid", KEY_TOO_LONG)), status: 414 };
  const key = query.get("key") ?? "";
  const revision = browser.mayWrite ? parseRevision(query.get("edit")) : undefined;
  try {
    const keys = await browser.open();
    if (revision !== undefined) return await showEditor(keys, key, revision);
    const page = await (key === "" ? showFolder(keys, query, browser) : showKey(keys, key, query, browser));
    if (page instanceof Response || !browser.isUnprotected) return page;
    const text = html`Your v3 users do not protect it, so anybody who reaches a client URL can read these keys. See <a href="docs/reference/web-pages#users">how to close it</a>.`;
    return prepend(banner("warning", "The v2 API needs no password", text), page);
  } catch (error) {
    if (!(error instanceof KeyAccessError)) throw error;
    // The browser may have come back to this form, and then needs its fields to restore what was typed.
    if (revision !== undefined)
      return renderDraftFailure(
        "Not saved yet",
        { key, revision, value: revision === 0 ? "" : undefined },
        error,
        browser,
      );
    if (error.reason !== "signIn")
      return renderFailure(error.reason === "denied" ? "Permission denied" : "Cannot show the keys", error);
    if (query.has("signed-out"))
      return renderUiSignInPage(
        browser.api,
        "",
        banner("good", "Signed out", html`Sign in again to browse keys.`),
      );
    return renderUiSignInPage(browser.api + new URL(request.url).search, browser.user);
  }
}

async function showFolder(
  keys: KeyAccess,
  query: URLSearchParams,
  { mayWrite }: KeyBrowser,
): Promise<UiPageContent> {
  const offered = query.get("folder") ?? "";
  const folder = readTypedKey(query.get("prefix") ?? displayKey(offered), offered);
  const trail = query.getAll("from").slice(-TRAIL_MAX);
  const listing = await keys.listFolder(folder, trail.at(-1) ?? "");
  const page = renderFolderPage({ folder, trail }, listing, mayWrite && keys.mayWrite(folder, true));
  const deleted = query.get("deleted");
  if (deleted === null) return page;
  return prepend(
    banner("good", "Deleted", html`You have deleted <code>${displayKey(deleted)}</code>.`),
    page,
  );
}

async function showKey(
  keys: KeyAccess,
  key: string,
  query: URLSearchParams,
  browser: KeyBrowser,
): Promise<UiPageContent | Response> {
  const found = await keys.find(key);
  const mayWrite = browser.mayWrite && keys.mayWrite(key, false);
  if (found === undefined) return renderMissingKeyPage(key, mayWrite);
  if (query.has("download")) return buildDownload(found);
  const page = renderKeyPage(found, mayWrite, query.has("raw"));
  const saved = parseRevision(query.get("saved"));
  if (saved === undefined) return page;
  const notice =
    found.revision > saved
      ? banner("neutral", "Saved, and changed since", html`This page shows the newer value.`)
      : banner("good", "Saved", html`The cluster has stored your value.`);
  return prepend(notice, page);
}

async function showEditor(keys: KeyAccess, key: string, revision: number): Promise<UiPageContent> {
  if (revision === 0) return renderEditPage({ key, revision, value: "" });
  const current = await keys.find(key);
  const draft = { key, revision, value: current && toEditableText(current.value) };
  if (current?.revision === revision) return renderEditPage(draft);
  const text = html`It was ${current === undefined ? "deleted" : "changed"} after you opened this form.`;
  return renderEditPage(draft, { notice: banner("warning", "The key has changed", text), current });
}

function buildDownload({ key, value }: KeyView): Response {
  const name = key
    .slice(getParentFolder(key).length)
    .replaceAll(/[^\w.-]+/g, "_")
    .slice(-100);
  const headers = {
    "Content-Type": "application/octet-stream",
    "Content-Disposition": `attachment; filename="${name || "value"}"`,
    "Cache-Control": "no-store",
    "X-Content-Type-Options": "nosniff",
  };
  return new Response(value, { headers });
}

export async function changeKey(
  request: HonoRequest,
  browser: KeyBrowser,
): Promise<UiPageContent | Response> {
  const form = await readForm(request);
  const revision = parseRevision(form.get("revision"));
  const isDeletion = form.has("delete");
  if (revision === undefined || (isDeletion && revision === 0))
    throw new KeyAccessError("invalid", "The form has no valid revision. Reload the key and try again.");
  const given = form.get("key") ?? "";
  const key = revision === 0 ? readTypedKey(given, form.get("offered") ?? "") : given;
  const value = (form.get("value") ?? "").replaceAll("\r\n", "\n");
  try {
    if (!browser.mayWrite)
      throw new KeyAccessError(
        "readOnly",
        "These pages are read-only. Start the member with --ui-write to edit keys.",
      );
    if (key.length > KEY_LENGTH_MAX) throw new KeyAccessError("invalid", KEY_TOO_LONG);
    if (!browser.hasLeader)
      throw new KeyAccessError("failed", "The cluster has no leader. Try again when it has one.");
    const keys = await browser.open(form);
    return await (isDeletion ? deleteKey(keys, key, revision) : saveKey(keys, { key, revision, value }));
  } catch (error) {
    if (!(error instanceof KeyAccessError)) throw error;
    const title = `Not ${isDeletion ? "deleted" : "saved"}${TIMEOUT.test(error.message) ? " yet" : ""}`;
    const user = form.get("name") ?? browser.user;
    if (!isDeletion) return renderDraftFailure(title, { key, revision, value }, error, { ...browser, user });
    const place = buildQueryLink({ key });
    if (error.reason !== "signIn")
      return renderFailure(title, error, html`<a href="${place}">Back to the key</a>`);
    return renderUiSignInPage(browser.api + place, user, banner("bad", title, describeFailure(error)));
  }
}

async function saveKey(keys: KeyAccess, draft: Draft & { value: string }): Promise<UiPageContent | Response> {
  const { key, revision, value } = draft;
  const showSaved = (saved: number): Response => seeOther(buildQueryLink({ key, saved: String(saved) }));
  const saved = await keys.change(key, revision, value);
  if (saved !== undefined) return showSaved(saved);
  const current = await keys.find(key);
  if (current !== undefined && Buffer.compare(current.value, encodeRawText(value)) === 0)
    return showSaved(current.revision);
  const text =
    revision === 0
      ? html`This key exists already. Choose another name, or <a href="${buildQueryLink({ key })}">open the key</a>.`
      : current === undefined
        ? html`The key was deleted after you opened the form. Save again to create it.`
        : html`The key was changed after you opened the form. Compare your text with the stored value below.`;
  const next = { ...draft, revision: revision === 0 ? 0 : (current?.revision ?? 0) };
  return { ...renderEditPage(next, { notice: banner("bad", "Not saved", text), current }), status: 409 };
}

async function deleteKey(keys: KeyAccess, key: string, revision: number): Promise<UiPageContent | Response> {
  const isDeleted = (await keys.change(key, revision, undefined)) !== undefined;
  const current = isDeleted ? undefined : await keys.find(key);
  if (current === undefined) return seeOther(buildQueryLink({ folder: getParentFolder(key), deleted: key }));
  const text = html`The key was changed after you opened the page. Review its value below, and try again.`;
  return { ...prepend(banner("bad", "Not deleted", text), renderKeyPage(current, true, false)), status: 409 };
}

/** @throws KeyAccessError */
export async function readForm(request: HonoRequest): Promise<URLSearchParams> {
  if (Number(request.header("content-length") ?? Number.POSITIVE_INFINITY) > FORM_BYTES_MAX) {
    const advice =
      "Use your browser’s Back button to get your text back, and `quorate ctl put` for large values.";
    throw new KeyAccessError(
      "invalid",
      `Not saved, because the form is larger than ${FORM_BYTES_MAX} bytes. ${advice}`,
    );
  }
  const form = parseForm(await request.text());
  if (form === undefined)
    throw new KeyAccessError("invalid", "The form has too many fields. Reload the page.");
  return form;
}

function parseRevision(text: string | null): number | undefined {
  return /^\d{1,16}$/.test(text ?? "") && Number.isSafeInteger(Number(text)) ? Number(text) : undefined;
}

function prepend(notice: Markup, page: UiPageContent): UiPageContent {
  return { ...page, main: html`${notice}${page.main}` };
}

function renderDraftFailure(
  title: string,
  draft: Draft,
  error: KeyAccessError,
  { user }: KeyBrowser,
): UiPageContent {
  const asksForUser = error.reason === "signIn" || error.reason === "denied";
  const notice = banner("bad", title, describeFailure(error));
  return {
    ...renderEditPage(draft, { notice, user: asksForUser ? user : undefined }),
    ...getFailureHead(error),
  };
}

function renderFailure(
  title: string,
  error: KeyAccessError,
  link = html`<a href="keys">Back to the keys</a>`,
): UiPageContent {
  return {
    title,
    main: html`${verdict("bad", title, describeFailure(error))}<p>${link}</p>`,
    ...getFailureHead(error),
  };
}

function describeFailure({ message }: KeyAccessError): Markup {
  return formatMessageHtml(
    TIMEOUT.test(message)
      ? "The request timed out, but may still be applied. It is safe to try again."
      : message,
  );
}

function getFailureHead({ reason }: KeyAccessError): Pick<UiPageContent, "status" | "headers"> {
  // This header makes the browser prompt for a name and a password, and repeat the request with them.
  const headers =
    reason === "v2SignIn" ? { "WWW-Authenticate": 'Basic realm="v2 keys", charset="UTF-8"' } : {};
  return { status: STATUSES[reason], headers };
}
