/** Collects what clients see of a filled registry, in a form that two versions can be compared by. */
import { expect } from "vitest";
import { PATIENT } from "#test/support/lab/etcd.ts";
import type { Quorate } from "#test/support/lab/quorate.ts";
import { REPEATABLE } from "./fill-registry.ts";
import { AS_ADMIN, listTokens, type Site } from "./site.ts";

/** Each response, under a description of its request. */
export type Responses = Record<string, string>;

export const ZONES = ["discovery.internal", "example.com"];
const TOMBSTONES = ["custom/deleted", "custom/expired"];
const SEPARATOR = "\n-- end of response --\n";

/** Each pattern undoes a change that this version makes on purpose, so that everything else can be compared. */
const NEW_IN_THIS_VERSION: readonly (readonly [RegExp, string])[] = [
  // An open or DNS token's status lists its cluster's problems. The admin API does not indent it.
  [/,\s*"problems": ?\[\]/g, ""],
  // A waiting token, which is the only kind with this TTL, has no server records.
  [/^_etcd-server\S* 2 IN SRV .*/g, ""],
  // `client.DOMAIN` leaves out the members of the token "dns-names" that do not fit, instead of vanishing.
  [/^client\.\S+ 30 IN AAAA fd00::1$/g, ""],
  [/(?:; |,\s*")client\.DOMAIN leaves out \\?"named\\?",[^"\n]*"?/g, ""],
  [/(?<=etcd\.example\.net:2379"\s*\],\s*)"client_url(?:_problem)?": ?"[^"]*"/g, '"client_url": …'],
  // The admin API gives the advice for a signed token's problem too.
  [/,"advice":"check that the members run under [^"]*"/g, ""],
];

function hideNewFeatures(text: string): string {
  return NEW_IN_THIS_VERSION.reduce((rest, [pattern, old]) => rest.replaceAll(pattern, old), text);
}

export async function readRegistry(site: Site, service: Quorate): Promise<Responses> {
  return { ...(await readHttpAndDns(site, service)), ...(await readV3(site, service)) };
}

/** This is much faster than `readRegistry`, which starts etcdctl for each token. */
export async function readHttpAndDns(site: Site, service: Quorate): Promise<Responses> {
  const responses = await getAll(service, await listReadPaths(service));
  for (const [name, args] of Object.entries(REPEATABLE))
    responses[`replay ${name}`] = await send(service, ...args);
  for (const zone of ZONES) responses[`AXFR ${zone}`] = (await transferZone(site, service, zone)).join("\n");
  return responses;
}

/** Hides the registry's current index, which SQLite raises at every start. The indexes of tokens and members remain. */
export function hideCurrentIndex(responses: Responses): Responses {
  const index = /(?<=X-Etcd-Index: |"index":)\d+/g;
  return Object.fromEntries(
    Object.entries(responses).map(([request, text]) => [request, text.replaceAll(index, "INDEX")]),
  );
}

/** Returns the paths of all GET requests that show a token. */
export async function listReadPaths(service: Quorate): Promise<string[]> {
  const tokens = [...(await listTokens(service)).map(({ token }) => token), ...TOMBSTONES];
  const views = ["", "/_config/size", "?status", "?domain", "?signed"];
  const paths = tokens.flatMap((token) => [
    `/admin/tokens/${token}`,
    ...views.map((view) => toPath(token) + view),
  ]);
  const filters = [
    "",
    "state=waiting",
    "state=complete",
    "label=dns",
    "created-by=ops",
    "refused=true",
    "domain=own.example.com",
  ];
  return [...paths, ...filters.map((filter) => `/admin/tokens?${filter}`)];
}

export function toPath(token: string): string {
  return token.includes("/") ? `/v2/keys/${token}` : `/${token}`;
}

/** Requests all paths with one curl. */
export async function getAll(service: Quorate, paths: readonly string[]): Promise<Responses> {
  const urls = paths.map((path) => service.url + path);
  const responses = (await send(service, AS_ADMIN, "--write-out", SEPARATOR, ...urls)).split(SEPARATOR);
  expect(responses).toHaveLength(paths.length);
  return Object.fromEntries(paths.map((path, at) => [`GET ${path}`, responses[at] ?? ""]));
}

/** Returns the response with its status and its headers, except for the date and the length. */
export async function send(service: Quorate, ...args: readonly string[]): Promise<string> {
  const response = await service.curl("--include", ...args);
  return hideNewFeatures(response.replaceAll("\r", "").replaceAll(/^(?:date|content-length): .*\n/gim, ""));
}

/** Returns the sorted records of a zone, except for the SOA record, whose serial may grow. */
export async function transferZone(site: Site, service: Quorate, zone: string): Promise<string[]> {
  const output = await site.dig(service, "+noall", "+answer", zone, "AXFR");
  const records = output.split("\n").map((line) => line.replaceAll(/\s+/g, " "));
  expect(records.at(-1)).toContain(" IN SOA ");
  return records
    .map(hideNewFeatures)
    .filter((record) => record !== "" && !record.includes(" IN SOA "))
    .toSorted();
}

export async function readSerial(site: Site, service: Quorate): Promise<number> {
  return Number((await site.dig(service, "+short", "discovery.internal", "SOA")).split(" ")[2]);
}

async function readV3({ lab, etcd, place }: Site, service: Quorate): Promise<Responses> {
  const responses: Responses = {};
  for (const { token } of await listTokens(service)) {
    const prefix = `/_etcd/registry/${token.replace("_etcd/registry/", "")}/`;
    const args = [
      `--endpoints=${service.url}`,
      ...PATIENT[3],
      "get",
      "--prefix",
      prefix,
      "--write-out=fields",
    ];
    const { output } = await lab.run(etcd.etcdctl, args, { place });
    // etcdctl also logs each error as JSON, with the time.
    responses[`range ${prefix}`] = hideNewFeatures(output.replaceAll(/^\{"level".*\n/gm, ""));
  }
  return responses;
}
