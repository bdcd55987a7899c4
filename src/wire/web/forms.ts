/** The parts that pages with a sign-in and forms share. */
import { html } from "hono/html";
import type { Markup } from "./page.ts";

/**
 * Browsers would omit the Origin header under a stricter referrer policy, and we need it to check where a form came
 * from.
 */
export const FORM_HEADERS = { "Referrer-Policy": "same-origin" };

/** The response to an accepted form. @param cookie A Set-Cookie value. */
export function seeOther(location: string, cookie?: string): Response {
  const headers = { Location: location, "Cache-Control": "no-store" };
  return new Response(null, {
    status: 303,
    headers: cookie === undefined ? headers : { ...headers, "Set-Cookie": cookie },
  });
}

export function signOutForm(user: string, action: string): Markup {
  return html`<form method="post" action="${action}">${user} <button class="plain">Sign out</button></form>`;
}
