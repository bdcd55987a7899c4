/** Signing out ends a session for every copy of its cookie. */
import { expect, onTestFinished, test, vi } from "vitest";
import { startSession } from "#discovery/http/console/sign-in.ts";
import { SqliteRegistry } from "#discovery/registry/sqlite/sqlite-registry.ts";
import { StoreError } from "#discovery/registry/store.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { ADMIN_KEY, startService, startStore } from "#test/unit/discovery/support/start-service.ts";

const signIn = (key = ADMIN_KEY): string => startSession("http://a", "ops", key).split(";")[0] ?? "";
const open = async (url: string, cookie: string) =>
  (await fetch(`${url}/admin/list`, { headers: { cookie } })).status;
const signOut = (url: string, cookie: string) =>
  fetch(`${url}/admin/sign-out`, { method: "POST", headers: { cookie, origin: url }, redirect: "manual" });

test("a session ends at every front end, also at one that starts later, and other sessions of its key go on", async () => {
  const { flags } = await startStore();
  const [one, two] = [await startService(flags), await startService(flags)];
  const ended = signIn();
  expect(await open(two.url, ended)).toBe(200);
  const other = signIn();
  expect((await signOut(one.url, ended)).status).toBe(303);
  for (const { url } of [one, two, await startService(flags)])
    expect([await open(url, ended), await open(url, other)]).toEqual([401, 200]);
});

test("the registry only keeps sessions that were valid, and only until they expire", async () => {
  const { url } = await startService();
  const change = vi.spyOn(SqliteRegistry.prototype, "changeActivity");
  onTestFinished(() => change.mockRestore());
  expect((await signOut(url, signIn("forged"))).status).toBe(303);
  expect(change).not.toHaveBeenCalled();
  await signOut(url, signIn());
  stopClock("Date");
  vi.setSystemTime(Date.now() + 13 * 3_600_000);
  await signOut(url, signIn());
  const stored = await (change.mock.contexts[0] as SqliteRegistry).readRecord("ended-sessions");
  expect(Object.keys(JSON.parse(stored ?? "") as object)).toHaveLength(1);
});

test("if the registry cannot store a sign-out, the page says so, and the browser still loses its cookie", async () => {
  const { url } = await startService();
  const change = vi.spyOn(SqliteRegistry.prototype, "changeActivity");
  onTestFinished(() => change.mockRestore());
  change.mockRejectedValueOnce(new StoreError("disk_full", "/secret/path", "the disk is full"));
  const response = await signOut(url, signIn());
  expect([response.status, response.headers.get("set-cookie")]).toEqual([
    503,
    expect.stringContaining("Max-Age=0"),
  ]);
  const page = await response.text();
  expect(page).toMatch(/could not store your sign-out[^]*the disk is full/);
  expect(page).not.toContain("/secret/path");
});
