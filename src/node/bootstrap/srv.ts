/**
 * Finds a cluster's first members by DNS (`--discovery-srv`): `_etcd-server-ssl._tcp.DOMAIN` names those with TLS,
 * `_etcd-server._tcp.DOMAIN` those without. Source: etcd `client/pkg/srv/srv.go`, `server/embed/config.go`
 * (GetDNSClusterNames). Two things differ, and both would found wrong clusters in etcd: targets of the two names are
 * counted together, so that no two members get one name, and a target without an address is waited for and then
 * refused, where etcd leaves it out.
 */

import { messageOf, RefusedError } from "../../lib/errors.ts";
import { formatUrlsMap, parseUrl } from "../../lib/flags/go-url.ts";
import { joinHostPort } from "../../lib/host-port.ts";
import type { Logger } from "../../lib/logger.ts";
import { lookupFailure, type NameResolver, type ServiceRecord } from "../../wire/net/resolver.ts";
import type { PatientResolver } from "../../wire/net/retrying-resolver.ts";
import type { InitialCluster } from "./initial-cluster.ts";

export interface SrvRequest {
  readonly domain: string;
  /** `--discovery-srv-name`: `_etcd-server-NAME._tcp`; empty for none. */
  readonly suffix: string;
  readonly name: string;
  readonly advertisePeerUrls: readonly string[];
  readonly token: string;
  /** A member must be among those it finds; a proxy need not. */
  readonly role: "member" | "proxy";
}

export interface SrvTools {
  readonly names: NameResolver;
  readonly addresses: PatientResolver;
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

/** @throws RefusedError srv_lookup, srv_mixed, srv_without_self, in etcd's words where it has any. */
export async function srvCluster(request: SrvRequest, tools: SrvTools): Promise<InitialCluster> {
  const own = await placesOf(request.advertisePeerUrls, tools.addresses);
  const names = numbers(request.name);
  const entries: Entry[] = [];
  const failures: string[] = [];
  for (const [scheme, base] of SERVICES) {
    const service = request.suffix === "" ? base : `${base}-${request.suffix}`;
    const result = await entriesOf(scheme, service, request, own, names, tools);
    if (result.failure !== undefined) failures.push(result.failure);
    entries.push(...result.entries);
    tools.logger.info(`get cluster for ${base} SRV`, {
      "service-scheme": scheme,
      "service-name": service,
      "server-name": request.name,
      "discovery-srv": request.domain,
      "advertise-peer-urls": request.advertisePeerUrls,
      "found-cluster": result.entries.map(({ name, url }) => `${name}=${url}`),
      ...(result.failure === undefined ? {} : { error: result.failure }),
    });
  }
  return clusterOf(entries, failures, request);
}

function clusterOf(
  entries: readonly Entry[],
  failures: readonly string[],
  request: SrvRequest,
): InitialCluster {
  const refuse = (code: string, message: string): never => {
    throw new RefusedError(code, `error setting up initial cluster: ${message}`);
  };
  if (entries.length === 0) refuse("srv_lookup", failures.join("; "));
  const schemes = new Set(entries.map(({ url }) => parseUrl(url).scheme));
  if (schemes.size > 1) {
    refuse(
      "srv_mixed",
      `both _etcd-server-ssl and _etcd-server have records for ${request.domain} (${entries.map(({ url }) => url).join(", ")}); ` +
        "members could not agree on who they are: keep the records of one of them",
    );
  }
  const members = new Map<string, readonly string[]>();
  for (const { name, url } of entries) members.set(name, [...(members.get(name) ?? []), url].toSorted());
  if (request.role === "member" && !members.has(request.name)) {
    refuse(
      "srv_without_self",
      `cannot find local etcd member ${JSON.stringify(request.name)} in SRV records; they have ` +
        `${entries.map(({ url }) => url).join(", ")}, and none of these has the address of ` +
        `--initial-advertise-peer-urls=${request.advertisePeerUrls.join(",")}${failures.length === 0 ? "" : ` (${failures.join("; ")})`}`,
    );
  }
  return { text: formatUrlsMap(members), token: request.token, members };
}

interface Found {
  readonly entries: readonly Entry[];
  /** Why there are none, or not all. */
  readonly failure: string | undefined;
}

async function entriesOf(
  scheme: "http" | "https",
  service: string,
  request: SrvRequest,
  own: ReadonlyMap<string, string>,
  names: Iterator<string, never>,
  { names: resolver, addresses }: SrvTools,
): Promise<Found> {
  const owner = `_${service}._tcp.${request.domain}`;
  const failed = (why: string): Found => ({
    entries: [],
    failure: `error querying DNS SRV records for _${service} ${why}`,
  });
  let records: readonly ServiceRecord[];
  try {
    records = unique(await resolver.services(owner));
  } catch (error) {
    return failed(lookupFailure(owner, error));
  }
  const entries: Entry[] = [];
  let mismatch: string | undefined;
  for (const { target, port } of records) {
    const host = target.replace(/\.$/, "");
    let places: readonly string[];
    try {
      places = await addresses.addresses(host);
    } catch (error) {
      if (error instanceof Error && error.name === "AbortError") throw error;
      throw new RefusedError(
        "srv_lookup",
        `error setting up initial cluster: ${failed(messageOf(error)).failure}; ` +
          "a cluster without this member would be another one than its own",
        { cause: error },
      );
    }
    const url = `${scheme}://${joinHostPort(host, port)}`;
    const ownUrl = places
      .map((address) => own.get(place(address, port)))
      .find((found) => found !== undefined);
    if (ownUrl === undefined) entries.push({ name: names.next().value, url });
    else if (parseUrl(ownUrl).scheme === scheme) entries.push({ name: request.name, url });
    else {
      mismatch = `bootstrap at ${url} from DNS for ${service} has scheme mismatch with expected peer ${ownUrl}`;
    }
  }
  return mismatch === undefined
    ? { entries, failure: undefined }
    : { entries, failure: failed(mismatch).failure };
}

/** In an order that all members see alike. */
function unique(records: readonly ServiceRecord[]): readonly ServiceRecord[] {
  const byPlace = new Map(records.map((record) => [`${record.target}:${record.port}`, record]));
  return [...byPlace]
    .toSorted(([a, { priority: first }], [b, { priority: second }]) => first - second || (a < b ? -1 : 1))
    .map(([, record]) => record);
}

/** The addresses of one's own URLs, each with its URL. */
async function placesOf(
  urls: readonly string[],
  resolver: PatientResolver,
): Promise<ReadonlyMap<string, string>> {
  const places = new Map<string, string>();
  for (const text of urls) {
    const { host, port, scheme } = parseUrl(text);
    if (scheme === "unix" || scheme === "unixs") continue;
    for (const address of await ownAddresses(host, resolver)) places.set(place(address, port), text);
  }
  return places;
}

async function ownAddresses(host: string, resolver: PatientResolver): Promise<readonly string[]> {
  try {
    return await resolver.addresses(host);
  } catch (error) {
    if (error instanceof Error && error.name === "AbortError") throw error;
    throw new RefusedError(
      "srv_lookup",
      `error setting up initial cluster: ${messageOf(error)}; --initial-advertise-peer-urls names it: publish ` +
        "an address for it, or advertise the name of the SRV record",
      { cause: error },
    );
  }
}

function place(address: string, port: number): string {
  return `${address}|${port}`;
}

/** Names for those whose own is not known: only ids count, and they are made of URLs. */
function* numbers(except: string): Generator<string, never> {
  for (let number = 0; ; number++) if (String(number) !== except) yield String(number);
}
