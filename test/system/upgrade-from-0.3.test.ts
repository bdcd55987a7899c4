/** Upgrades a registry with signed tokens and a cluster with a join URL, both created by the real quorate 0.3. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { revealsSecret } from "#test/support/damage-join-url.ts";
import { etcd35, findProgram, previousNode, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import {
  etcdctl,
  listMemberNames,
  type Member,
  type MemberOptions,
  READY,
  startMember,
  startSingleMember,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";

const NEEDED = requireBoth(requireBoth(etcd35, previousNode), findProgram("dig"));
const ADMIN_KEY = "0123456789abcdef".repeat(2);
const ALLOW_DOMAIN = "--dns-allow-domain=example.test";

/** Runs `quorate new --signed` or `quorate adopt`, and returns the join URL among its output. */
async function createJoinUrl(lab: Lab, binary: string, args: readonly string[], env = {}): Promise<string> {
  return /^(?:quorate\+)?http:\S+$/m.exec(await lab.ok(binary, args, { env }))?.[0] ?? "";
}

function splitOldJoinUrl(joinUrl: string): { page: string; token: string; secret: string } {
  const [page = "", secret = ""] = joinUrl.split("#");
  return { page, token: page.replace(/.*\//, ""), secret };
}

/**
 * Leaves the messages of an unfinished recovery at the service. They are signed with the old release's own code,
 * because a real recovery deletes them as soon as it ends.
 */
async function storeRecovery(previous: string, joinUrl: string): Promise<void> {
  const { TokenKey } = (await import(join(previous, "../../src/wire/signed/token-key.ts"))) as {
    TokenKey: new (secret: string) => { sign(message: object): object };
  };
  const { page, secret } = splitOldJoinUrl(joinUrl);
  const time = Date.now();
  const common = { time, call: time, machine: "a1", generation: 2 };
  for (const message of [
    { purpose: "rollCall", time },
    { ...common, purpose: "offer", name: "a", state: "ready", source: { revision: 1, index: 4 } },
    { ...common, purpose: "order", revision: 1, replaces: ["c1"] },
  ]) {
    const body = JSON.stringify(new TokenKey(secret).sign(message));
    const response = await fetch(`${page}?signed`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body,
    });
    expect(await response.text()).toContain(message.purpose);
    expect(response.ok).toBe(true);
  }
}

/** Opens the console's main pages, and returns the page of each token in its list. */
async function browseConsole(service: Quorate): Promise<string[]> {
  const signIn = await fetch(`${service.url}/admin/sign-in`, {
    method: "POST",
    headers: { Origin: service.url },
    body: new URLSearchParams({ key: ADMIN_KEY }),
    redirect: "manual",
  });
  const cookie = signIn.headers.get("set-cookie")?.split(";")[0] ?? "";
  const open = (path: string) => service.curl("--fail-with-body", "-b", cookie, path);
  for (const path of ["/admin", "/admin/networks", "/admin/list?filter=attention"]) await open(path);
  const links = (await open("/admin/list")).match(/token\?id=\w+/g) ?? [];
  return Promise.all([...new Set(links)].map((link) => open(`/admin/${link}`)));
}

test.for(["sqlite", "etcd"] as const)(
  "a registry in %s that has signed tokens of 0.3 still works",
  async (store, context) => {
    const [lab, [[etcd, { etcd: previous }], dig]] = openLab(context, NEEDED);
    const storeUrl = (await startSingleMember(lab, etcd, "store")).clientUrl;
    const inEtcd = ["--store=etcd", `--store-endpoints=${storeUrl}`];
    const storeFlags = store === "etcd" ? inEtcd : ["--data-dir=registry"];
    writeFileSync(join(lab.dir, "admin.key"), `admin ${ADMIN_KEY}\n`, { mode: 0o600 });
    const port = await getFreePort();
    const dnsPort = await getFreePort();
    const common = [
      "--admin-key=admin.key",
      "--dns-allow-transfer=127.0.0.1/32",
      "--gc-interval=1s",
      ALLOW_DOMAIN,
    ];
    const serve = (binary: string, ...flags: string[]) =>
      Quorate.start(lab, { binary, port, dns: `127.0.0.1:${dnsPort}`, flags: [...common, ...flags] });
    const lookUp = (...query: string[]) =>
      lab.ok(dig, ["+short", "@127.0.0.1", "-p", `${dnsPort}`, ...query]);

    let service = await serve(previous, ...storeFlags);
    const createSigned = (...flags: string[]) =>
      createJoinUrl(lab, previous, ["new", "--signed", `--server=${service.url}`, ...flags]);
    const found = (name: string, joinUrl: string) =>
      startMember(
        lab,
        { ...etcd, etcd: previous, command: ["join", "--discovery", joinUrl, "--", etcd.etcd] },
        { name, flags: [] },
      );
    const waitingUrl = await createSigned("--size=3");
    const runningUrl = await createSigned("--size=1");
    const waiting = splitOldJoinUrl(waitingUrl);
    const running = splitOldJoinUrl(runningUrl);
    const founder = await found("early", waitingUrl);
    const member = await found("lonely", runningUrl);
    await expect.poll(() => service.curl(`${waiting.page}?signed`)).toContain("early");
    await expect.poll(() => service.curl(`${running.page}?signed`)).toContain("hasQuorum");
    for (const { program } of [founder, member]) await program.stop();
    await storeRecovery(previous, runningUrl);
    const complete = await service.newToken(
      "size=1&domain=example.test&member=declared=http://10.0.0.1:2380",
    );
    const domain = await service.curl("--fail", `${running.page}?domain`);
    const record = await lookUp(`_etcd-server._tcp.${domain}`, "SRV");
    expect(record).toContain(` ${member.peerPort} `);

    // The last token must outlive the old service, so that its expiry is left to the new one.
    await service.program.stop();
    service = await serve(previous, ...storeFlags, "--token-ttl=5s", "--gc-interval=1h");
    const expiringUrl = await createSigned();
    await storeRecovery(previous, expiringUrl);
    await service.program.stop();
    writeFileSync(join(lab.dir, "secret"), runningUrl);
    await lab.ok(previous, ["backup", ...storeFlags, "--to=backups", "--secret-file=secret"]);

    async function expectTokensToWork(): Promise<void> {
      expect(await service.status(waiting.page)).toMatchObject({ missing: 2, members: [{ name: "early" }] });
      expect(await service.status(running.page)).toMatchObject({ missing: 0, members: [{ name: "lonely" }] });
      expect(await service.status(complete)).toMatchObject({ members: [{ name: "declared" }] });
      expect(await service.curl("--fail", "-H", "Accept: text/html", waiting.page)).toContain("early");
      expect(await service.curl("--fail", "-H", "Accept: text/html", running.page)).toContain("lonely");
      const list = await service.curl("--fail", "-u", `:${ADMIN_KEY}`, "/admin/tokens");
      for (const { token } of [waiting, running]) expect(list).toContain(token);
      const pages = (await browseConsole(service)).join();
      for (const name of ["early", "lonely", "declared"]) expect(pages).toContain(name);
      expect(await lookUp(`_etcd-server._tcp.${domain}`, "SRV")).toBe(record);
      expect(await lookUp("_etcd-server._tcp.example.test", "SRV")).toContain(" 2380 ");
      expect(await lookUp("discovery.internal", "AXFR")).toContain(record);
      expect(await service.curl(`${splitOldJoinUrl(expiringUrl).page}?status`)).toContain("expired");
      await service.curl("--fail", "/metrics");
      expect(service.program.output).not.toMatch(/"level":"error"|damaged|malformed/);
    }

    service = await serve(QUORATE, ...storeFlags);
    await service.program.waitForOutput(/deleted expired tokens/);
    await expectTokensToWork();
    expect(await lab.ok(QUORATE, ["registry", "backup", ...storeFlags, "backup.db"])).toContain("3 tokens");
    await service.program.stop();

    // The registry moves to the other store, and the backups of both versions are restored.
    await lab.ok(QUORATE, ["registry", "backup", "--from=backups", "--secret-file=secret", "old.db"]);
    for (const [from, to, flags] of [
      store === "etcd"
        ? ([storeUrl, "copy", ["--data-dir=copy"]] as const)
        : (["registry", storeUrl, inEtcd] as const),
      ["backup.db", "restored", ["--data-dir=restored"]],
      ["old.db", "restored-old", ["--data-dir=restored-old"]],
    ] as const) {
      await lab.ok(QUORATE, ["registry", "copy", "--from", from, "--to", to]);
      service = await serve(QUORATE, ...flags);
      await expectTokensToWork();
      await service.program.stop();
    }

    // Machines that still run 0.3 can send their messages to the new service.
    service = await serve(QUORATE, ...storeFlags);
    await lab.ok(previous, ["token", "resize", runningUrl, "3"]);
    await service.program.stop();

    // Only SQLite has a new format, so only its rollback needs the backup.
    const rollback = await serve(previous, ...storeFlags).then(
      async (old) => `size ${(await old.status(running.page)).size}`,
      String,
    );
    expect(rollback).toMatch(store === "sqlite" ? /upgrade quorate|newer/ : /^size 3$/);
  },
);

test("a cluster that 0.3 has founded gets a new join URL as the error advises, and then heals itself", async (context) => {
  const [lab, [[etcd, { etcd: previous }], dig]] = openLab(context, NEEDED);
  const options = {
    port: await getFreePort(),
    dns: `127.0.0.1:${await getFreePort()}`,
    flags: [ALLOW_DOMAIN],
  };
  const oldService = await Quorate.start(lab, { ...options, binary: previous });
  const server = `--server=${oldService.url}`;
  const oldUrl = await createJoinUrl(lab, previous, ["new", "--signed", server, "--domain=example.test"]);
  const start = (binary: string, env: Record<string, string>, member: Omit<MemberOptions, "flags">) => {
    const command = ["join", "--replace-after=3s", "--backup-to=backups", "--", etcd.etcd];
    return startMember(
      lab,
      { ...etcd, etcd: binary, command, hasAgent: binary === QUORATE },
      { ...member, env, flags: [] },
    );
  };
  const oldSettings = { ETCD_DISCOVERY: oldUrl };
  const members: Member[] = await Promise.all(
    ["a", "b", "c"].map((name) => start(previous, oldSettings, { name })),
  );
  await waitUntilReady(members);
  const endpoints = members.map(({ clientUrl }) => clientUrl);
  await etcdctl(lab, etcd, endpoints, "3", "put", "greeting", "hello");
  const oldBackup = ["backup", "--from=backups", "--discovery", oldUrl];
  await expect.poll(() => readdirSync(lab.dir, { recursive: true }).join()).toMatch(/\.backup(,|$)/);
  await oldService.program.stop();
  const service = await Quorate.start(lab, options);

  const { output } = await lab.run(QUORATE, ["status"], { env: oldSettings });
  expect(output).toContain("`quorate adopt --endpoints CLIENT_URL --server SERVICE_URL`");
  expect(revealsSecret(output, splitOldJoinUrl(oldUrl).secret)).toBe(false);
  // A domain belongs to one token, so the old token must go first.
  const adopt = ["adopt", `--endpoints=${endpoints[0]}`, server, "--domain=example.test"];
  await expect(createJoinUrl(lab, QUORATE, adopt, oldSettings)).rejects.toThrow("example.test");
  await lab.ok(previous, ["token", "delete", oldUrl]);
  const env = { QUORATE_JOIN_URL: await createJoinUrl(lab, QUORATE, adopt, oldSettings) };

  // A machine that restarts too early still runs its member, and logs the advice.
  const first = must(members[0], () => "no member has started");
  await first.program.stop();
  const early = await start(QUORATE, oldSettings, first);
  await early.program.waitForOutput(READY);
  await early.program.waitForOutput(/cannot report the members.*quorate adopt --endpoints/);
  expect(revealsSecret(early.program.output, splitOldJoinUrl(oldUrl).secret)).toBe(false);
  members[0] = early;

  for (const [at, member] of members.entries()) {
    await member.program.stop();
    // The old join URL is harmless if it stays in the environment.
    const upgraded = await start(QUORATE, at === 1 ? { ...oldSettings, ...env } : env, member);
    await upgraded.program.waitForOutput(READY);
    await etcdctl(lab, etcd, [upgraded.clientUrl], "3", "put", member.name, "upgraded");
    expect(revealsSecret(upgraded.program.output, splitOldJoinUrl(oldUrl).secret)).toBe(false);
    members[at] = upgraded;
  }
  await lab.ok(QUORATE, ["backup", "--now"], { env });
  await expect.poll(async () => (await lab.run(QUORATE, ["status"], { env })).output).toContain("is healthy");
  await lab.ok(previous, [...oldBackup, "old.db"]);

  await members[0]?.program.stop();
  const successor = await start(QUORATE, env, { name: "d" });
  await expect
    .poll(async () =>
      (await service.status(env.QUORATE_JOIN_URL)).members
        .map(({ name, role }) => `${name} ${role}`)
        .toSorted(),
    )
    .toEqual(["b member", "c member", "d member"]);
  expect(await listMemberNames(lab, etcd, successor)).toEqual(["b", "c", "d"]);
  expect(await lab.ok(QUORATE, ["ctl", "get", "greeting"], { env })).toContain("hello");
  const lookUp = [
    "+short",
    "@127.0.0.1",
    "-p",
    service.dns.replace(/.*:/, ""),
    "_etcd-server._tcp.example.test",
    "SRV",
  ];
  expect(await lab.ok(dig, lookUp)).toContain(` ${successor.peerPort} `);
});
