/** The documentation as the service serves it. A node serves the same pages under /ui/. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { getDocuments } from "#net/web/documents.ts";
import { findViolations } from "./support/accessibility.ts";
import { closeBrowser, visit, waitForHeadline } from "./support/browser.ts";
import { SMALL } from "./support/legibility.ts";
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
  const pages = new Map();
  const problems = [];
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

const names = [...getDocuments().keys()];

test("every page for users is reachable, and every link, anchor and picture exists", async (context) => {
  const page = await visit(context, service.url);
  const { paths, problems } = await page.evaluate<{ paths: string[]; problems: string[] }>(CRAWL);
  expect(problems).toEqual([]);
  const forUsers = names.filter((name) => !name.startsWith("internals/"));
  expect(forUsers.filter((name) => !paths.includes(`/docs/${name}`))).toEqual([]);
  expect(paths).toContainEqual(expect.stringMatching(/\.png$/));
  await page.locator("header").getByRole("link", { name: "Documentation" }).click();
  await page.locator(".chapters summary", { hasText: "Host the service" }).click();
  await page.locator(".chapters").getByRole("link", { name: "On a LAN" }).click();
  await page.getByRole("heading", { level: 1, name: "Host the service on a LAN" }).waitFor();
  expect(await page.locator(".chapters [aria-current]").textContent()).toBe("On a LAN");
});

test.for([
  ["the index", ""],
  ["a guide", "reference/tokens"],
  ["a guide with a picture and tables", "start/how-it-works"],
  ["a guide with warnings", "cluster/production"],
  ["a guide with a note and a tip", "host/keys"],
  ["a command's reference", "commands/serve"],
  ["a search with results", "search?q=token"],
  ["a search without results", "search?q=xyzzyxyzzy"],
  ["the 404 page", "no/such/page"],
])("axe-core finds nothing in the documentation: %s", async ([, name], context) => {
  expect(await findViolations(await visit(context, `${service.url}/docs/${name}`))).toEqual([]);
});

test("on a phone, the keyboard alone searches for a flag and reaches its whole description", async (context) => {
  const page = await visit(context, `${service.url}/docs/bootstrap/tls`, {
    viewport: SMALL,
    javaScriptEnabled: false,
  });
  await page.getByRole("searchbox").fill("--storage-limit");
  await page.keyboard.press("Enter");
  await waitForHeadline(page, "Search results");
  await page.getByRole("button", { name: "Search" }).press("Tab");
  await page.keyboard.press("Enter");
  await waitForHeadline(page, "quorate serve");
  const box = await page.locator("tr:target td", { hasText: "MiB" }).boundingBox();
  expect(box?.y).toBeLessThan(SMALL.height);
  expect((box?.x ?? Infinity) + (box?.width ?? 0)).toBeLessThan(SMALL.width);
});

test("a Copy button takes a session's commands without prompts and output, and any other block whole", async (context) => {
  const page = await visit(context, `${service.url}/docs/host/public`, {
    permissions: ["clipboard-read"],
  });
  const copy = async (hasText: string): Promise<string> => {
    await page.locator(".command", { hasText }).getByRole("button").click();
    return page.evaluate<string>("navigator.clipboard.readText()");
  };
  expect(await copy("apt-get install")).toMatch(
    /^apt-get install .*\necho .*\necho .*\nsystemctl enable .*\nsystemctl restart .*discovery$/,
  );
  expect(await copy("IN NS")).toMatch(/^d\.discovery\.example\.com\. IN NS \S+\n?$/);
  await page.goto(`${service.url}/docs/host/backup`);
  expect(await copy("runuser")).toContain(
    "registry.db &&\n  rm -f discovery/registry.db-wal\nsystemctl enable",
  );
});

/** Runs in the page, and returns the commands that are cut off or that touch their Copy button. */
const HIDDEN_COMMANDS = `[...document.querySelectorAll("kbd")].filter((command) => {
  const block = command.closest(".command");
  const text = command.getBoundingClientRect();
  const button = block.querySelector(".copy").getBoundingClientRect();
  return text.right > block.querySelector("pre").getBoundingClientRect().right || text.top < button.bottom;
}).map(({ textContent }) => textContent)`;

test("on a desktop, long commands are shown in full and clear of the Copy button", async (context) => {
  const page = await visit(context, `${service.url}/docs/bootstrap/token`, {
    viewport: { width: 1000, height: 800 },
  });
  expect(await page.locator("kbd").count()).toBeGreaterThan(5);
  expect(await page.evaluate(HIDDEN_COMMANDS)).toEqual([]);
});
