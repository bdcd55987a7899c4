/** The page for an unknown, expired or deleted token. */
import { html } from "hono/html";
import type { Markup } from "../../../wire/web/page.ts";
import type { Tombstone } from "../../store.ts";
import { newClusterForm, type Offer } from "./home-page.ts";

export function gonePage(
  tombstone: Tombstone | undefined,
  root: string,
  offer: Offer,
): { readonly title: string; readonly main: Markup } {
  const title =
    tombstone === undefined
      ? "There is no such token"
      : tombstone.reason === "expired"
        ? "This token has expired"
        : "This token was deleted";
  const at = tombstone === undefined ? undefined : new Date(tombstone.at).toISOString();
  const reason =
    at === undefined
      ? "It was never made here, or it expired long ago. Look whether the address is complete: a token has 32 characters."
      : html`That was on <time datetime="${at}">${at.slice(0, 16).replace("T", " at ")} UTC</time>.`;
  return {
    title,
    main: html`<h1>${title}</h1>
<p>${reason}</p>
<p>A cluster that has formed is not harmed: its members need the token for their first start only. One that has not formed needs a new token, the same for all its members.</p>
<h2>Make a new one</h2>
${newClusterForm(root, offer)}`,
  };
}
