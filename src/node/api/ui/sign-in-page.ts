/** The sign-in page and the "permission denied" page. */
import { html } from "hono/html";
import type { Permission } from "../../../wire/proto/gen/auth.ts";
import { PermissionType } from "../../../wire/proto/gen/auth.ts";
import { textOfKey } from "./key-text.ts";
import { addressOf, type Content } from "./keys-page.ts";

/** @param returnTo The relative URL to open after signing in. @param refusal Why the last attempt failed. */
export function signInPage(returnTo: string, refusal?: string): Content {
  return {
    title: "Sign in",
    main: html`<h1>Sign in</h1>
${refusal === undefined ? html`<p>This cluster has users: its keys are shown to who may read them.</p>` : html`<p class="refusal" role="alert">${refusal}</p>`}
<form method="post" action="sign-in" class="fields narrow"><input type="hidden" name="place" value="${returnTo}"><label>Name<input name="name" required autocomplete="username" autocapitalize="off" spellcheck="false"></label><label>Password<input name="password" type="password" autocomplete="current-password"></label><button>Sign in</button></form>`,
  };
}

/** @param permissions The user's permissions, if they are known. */
export function deniedPage(user: string, permissions: readonly Permission[] = []): Content {
  const readable = permissions.filter(({ permType }) => permType !== PermissionType.write);
  const title = `${user === "" ? "You" : user} may not read this`;
  return {
    title,
    main: html`<h1>${title}</h1>${
      readable.length === 0
        ? ""
        : html`<p>But these:</p><ul class="keys">${readable.map(({ key, rangeEnd }) => {
            const text = textOfKey(key);
            const address = addressOf(rangeEnd.length === 0 ? { key: text } : { folder: text });
            return html`<li><a href="${address}">${text}</a></li>`;
          })}</ul>`
    }`,
  };
}
