/** The sign-in page and the "permission denied" page. */
import { html } from "hono/html";
import { type Permission, PermissionType } from "#wire/proto/gen/auth.ts";
import { banner, verdict } from "#wire/web/status.ts";
import { formatKeyText } from "./key-text.ts";
import { buildQueryLink, type UiPageContent } from "./keys-page.ts";

/**
 * Renders the sign-in form.
 * @param returnTo The relative URL to open after signing in.
 * @param failure Why the last attempt failed.
 */
export function renderUiSignInPage(returnTo: string, failure?: string, name = ""): UiPageContent {
  return {
    title: "Sign in",
    main: html`<div class="card narrow"><h1>Sign in</h1>
${failure === undefined ? html`<p class="hint">Authentication is enabled. Sign in as an etcd user to browse keys.</p>` : banner("bad", "Sign-in failed", html`${failure}`)}
<form method="post" action="sign-in" class="fields"><input type="hidden" name="place" value="${returnTo}"><label>User name<input name="name" value="${name}" required autocomplete="username" autocapitalize="off" spellcheck="false"></label><label>Password<input name="password" type="password" autocomplete="current-password"></label><button>Sign in</button></form></div>`,
  };
}

/**
 * Renders "Permission denied", with links to the keys that the user may read.
 * @param permissions The user's permissions, if they are known.
 */
export function renderDeniedPage(user: string, permissions: readonly Permission[] = []): UiPageContent {
  const readable = permissions.filter(({ permType }) => permType !== PermissionType.write);
  const title = "Permission denied";
  return {
    title,
    main: html`${verdict("bad", title, `${user === "" ? "This user" : user} has no role that allows this request. Ask an administrator for one, or sign in as another user.`)}${
      readable.length === 0
        ? ""
        : html`<h2>Keys that you can read</h2><ul class="keys">${readable.map(({ key, rangeEnd }) => {
            const text = formatKeyText(key);
            const address = buildQueryLink(rangeEnd.length === 0 ? { key: text } : { folder: text });
            return html`<li${rangeEnd.length === 0 ? "" : html` class="folder"`}><a href="${address}">${text}</a></li>`;
          })}</ul>`
    }`,
  };
}
