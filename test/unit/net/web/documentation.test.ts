import { expect, onTestFinished, test, vi } from "vitest";
import { ownLane } from "#lib/limits/scheduler.ts";
import { findAsset } from "#net/web/assets.ts";
import { Documentation } from "#net/web/documentation.ts";
import { getDocuments } from "#net/web/documents.ts";
import { SearchIndex } from "#net/web/search-page.ts";

const documentation = new Documentation([], "/ui/");

test.for([
  ["/ui/docs", "docs/"],
  ["/ui/docs/search?q=+", "../docs/"],
  ["/ui/docs/README.md", "../docs/"],
  ["/ui/docs/architecture.md", "../docs/"],
  ["/ui/docs/cluster/", "../../docs/cluster"],
  ["/ui/docs/cluster/README.md", "../../docs/cluster"],
  ["/ui/docs/internals/node.md", "../../docs/internals/node"],
] as const)("%s redirects to %s", async ([path, location]) => {
  const { status, headers } = await documentation.respond(`http://node${path}`, ownLane);
  expect([status, headers.get("location")]).toEqual([302, location]);
});

test.for([
  ["absent", "../"],
  ["a/..%2f..%2fpackage.json", "../../"],
  ["a/".repeat(20), "/ui/"],
])("the 404 page for %s finds its style under %s", async ([name, root]) => {
  const response = await documentation.respond(`http://node/ui/docs/${name}`, ownLane);
  expect(response.status).toBe(404);
  expect(response.headers.get("content-security-policy")).toContain("default-src 'none'");
  expect(await response.text()).toContain(`href="${root}assets/docs.`);
});

test.for([
  ["discovery.svg", "image/svg+xml"],
  ["node-status.png", "image/png"],
])("the picture %s is served as %s, and cannot run scripts", async ([name, type]) => {
  const { headers } = await documentation.respond(`http://node/ui/docs/images/${name}`, ownLane);
  expect(headers.get("content-type")).toBe(type);
  expect(headers.get("content-security-policy")).toContain("default-src 'none'");
});

test("every documentation page stays below 60 KB with its styles and scripts", async () => {
  const large: string[] = [];
  for (const name of getDocuments().keys()) {
    const text = await (await documentation.respond(`http://node/ui/docs/${name}`, ownLane)).text();
    const assets = [...new Set(text.match(/(?<=assets\/)[^"]+/g))].map(
      (file) => findAsset(file)?.body.length ?? 0,
    );
    const bytes = assets.reduce((sum, size) => sum + size, Buffer.byteLength(text));
    if (bytes >= 60_000) large.push(`${name} has ${bytes} bytes; shorten or split it`);
  }
  expect(large).toEqual([]);
});

test("a page is rendered once", async () => {
  const fetchText = async () =>
    (await documentation.respond("http://node/ui/docs/internals/node", ownLane)).text();
  const first = await fetchText();
  const reads = vi.spyOn(getDocuments(), "get");
  onTestFinished(() => reads.mockRestore());
  expect(await fetchText()).toBe(first);
  expect(reads).not.toHaveBeenCalled();
});

test.for([
  ["guides/split-brain", "../../docs/cluster/lost-quorum#split-brain-two-clusters"],
  ["split%20brain", "../docs/cluster/lost-quorum#split-brain-two-clusters"],
  ["xyzzyxyzzy", undefined],
  ["-", undefined],
])("the 404 page for %s begins its search results with %s", async ([name, link]) => {
  const response = await documentation.respond(`http://node/ui/docs/${name}`, ownLane);
  expect(response.status).toBe(404);
  expect(/(?<=<ol class="hits"><li><a href=")[^"]+/.exec(await response.text())?.[0]).toBe(link);
});

test("the 404 page is not kept, so unknown paths cannot fill the memory", async () => {
  await documentation.respond("http://node/ui/docs/absent", ownLane);
  const searches = vi.spyOn(SearchIndex.prototype, "find");
  onTestFinished(() => searches.mockRestore());
  await documentation.respond("http://node/ui/docs/absent", ownLane);
  expect(searches).toHaveBeenCalledOnce();
});

async function fetchNavigation(name: string): Promise<string> {
  const text = await (await documentation.respond(`http://node/ui/docs/${name}`, ownLane)).text();
  return /<nav class="chapters".*?<\/nav>/s.exec(text)?.[0] ?? "missing";
}

test.for([
  ["", null],
  ["host/lan", ["Host the service"]],
  ["troubleshoot", ["Troubleshoot"]],
  ["troubleshoot/quorate-errors", ["Troubleshoot"]],
  ["commands/serve", ["Reference"]],
] as const)("the navigation of the page %j unfolds only %j", async ([name, chapters]) => {
  expect((await fetchNavigation(name)).match(/(?<=<details open><summary>)[^<]+/g)).toEqual(chapters);
});

test("the navigation lists the pages behind a folder's index only within that folder", async () => {
  expect(await fetchNavigation("cluster/backup")).toContain('docs/cluster/helm"');
  expect(await fetchNavigation("host/backup")).not.toContain('docs/cluster/helm"');
});

test("the links of a folder's index lead into that folder", async () => {
  const text = await (await documentation.respond("http://node/ui/docs/troubleshoot", ownLane)).text();
  expect(text).toContain('<a href="../docs/troubleshoot/doctor#check-dns">');
});
