/**
 * The form that creates or edits a key.
 *
 * Its URL names the revision that the edit started from. On Back, a browser fetches the page again and puts the typed
 * text back into it. A form with the key's latest revision would then overwrite a value that its user has never seen.
 */

import { html } from "hono/html";
import type { Markup } from "#net/web/components.ts";
import type { KeyView } from "./key-access.ts";
import { displayKey, getParentFolder } from "./key-text.ts";
import { buildQueryLink, renderBreadcrumbs, renderValue, type UiPageContent } from "./keys-page.ts";
import { renderCredentialFields } from "./sign-in.ts";

export interface Draft {
  readonly key: string;
  /** The revision that saving replaces, or 0 for a new key. */
  readonly revision: number;
  /** Undefined if the value could not be read. The field must then be filled, so that a click cannot empty the key. */
  readonly value: string | undefined;
}

export interface EditPageExtras {
  readonly notice?: Markup;
  /** The value that another client has stored in the meantime. */
  readonly current?: KeyView | undefined;
  /** If set, the form also signs in, and suggests this name. A page of its own would lose the typed text. */
  readonly user?: string | undefined;
}

export function renderEditPage(
  { key, revision, value }: Draft,
  { notice, current, user }: EditPageExtras = {},
): UiPageContent {
  const isNew = revision === 0;
  const title = isNew ? "New key" : `Edit ${displayKey(key)}`;
  const keyField = isNew
    ? html`<input type="hidden" name="offered" value="${key}"><label>Key<input name="key" value="${displayKey(key)}" required autocapitalize="off" spellcheck="false"></label>`
    : html`<input type="hidden" name="key" value="${key}">`;
  const action = current?.revision === revision ? "Save anyway" : "Save";
  // Browsers drop the first newline in a textarea.
  return {
    title,
    main: html`${renderBreadcrumbs(key)}<h1>${title}</h1>${notice}
<form method="post" action="?" class="fields"><input type="hidden" name="revision" value="${revision}">${keyField}<label>Value<textarea name="value" rows="8" spellcheck="false"${value === undefined ? html` required` : ""}>
${value}</textarea></label>${user === undefined ? "" : renderCredentialFields(user)}<button>${user === undefined ? action : "Sign in and save"}</button> <a class="cancel" href="${buildQueryLink(isNew ? { folder: getParentFolder(key) } : { key })}">Cancel</a></form>
${current === undefined ? "" : html`<h2>The stored value</h2>${renderValue(current, true)}`}`,
  };
}
