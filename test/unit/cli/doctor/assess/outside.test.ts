import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { assessServiceFromOutside, type OutsideFacts } from "#cli/doctor/assess/outside.ts";
import { parseAbout } from "#cli/doctor/collect/outside.ts";
import { readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { startServing } from "#discovery/server.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createAuthority, getKeyPairFiles, issuePair } from "#net/pki/authority.ts";
import { createFolderWith, examine, getFreeUrl, listCodes } from "../support.ts";

const URL = "https://discovery.example.com";
const reply = (status: number, body = "", headers = {}) => ({ status, body, headers });
const ABOUT = { url: URL, public: true, acme: true, zones: [] };
const GOOD: OutsideFacts = {
  url: URL,
  host: "discovery.example.com",
  addresses: ["192.0.2.53"],
  connection: { type: "connected", shown: undefined, answer: "" },
  health: reply(200, "OK"),
  about: ABOUT,
  metrics: reply(401),
  grpcFailure: undefined,
  challenge: reply(404, "no such challenge is pending"),
  plainHealth: reply(403),
};
const METRICS = reply(200, "# TYPE quorate_tokens gauge");

test.for<[string, Partial<OutsideFacts>, string[]]>([
  ["works", {}, []],
  ["has no address", { connection: { type: "unknownHost" } }, ["service_nameless"]],
  ["has no certificate yet", { connection: { type: "wantsCertificate" } }, ["service_unreachable"]],
  ["cannot store", { health: reply(503, "disk full") }, ["service_unhealthy"]],
  [
    "was named with http://",
    { health: reply(403, "plain HTTP would expose your token") },
    ["service_unreachable"],
  ],
  ["is full", { health: reply(200, "OK", { "x-quorate-warning": "full" }) }, ["service_full"]],
  ["is behind an HTTP/1 proxy", { grpcFailure: "Protocol error" }, ["service_no_grpc"]],
  ["returns other URLs", { about: { ...ABOUT, url: "http://10.0.0.1:8087" } }, ["service_url_differs"]],
  ["is too old to describe itself", { about: undefined }, ["service_about_unknown"]],
  ["exposes its metrics", { metrics: METRICS }, ["metrics_public"]],
  ["shows its metrics over loopback", { metrics: METRICS, addresses: ["127.0.1.1"] }, []],
  ["has port 80 closed", { challenge: undefined }, ["port_80_closed"]],
  ["shares port 80 with a web server", { challenge: reply(404, "nginx") }, ["port_80_closed"]],
  ["needs no port 80", { challenge: undefined, about: { ...ABOUT, acme: false } }, []],
  ["also serves plain HTTP", { plainHealth: reply(200, "OK") }, ["service_plain_http"]],
])("doctor checks a public service that %s", ([, facts, codes]) => {
  expect(listCodes(assessServiceFromOutside({ ...GOOD, ...facts }, new Date()).findings)).toEqual(codes);
});

test("doctor checks a certificate's CA, name and expiry, and leaves a short-lived one time to renew", async () => {
  const folder = createFolderWith();
  const now = new Date();
  const lifeMs = 6 * 86_400_000;
  const files = getKeyPairFiles(folder, "server");
  const request = { commonName: "server", hosts: [GOOD.host], usages: ["server"] } as const;
  await issuePair(await createAuthority(folder, "CA", 2 * lifeMs, now), files, request, lifeMs, now);
  const certificate = new X509Certificate(readFileSync(files.certFile));
  const from = certificate.validFromDate.getTime();
  const to = certificate.validToDate.getTime();
  const codesAt = (share: number, refusal?: string, host = GOOD.host) => {
    const connection = { type: "connected", shown: { certificate, refusal }, answer: "" } as const;
    return listCodes(
      assessServiceFromOutside({ ...GOOD, host, connection }, new Date(from + share * (to - from))).findings,
    );
  };
  expect(codesAt(0.7)).toEqual([]);
  expect(codesAt(0.8)).toEqual(["certificate_expires_soon"]);
  expect(codesAt(1.1, "CERT_HAS_EXPIRED")).toEqual(["certificate_expired"]);
  expect(codesAt(0.5, "CERT_HAS_EXPIRED")).toEqual(["certificate_rejected"]);
  expect(codesAt(0.5, "UNABLE_TO_VERIFY_LEAF_SIGNATURE")).toEqual(["certificate_authority"]);
  expect(codesAt(0.5, undefined, "other.example.com")).toEqual(["certificate_name_missing"]);
});

test("doctor keeps no name or address from a service that is unsafe to paste", async () => {
  const text = fc.oneof(fc.string(), fc.domain(), fc.ipV6(), fc.constant("fe80::1%$(id)"), fc.jsonValue());
  await fc.assert(
    fc.property(fc.oneof(fc.constant(URL), text), text, text, text, (url, zone, name, address) => {
      const zones = [{ name: zone, name_servers: [{ name, addresses: [address] }] }];
      const found = parseAbout(JSON.stringify({ url, zones }));
      const servers = found?.zones.flatMap((each) => [
        each.name,
        ...each.name_servers.flatMap(Object.values),
      ]);
      expect([found?.url, servers].flat(3).join("")).toMatch(/^[\w.:/%-]*$/);
    }),
  );
});

test("doctor recognizes a running discovery service by its URL, and finds no problem", async () => {
  const url = await getFreeUrl();
  const flags = [`--listen-http=${url}`, "--listen-dns=", `--data-dir=${createFolderWith()}`];
  const service = await startServing(readServeOptions(flags, {}) as ServeOptions, silentLogger);
  onTestFinished(() => service.close());
  expect(await examine([url])).toEqual([]);
});
