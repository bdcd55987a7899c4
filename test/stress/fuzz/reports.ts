/** Fuzzes reports. A damaged report is refused, or else it yields DNS records and a list that etcd can parse. */
import { deepStrictEqual, strictEqual } from "node:assert";
import { clusterRecords } from "#discovery/dns/cluster-records.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { createCluster } from "#discovery/rules/cluster-rules.ts";
import { parseMemberValue } from "#discovery/rules/member-value.ts";
import { listingOf } from "#discovery/rules/reports/current-members.ts";
import { parseReport } from "#discovery/rules/reports/parse-report.ts";
import { warningsOf } from "#discovery/rules/warnings.ts";
import { RefusedError } from "#lib/errors.ts";
import { Random } from "#test/sim/random.ts";
import { encodeReport, type Report } from "#wire/report/report.ts";
import { isSignedBy } from "#wire/report/report-key.ts";
import { damage } from "./json.ts";

const REPORTS = 1500;
const NAMES = ["", "a", "A", "a=b", "a,b", "1-client", "<b>", "é", "x".repeat(255)];
const HOSTS = ["10.0.0.1", "[::1]", "[fe80::1%25eth0]", "0.0.0.0", "a.example.test", "LOCALHOST."];
const SITE = { origin: "example.test", labels: "name", taken: new Set<string>(), clientPort: 2379 } as const;
const FOUNDED = createCluster(
  { maxSize: 1, tokenTtlMs: 1, allowedDomains: [] },
  "t" as Token,
  { size: 1, baseUrl: "", declared: [{ name: "a", peerUrl: "http://10.0.0.1:2380" }] },
  { now: 0, nextIndex: 2 },
);

export function fuzzReports(seed: number): Promise<number> {
  const random = new Random(seed);
  for (let count = 0; count < REPORTS; count += 1) {
    const report = randomReport(random);
    let body = encodeReport(report);
    try {
      deepStrictEqual(parseReport(body), report);
      checkUsable(report);
      const at = random.below(body.length);
      body = random.chance(500)
        ? damage(random, body)
        : body.slice(0, at) + String.fromCharCode(random.below(160)) + body.slice(at);
      const parsed = parseOrRefuse(body);
      if (parsed !== undefined) checkUsable(parsed);
    } catch (cause) {
      throw new Error(`report ${body}`, { cause });
    }
  }
  return Promise.resolve(2 * REPORTS);
}

function randomReport(random: Random): Report {
  const urls = (least: number): string[] =>
    Array.from(
      { length: random.between(least, 2) },
      (_, at) => `${random.pick(["http", "https"])}://${random.pick(HOSTS)}:${at + 1}`,
    );
  const members = Array.from({ length: random.between(1, 4) }, (_, at) => ({
    id: String(at + 1),
    name: random.pick(NAMES),
    peerUrls: urls(1),
    clientUrls: urls(0),
    isLearner: at > 0 && random.chance(300),
  }));
  const publicKey = Array.from({ length: 64 }, () => random.below(16).toString(16)).join("");
  return { challenge: "c", publicKey, clusterId: "c1", members, size: 5, takeOver: false };
}

function parseOrRefuse(body: string): Report | undefined {
  try {
    return parseReport(body);
  } catch (error) {
    if (error instanceof RefusedError) return undefined;
    throw error;
  }
}

function checkUsable(report: Report): void {
  strictEqual(isSignedBy(report.publicKey, "", report.publicKey.repeat(2)), false);
  const cluster = { ...FOUNDED, report: { ...report, count: 1, at: 0 } };
  const sets = clusterRecords(cluster, SITE).map(({ name, type }) => `${name.toLowerCase()} ${type}`);
  strictEqual(new Set(sets).size, sets.length, "two record sets have one name and type");
  warningsOf(cluster);
  for (const { value } of listingOf(cluster).members)
    for (const pair of value.split(",")) parseMemberValue(pair);
}
