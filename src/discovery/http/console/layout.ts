/** The header and the styles that all pages of the console share. */
import { FORM_HEADERS, signOutForm } from "#net/web/components.ts";
import {
  getRelativeRoot,
  type Link,
  type Page,
  type PageContent,
  renderPageResponse,
} from "#net/web/page.ts";
import type { HttpContext, HttpEnv } from "../context.ts";

const LINKS: readonly Link[] = [
  ["Overview", "admin"],
  ["Tokens", "admin/list"],
  ["Networks", "admin/networks"],
  ["Documentation", "docs/"],
];

export function serveConsolePage(
  c: HttpContext,
  content: PageContent,
  more: Partial<Page> = {},
): Promise<Response> {
  // Despite its type, `caller` is undefined until the visitor has signed in.
  const keyName = (c.get("caller") as HttpEnv["Variables"]["caller"] | undefined)?.keyName;
  return renderPageResponse({
    ...content,
    root: getRootPath(c),
    styles: ["page.css", "console.css"],
    here: c.req.path.slice(1),
    ...(keyName === undefined
      ? { links: LINKS.slice(-1) }
      : { links: LINKS, aside: signOutForm(keyName, `${getRootPath(c)}admin/sign-out`) }),
    ...more,
    headers: { ...FORM_HEADERS, ...more.headers },
  });
}

/** Returns the relative path to the service's root. */
export function getRootPath(c: HttpContext): string {
  return getRelativeRoot(c.req.url);
}
