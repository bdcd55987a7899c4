/** Mistakes, failures and other settings in the middle of a secret's replacement. */
import { expect, type TestContext, test } from "vitest";
import { createTokenService } from "#client/http/token-service.ts";
import { requireJoinUrl } from "#client/signed/join-url.ts";
import { SignedToken } from "#client/signed/signed-token.ts";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { FOUNDERS, type Secrets, Site } from "./site.ts";

const DOMAIN = "etcd.example.test";

async function openSite(context: TestContext) {
  const [lab, kind] = openLab(context, etcd35);
  const service = await Quorate.start(lab, { flags: ["--dns-allow-domain=example.test"] });
  return { lab, service, site: new Site(lab, kind, service) };
}

test("a skipped step and swapped join URLs get advice that works, and a machine can go back", async (context) => {
  const { site } = await openSite(context);
  const old = await site.found();
  const fresh = await site.createJoinUrl(["", old], "adopt");
  const both: Secrets = [fresh, old];
  for (const secrets of [both, [old, fresh]] as const)
    expect((await site.run(secrets, "adopt", "--finish")).output).toContain("nothing was deleted");

  await site.start(1, [fresh]);
  const skipped = await site.awaitStatus(both, ({ findings }) => findings[0]?.code === "secret_missing");
  expect([skipped.findings[0]?.machines.join(), skipped.rotation?.safeSteps]).toEqual(["m1", []]);
  for (const joinUrl of [old, fresh]) {
    const { output } = await site.run([joinUrl], "status");
    expect(output).toContain("QUORATE_PREVIOUS_JOIN_URL");
    expect(output).not.toMatch(/Step \d is safe|quorate recover/);
  }

  await site.start(1, [old, fresh]);
  await site.awaitStatus(
    [old],
    ({ findings }) => findings.map(({ code }) => code).join() === "secrets_swapped",
  );
  await site.start(1, both);
  expect((await site.awaitStatus([old])).rotation).toMatchObject({ safeSteps: [1], remaining: ["m2", "m3"] });
  expect((await site.readStatus([old], "--data-dir=m1", "--machine=127.0.0.1:1")).state).toBe("healthy");
  expect((await site.run([old], "adopt")).output).toContain("already being replaced");

  await site.start(1, [old]);
  expect((await site.awaitStatus([old])).rotation).toBeUndefined();
  await site.ok([old], "token", "delete", old);
  const another = await site.createJoinUrl([old], "adopt", `--machine=${site.getAddress(1)}`);
  expect(await site.readReport(another)).toMatchObject({ size: 3, succeeds: expect.any(String) });
  expect(
    await site.ok([""], "adopt", `--join-url=${old}`, `--endpoints=${site.getAddress(1)}:2379`),
  ).toContain("m1, m2, m3");
});

test("a new token inherits no setting that an intruder has reported if the operator names a machine", async (context) => {
  const { site } = await openSite(context);
  const old = await site.found(`--domain=${DOMAIN}`);
  const { url, key } = requireJoinUrl(old);
  const forged = { srvName: "evil", clientPort: 1, sequence: 100, time: Date.now() };
  await new SignedToken(createTokenService(url, { caFile: "", certFile: "", keyFile: "" }), key).post({
    ...(await site.readReport(old)),
    ...forged,
  });
  expect(await site.ok([old], "adopt")).toContain("--client-port 1 --srv-name evil");
  const fresh = await site.createJoinUrl(
    [old],
    "adopt",
    `--machine=${site.getAddress(1)}`,
    `--domain=${DOMAIN}`,
  );
  const { domain, srvName, clientPort } = await site.readReport(fresh);
  expect({ domain, srvName, clientPort }).toEqual({ domain: DOMAIN });
});

test("a spare with only the old secret replaces a member, and both tokens list it", async (context) => {
  const { site } = await openSite(context);
  const old = await site.found();
  const fresh = await site.createJoinUrl([old], "adopt");
  const both: Secrets = [fresh, old];
  await site.start(4, [old], "--discovery-fallback=wait", "--replace-after=30s");
  for (const n of FOUNDERS) {
    await site.start(n, both);
    await site.awaitStatus(both);
  }
  await site.awaitStatus(both, ({ rotation }) => rotation?.step === 1 && rotation.remaining.join() === "m4");
  const awaitMembers = async (...names: string[]) => {
    for (const joinUrl of [old, fresh]) {
      const readVoters = async () =>
        (await site.readReport(joinUrl)).members
          .flatMap(({ name, isLearner }) => (isLearner ? [] : name))
          .toSorted();
      await expect.poll(readVoters, { timeout: 120_000, interval: 500 }).toEqual(names);
    }
  };
  await site.kill(3);
  expect((await site.readStatus(both)).rotation?.safeSteps).toEqual([]);
  await awaitMembers("m1", "m2", "m4");

  // From here on, only machines with both secrets can keep the old token up to date.
  await site.kill(4);
  await site.start(5, [fresh], "--discovery-fallback=wait", "--replace-after=30s");
  await awaitMembers("m1", "m2", "m5");
});

test("machines with different secrets recover, and restore a backup of the old secret", async (context) => {
  const { site } = await openSite(context);
  const old = await site.found();
  const { lastBackup = 0 } = await site.readReport(old);
  await site.ok([old], "ctl", "put", "greeting", "hello");
  const fresh = await site.createJoinUrl([old], "adopt");
  const both: Secrets = [fresh, old];
  await site.start(1, both);
  await site.awaitStatus(both);
  await site.kill(2);
  await site.kill(3);
  await site.start(4, [old]);
  await site.start(5, both);
  await site.awaitStatus(both, ({ machines, state }) => machines.length === 5 && state === "down");
  await site.ok(both, "recover", "--gone=m2,m3", "--yes");
  const { clusterId } = await site.awaitStatus(both);
  for (const joinUrl of [old, fresh])
    await expect
      .poll(() => site.readReport(joinUrl), { interval: 500 })
      .toMatchObject({ clusterId, generation: 2 });
  expect(await site.ok([old], "ctl", "get", "greeting")).toContain("hello");

  await site.start(4, both);
  await site.awaitStatus(both);
  await site.ok([fresh], "restore", `--time=${new Date(lastBackup).toISOString()}`, "--yes");
  await site.awaitStatus(both);
  expect(await site.ok([fresh], "ctl", "get", "greeting")).toBe("");
});

test.for([
  ["plain URLs", "http"],
  ["its own CA", "https"],
] as const)(
  "a cluster with %s keeps its settings and its domain, and heals afterwards",
  async ([, scheme], context) => {
    const { lab, service, site } = await openSite(context);
    site.scheme = scheme;
    if (scheme === "https") {
      const authority = await makeAuthority(lab);
      const { cert, key } = await authority.issue("member", [
        "IP:127.0.0.1",
        ...[...FOUNDERS, 4].map((n) => `IP:${site.getAddress(n)}`),
      ]);
      const settings = Object.entries({
        TRUSTED_CA_FILE: authority.ca,
        CERT_FILE: cert,
        KEY_FILE: key,
        CLIENT_CERT_AUTH: "true",
      });
      site.environment = Object.fromEntries(
        ["ETCD_", "ETCD_PEER_"].flatMap((prefix) => settings.map(([name, value]) => [prefix + name, value])),
      );
    }
    const old = await site.found(`--domain=${DOMAIN}`, "--label=team-a");
    const fresh = await site.createJoinUrl([old], "adopt");
    const both: Secrets = [fresh, old];
    for (const secrets of [both, [fresh]] as const) {
      for (const n of FOUNDERS) {
        await site.start(n, secrets);
        await site.awaitStatus(both);
      }
    }
    expect((await site.readStatus([old])).findings[0]?.code).toBe("no_answer");
    expect(await service.fetchDomain(old)).toBe(DOMAIN);
    expect(await site.ok(both, "adopt", "--finish")).toContain("still reads its backups");
    expect(await service.status(fresh)).toMatchObject({ label: "team-a", domain: DOMAIN });

    await service.restart("SIGKILL");
    await site.kill(3);
    await site.start(4, [fresh], "--replace-after=10s");
    await site.awaitStatus([fresh]);
    const query = ["+short", "@127.0.0.1", "-p", service.dns.replace(/.*:/, ""), `m4.${DOMAIN}`];
    await expect.poll(() => lab.ok("dig", query), { interval: 500 }).toBe(site.getAddress(4));
  },
);
