/** `quorate serve --public` with pebble, the test CA of Let's Encrypt, and with real etcd. */
import { globSync, mkdirSync, readFileSync, rmdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  etcd35,
  etcd37,
  findProgram,
  QUORATE,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { ProgramClock } from "#test/support/lab/program-clock.ts";
import { getFreePort } from "#test/support/ports.ts";
import { startRecordingProxy } from "#test/support/recording-proxy.ts";

const pebble = findProgram("pebble");
const OBTAINED = /\{.*obtained a certificate.*\}/;
const FAILED = /\{.*cannot obtain a certificate.*\}/;

/** Prepares the ports and the directory's certificate of a CA, and the command of a service that uses it. */
async function prepare(lab: Lab, caHost = "localhost") {
  const acme = await getFreePort();
  const management = await getFreePort();
  const secure = await getFreePort();
  const plain = await getFreePort();
  const local = await getFreePort();
  const authority = await makeAuthority(lab);
  const { cert, key } = await authority.issue("ca-server", ["DNS:localhost", `DNS:${caHost}`]);
  const url = `https://localhost:${secure}`;
  const root = join(lab.dir, "root.pem");
  const flags = [
    "--public=localhost",
    `--acme-directory=https://${caHost}:${acme}/dir`,
    `--public-url=${url}`,
    `--listen-http=https://127.0.0.1:${secure},http://0.0.0.0:${plain},http://127.0.0.1:${local}`,
    "--listen-dns=",
  ];
  const curl = (...args: string[]) => lab.ok("curl", ["-sS", ...args]);
  return {
    url,
    root,
    caFile: authority.ca,
    curl,
    plainUrl: `http://127.0.0.1:${plain}`,
    ca: { port: acme, cert: readFileSync(cert), key: readFileSync(key) },
    metrics: () => curl(`http://127.0.0.1:${local}/metrics`),
    serial: async () =>
      /Serial Number:(\w+)/.exec(await curl("-k", "-o/dev/null", "-w%{certs}", `${url}/health`))?.[1],
    serve: (
      env: Record<string, string> = { SSL_CERT_FILE: authority.ca },
      more = ["--contact=ops@example.com"],
    ) => lab.start("service", QUORATE, ["serve", ...flags, ...more], { env }),
    async startPebble(settings: object = {}) {
      const config = {
        listenAddress: `127.0.0.1:${acme}`,
        managementListenAddress: `127.0.0.1:${management}`,
        certificate: cert,
        privateKey: key,
        httpPort: plain,
        ...settings,
      };
      writeFileSync(join(lab.dir, "pebble.json"), JSON.stringify({ pebble: config }));
      const env = { PEBBLE_VA_NOSLEEP: "1", PEBBLE_WFE_NONCEREJECT: "0" };
      const program = lab.start("pebble", "pebble", ["-config", "pebble.json"], { env });
      for (const path of [`${acme}/dir`, `${management}/roots/0`])
        await eventually("pebble listens", () =>
          curl("--cacert", authority.ca, "-o", root, `https://localhost:${path}`),
        );
      return program;
    },
  };
}

const parseLogLine = ([line]: RegExpExecArray) => JSON.parse(line) as Record<string, string>;

/** Moves the clock to the time at which the first certificate is due, and waits for the next certificate. */
async function renew(service: Program, clock: ProgramClock): Promise<Record<string, string>> {
  const { "renew-at": renewAt = "" } = parseLogLine(await service.waitForOutput(OBTAINED));
  const mark = service.mark();
  // The log rounds the time down.
  clock.set(Date.parse(renewAt) + 1);
  return parseLogLine(await service.waitForOutput(OBTAINED, mark));
}

test.concurrent("--public gets a certificate from --acme-directory, etcd boots over it with v2 and gRPC, and a restart keeps the keys", async (context) => {
  const newest = etcd37.type === "found" ? etcd37 : quorateNode;
  const [lab, [, [v2, v3]]] = openLab(context, requireBoth(pebble, requireBoth(etcd35, newest)));
  const site = await prepare(lab);
  const ca = await site.startPebble();
  const service = site.serve();
  await service.waitForOutput(OBTAINED);

  const newToken = () => site.curl("--cacert", site.root, `${site.url}/new?size=1`);
  const first = await newToken();
  const second = await newToken();
  const env = { SSL_CERT_FILE: site.root };
  const grpc = [`--discovery-token=${second.slice(-32)}`, "--discovery-insecure-transport=false"];
  const plain = await startMember(lab, v2, {
    name: "plain",
    flags: [`--discovery=${first.replace(site.url, site.plainUrl)}`],
  });
  await plain.program.waitForOutput(/plain HTTP would expose your token/);
  await waitUntilReady([
    await startMember(lab, v2, { name: "a", flags: [`--discovery=${first}`], env }),
    await startMember(lab, v3, { name: "b", flags: [...grpc, `--discovery-endpoints=${site.url}`], env }),
  ]);

  const files = globSync(join(lab.dir, "quorate-data/{admin.key,acme/*/*}"));
  expect(files.map((file) => statSync(file).mode & 0o777)).toEqual([0o600, 0o600, 0o600, 0o600]);
  const contents = () => files.map((file) => readFileSync(file, "utf8"));
  const before = contents();
  await Promise.all([service.stop(), ca.stop()]);
  await site.serve().waitForOutput(/ready to serve/);
  expect(await site.curl("--cacert", site.root, `${site.url}/health`)).toBe("OK");
  expect(contents()).toEqual(before);
});

test.concurrent("a short-lived certificate is renewed without a restart, and stays when the CA is gone", async (context) => {
  const [lab] = openLab(context, pebble);
  const site = await prepare(lab);
  const ca = await site.startPebble({ certificateValidityPeriod: 5 });
  const clock = new ProgramClock(lab);
  const service = site.serve({ SSL_CERT_FILE: site.caFile, ...clock.env });
  await service.waitForOutput(OBTAINED);
  const first = await site.serial();
  const { "not-after": notAfter = "" } = await renew(service, clock);
  await ca.stop();
  const renewed = await site.serial();
  expect(renewed).not.toBe(first);
  clock.set(Date.parse(notAfter) - 1);
  const refused = await service.waitForOutput(FAILED);
  expect(parseLogLine(refused)).toMatchObject({
    msg: "cannot obtain a certificate; the old one stays in use",
    error: expect.stringContaining("connection refused; check --acme-directory"),
  });
  expect(await site.serial()).toBe(renewed);
  expect(await site.metrics()).toMatch(/^quorate_certificate_failures [1-9]/m);
});

test.concurrent("a certificate that could not be stored is fetched again after a restart, without a new order", async (context) => {
  const [lab] = openLab(context, pebble);
  const site = await prepare(lab);
  const ca = await site.startPebble();
  const stem = join(lab.dir, `quorate-data/acme/localhost-${site.ca.port}-dir/localhost`);
  mkdirSync(`${stem}.pem`, { recursive: true });
  const service = site.serve();
  await service.waitForOutput(FAILED);
  await service.stop("SIGKILL");
  expect(statSync(`${stem}.order.json`).mode & 0o777).toBe(0o600);
  rmdirSync(`${stem}.pem`);
  rmSync(`${stem}.retry.json`);
  // Without --contact, there is nothing to update in the account, and pebble rejects an empty update.
  const [line] = await site
    .serve(undefined, [])
    .waitForOutput(/\{.*(obtained|cannot obtain) a certificate.*\}/);
  expect(line).toMatch(OBTAINED);
  expect(await site.curl("--cacert", site.root, `${site.url}/health`)).toBe("OK");
  expect(ca.output.match(/Issued certificate serial/g)).toHaveLength(1);
});

test.concurrent("a failed validation says what to check, and visitors learn that there is no certificate", async (context) => {
  const [lab] = openLab(context, pebble);
  const site = await prepare(lab);
  await site.startPebble({ httpPort: await getFreePort() });
  const { error } = parseLogLine(await site.serve().waitForOutput(FAILED));
  expect(error).toMatch(/could not validate localhost: .*refused.*port 80 is open/);
  expect(await site.curl("-HAccept: text/html", site.plainUrl)).toContain("has no certificate yet");
  await expect(site.serial()).rejects.toThrow("handshake failure");
});

test.concurrent("Retry-After is honoured, also after a restart", async (context) => {
  const [lab] = openLab(context, findProgram("openssl"));
  const site = await prepare(lab);
  let requests = 0;
  const ca = createServer(site.ca, (_request, response) => {
    requests++;
    response.writeHead(429, { "Retry-After": "86400" }).end();
  }).listen(site.ca.port, "127.0.0.1");
  lab.onClose(() => ca.close());
  const service = site.serve();
  const { "next-attempt": next = "" } = parseLogLine(await service.waitForOutput(FAILED));
  expect(Date.parse(next) - Date.now()).toBeGreaterThan(23 * 3_600_000);
  await service.stop("SIGKILL");
  expect(parseLogLine(await site.serve().waitForOutput(FAILED))["next-attempt"]).toBe(next);
  expect(requests).toBe(1);
});

test("the service reaches its CA through a proxy with a password", async (context) => {
  const [lab] = openLab(context, pebble);
  const site = await prepare(lab, "acme.test");
  await site.startPebble();
  const proxy = await startRecordingProxy();
  const env = { NODE_EXTRA_CA_CERTS: site.caFile, HTTPS_PROXY: proxy.url, NO_PROXY: "", no_proxy: "" };
  await site.serve(env).waitForOutput(OBTAINED);
  expect(new Set(proxy.requests)).toEqual(new Set([`CONNECT acme.test:${site.ca.port}`]));
});

const HMAC_KEY = "q3Zt-8mKx_1VbN7cR0yLw5HdJ2sUe9AfGi4oPnT6XkE";
const WITH_BINDING = { externalAccountBindingRequired: true, externalAccountMACKeys: { customer: HMAC_KEY } };

test.concurrent("a CA that requires --acme-eab-kid and --acme-eab-hmac-key-file issues and renews the certificate", async (context) => {
  const [lab] = openLab(context, pebble);
  const site = await prepare(lab);
  await site.startPebble({ ...WITH_BINDING, certificateValidityPeriod: 5 });
  const file = join(lab.dir, "hmac.key");
  writeFileSync(file, `${HMAC_KEY}\n`);
  const clock = new ProgramClock(lab);
  const service = site.serve({
    ...clock.env,
    SSL_CERT_FILE: site.caFile,
    QUORATE_ACME_EAB_KID: "customer",
    QUORATE_ACME_EAB_HMAC_KEY_FILE: file,
  });
  await service.waitForOutput(OBTAINED);
  // The renewal must not depend on the binding, which a CA may accept only once.
  writeFileSync(file, "spent");
  await expect(renew(service, clock)).resolves.toMatchObject({ host: "localhost" });
});

test.concurrent.for([
  ["missing", {}, /requires external account binding.*--acme-eab-kid/],
  [
    "wrong",
    { QUORATE_ACME_EAB_KID: "customer", QUORATE_ACME_EAB_HMAC_KEY: `A${HMAC_KEY.slice(1)}` },
    /rejected the account with the key ID "customer": .*check --acme-eab-kid/,
  ],
] as const)(
  "a %s external account binding says what to set, and a restart with it succeeds at once",
  async ([, variables, advice], context) => {
    const [lab] = openLab(context, pebble);
    const site = await prepare(lab);
    await site.startPebble(WITH_BINDING);
    const service = site.serve({ SSL_CERT_FILE: site.caFile, ...variables });
    const failed = await service.waitForOutput(FAILED);
    expect(parseLogLine(failed)["error"]).toMatch(advice);
    expect(failed.input).not.toContain(HMAC_KEY.slice(1));
    await service.stop();
    const binding = { QUORATE_ACME_EAB_KID: "customer", QUORATE_ACME_EAB_HMAC_KEY: HMAC_KEY };
    const obtained = await site.serve({ SSL_CERT_FILE: site.caFile, ...binding }).waitForOutput(OBTAINED);
    expect(obtained.input).not.toMatch(FAILED);
  },
);
