import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { ownLane } from "#lib/limits/scheduler.ts";
import { getDocuments } from "#net/web/documents.ts";
import { SearchIndex, SearchPage } from "#net/web/search-page.ts";
import { codePoint } from "#test/support/code-point.ts";
import { stepClock } from "#test/support/stop-clock.ts";

const search = new SearchPage();
const renderSearch = async (query: string): Promise<string> =>
  String(await (await search.render(query, "", ownLane)).main);

const SMALL = new Map([["a", Buffer.from("# A\n\nshown <b>\n\n<!-- test: hidden -->\n")]]);

/** Makes each search page build a small index. */
function spyOnBuilds() {
  const build = SearchIndex.build.bind(SearchIndex);
  const builds = vi.spyOn(SearchIndex, "build").mockImplementation(() => build(SMALL));
  onTestFinished(() => builds.mockRestore());
  return builds;
}

test.for([
  ["--discovery-srv", /^commands\/node#:--discovery-srv$/],
  ["--storage-li", /^commands\/serve#:--storage-limit$/],
  ["QUORATE_TOKEN_TTL", /^commands\/serve#:--token-ttl$/],
  ["backup", /^cluster\/backup/],
  ["proxies", /^reference\/proxy$/],
  ["kuberntes", /kubernetes/],
  ["how do I add a member?", /^bootstrap\/members#add-a-member$/],
  ["grow cluster from 3 to 5", /^bootstrap\/members#/],
  ["grow a cluster from 3 to 5", /^bootstrap\/members#/],
  ["use my own certificate", /^reference\/https#.*own-certificate$/],
  ["IPv6", /^host\/lan#.*ipv6/],
  ["token ttl", /^reference\/tokens#how-long/],
  ["what is a front end", /^start\/how-it-works#:front-end$/],
  ["listen tcp 127.0.0.1:2380: bind: address already in use", /#bind-address-already-in-use$/],
  [
    '{"level":"warn","ts":"2026-12-26T03:12:44.120Z","caller":"rafthttp/http.go:413","msg":"request cluster ID mismatch"}',
    /#request-cluster-id-mismatch$/,
  ],
] as const)("a search for %s has %s among its first three results", async ([query, expected]) => {
  const links = (await renderSearch(query)).match(/(?<=<li><a href=")[^"]+/g) ?? [];
  expect(links.slice(0, 3)).toContainEqual(expect.stringMatching(expected));
});

test.for([
  ["member with duplicated name has already been registered"],
  ["discovery: found duplicate name"],
  ["could not find valid cluster configuration"],
] as const)("a search for %s finds that message's own entry first", async ([query]) => {
  const [first] = (await renderSearch(query)).match(/(?<=<li><a href=")[^"]+/g) ?? [];
  expect(first).toBe(`troubleshoot/etcd-errors#${query.replaceAll(/\W+/g, "-")}`);
});

test("a result highlights the match and escapes the text, and comments are not searched", async () => {
  spyOnBuilds();
  const page = new SearchPage();
  expect(String(await (await page.render("show", "", ownLane)).main)).toContain(
    "<p><mark>shown</mark> &lt;b&gt;</p>",
  );
  expect((await page.render("hidden", "", ownLane)).title).toBe("No results");
});

test("no query makes the search fail or adds markup to its page", async () => {
  const pieces = fc.oneof(
    fc.string({ unit: codePoint }),
    fc.constantFrom(
      '"><script>',
      "__proto__",
      "constructor",
      "\ud800",
      "-",
      "(",
      "token ",
      "a-".repeat(9000),
    ),
  );
  await fc.assert(
    fc.property(fc.array(pieces), async (parts) => {
      expect(await renderSearch(parts.join(""))).not.toContain("<script");
    }),
    { numRuns: 30 },
  );
});

test("building the search index lets other work run", async () => {
  // Each step uses up a turn, however fast the machine is.
  stepClock(10);
  let turns = 0;
  const count = (): void => {
    turns++;
    next = setImmediate(count);
  };
  let next = setImmediate(count);
  await SearchIndex.build(getDocuments());
  clearImmediate(next);
  expect(turns).toBeGreaterThan(getDocuments().size);
});

test("the search index is built once at the first query, and freed when nobody searches", async () => {
  const builds = spyOnBuilds();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const page = new SearchPage();
  expect(builds).toHaveBeenCalledTimes(0);
  await Promise.all([page.render("a", "", ownLane), page.render("b", "", ownLane)]);
  expect(builds).toHaveBeenCalledTimes(1);
  vi.runOnlyPendingTimers();
  await page.render("a", "", ownLane);
  expect(builds).toHaveBeenCalledTimes(2);
});
