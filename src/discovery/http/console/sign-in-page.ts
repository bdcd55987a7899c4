/** The pages for a visitor without a session. */
import { html } from "hono/html";
import { copyable } from "#wire/web/copyable.ts";
import type { PageContent } from "#wire/web/page.ts";
import { banner, formatMessageHtml, verdict } from "#wire/web/status.ts";

/**
 * Renders the form that asks for an admin key.
 * @param returnPath The path and query to open after signing in.
 * @param errorMessage Why the last attempt failed.
 */
export function renderConsoleSignInPage(
  root: string,
  returnPath: string,
  errorMessage?: string,
): PageContent {
  const title = "Admin console";
  return {
    title,
    main: html`<div class="card narrow"><h1>${title}</h1>
${errorMessage === undefined ? html`<p class="hint">Sign in to manage this service&rsquo;s tokens.</p>` : banner("bad", "Sign-in failed", formatMessageHtml(errorMessage))}
<form method="post" action="${root}admin/sign-in" class="fields"><input type="hidden" name="place" value="${returnPath}"><input hidden name="user" value="admin" autocomplete="username"><label>Admin key<span>A line of the service&rsquo;s <code>--admin-key</code> file</span><input name="key" type="password" required autofocus autocomplete="current-password"></label><button>Sign in</button></form></div>`,
  };
}

export function renderSignInLinkPage(): PageContent {
  const title = "Admin console";
  return {
    title,
    main: html`<div class="card narrow"><h1>${title}</h1><p>To sign in, open the link in the terminal that runs the service.</p><p class="hint">Each link works once. The service then prints the next one, so use the last link that you see.</p></div>`,
  };
}

export function renderDisabledPage(root: string): PageContent {
  const title = "The console needs an admin key";
  return {
    title,
    main: html`${verdict("neutral", title, "This service has none, so nobody can sign in.")}
<section><h2>1. Create a key file on the server</h2>${copyable('(umask 077; echo "ops $(head -c 24 /dev/urandom | base64)" > admin.keys)', "Copy the command that creates a key file")}</section>
<section><h2>2. Restart the service with the file</h2><p>Add <code>--admin-key admin.keys</code> to its flags, and reload this page. For the packaged service, follow <a href="${root}docs/discovery/access#create-keys">Create keys</a>.</p></section>`,
  };
}
