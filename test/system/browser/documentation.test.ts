/** The documentation as the service serves it. A node serves the same pages under /ui/. */
import { globSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { violationsOf } from "./support/accessibility.ts";
import { closeBrowser, visit } from "./support/browser.ts";
import { legibilityOf, SMALL } from "./support/legibility.ts";
import { type Service, startService } from "./support/service.ts";

let service: Service;
beforeAll(async () => {
  service = await startService();
});
afterAll(async () => {
  await closeBrowser();
  await service.close();
});

/** Runs in the page, and follows every reference to the same server. */
const CRAWL = `(async () => {
  const [pages, problems] = [new Map(), []];
  const targets = new Set([location.href]);
  for (const target of targets) {
    const { pathname, hash } = new URL(target);
    if (!pages.has(pathname)) {
      const response = await fetch(pathname, { headers: { Accept: "text/html" } });
      if (!response.ok || response.redirected) problems.push("no page: " + pathname);
      const isHtml = response.headers.get("content-type").startsWith("text/html");
      const page = new DOMParser().parseFromString(isHtml ? await response.text() : "", "text/html");
      pages.set(pathname, page);
      if (/not typed:|<!--/.test(page.body.textContent)) problems.push("test annotation: " + pathname);
      const ids = [...page.querySelectorAll("[id]")].map(({ id }) => id);
      if (new Set(ids).size < ids.length) problems.push("duplicate id: " + pathname);
      for (const element of page.querySelectorAll("[href], [src]")) {
        const url = new URL(element.getAttribute("href") ?? element.getAttribute("src"), target);
        if (url.origin === location.origin) targets.add(url.href);
      }
    }
    if (hash !== "" && !pages.get(pathname).getElementById(decodeURIComponent(hash.slice(1))))
      problems.push("no anchor: " + pathname + hash);
  }
  return { paths: [...pages.keys()], problems };
})()`;

const names = globSync("*/*.md", { cwd: join(import.meta.dirname, "../../../docs") }).map((file) =>
  file.replace(/\.md$/, ""),
);

test("every documentation page is reachable, and every link, anchor and picture exists", async (context) => {
  const page = await visit(context, service.url);
  const { paths, problems } = await page.evaluate<{ paths: string[]; problems: string[] }>(CRAWL);
  expect(problems).toEqual([]);
  expect([...names, "all"].filter((name) => !paths.includes(`/docs/${name}`))).toEqual([]);
  expect(paths).toContainEqual(expect.stringMatching(/\.png$/));
  await page.locator("header").getByRole("link", { name: "Documentation" }).click();
  await page.locator(".chapters").getByRole("link", { name: "Raft" }).click();
  await page.getByRole("heading", { level: 1, name: "Raft" }).waitFor();
  expect(await page.locator(".chapters [aria-current]").textContent()).toBe("Raft");
});

test("/docs/all has every document; it and the 404 page are legible on a phone in light and dark mode", async (context) => {
  const page = await visit(context, `${service.url}/docs/all`, { viewport: SMALL });
  expect(await page.locator("section h1").count()).toBe(names.length);
  expect(await legibilityOf(page)).toEqual({ faint: [], width: SMALL.width });
  await page.goto(`${service.url}/docs/no/such/page`);
  expect(await page.locator("h1").textContent()).toBe("Page not found");
  expect(await violationsOf(page)).toEqual([]);
});
