/** The content of the console's first screen. */
import { X509Certificate } from "node:crypto";
import { rootCertificates } from "node:tls";
import { expect, test, vi } from "vitest";
import { SignInLink } from "#discovery/access/sign-in-link.ts";
import { readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { checkBackup, checkCertificate, checkStorage } from "#discovery/http/console/checks.ts";
import type { HttpServices, ZoneReport } from "#discovery/http/context.ts";
import { describeFrontEnd, FrontEnds } from "#discovery/registry/front-ends.ts";
import type { StorageState } from "#discovery/service/storage-limit.ts";
import { createLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { fakeConnection, openHarness } from "../harness.ts";

const DAY_MS = 86_400_000;
const readOptions = (...flags: string[]) => readServeOptions(flags, {}) as ServeOptions;

async function open(services: Partial<HttpServices> = {}) {
  const signInLink = new SignInLink();
  const harness = await openHarness({ storageBytesMax: 4 * 2 ** 20, console: { signInLink, ...services } });
  const get = async (path: string, cookie = "") =>
    harness.app.request(path, { headers: { cookie } }, fakeConnection("127.0.0.1"));
  const cookie = (await get(signInLink.path)).headers.get("set-cookie")?.split(";")[0];
  return { ...harness, read: async (query = "") => (await get(`/admin${query}`, cookie)).text() };
}

test.for(["day", "month"] as const)("the overview of a %s shows all six figures as links", async (period) => {
  const { read, clock, createToken, put } = await open();
  const path = await createToken("?size=1");
  clock.now += 45_000;
  await put(`${path}/a1`, "infra1=http://10.0.1.11:2380");
  const page = await read(`?period=${period}`);
  const figures = [...page.matchAll(/<figcaption><a href="[^"]+">(.*?)<\/a> <b>(.*?)</g)];
  expect(figures.map((it) => `${it[1]}: ${it[2]}`)).toEqual([
    "Tokens created: 1",
    "Clusters completed: 1",
    "Time to complete: 45 s",
    "Rejected requests: 0",
    "DNS queries: 0",
    expect.stringMatching(/^Storage: [\d.]+ (?:Ki)?B$/),
  ]);
  expect(page).toContain("of 4 MiB");
  expect(page).toContain("All systems operational");
});

test("the overview opens with the clusters, by label or members, and proxies are no problem", async () => {
  const { read, createToken, put } = await open();
  await createToken("?size=3&label=payments");
  const path = await createToken("?size=3");
  for (const n of [1, 2, 3, 4, 5, 6]) await put(`${path}/a${n}`, `<m${n}>=http://10.0.1.${n}:2380`);
  const page = await read();
  expect(page).toMatch(/All systems operational.*>payments<.*>Certificate</s);
  expect(page).toMatch(/>&lt;m1&gt;, &lt;m2&gt;, &lt;m3&gt;<.*Unobserved.*>3 members, 3 proxies</s);
  const id = /token\?id=(\w+)">&lt;m1/.exec(page)?.[1];
  expect(await read(`/token?id=${id}`)).toMatch(/>Proxies<.*&lt;m4&gt;/s);
});

test("the overview calls its list tokens, and offers a new one whatever the list holds", async () => {
  const { read, createToken, put } = await open();
  const offer = />Tokens<\/h2><a class="button" href="\.\/">New token</;
  expect(await read()).toMatch(offer);
  await put(`${await createToken("?size=3")}/a1`, "infra1=http://10.0.1.11:2380");
  await expect.poll(() => read()).toContain("Needs attention");
  expect(await read()).toMatch(offer);
  await createToken("?size=3");
  expect((await read()).replaceAll("Clusters completed", "")).not.toMatch(/cluster/i);
});

test("a service that is younger than two days is not warned about its first backup", () => {
  expect(checkBackup(undefined, DAY_MS, 2 * DAY_MS).tone).toBe("neutral");
});

test("on a public service, only clusters that were created with a key change the verdict, and they are listed first", async () => {
  const options = readOptions("--public=discovery.example.com", "--listen-http=http://127.0.0.1:0");
  const { read, discovery, createToken, put } = await open({ options: { ...options, listenDns: [] } });
  const caller = { from: "127.0.0.1", keyName: "ops" };
  const { token } = await discovery.create({ size: 2, settings: { label: "ours" }, caller });
  const foreign = await createToken("?size=3&label=theirs");
  await put(`${foreign}/a1`, "infra1=http://10.0.1.11:2380");
  await put(`${foreign}/a2`, "infra1=http://10.0.1.12:2380");
  expect(await read()).toMatch(/All systems operational.*not counting 1 created without a key/s);

  await put(`/${token}/a1`, "infra1=http://10.0.1.11:2380");
  expect(await read()).toMatch(/See below: Tokens.*>ours<.*1 token needs attention, not counting 1/s);
  expect(await read()).not.toContain("theirs");
  expect(await read("/list?filter=attention")).toMatch(/>ours<.*>theirs</s);
});

test("the overview does not wait for name servers, and asks them at most once a minute", async () => {
  const answer = Promise.withResolvers<ZoneReport>();
  const diagnoseZone = vi.fn<() => Promise<ZoneReport>>(() => answer.promise);
  const { read } = await open({ diagnoseZone, options: readOptions("--listen-dns=0.0.0.0:53") });
  stopClock();
  expect(await read()).toContain("Still checking: DNS delegation.");
  await read();
  answer.resolve({
    seen: "zone z",
    findings: [{ severity: "error", what: "no <NS>", fix: "add `z. IN NS`" }],
  });
  expect(await read()).toMatch(/The service has a problem.*No &lt;NS&gt;; add <code>z. IN NS<\/code>/s);
  expect(diagnoseZone).toHaveBeenCalledTimes(1);
  vi.advanceTimersByTime(60_001);
  await read();
  expect(diagnoseZone).toHaveBeenCalledTimes(2);
});

test("a front end with other access flags is logged once, and shown until it is corrected or silent", async () => {
  const logged: string[] = [];
  const own = describeFrontEnd(readOptions("--new-key=keys"));
  const frontEnds = new FrontEnds(
    own,
    createLogger("warn", (line) => logged.push(line)),
  );
  const { read } = await open({ frontEnds });
  stopClock();
  const lax = { ...describeFrontEnd(readOptions()), name: "b" };
  for (const announced of [lax, lax, undefined, { name: 1 }]) frontEnds.receive(announced);
  expect(logged).toEqual([expect.stringContaining("--new-key is unset there and set here")]);
  expect(await read()).toMatch(/See below: Front ends.*--new-key<\/code> is unset there/s);
  frontEnds.receive({ ...own, name: "b" });
  expect(await read()).toMatch(/All systems operational.*2 running/s);
  vi.advanceTimersByTime(101_000);
  expect(frontEnds.listPeers()).toEqual([]);
});

test("a certificate is a warning when its renewal fails or its end is near, and a problem once it has expired", () => {
  const certificate = new X509Certificate(rootCertificates[0] ?? "");
  const end = certificate.validToDate.getTime();
  const getTone = (daysLeft: number, error = "") =>
    checkCertificate(certificate, { at: 0, error }, end - daysLeft * DAY_MS).tone;
  expect([getTone(60), getTone(60, "port 80 is closed"), getTone(5), getTone(-1)]).toEqual([
    "good",
    "warning",
    "warning",
    "bad",
  ]);
  expect(checkCertificate(undefined, { at: 0, error: "no route" }, 0).tone).toBe("bad");
});

test("a missing or old backup and a nearly full registry are warnings", () => {
  const backups = [undefined, 0, 2 * DAY_MS].map((time) => checkBackup(time, 0, 3 * DAY_MS).tone);
  expect(backups).toEqual(["warning", "warning", "good"]);
  const usual: Partial<StorageState> = {
    limit: 100,
    free: 50,
    protected: 0,
    protectedLimit: 50,
    blindSpots: [],
  };
  const check = (state: Partial<StorageState>) => checkStorage({ ...usual, ...state } as StorageState);
  const getTone = (state: Partial<StorageState>) => check(state).tone;
  expect([{}, { free: 10, warning: "nearly full" }, { free: 0, problem: "full" }].map(getTone)).toEqual([
    "good",
    "warning",
    "bad",
  ]);
  const others = [{ protected: 45 }, { historyProblem: "never compacted" }, { isCounting: true }];
  expect(others.map(getTone)).toEqual(["warning", "warning", "pending"]);
  expect(check({ blindSpots: ["cannot measure"] })).toMatchObject({
    tone: "warning",
    problems: ["cannot measure"],
  });
});
