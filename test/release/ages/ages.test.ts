/**
 * What breaks only because time has passed? Each documented setup is created in the past, restarted in the present with
 * the same commands, and used. Whatever has stopped working must have said so in time, with advice that works.
 */

import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type EtcdBinaries, findProgram, QUORATE } from "#test/support/lab/binaries.ts";
import { PATIENT, READY } from "#test/support/lab/etcd.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { awaitBackup } from "#test/support/lab/fleet/await-backup.ts";
import { awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { withAgent } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { withoutSecret } from "#test/support/lab/quorate.ts";
import { PUBLIC_HOST, SERVICE_URL, Site } from "./site.ts";

const THIRTEEN_MONTHS = 396;
/** The first two ages lie on either side of every lifetime. */
const AGES = selectRows<[string, number]>(
  [
    ["a day", 1],
    ["13 months", THIRTEEN_MONTHS],
  ],
  [
    ["8 days", 8],
    ["91 days", 91],
  ],
);

/** The documented lifetimes, in days. */
const LIFETIME = { token: 7, publicCluster: 30, acmeCertificate: 90, certificate: 365 };
/** A day on which a certificate is still valid, but due for renewal. */
const RENEWAL_DAY = LIFETIME.certificate - 20;

describe.each(AGES)("after %s", (_age, days) => {
  const hasTokenExpired = days >= LIFETIME.token;
  const hasCertificateExpired = days >= LIFETIME.certificate;

  test.concurrent("members and proxies of an open token restart with their first command", async (context) => {
    const site = await Site.open(context, days);
    const { etcd, node } = site;
    await site.startService();
    const url = await site.curl(`${SERVICE_URL}/new?size=3`);
    const domain = await site.curl(`${url}?domain`);
    const flags = [`--discovery=${url}`];
    const joining = (...own: string[]): EtcdBinaries => ({
      ...node,
      command: ["join", ...flags, ...own, "--", etcd.etcd],
    });
    const members = ["etcd", "node", "join"];
    await site.startMachine(etcd, { name: "etcd", clientPort: 2379, flags });
    await site.startMachine(node, { name: "node", flags });
    await site.startMachine(joining(), { name: "join" });
    await site.awaitServing(members);
    const proxies = ["etcd-proxy", "node-proxy", "join-proxy"];
    await site.startMachine(etcd, { name: "etcd-proxy", flags });
    await site.startMachine(node, { name: "node-proxy", flags });
    await site.startMachine(joining("--discovery-fallback=proxy"), { name: "join-proxy" });
    await site.awaitServing(proxies);
    await site.etcdctl(`--discovery-srv=${domain}`, "put", "greeting", "hello");
    expect(JSON.parse(await site.curl(`${url}?status`)).lifetime).toContain("never expire");

    await site.passTime();
    await site.restartMachines(members);
    await site.awaitServing(members);
    // etcd leaves a member's folder behind when it falls back to a proxy, and cannot restart with it at any age.
    rmSync(join(site.getMachine("etcd-proxy").dataDir, "member"), { recursive: true });
    await site.restartMachines(proxies);
    expect(await site.readHttpStatus(`${url}?status`)).toBe("200");
    expect(await site.resolvePeers(domain)).toHaveLength(3);
    await site.awaitServing(proxies);
    for (const name of [...members, "node-proxy", "join-proxy"])
      await expectGreeting(site, `--endpoints=${site.getMachine(name).clientUrl}`);
  });

  test.concurrent("the command that the help of `quorate discover` shows starts its member again", async (context) => {
    const site = await Site.open(context, days);
    await site.startService();
    const url = await site.curl(`${SERVICE_URL}/new?size=1`);
    const [peer, client] = ["http://127.0.0.1:2380", "http://127.0.0.1:2379"];
    const shown = /^(?: {2}.*\n)+/m.exec(await site.ok(QUORATE, "discover", "--help"))?.[0] ?? "";
    const script = shown
      .replace("quorate discover ...", `${QUORATE} discover --discovery ${url} --name a --peer-urls ${peer}`)
      .replace("env $(", "exec env $(")
      .replace(" etcd --listen-peer-urls ...", ` ${site.etcd.etcd} --listen-peer-urls ${peer}`)
      .replace(
        "--listen-client-urls ...",
        `--listen-client-urls ${client} --advertise-client-urls ${client}`,
      );
    const start = async () => {
      const program = site.lab.start("a", "sh", ["-c", script], { place: site });
      await program.waitForOutput(READY);
      return program;
    };
    const first = await start();
    await site.etcdctl("put", "greeting", "hello");
    await first.stop();

    await site.passTime();
    await start();
    expect(await site.etcdctl("get", "--print-value-only", "greeting")).toBe("hello");
  });

  test.concurrent("a cluster that booted from the DNS names of listed members restarts", async (context) => {
    const site = await Site.open(context, days);
    await site.startService();
    const listed = DNS_MEMBERS.map(({ name, peerPort }) => `member=${name}=http://127.0.0.1:${peerPort}`);
    const url = await site.curl(`${SERVICE_URL}/new?size=3&${listed.join("&")}`);
    const domain = await bootFromDns(site, url);
    await site.startMachine(site.node, { name: "proxy", flags: [`--discovery-srv=${domain}`, "--proxy=on"] });
    await site.awaitServing(["proxy"]);

    await site.passTime();
    expect(await site.resolvePeers(domain)).toHaveLength(3);
    await site.restartMachines([...DNS_NAMES, "proxy"]);
    await site.awaitServing([...DNS_NAMES, "proxy"]);
    await expectGreeting(site, `--discovery-srv=${domain}`);
  });

  test.concurrent("a cluster that booted from the DNS names of an expiring token lasts as long as it was told", async (context) => {
    const site = await Site.open(context, days);
    await site.startService(`--cluster-ttl=${LIFETIME.token * 24}h`);
    const url = await site.curl(`${SERVICE_URL}/new?size=3`);
    for (const { name, peerPort } of DNS_MEMBERS)
      await site.curl(
        "--fail",
        "-XPUT",
        `${url}/${peerPort}`,
        `-dvalue=${name}=http://127.0.0.1:${peerPort}`,
      );
    const domain = await bootFromDns(site, url);
    await expectExpiryNotice(site, url, LIFETIME.token);
    const { dataDir, peerUrl, clientUrl } = site.getMachine("infra2");
    const flags = [
      "--name=infra2",
      `--data-dir=${dataDir}`,
      `--discovery-srv=${domain}`,
      ...["listen", "initial-advertise"].map((verb) => `--${verb}-peer-urls=${peerUrl}`),
      ...["listen", "advertise"].map((verb) => `--${verb}-client-urls=${clientUrl}`),
    ];
    const examine = () => site.run(QUORATE, "doctor", "--", site.etcd.etcd, ...flags);
    expect((await examine()).output).toContain("belongs to a token that expires");

    await site.passTime();
    await site.restartMachines(DNS_NAMES);
    if (!hasTokenExpired) {
      await site.awaitServing(DNS_NAMES);
      await expectGreeting(site, `--discovery-srv=${domain}`);
      return;
    }
    expect(await site.resolvePeers(domain)).toEqual([]);
    await site.getMachine("infra2").program.waitForOutput(/no such host/);
    // srv-lifetime.test.ts follows the advice that comes with this error.
    expectExit(
      await examine(),
      1,
      /token has expired.*token's names, which do not resolve on this machine.*the-members-dns-names-are-gone/s,
    );
  });

  test.concurrent("a public service has a valid certificate, and its signed clusters get their names back", async (context) => {
    const [, pebble] = openLab(context, findProgram("pebble"));
    const site = await Site.open(context, days);
    const service = `https://${PUBLIC_HOST}`;
    const directory = await prepareAcme(site, pebble);
    await site.startService(
      `--public=${PUBLIC_HOST}`,
      "--contact=ops@example.com",
      `--acme-directory=${directory}`,
    );
    const url = await site.curl(`${service}/new?size=1`);
    await expectExpiryNotice(site, url, 1);
    const listed = await site.curl(`${service}/new?size=1&member=a=http://192.0.2.1:2380`);
    const listedDomain = await site.curl(`${listed}?domain`);
    const joinUrl = await createJoinUrl(site, service, 1);
    await site.startMachine(site.node, { name: "open", flags: [`--discovery=${url}`] });
    await site.startMachine(withAgent(site.etcd, joinUrl), { name: "signed", scheme: "https" });
    await site.awaitServing(["open"]);
    const signedDomain = await site.curl(`${withoutSecret(joinUrl)}?domain`);
    await awaitReport(site, joinUrl, 0);

    await site.passTime();
    if (days >= LIFETIME.acmeCertificate) await site.service.waitForOutput(/obtained a certificate/);
    const expires = /^Expires: (.*)$/m.exec(await site.curl(`${service}/.well-known/security.txt`))?.[1];
    expect(Date.parse(expires ?? "")).toBeGreaterThan(Date.now());
    const isKept = days < LIFETIME.publicCluster;
    expect(await site.readHttpStatus(`${url}?status`)).toMatch(isKept ? /^200$/ : /^(404|410)$/);
    expect(await site.resolvePeers(listedDomain)).toHaveLength(1);
    expect(await site.resolvePeers(signedDomain, "etcd-server-ssl")).toHaveLength(isKept ? 1 : 0);

    await site.restartMachines(["open", "signed"]);
    const fresh = await site.curl(`${service}/new?size=1`);
    await site.startMachine(site.etcd, { name: "new", flags: [`--discovery=${fresh}`] });
    await site.awaitServing(["open", "new"]);
    await awaitReport(site, joinUrl, days);
    await eventually("the signed cluster's names resolve", async () => {
      return (await site.resolvePeers(signedDomain, "etcd-server-ssl")).length === 1 || undefined;
    });
    expect(await site.ok(QUORATE, "ctl", `--join-url=${joinUrl}`, ...PATIENT[3], "put", "a", "b")).toBe("OK");
  });

  test.concurrent("a signed cluster restarts, heals and keeps its backups, and an application was told to renew", async (context) => {
    const site = await Site.open(context, days);
    await site.startService();
    const joinUrl = await createJoinUrl(site, SERVICE_URL, 3);
    const operator = {
      operate: (command: string, ...flags: readonly string[]) =>
        site.run(QUORATE, command, `--join-url=${joinUrl}`, ...flags),
    };
    const backups = join(site.lab.dir, "backups");
    mkdirSync(backups);
    const boot = (name: string, kind: EtcdBinaries, replaceAfter: string) =>
      site.startMachine(withAgent(kind, joinUrl, replaceAfter), {
        name,
        scheme: "https",
        env: { QUORATE_BACKUP_TO: backups },
      });
    await Promise.all([boot("a", site.etcd, "5m"), boot("b", site.node, "5m"), boot("c", site.etcd, "5m")]);
    for (const name of ["a", "b", "c"]) await site.getMachine(name).program.waitForOutput(READY);
    await awaitReport(site, joinUrl, 0);
    await awaitBackup(backups, 1);
    await site.ok(QUORATE, "ctl", `--join-url=${joinUrl}`, ...PATIENT[3], "put", "greeting", "hello");
    const issue = () => operator.operate("credentials", "--name=app", "--dir=app");
    expectExit(await issue(), 0, new RegExp(`renew it before ${site.formatDay(LIFETIME.certificate)}`));

    // One machine does not survive the long stop. Its replacement comes long after the founding window.
    await site.passTime();
    const listBackups = () => readdirSync(backups).filter((name) => name.startsWith("cluster-"));
    const oldBackups = listBackups();
    await site.restartMachines(["a", "b"]);
    for (const name of ["a", "b"]) await site.getMachine(name).program.waitForOutput(READY);
    await boot("d", site.etcd, "1s");
    await site.getMachine("d").program.waitForOutput(/promoted the learner/);
    const { machines } = await awaitHealthy(operator);
    expect(machines.map(({ name }) => name).toSorted()).toEqual(["a", "b", "d"]);
    await eventually("there is a new backup", () =>
      Promise.resolve(listBackups().find((name) => !oldBackups.includes(name))),
    );
    // Retention must not take a long stop as a reason to delete the history.
    expect(listBackups()).toEqual(expect.arrayContaining(oldBackups));

    const endpoint = `--endpoints=${site.getMachine("a").clientUrl}`;
    const application = [endpoint, "--cacert=app/ca.pem", "--cert=app/cert.pem", "--key=app/key.pem"];
    if (hasCertificateExpired) {
      const inspected = await site.runOnDay(RENEWAL_DAY, "pki", "inspect", "app/cert.pem");
      expectExit(inspected, 1, /expires on .*`quorate credentials`/s);
      await expectRejection(site, application);
      expectExit(await site.run(QUORATE, "ctl", ...application, "get", "greeting"), 1, /expired/);
      expectExit(await issue(), 0, /renew it before/);
    }
    await expectGreeting(site, ...application);
  });

  test.concurrent("a cluster with certificates from `quorate pki` works until the day that it was told", async (context) => {
    const site = await Site.open(context, days);
    const pki = (...args: string[]) => site.ok(QUORATE, "pki", ...args);
    await pki("init");
    const lastDay = `valid until ${site.formatDay(LIFETIME.certificate)}`;
    for (const kind of ["server", "peer"])
      expect(await pki(kind, "--name=a", "--hosts=127.0.0.1")).toContain(lastDay);
    expect(await pki("client", "--name=root")).toContain(lastDay);
    const client = [
      "--cacert",
      "pki/ca.pem",
      "--cert",
      "pki/root-client.pem",
      "--key",
      "pki/root-client.key",
    ];
    const flags = [
      "--initial-cluster=a=https://127.0.0.1:2380,b=https://127.0.0.1:2390",
      ...listTlsFlags("--", "pki/a-server"),
      ...listTlsFlags("--peer-", "pki/a-peer"),
    ];
    // Real etcd would judge the certificates by the present time.
    await site.startMachine(site.node, {
      name: "a",
      scheme: "https",
      clientPort: 2379,
      peerPort: 2380,
      flags,
    });
    await site.startMachine(site.node, { name: "b", scheme: "https", peerPort: 2390, flags });
    await site.awaitServing(["a", "b"], ...client);
    const endpoint = "--endpoints=https://127.0.0.1:2379";
    await site.ok(QUORATE, "ctl", endpoint, ...client, ...PATIENT[3], "put", "greeting", "hello");

    await site.passTime();
    await site.restartMachines(["a", "b"]);
    if (hasCertificateExpired) {
      const inspected = await site.runOnDay(RENEWAL_DAY, "pki", "inspect", "pki/a-peer.pem");
      expectExit(inspected, 1, /expires on .*`quorate pki renew`/s);
      await site.getMachine("a").program.waitForOutput(/the certificate has expired/);
      await expectRejection(site, [endpoint, ...client]);
      await pki("renew");
    }
    await site.awaitServing(["a", "b"], ...client);
    await expectGreeting(site, endpoint, ...client);
  });
});

// These setups must never fail, so the greatest age covers the others.
describe("after 13 months", () => {
  test.concurrent("members with --auto-tls restart", async (context) => {
    const site = await Site.open(context, THIRTEEN_MONTHS);
    const flags = ["--initial-cluster=a=https://127.0.0.1:2380,b=https://127.0.0.1:2390"];
    flags.push("--auto-tls", "--peer-auto-tls");
    await site.startMachine(site.node, { name: "a", scheme: "https", peerPort: 2380, flags });
    await site.startMachine(site.etcd, { name: "b", scheme: "https", peerPort: 2390, flags });
    await site.awaitServing(["a", "b"], "--insecure");

    await site.passTime();
    await site.restartMachines(["a", "b"]);
    await site.awaitServing(["a", "b"], "--insecure");
    // A client may also trust the certificate's file.
    const { dataDir, clientUrl } = site.getMachine("a");
    const health = await site.curl(
      "--cacert",
      join(dataDir, "fixtures/client/cert.pem"),
      `${clientUrl}/health`,
    );
    expect(health).toContain('"health":"true"');
  });

  test.concurrent.for(["--extra=1", "--dns", "--signed"])(
    "`quorate up %s` resumes its folder",
    async (flag, context) => {
      const site = await Site.open(context, THIRTEEN_MONTHS);
      const up = (script: string) => site.ok(QUORATE, "up", flag, "--data-dir=up", "--exec", script);
      const ctl = `${QUORATE} ctl ${PATIENT[3].join(" ")}`;
      await up(`${ctl} put greeting hello`);

      await site.passTime();
      site.skipGraceHour("up/discovery");
      const { discoveryUrl } = JSON.parse(readFileSync(join(site.lab.dir, "up/up.json"), "utf8"));
      const page = `curl -sS -o/dev/null -w%{http_code} ${discoveryUrl}?status`;
      expect(await up(`${ctl} get --print-value-only greeting; ${page}`)).toBe("hello\n200");
    },
  );
});

const DNS_MEMBERS = [1, 2, 3].map((number) => ({ name: `infra${number}`, peerPort: 2370 + 10 * number }));
const DNS_NAMES = DNS_MEMBERS.map(({ name }) => name);

/** Boots etcd, the node and `quorate join` from a complete token's SRV records. @returns the token's domain. */
async function bootFromDns(site: Site, url: string): Promise<string> {
  const domain = await site.curl(`${url}?domain`);
  const joining = { ...site.node, command: ["join", "--", site.etcd.etcd] };
  for (const [at, { name, peerPort }] of DNS_MEMBERS.entries()) {
    const flags = [`--discovery-srv=${domain}`];
    const kind = [site.node, site.etcd][at] ?? joining;
    await site.startMachine(kind, { name, peerPort, clientPort: peerPort - 1, flags });
  }
  await site.awaitServing(DNS_NAMES);
  await site.etcdctl("put", "greeting", "hello");
  return domain;
}

async function expectGreeting(site: Site, ...flags: readonly string[]): Promise<void> {
  expect(await site.etcdctl(...flags, "get", "--print-value-only", "greeting")).toBe("hello");
}

/** Checks that a new token says on which day it and its DNS names expire. */
async function expectExpiryNotice(site: Site, url: string, days: number): Promise<void> {
  const status = JSON.parse(await site.curl(`${url}?status`));
  expect(status.lifetime).toMatch(new RegExp(`DNS names.*${site.formatDay(days)}`));
}

async function expectRejection(site: Site, flags: readonly string[]): Promise<void> {
  const result = await site.run(site.etcd.etcdctl, ...flags, "get", "greeting");
  expectExit(result, 1, /expired|bad certificate|connection closed|broken pipe|reset/);
}

async function createJoinUrl(site: Site, service: string, size: number): Promise<string> {
  const output = await site.ok(QUORATE, "new", "--signed", `--size=${size}`, `--server=${service}`);
  return /^quorate(?:\+http)?:\/\/\S+$/m.exec(output)?.[0] ?? "";
}

/** Waits for a report that is dated at least this many days after the site was opened. */
async function awaitReport(site: Site, joinUrl: string, days: number): Promise<void> {
  const read = async (): Promise<true | undefined> => {
    const { signed } = JSON.parse(await site.curl("--fail", `${withoutSecret(joinUrl)}?status`));
    return signed.reported_at >= site.formatDay(days) || undefined;
  };
  await eventually("the cluster has reported", read, SLOW_POLL_MS);
}

function listTlsFlags(prefix: string, pair: string): readonly string[] {
  const flags = [`cert-file=${pair}.pem`, `key-file=${pair}.key`, "trusted-ca-file=pki/ca.pem"];
  return [...flags, "client-cert-auth"].map((flag) => prefix + flag);
}

/**
 * Starts pebble, and stores the certificate that the service would have obtained in the past, because pebble cannot issue
 * one with a past date. All programs then trust both CAs. @returns the URL of pebble's directory.
 */
async function prepareAcme(site: Site, pebble: string): Promise<string> {
  const { dir } = site.lab;
  const read = (...files: string[]): string => files.map((file) => readFileSync(join(dir, file))).join("");
  const pki = (...args: string[]) => site.ok(QUORATE, "pki", ...args);
  await pki("init");
  await pki("server", "--name=pebble", "--hosts=localhost", "--validity=1000d");
  await pki("server", "--name=service", `--hosts=${PUBLIC_HOST}`, `--validity=${LIFETIME.acmeCertificate}d`);
  const stored = join(dir, "service/acme/localhost-14000-dir");
  mkdirSync(stored, { recursive: true, mode: 0o700 });
  writeFileSync(join(stored, `${PUBLIC_HOST}.pem`), read("pki/service-server.key", "pki/service-server.pem"));

  const config = {
    listenAddress: "127.0.0.1:14000",
    managementListenAddress: "127.0.0.1:15000",
    certificate: "pki/pebble-server.pem",
    privateKey: "pki/pebble-server.key",
    httpPort: 80,
  };
  writeFileSync(join(dir, "pebble.json"), JSON.stringify({ pebble: config }));
  const env = { PEBBLE_VA_NOSLEEP: "1", PEBBLE_WFE_NONCEREJECT: "0" };
  site.lab.start("pebble", pebble, ["-config", "pebble.json"], { env, place: site });
  const root = await eventually("pebble listens", () =>
    site.curl("--cacert", "pki/ca.pem", "https://localhost:15000/roots/0"),
  );
  const trusted = join(dir, "trusted.pem");
  writeFileSync(trusted, read("pki/ca.pem") + root);
  Object.assign(site.env, { SSL_CERT_FILE: trusted, CURL_CA_BUNDLE: trusted });
  return "https://localhost:14000/dir";
}
