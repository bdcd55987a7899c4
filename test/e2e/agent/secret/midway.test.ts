/** Mistakes, failures and other settings in the middle of a secret's replacement. */
import { expect, test } from "vitest";
import { createTokenService } from "#discovery-api/client/http/token-service.ts";
import { requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { type EtcdBinaries, etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { awaitBackup, toTimeFlag } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet, type FleetOptions } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { awaitStatus, expectExit } from "#test/support/lab/fleet/operator.ts";
import { findJoinUrl } from "#test/support/lab/fleet/under-join.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { createNewSecret, Secrets } from "./secrets.ts";

const DOMAIN = "etcd.example.test";

async function openWithDomain(lab: Lab, kind: EtcdBinaries, options: FleetOptions = {}): Promise<Fleet> {
  const service = await Quorate.start(lab, { flags: ["--dns-allow-domain=example.test"] });
  const flags = ["--size=1", `--server=${service.url}`, `--domain=${DOMAIN}`, "--label=team-a"];
  const joinUrl = findJoinUrl(await lab.ok(QUORATE, ["new", "--signed", ...flags]));
  return Fleet.open(lab, kind, 1, { ...options, service, joinUrl });
}

test("a skipped step and swapped join URLs get advice that works, and a machine can go back", async (context) => {
  const fleet = await Fleet.open(...openLab(context, etcd35), 3);
  const [m1] = await fleet.found("m1", "m2", "m3");
  const { old, both, fresh } = await createNewSecret(fleet, new Secrets(fleet, "", fleet.joinUrl));
  const swapped = new Secrets(fleet, old.joinUrl, fresh.joinUrl);
  for (const secrets of [both, swapped])
    expect((await secrets.operate("adopt --finish")).output).toContain("nothing was deleted");

  await m1.restart({ env: fresh.env });
  await m1.program.waitForOutput(/starting etcd/);
  const skipped = await awaitStatus(both, ({ findings }) => expect(findings[0]?.code).toBe("secret_missing"));
  expect([skipped.findings[0]?.machines.join(), skipped.rotation?.safeSteps]).toEqual(["m1", []]);
  for (const secrets of [old, fresh]) {
    const { output } = await secrets.operate("status");
    expect(output).toContain("QUORATE_PREVIOUS_JOIN_URL");
    expect(output).not.toMatch(/Step \d is safe|quorate recover/);
  }

  await swapped.giveTo(m1);
  await awaitStatus(old, ({ findings }) => expect(findings).toMatchObject([{ code: "secrets_swapped" }]));
  await both.giveTo(m1);
  expect((await old.awaitHealthy()).rotation).toMatchObject({ safeSteps: [1], remaining: ["m2", "m3"] });
  await old.succeed("status", `--data-dir=${m1.dataDir}`, "--machine=127.0.0.1:1");
  expect((await old.operate("adopt")).output).toContain("already being replaced");

  await old.giveTo(m1);
  expect((await old.awaitHealthy()).rotation).toBeUndefined();
});

test("if the operator names a machine, a new token inherits no setting from an intruder, and needs no old token", async (context) => {
  const fleet = await openWithDomain(...openLab(context, etcd35));
  const [m1] = await fleet.found("m1");
  const { url, key } = requireJoinUrl(fleet.joinUrl);
  const forged = { srvName: "evil", clientPort: 1, sequence: 100, time: Date.now() };
  await new SignedToken(createTokenService(url, { caFile: "", certFile: "", keyFile: "" }), key).post({
    ...(await fleet.awaitReport([m1])),
    ...forged,
  });
  expect(await fleet.succeed("adopt")).toContain("--client-port 1 --srv-name evil");
  const adopt = `adopt --machine=${m1.address}`;
  const fresh = findJoinUrl(await fleet.succeed(adopt, `--domain=${DOMAIN}`));
  const { domain, srvName, clientPort } = await fleet.awaitReport([m1], fresh);
  expect({ domain, srvName, clientPort }).toEqual({ domain: DOMAIN });

  await fleet.succeed("token delete --yes", fleet.joinUrl);
  const another = findJoinUrl(await fleet.succeed(adopt));
  expect(await fleet.awaitReport([m1], another)).toMatchObject({ size: 1, succeeds: expect.any(String) });
  const again = [`--join-url=${fleet.joinUrl}`, `--endpoints=${m1.address}:2379`];
  expectExit(await fleet.operateWith({ QUORATE_JOIN_URL: "" }, "adopt", ...again), 0, /\bm1\b/);
});

test("machines with different secrets heal, recover and restore, and keep both tokens up to date", async (context) => {
  const fleet = await Fleet.open(...openLab(context, etcd35), 3);
  const [m1, m2, m3] = await fleet.found({ name: "m1", env: fleet.backupEnv }, "m2", "m3");
  const backup = await awaitBackup(fleet.backups, 1);
  await fleet.put(m1, "greeting", "hello");
  const { old, both, fresh } = await createNewSecret(fleet);
  const awaitReports = (...hosts: Host[]) =>
    Promise.all([old, fresh].map(({ joinUrl }) => fleet.awaitReport(hosts, joinUrl)));
  for (const host of [m1, m2]) await both.giveTo(host);

  // From here on, only the machines with both secrets can keep the old token up to date.
  await m3.crash();
  const m4 = await fleet.boot({ name: "m4", env: fresh.env, flags: ["--replace-after=1s"] });
  await m4.program.waitForOutput(/added this machine/);
  await awaitReports(m1, m2, m4);

  // Only the old token knows this spare.
  const m5 = await fleet.boot({ name: "m5", env: old.env, flags: ["--discovery-fallback=wait"] });
  await fleet.awaitAnnouncements([m5]);
  await awaitStatus(both, ({ rotation }) => expect(rotation).toMatchObject({ step: 1, remaining: ["m5"] }));

  await Promise.all([m2.crash(), m4.crash()]);
  await awaitStatus(both, ({ state }) => expect(state).toBe("down"));
  await both.succeed("recover --gone=m2,m4 --size=2 --yes");
  const { clusterId } = await both.awaitHealthy();
  for (const report of await awaitReports(m1, m5)) expect(report).toMatchObject({ clusterId, generation: 2 });
  expect(await old.succeed("ctl get greeting")).toContain("hello");

  await both.giveTo(m5);
  await both.awaitHealthy();
  await fresh.succeed("restore", toTimeFlag(backup), "--yes");
  await both.awaitHealthy();
  expect(await fresh.succeed("ctl get greeting")).toBe("");
});

test.for(selectRows([["its own CAs", "own-ca"]], [["plain URLs", "none"]]))(
  "a cluster with %s keeps its settings and its domain, and takes a new member afterwards",
  async ([, tls], context) => {
    const [lab, kind] = openLab(context, etcd35);
    const fleet = await openWithDomain(lab, kind, { tls });
    const { service } = fleet;
    const [m1] = await fleet.found({ name: "m1", env: fleet.backupEnv });
    await awaitBackup(fleet.backups, 1);
    const { old, both, fresh } = await createNewSecret(fleet);
    for (const secrets of [both, fresh]) {
      await secrets.giveTo(m1);
      await both.awaitHealthy();
    }
    await awaitStatus(old, ({ findings }) => expect(findings[0]?.code).toBe("no_answer"));
    expect(await service.fetchDomain(old.joinUrl)).toBe(DOMAIN);
    expect(await both.succeed("adopt --finish")).toContain("still reads its backups");
    expect(await service.status(fresh.joinUrl)).toMatchObject({ label: "team-a", domain: DOMAIN });

    await service.restart("SIGKILL");
    await fresh.succeed("resize 2");
    const m2 = await fleet.boot({ name: "m2", env: fresh.env });
    await fleet.awaitReport([m1, m2], fresh.joinUrl);
    const query = ["+short", "@127.0.0.1", "-p", service.dns.replace(/.*:/, ""), `m2.${DOMAIN}`];
    await expect.poll(() => lab.ok("dig", query), { interval: 500 }).toBe(m2.address);
  },
);
