/** The filters of a purge must survive two forms: the one for the preview, and the one that confirms it. */
import { expect, test } from "vitest";
import { SignInLink } from "#discovery/access/sign-in-link.ts";
import { HOUR_MS, listClusters } from "#test/unit/discovery/support/make.ts";
import { fakeConnection, openHarness } from "../harness.ts";

test.for([
  ["network=192.0.2.0/24,192.0.3.0/24", ["a", "b"]],
  ["label=b", ["b"]],
  ["older-than=2h", ["a", "b"]],
  ["newer-than=2h", ["c"]],
  ["newer-than=2h&include-protected=true", ["c", "fresh"]],
  ["larger-than=10", ["b"]],
  ["min-rejections=1&network=192.0.2.0/24,192.0.3.0/24", ["a"]],
] as const)(
  "the console's purge with %s deletes %j, and nothing created after its preview",
  async ([query, deleted]) => {
    const signInLink = new SignInLink();
    const { app, discovery, clock } = await openHarness({ console: { signInLink } });
    const create = (label: string, from: string, size = 1) =>
      discovery.create({ size, settings: { label }, caller: { from } });
    for (const [label, from] of Object.entries({ a: "192.0.2.1", b: "192.0.3.1", c: "192.0.4.1" })) {
      await create(label, from, label === "b" ? 15 : 1);
      clock.now += HOUR_MS;
    }
    await create("fresh", "192.0.2.1");
    for (const from of ["192.0.2.1", "192.0.4.1"]) discovery.storage.countRejection(from, "rate-limit");
    const send = async (path: string, init: RequestInit = {}) =>
      app.request(path, init, fakeConnection("127.0.0.1"));
    const cookie = (await send(signInLink.path)).headers.get("set-cookie")?.split(";")[0] ?? "";
    const headers = { cookie, origin: "http://localhost" };

    const preview = await (await send(`/admin/networks?preview&${query}`, { headers })).text();
    const form = preview.slice(preview.indexOf(">Cancel<"));
    const body = new URLSearchParams();
    for (const [, name = "", value = ""] of form.matchAll(/type="hidden" name="(.+?)" value="(.*?)"/g))
      body.append(name, value);
    clock.now += 1;
    await create("late", "192.0.2.1");
    expect((await send("/admin/networks", { method: "POST", headers, body })).status).toBe(303);
    const kept = new Set((await listClusters(discovery)).map(({ settings }) => settings.label));
    expect(["a", "b", "c", "fresh", "late"].filter((label) => !kept.has(label))).toEqual(deleted);
  },
);
