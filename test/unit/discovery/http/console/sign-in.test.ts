/** The link that signs in to the console of a service on a terminal. */
import { expect, test } from "vitest";
import { SignInLink } from "#discovery/access/sign-in-link.ts";
import { allowsSignInLink } from "#discovery/config/allows-sign-in-link.ts";
import { readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { createServiceWording } from "#discovery/service-wording.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { fakeConnection, openHarness } from "../harness.ts";

const readOptions = (...flags: string[]) => readServeOptions(flags, {}) as ServeOptions;

async function open() {
  const link = new SignInLink();
  const { app, logged } = await openHarness({ console: { signInLink: link } });
  const send = async (url: string, headers: Record<string, string> = {}, method = "GET") =>
    app.request(url, { method, headers }, fakeConnection("127.0.0.1", headers));
  const follow = async (url: string) => (await send(url)).headers.get("set-cookie")?.split(";")[0] ?? "";
  return { link, logged, send, follow };
}

test("a link signs in once, leaves the address bar and the log clean, and does not open the admin API", async () => {
  const { link, logged, send, follow } = await open();
  const first = link.path;
  expect((await send("/admin")).status).toBe(401);
  expect(await follow("/admin/sign-in?code=wrong")).toBe("");
  await send(first, {}, "HEAD");
  const cookie = await follow(first);
  expect((await send("/admin", { cookie })).status).toBe(200);
  expect((await send("/admin/tokens", { cookie })).status).toBe(403);
  const again = await send(first);
  expect([again.headers.get("location"), again.headers.get("set-cookie")]).toEqual(["../admin", null]);
  expect(await follow(link.path)).not.toBe("");
  expect(logged.join()).not.toContain(first.slice(-20));
  expect((await (await open()).send("/admin", { cookie })).status).toBe(401);
});

test("neither the link nor its session works under another host name or through a proxy", async () => {
  const { link, send, follow } = await open();
  const cookie = await follow(`http://[::1]:8087${link.path}`);
  expect((await send("http://127.0.0.1:8087/admin", { cookie })).status).toBe(200);
  for (const path of [link.path, "/admin"]) {
    expect((await send(`http://127.0.0.1.evil.example${path}`, { cookie })).status).toBe(403);
    expect((await send(path, { cookie, "x-forwarded-for": "192.0.2.7" })).status).toBe(403);
  }
});

test("only a private service on a terminal gets a link", () => {
  expect([true, false].map((isTerminal) => allowsSignInLink(readOptions(), isTerminal))).toEqual([
    true,
    false,
  ]);
  const flags = [
    "--admin-key=keys",
    "--listen-http=http://127.0.0.1:1,http://0.0.0.0:2",
    "--public-url=https://example.com",
    "--trust-proxy=127.0.0.1/32",
    "--log-format=json",
  ];
  expect(flags.filter((flag) => allowsSignInLink(readOptions(flag), true))).toEqual([]);
});

test("the terminal shows the link at the start, and the next one after each sign-in", () => {
  const link = new SignInLink();
  const wording = createServiceWording(readOptions(), link);
  for (const msg of [MSG.serviceReady, MSG.signedIn]) {
    const phrase = wording(msg, { "listen-http": ["http://127.0.0.1:1"] }, { level: "info", caller: "" });
    expect(JSON.stringify(phrase)).toContain(`http://127.0.0.1:1${link.path}`);
    link.redeem(link.path.split("=")[1] ?? "");
  }
});

test.for([
  [
    "--listen-http=http://0.0.0.0:1",
    "admin.key",
    "Console  http://127.0.0.1:1/admin, with the key in admin.key",
  ],
  ["--data-dir=/read-only", undefined, "Console  off; http://127.0.0.1:1/admin shows how"],
  ["--admin-key=admin.keys", "admin.keys", "Console  http://127.0.0.1:1/admin, with a key in admin.keys"],
] as const)("with %s, the banner has no link, but says how to reach the console", ([flag, file, row]) => {
  const wording = createServiceWording(readOptions(flag));
  const fields = { "listen-http": ["http://0.0.0.0:1"], "admin-key-file": file };
  expect(JSON.stringify(wording(MSG.serviceReady, fields, { level: "info", caller: "" }))).toContain(row);
});
