/** The options that `--public` leads to, and the service that runs with them. */
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:http2";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { chooseHsts, listCaaRecords } from "#discovery/config/zones.ts";
import { startServing } from "#discovery/server.ts";
import { must } from "#lib/assert.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { ensureSelfSigned } from "#net/pki/self-signed.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const HOST = "discovery.example.com";
const ADDRESSES = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
const WILDCARD = ADDRESSES.some(({ family }) => family === "IPv6") ? "[::]" : "0.0.0.0";
const read = (flags: readonly string[], environment = {}) =>
  must(readServeOptions([`--public=${HOST}`, ...flags], environment), () => "no options");

test("--public sets the ports, names and limits of a public service", () => {
  const options = read(["--contact=ops@example.com"]);
  expect(options).toMatchObject({
    acme: { host: HOST, contact: "ops@example.com" },
    listenHttp: [{ scheme: "https", port: 443 }, { scheme: "http", port: 80 }, { host: "127.0.0.1" }],
    publicUrl: `https://${HOST}`,
    dnsZones: [`d.${HOST}`],
    allowCustomTokens: false,
    maxSize: 9,
    permanentTokensMax: 50,
    tokenTtlMs: 86_400_000,
    clusterTtlMs: 30 * 86_400_000,
    rateLimit: 2,
    clientLimit: 200,
    dnsRateLimit: 200,
  });
  expect(options.listenDns.filter(({ host, port }) => port !== 53 || host.startsWith("127."))).toEqual([]);
});

test("the flags that the reference gives for an existing service keep its zone, addresses and custom tokens", () => {
  const page = readFileSync(join(import.meta.dirname, "../../../../docs/reference/limits.md"), "utf8");
  const table = /^\| To keep .*?\n\n/ms.exec(page)?.[0] ?? "";
  // A flag that the table shows without a value depends on the installation, except for the boolean one.
  const flags = table.match(/(?<=`)(?:--[\w-]+ [^`]+|--allow-custom-tokens)(?=`)/g) ?? [];
  const argv = [`--public=${HOST}`, ...flags.flatMap((each) => each.split(" "))];
  const { dnsZones, listenHttp, listenDns, allowCustomTokens } = must(
    readServeOptions([], {}),
    () => "no options",
  );
  expect(readServeOptions(argv, {})).toMatchObject({ dnsZones, listenHttp, listenDns, allowCustomTokens });
});

test("flags and variables override the defaults of --public, but an empty variable does not", () => {
  const environment = { QUORATE_MAX_SIZE: "5", QUORATE_RATE_LIMIT: "", QUORATE_LISTEN_DNS: "" };
  expect(read(["--private-metrics=false", "--admin-key=keys"], environment)).toMatchObject({
    privateMetrics: false,
    access: { adminKeyFile: "keys", generatesAdminKey: false },
    maxSize: 5,
    rateLimit: 2,
    listenDns: [],
  });
});

test.each(["--cert-file=c --key-file=k", "--listen-http=http://:8087"])("%s turns ACME off", (flags) => {
  expect(read(flags.split(" ")).acme).toBeUndefined();
});

test.each([
  ["--public=https://discovery.example.com", "expected a domain name"],
  ["--contact=ops", "expected an email address"],
  ["--acme-directory=http://ca.test/dir", "expected a URL such as https://"],
  [
    "--listen-http=http://:80 --acme-directory=https://ca.test",
    "--acme-directory needs --public and an https",
  ],
  ["--acme-eab-kid=a", "--acme-eab-kid needs either --acme-eab-hmac-key-file or QUORATE_ACME_EAB_HMAC_KEY"],
  ["--acme-eab-hmac-key-file=f", "needs --acme-eab-kid"],
  ["--listen-http=http://:80 --acme-eab-kid=a", "--acme-eab-kid needs --public and an https"],
  ["--listen-http=https://:443", "--public needs port 80"],
  ["--cert-file=c", `https://${WILDCARD}:443 needs --cert-file and --key-file`],
  ["--client-cert-auth --trusted-ca-file=ca", "--client-cert-auth needs --cert-file"],
])("--public with %s is rejected", (flags, message) => {
  expect(() => read(flags.split(" "))).toThrow(message);
});

async function serve(...flags: string[]) {
  const data = createTemporaryFolder();
  const { certFile, keyFile } = await ensureSelfSigned(data, [HOST], 1, silentLogger);
  const listen = "--listen-http=http://0.0.0.0:0,http://127.0.0.1:0,https://127.0.0.1:0";
  const files = [`--data-dir=${data}`, `--cert-file=${certFile}`, `--key-file=${keyFile}`];
  const lines: string[] = [];
  const service = await startServing(
    read([listen, "--listen-dns=127.0.0.1:0", ...files, ...flags]),
    createLogger("debug", (line) => lines.push(line)),
  );
  onTestFinished(() => service.close());
  const [exposed = "", local = "", secure = ""] = service.httpAddresses.map((url) =>
    url.replace("0.0.0.0", "127.0.0.1"),
  );
  const [, key = ""] = readFileSync(join(data, "admin.key"), "utf8").trim().split(" ");
  return { exposed, local, secure, dns: service.dnsAddresses, key, log: () => lines.join("") };
}

test("port 80 redirects browsers, and rejects programs and gRPC", async () => {
  const { exposed } = await serve();
  const page = await fetch(`${exposed}//other.test/?a=b`, {
    headers: { Accept: "text/html" },
    redirect: "manual",
  });
  expect(page.headers.get("location")).toBe(`https://${HOST}//other.test/?a=b`);
  for (const method of ["GET", "PUT", "POST"]) {
    const response = await fetch(`${exposed}/new`, { method, redirect: "manual" });
    expect([response.status, await response.text()]).toEqual([
      403,
      expect.stringMatching(`"HTTPS Required".*use https://${HOST}`),
    ]);
  }
  const session = connect(exposed).on("error", () => undefined);
  const first = await new Promise((resolve) => {
    for (const event of ["remoteSettings", "close"]) session.once(event, () => resolve(event));
  });
  session.destroy();
  expect(first).toBe("close");
});

test("/metrics needs the generated admin key, except over loopback without a proxy", async () => {
  const { local, key, log } = await serve();
  const status = async (url: string, headers = {}) => (await fetch(`${url}/metrics`, { headers })).status;
  const proxied = { "X-Forwarded-For": "127.0.0.1" };
  expect(await status(local)).toBe(200);
  expect(await status(local, proxied)).toBe(401);
  expect(await status(local, { ...proxied, Authorization: `Bearer ${key}` })).toBe(200);
  expect(await status((await serve("--trust-proxy=127.0.0.1")).local)).toBe(401);
  expect(log()).not.toContain(key);
});

test("the plain home page lists /metrics only if it is public", async () => {
  const home = async (...flags: string[]) => (await fetch((await serve(...flags)).local)).text();
  expect(await home()).toContain("stored\nGET /openapi.json");
  expect(await home("--private-metrics=false")).toContain("GET /metrics");
});

test("--public warns only if --contact is missing", async () => {
  const warnings = async (...flags: string[]) =>
    (await serve(...flags)).log().match(/^.*"level":"warn".*(?:cookies|contact).*$/gm);
  expect(await warnings()).toEqual([expect.stringContaining("set --contact")]);
  expect(await warnings("--contact=ops@example.com")).toBeNull();
});

test("the start logs the delegation, with advice if the zone shares the host's domain", async () => {
  const shared = (await serve()).log();
  expect(shared).toContain(`"d.${HOST}. IN NS ${HOST}."`);
  expect(shared).toContain("cookies of example.com");
  const glue = ["--dns-name-server=ns.example.net", "--dns-name-server-address=192.0.2.53"];
  const apart = (await serve("--dns-zone=example.net", ...glue)).log();
  expect(apart).toContain('["example.net. IN NS ns.example.net.","ns.example.net. IN A 192.0.2.53"]');
  expect(apart).not.toContain("cookies");
});

const HSTS = "max-age=31536000";

test("--public sends HSTS over TLS only, and its zone forbids certificates", async () => {
  const { exposed, local, secure, dns } = await serve();
  const session = connect(secure, { rejectUnauthorized: false });
  const [headers] = (await once(session.request({ ":path": "/admin" }), "response")) as unknown[];
  session.destroy();
  expect(headers).toMatchObject({ "strict-transport-security": `${HSTS}; includeSubDomains` });
  for (const url of [exposed, local])
    expect((await fetch(url)).headers.has("strict-transport-security")).toBe(false);
  const resolver = new Resolver();
  resolver.setServers(dns);
  expect(await resolver.resolveCaa(`d.${HOST}`)).toMatchObject([{ critical: 0, issue: ";" }]);
});

test.each([
  ["--dns-zone=example.net", HSTS, [";"]],
  ["--dns-caa=letsencrypt.org,pki.goog", HSTS, ["letsencrypt.org", "pki.goog"]],
  ["--dns-caa=any", HSTS, []],
  ["--dns-zone=example.com", HSTS, []],
  ["--listen-dns=", HSTS, [";"]],
  [`--public-url=http://${HOST}`, undefined, [";"]],
])("with %s, HSTS leaves subdomains alone", (flag, hsts, issuers) => {
  const options = read([flag]);
  expect(chooseHsts(options)).toBe(hsts);
  expect(listCaaRecords(options).flatMap<unknown>(({ data }) => data)).toEqual(issuers);
});

test.for([
  { allowed: "D.example.net.", warns: true },
  { allowed: "example.net,own.d.example.net", warns: false },
])(
  "the service warns only if --dns-allow-domain names a --dns-zone itself: $allowed",
  async ({ allowed, warns }) => {
    const { log } = await serve("--dns-zone=d.example.net", `--dns-allow-domain=${allowed}`);
    expect(log().includes("is in both --dns-zone and --dns-allow-domain")).toBe(warns);
  },
);
