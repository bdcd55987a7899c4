/**
 * Finds the initial members in DNS (`--discovery-srv`): `_etcd-server-ssl._tcp.DOMAIN` with TLS,
 * `_etcd-server._tcp.DOMAIN` without. Source: etcd `client/pkg/srv/srv.go`, `server/embed/config.go`
 * (GetDNSClusterNames).
 *
 * Two differences from etcd prevent wrong clusters. The targets of both names are numbered together, so member names
 * are unique. A target without an address is retried and then fails the bootstrap, whereas etcd omits it.
 */

import type { Logger } from "pino";
import type { ErrorCode } from "#lib/error-codes.ts";
import { type AdviceOptions, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { formatUrlsMap, parseUrl } from "#lib/flags/go-url.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { MSG } from "#lib/log/log-messages.ts";
import {
  type AddressResolver,
  describeLookupFailure,
  getNameServerAdvice,
  type NameResolver,
  type ServiceRecord,
} from "#lib/resolver.ts";
import type { InitialCluster } from "./registration/initial-cluster.ts";

export interface SrvRequest {
  readonly domain: string;
  /** `--discovery-srv-name`: `_etcd-server-NAME._tcp`; empty for none. */
  readonly suffix: string;
  readonly name: string;
  readonly advertisePeerUrls: readonly string[];
  readonly token: string;
  /** A member must find itself in the records; a proxy need not. */
  readonly role: "member" | "proxy";
}

export interface SrvTools {
  readonly names: NameResolver;
  readonly addresses: AddressResolver;
  readonly logger: Logger;
}

interface Entry {
  readonly name: string;
  readonly url: string;
}

const SERVICES = [
  ["https", "etcd-server-ssl"],
  ["http", "etcd-server"],
] as const;
const REBINDING_ADVICE =
  "if it already has a private address, the resolver's DNS rebinding protection may drop it (see `quorate docs host/dns rebinding-protection`)";
const TARGET_ADVICE = `every SRV target must resolve, so publish its address or remove its record; ${REBINDING_ADVICE}`;
const NEW_MEMBER_ADVICE =
  "to join a running cluster, run `etcdctl member add`, add this member to the DNS token or the zone, and start it with --initial-cluster-state=existing";
const OWN_ADVICE = `publish an address for this host of --initial-advertise-peer-urls, or advertise the name of the SRV record; ${REBINDING_ADVICE}; ${NEW_MEMBER_ADVICE}`;

/** Builds the initial cluster from the SRV records. @throws RefusedError srv_lookup, srv_mixed, srv_without_self */
export async function resolveSrvCluster(request: SrvRequest, tools: SrvTools): Promise<InitialCluster> {
  const own = await mapAddressesToUrls(request.advertisePeerUrls, tools.addresses);
  const names = generateNames(request.name);
  const entries: Entry[] = [];
  const failures: string[] = [];
  for (const [scheme, service] of listServices(request.suffix)) {
    const result = await lookUpEntries(scheme, service, request, own, names, tools);
    if (result.failure !== undefined) failures.push(result.failure);
    entries.push(...result.entries);
    tools.logger.info(
      {
        "service-scheme": scheme,
        "service-name": service,
        "server-name": request.name,
        "discovery-srv": request.domain,
        "advertise-peer-urls": request.advertisePeerUrls,
        "found-cluster": result.entries.map(({ name, url }) => `${name}=${url}`),
        ...(result.failure === undefined ? {} : { error: result.failure }),
      },
      scheme === "https" ? MSG.srvLookupTls : MSG.srvLookup,
    );
  }
  return toInitialCluster(entries, failures, request);
}

/** Whether either of the two SRV names has a record. A failed lookup counts as none. */
export async function hasServerRecords(
  domain: string,
  suffix: string,
  names: NameResolver,
): Promise<boolean> {
  const lookups = listServices(suffix).map(([, service]) => names.services(formatOwner(service, domain)));
  return (await Promise.allSettled(lookups)).some(({ status }) => status === "fulfilled");
}

function listServices(suffix: string): readonly (readonly ["http" | "https", string])[] {
  return SERVICES.map(([scheme, base]) => [scheme, suffix === "" ? base : `${base}-${suffix}`]);
}

function formatOwner(service: string, domain: string): string {
  return `_${service}._tcp.${domain}`;
}

function toInitialCluster(
  entries: readonly Entry[],
  failures: readonly string[],
  request: SrvRequest,
): InitialCluster {
  if (entries.length === 0)
    throw createSrvError("srv_lookup", [...failures, getNameServerAdvice()].join("; "));
  const schemes = new Set(entries.map(({ url }) => parseUrl(url).scheme));
  if (schemes.size > 1) {
    throw createSrvError(
      "srv_mixed",
      `both _etcd-server-ssl and _etcd-server have records for ${request.domain} (${entries.map(({ url }) => url).join(", ")})`,
      { advice: "remove one of the two record sets, or the members will compute different IDs" },
    );
  }
  const members = new Map<string, readonly string[]>();
  for (const { name, url } of entries) members.set(name, [...(members.get(name) ?? []), url].toSorted());
  if (request.role === "member" && !members.has(request.name)) {
    throw createSrvError(
      "srv_without_self",
      `cannot find local etcd member ${JSON.stringify(request.name)} in SRV records; they have ` +
        `${entries.map(({ url }) => url).join(", ")}, and none of these has the address of ` +
        `--initial-advertise-peer-urls=${request.advertisePeerUrls.join(",")}${failures.length === 0 ? "" : ` (${failures.join("; ")})`}`,
      { advice: `use the same address and port in the flag and in the record; ${NEW_MEMBER_ADVICE}` },
    );
  }
  return { text: formatUrlsMap(members), token: request.token, members };
}

/** Looks up the members of one SRV name. If entries are missing, `failure` says why. */
async function lookUpEntries(
  scheme: "http" | "https",
  service: string,
  request: SrvRequest,
  own: ReadonlyMap<string, string>,
  names: Iterator<string, never>,
  { names: resolver, addresses }: SrvTools,
): Promise<{ readonly entries: readonly Entry[]; readonly failure: string | undefined }> {
  const owner = formatOwner(service, request.domain);
  const describeFailure = (why: string): string => `error querying DNS SRV records for _${service} ${why}`;
  let records: readonly ServiceRecord[];
  try {
    records = sortUnique(await resolver.services(owner));
  } catch (error) {
    return { entries: [], failure: describeFailure(describeLookupFailure(owner, error)) };
  }
  const entries: Entry[] = [];
  let mismatch: string | undefined;
  for (const { target, port } of records) {
    const host = target.replace(/\.$/, "");
    // DNS allows any bytes in a name, but a URL and a member list do not.
    if (/[^\w.:-]/.test(host))
      throw createSrvError("srv_lookup", `${owner}: the target ${JSON.stringify(host)} is not a host name`, {
        advice: "remove its record",
      });
    const resolved = await resolve(host, addresses, TARGET_ADVICE, describeFailure);
    const url = `${scheme}://${joinHostPort(host, port)}`;
    const ownUrl = resolved
      .map((address) => own.get(toAddressKey(address, port)))
      .find((found) => found !== undefined);
    if (ownUrl === undefined) entries.push({ name: names.next().value, url });
    else if (parseUrl(ownUrl).scheme === scheme) entries.push({ name: request.name, url });
    else {
      mismatch = `bootstrap at ${url} from DNS for ${service} has scheme mismatch with expected peer ${ownUrl}`;
    }
  }
  return { entries, failure: mismatch && describeFailure(mismatch) };
}

/** Removes duplicates and sorts, so that all members see the same order. */
function sortUnique(records: readonly ServiceRecord[]): readonly ServiceRecord[] {
  const byTarget = new Map(records.map((record) => [`${record.target}:${record.port}`, record]));
  return [...byTarget]
    .toSorted(([a, { priority: first }], [b, { priority: second }]) => first - second || (a < b ? -1 : 1))
    .map(([, record]) => record);
}

/** Maps each resolved address of this node to its advertised URL. */
async function mapAddressesToUrls(
  urls: readonly string[],
  resolver: AddressResolver,
): Promise<ReadonlyMap<string, string>> {
  const resolved = new Map<string, string>();
  for (const text of urls) {
    const { host, port, scheme } = parseUrl(text);
    if (scheme === "unix" || scheme === "unixs") continue;
    for (const address of await resolve(host, resolver, OWN_ADVICE))
      resolved.set(toAddressKey(address, port), text);
  }
  return resolved;
}

async function resolve(
  host: string,
  resolver: AddressResolver,
  advice: string,
  explain = (why: string): string => why,
): Promise<readonly string[]> {
  try {
    return await resolver.addresses(host);
  } catch (cause) {
    if (cause instanceof Error && cause.name === "AbortError") throw cause;
    throw createSrvError("srv_lookup", explain(getErrorMessage(cause)), { advice, cause });
  }
}

function createSrvError(code: ErrorCode, problem: string, options?: AdviceOptions): RefusedError {
  return new RefusedError(code, `error setting up initial cluster: ${problem}`, options);
}

function toAddressKey(address: string, port: number): string {
  return `${address}|${port}`;
}

/** Yields placeholder names for the other members. Any names will do, because IDs depend only on URLs. */
function* generateNames(except: string): Generator<string, never> {
  for (let number = 0; ; number++) if (String(number) !== except) yield String(number);
}
