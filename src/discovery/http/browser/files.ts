/** What pages load and link to: `/assets/NAME` and `/docs/NAME.md`. */
import { findAsset } from "../../../wire/web/assets.ts";
import { findDocument } from "../../../wire/web/documents.ts";
import type { HttpContext, HttpHandler } from "../context.ts";
import { pathOf } from "../key-path.ts";
import { plainError } from "../v2-error.ts";

export const asset: HttpHandler = (c) => {
  const found = findAsset(nameOf(c));
  return found === undefined
    ? plainError(404, "no such file in this version: load the page again")
    : new Response(found.body, { headers: found.headers });
};

export const document: HttpHandler = (c) => {
  const text = findDocument(nameOf(c));
  return text === undefined
    ? plainError(404, "no such document; /docs/README.md lists them")
    : new Response(text, { headers: { "Content-Type": "text/plain; charset=utf-8" } });
};

function nameOf(c: HttpContext): string {
  const path = pathOf(c.req.raw.url);
  return path.slice(path.lastIndexOf("/") + 1);
}
