/** The page that shows a new token's owner key. The service keeps only a hash, so it cannot show the key again. */
import { html } from "hono/html";
import { copyable } from "#wire/web/copyable.ts";
import type { PageContent } from "#wire/web/page.ts";
import { verdict } from "#wire/web/status.ts";

/** @param tokenLink The relative path to the token's page. */
export function renderOwnerKeyPage(tokenLink: string, ownerKey: string): PageContent {
  const title = "Token created";
  return {
    title,
    main: html`${verdict("good", title, "Save the owner key now. It is shown only once.")}
<section aria-labelledby="owner-key">
<h2 id="owner-key">Owner key</h2>
${copyable(ownerKey, "Copy the owner key")}
<p class="hint">You need it to delete the token or a registration. Members do not need it.</p>
</section>
<nav class="guides" aria-label="Next step"><a href="${tokenLink}"><b>Continue to the token</b> Discovery URL and start commands</a></nav>`,
  };
}
