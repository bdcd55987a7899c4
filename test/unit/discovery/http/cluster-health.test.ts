/** A reported cluster's health in the status, the metrics, the admin API, the pages and DNS. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { formatTokenList } from "#cli/commands/token/text.ts";
import { buildClusterRecords } from "#discovery/dns/cluster-records.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import type { TokenList } from "#discovery-api/messages/admin-api.ts";
import { ANNOUNCEMENT_TTL_MS, type Health, type Report } from "#discovery-api/signed/messages.ts";
import { REPORT_INTERVAL_MS, SILENT_AFTER_MS } from "#discovery-api/signed/reported-health.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { signFor } from "#test/support/sign-for-service.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import {
  announcement,
  descriptor,
  member,
  registration,
  reportWithHealth,
  withUnreachable,
} from "../support/signed-messages.ts";
import { fakeConnection, form, openHarness } from "./harness.ts";

const KEY = "a".repeat(16);

async function open(clusterTtlMs?: number) {
  const adminKeyFile = join(createTemporaryFolder(), "admin");
  writeFileSync(adminKeyFile, `ops ${KEY}`);
  const { app, clock, discovery } = await openHarness({
    access: { adminKeyFile },
    ...(clusterTtlMs && { clusterTtlMs }),
  });
  const pass = (ms: number): void => void (clock.now += ms);
  const text = async (path: string, headers = {}) => (await app.request(path, { headers })).text();
  const cluster = (label: string) => {
    const key = new TokenKey();
    let sequence = 0;
    const found = async () => {
      const lookup = await discovery.tokens.find(key.token as Token);
      if (lookup.type !== "live") throw new Error("the token is gone");
      return lookup;
    };
    const post = async (message: Unsigned) => {
      const request = { method: "POST", body: JSON.stringify(await signFor(discovery, key, message)) };
      const response = await app.request(`/${key.token}?signed`, request, fakeConnection("10.0.0.1"));
      expect(response.status).toBe(200);
      return Number(response.headers.get("x-etcd-index"));
    };
    return {
      path: `/${key.token}`,
      post,
      report: (health: Partial<Health> = {}, more: Partial<Report> = {}) =>
        post({ ...reportWithHealth(clock.now, ++sequence, health), label, ...more }),
      targets: async (service: string) =>
        buildClusterRecords(toPublishedCluster((await found()).cluster), {
          origin: "z",
          labels: "name",
          taken: new Set(),
          clientPort: 1,
        })
          .flatMap((set) => (set.type === "SRV" && set.name === `${service}._tcp.z` ? set.data : []))
          .map(({ target }) => target)
          .join(),
    };
  };
  const signIn = { method: "POST", headers: { Origin: "http://localhost" }, body: form({ key: KEY }) };
  const cookie = (await app.request("/admin/sign-in", signIn)).headers.get("set-cookie")?.split(";")[0];
  return {
    text,
    pass,
    cluster,
    clock,
    discovery,
    json: async (path: string) => JSON.parse(await text(path, { Authorization: `Bearer ${KEY}` })) as unknown,
    console: (path: string) => text(`/admin/${path}`, { cookie }),
    counts: async () =>
      [...(await text("/metrics")).matchAll(/^quorate_clusters\{health="(\w+)"\} (\d+)/gm)]
        .map(([, name, count]) => `${count} ${name}`)
        .join(", "),
  };
}

test("the status and the page show a cluster's health, but no longer as current once its reports stop", async () => {
  const { cluster, json, text, pass, clock } = await open();
  const { path, report } = cluster("prod");
  const page = () => text(path, { Accept: "text/html" });
  const time = new Date(clock.now).toISOString();
  await report({ healingFault: "<no> certificate" }, { lastBackup: clock.now });
  const facts = { version: "3.5.16", db_bytes: 20_480, alarms: [] };
  expect(await json(`${path}?status`)).toMatchObject({
    health: "healthy",
    checked_at: time,
    last_backup_at: time,
    problems: [],
    warnings: ["a new machine could not replace a member: <no> certificate"],
    members: [{ condition: "leader", ...facts }, { condition: "follower" }, { condition: "follower" }],
  });
  expect(await page()).toMatch(/The cluster is healthy.*&lt;no&gt;.*20 kB database/s);
  pass(REPORT_INTERVAL_MS);
  expect(await json(`${path}?signed`)).toMatchObject({ reportDue: true });
  pass(SILENT_AFTER_MS);
  const members = [1, 2, 3].map(() => ({ condition: "unknown" }));
  expect(await json(`${path}?status`)).toMatchObject({ health: "silent", checked_at: time, members });
  expect(await page()).toMatch(/The cluster is silent.*20 minutes ago/s);
  expect(await page()).not.toMatch(/(?:badge|verdict) (?:good|leader)/);
});

test("the page's heading and title age as soon as a report is missing, and recover with the next one", async () => {
  const { cluster, clock, text, console, pass } = await open();
  const { path, report } = cluster("prod");
  const page = () => text(path, { Accept: "text/html" });
  const readHeadings = async () => (await page()).match(/(?<=<title>|<h1>)[^<·]*\w/g);
  await report();
  // The agents need up to 80 seconds to notice that a report is due.
  pass(REPORT_INTERVAL_MS + 80_000);
  expect(await readHeadings()).toEqual(Array(2).fill("The cluster is healthy"));
  pass(40_000);
  expect(await readHeadings()).toEqual(Array(2).fill("The cluster has not reported for 7 minutes"));
  expect(await page()).toContain("It was healthy");
  expect(await page()).not.toMatch(/(?:badge|verdict) (?:good|leader)/);
  expect(await console("list")).toContain(">Overdue<");
  pass(REPORT_INTERVAL_MS);
  expect(await readHeadings()).toEqual(Array(2).fill("The cluster has not reported for 12 minutes"));
  // A slow clock makes the check look old, but the report has arrived on time.
  await report({ time: clock.now - 120_000 });
  pass(REPORT_INTERVAL_MS);
  expect(await readHeadings()).toEqual(Array(2).fill("The cluster is healthy"));
});

test("a cluster whose last founder has just registered is forming, and only silent if it then does not report", async () => {
  const { cluster, clock, json, text, console, counts, pass } = await open();
  const { path, post } = cluster("prod");
  await post(descriptor(clock.now, { size: 2 }));
  await post(registration(clock.now, 1));
  pass(REPORT_INTERVAL_MS);
  await post(registration(clock.now, 2));
  pass(12_000);
  const page = await text(path, { accept: "text/html" });
  expect(page).toContain("<h1>The cluster is forming");
  expect(page).not.toContain("needs attention");
  expect(await json(`${path}?status`)).toMatchObject({ health: "forming", problems: [] });
  expect(await console("list")).toMatch(/Needs attention <b>0<.*>Forming</s);
  await expect.poll(counts).toBe("0 healthy, 1 degraded, 0 silent");
  pass(120_000);
  expect(await text(path, { accept: "text/html" })).toContain("<h1>The cluster is silent");
  expect(await counts()).toBe("0 healthy, 0 degraded, 1 silent");
});

test.for([
  [{ backups: "on" }, true, /good">Current.*Last backup .*1 hour ago/],
  [{}, true, /good">Current.*Last backup .*1 hour ago/],
  [{ backups: "on", backupFault: "the last backup failed on <m1>" }, true, /Failing.*&lt;m1&gt;.*1 hour ago/],
  [{ backups: "on" }, false, /Starting.*first backup/],
  [{ backups: "unset" }, false, /warning">Not set up.*--backup-to/],
  [{ backups: "declined" }, false, /neutral">Off.*--backup-to none/],
  [withUnreachable(2), true, /Unknown.*1 hour ago/],
  [{}, false, /Unknown.*No backup/],
] as const)(
  "the page and the console show the backups of a cluster that reports %j, with a backup: %s",
  async ([health, hasBackup, expected]) => {
    const { cluster, clock, text, console, pass } = await open();
    const { path, report } = cluster("prod");
    const readSection = (page: string) =>
      /<section id="backups".*?<\/section>/s.exec(page)?.[0].replace(/<svg.*?<\/svg>/, "");
    await report(health, { lastBackup: hasBackup ? clock.now - 3_600_000 : undefined });
    expect(readSection(await text(path, { accept: "text/html" }))).toMatch(expected);
    expect(readSection(await console(/token\?id=\w+/.exec(await console("list"))?.[0] ?? ""))).toMatch(
      expected,
    );
    pass(SILENT_AFTER_MS);
    expect(readSection(await text(path, { accept: "text/html" }))).not.toContain("Current");
  },
);

test("the metrics, the token list and the console follow clusters that degrade, fall silent and recover", async () => {
  const { cluster, counts, console, json, pass, clock } = await open();
  const names = async (query = "") =>
    [...(await console(`list${query}`)).matchAll(/token\?id=\w+">([^<]+)/g)].map(([, name]) => name).join();
  const old = cluster("old");
  const sick = cluster("sick");
  const young = cluster("young");
  for (const each of [old, sick, young]) await each.report().then(() => pass(1000));
  expect([await names(), await names("?filter=attention")]).toEqual(["young,sick,old", ""]);
  pass(REPORT_INTERVAL_MS);
  await Promise.all([sick.report(withUnreachable(2)), young.report()]);
  await expect.poll(counts).toBe("2 healthy, 1 degraded, 0 silent");
  await expect.poll(() => names("?filter=attention")).toBe("sick");

  pass(SILENT_AFTER_MS - REPORT_INTERVAL_MS);
  await expect.poll(counts).toBe("1 healthy, 1 degraded, 1 silent");
  expect(await names("?filter=attention")).toBe("sick,old");
  expect(await console("list")).toMatch(
    /Needs attention <b>2<.*m2 is unreachable<.*?etcd [^<]+<\/small><\/td><td><time[^>]+>10 minutes ago.*no member has reported since/s,
  );
  const list = formatTokenList(((await json("/admin/tokens")) as TokenList).tokens, clock.now);
  expect(list).toMatch(/sick .* degraded +3\/3 +3\.5\.16 +10m ago .* m2 is unreachable$/m);
  expect(list).toMatch(/old .* silent .* 15m ago /);

  await Promise.all([old.report(), sick.report()]);
  await expect.poll(counts).toBe("3 healthy, 0 degraded, 0 silent");
  await expect.poll(() => names("?filter=attention")).toBe("");
  expect(await console("list")).toMatch(/All <b>3<.*Needs attention <b>0</s);
});

test("client records omit unhealthy members unless none is left, and only a change of them raises the index", async () => {
  const { report, targets } = (await open()).cluster("prod");
  const first = await report();
  expect(await report({ leader: "a2" })).toBe(first);
  expect(await report(withUnreachable(2))).toBeGreaterThan(first);
  expect([await targets("_etcd-client"), await targets("_etcd-server")]).toEqual([
    "m1.z,m3.z",
    "m1.z,m2.z,m3.z",
  ]);
  const members = [member(1), member(2), member(3, { isLearner: true })];
  await report(withUnreachable(1, 2), { members });
  expect(await targets("_etcd-client")).toBe("m1.z,m2.z");
  await report(withUnreachable(2), {
    members: members.with(1, member(2, { clientUrls: ["https://10.0.0.2:1"] })),
  });
  expect([await targets("_etcd-client"), await targets("_etcd-client-ssl")]).toEqual(["m1.z", "m2.z"]);
});

test("a cluster that has never been able to report is degraded with the reason, and does not expire meanwhile", async () => {
  const { cluster, clock, json, text, console, pass } = await open(30 * 86_400_000);
  const { path, post } = cluster("prod");
  await post(descriptor(clock.now, { size: 1 }));
  await post(registration(clock.now, 1));
  const { expires_at: expiry } = (await json(`${path}?status`)) as { expires_at: string };
  clock.now = Date.parse(expiry) - 1;
  await post(announcement(clock.now, 1, "cannot-report"));
  pass(120_000);
  expect(await json(`${path}?status`)).toMatchObject({
    health: "degraded",
    summary: "1 of 1 member registered, but the cluster has not reported",
    problems: ["m1 cannot report: the <reason>", "no member has reported the cluster's health"],
    announcements: [{ name: "m1", peer_urls: ["http://10.0.0.1:2380"], kind: "cannot-report" }],
  });
  const link = /token\?id=\w+/.exec(await console("list?filter=attention"))?.[0] ?? "";
  for (const page of [await text(path, { accept: "text/html" }), await console(link)]) {
    expect(page).toMatch(/egraded[^]*Announced machines.*m1.*10\.0\.0\.1.*the &lt;reason&gt;.*2 minutes ago/);
    expect(page).not.toMatch(/Complete|<reason>/);
  }
  pass(ANNOUNCEMENT_TTL_MS);
  expect(await json(`${path}?status`)).toMatchObject({ health: "silent", announcements: [] });
});

test.for([
  ["waiting", "healthy", 0],
  ["other-cluster", "healthy", 0],
  ["no-quorum", "degraded", 1],
  ["lost-writes", "degraded", 1],
  ["split", "split", 1],
] as const)(
  "a healthy cluster with a %s announcement is shown as %s until that expires",
  async ([kind, word, degraded]) => {
    const { cluster, clock, discovery, text, json, pass } = await open();
    const { path, post, report } = cluster("prod");
    await report();
    await post(announcement(clock.now, 4, kind));
    expect(await text(path, { accept: "text/html" })).toContain(`The cluster is ${word}`);
    expect(await json(`${path}?status`)).toMatchObject({ health: word });
    await expect
      .poll(() => discovery.health)
      .toEqual({ healthy: 1 - degraded, degraded, silent: 0, down: 0 });
    pass(ANNOUNCEMENT_TTL_MS);
    expect(await text(path, { accept: "text/html" })).toContain("The cluster is healthy");
    expect(discovery.health).toEqual({ healthy: 1, degraded: 0, silent: 0, down: 0 });
  },
);

test("a cluster is healthy as soon as it has replaced the member that announced a fault", async () => {
  const { cluster, clock, discovery, json } = await open();
  const { path, post, report } = cluster("prod");
  await report();
  await post(announcement(clock.now - 1, 4, "cannot-report"));
  expect(await json(`${path}?status`)).toMatchObject({ health: "healthy", announcements: [{ name: "m4" }] });
  await expect.poll(() => discovery.health).toEqual({ healthy: 1, degraded: 0, silent: 0, down: 0 });
});

test("a cluster whose members all announce a failure is down with their error, and counts as degraded too", async () => {
  const { cluster, clock, json, text, counts, pass } = await open();
  const { path, post, report } = cluster("prod");
  const countDown = async () => /^quorate_clusters_down (\d+)/m.exec(await text("/metrics"))?.[1];
  await report();
  const reason = "its member has failed: <panic>";
  for (const n of [1, 2, 3]) await post({ ...announcement(clock.now, n, "no-quorum"), reason });
  expect(await json(`${path}?status`)).toMatchObject({
    health: "down",
    problems: ["the cluster has no quorum: m1, m2, m3 have failed: <panic>"],
    members: [1, 2, 3].map(() => ({ condition: "failed", error: "<panic>" })),
  });
  expect(await text(path, { accept: "text/html" })).toMatch(
    /The cluster is down.*have failed: &lt;panic&gt;/s,
  );
  await expect.poll(countDown).toBe("1");
  expect(await counts()).toBe("0 healthy, 1 degraded, 0 silent");
  pass(SILENT_AFTER_MS);
  expect([await countDown(), await counts()]).toEqual(["0", "0 healthy, 0 degraded, 1 silent"]);
});

test("a member with a silent agent degrades the cluster, but stays in DNS", async () => {
  const { cluster, json } = await open();
  const { path, report, targets } = cluster("prod");
  await report({
    members: withUnreachable().members.map((each) => ({ ...each, isAgentSilent: each.id === "a2" })),
  });
  expect(await json(`${path}?status`)).toMatchObject({
    health: "degraded",
    problems: ["m2 is running, but the agent does not answer"],
  });
  expect(await targets("_etcd-client")).toBe("m1.z,m2.z,m3.z");
});
