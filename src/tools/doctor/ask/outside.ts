/** Examines a discovery service as its users reach it. It sends no key and creates no token. */

import { isIP } from "node:net";
import { normalName } from "#discovery/rules/domain-name.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { lookupFailure, openResolver } from "#lib/resolver.ts";
import { tryGrpcCall } from "#tools/try-grpc-call.ts";
import { urlTarget } from "#wire/client/dial-target.ts";
import { type HttpResponse, requestMember } from "#wire/client/http-client.ts";
import { probeConnection } from "#wire/client/probe-connection.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import type { About, ServedZone } from "#wire/discovery/about.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import { Health } from "#wire/proto/gen/health.ts";
import { DNS_TRIES, queryOverTcp, queryServer } from "../dns-query.ts";
import { listAt, textAt, textsAt } from "../files/yaml-values.ts";
import type { DelegationFacts } from "../judge/delegation.ts";
import { NEEDS_HTTPS, type OutsideFacts } from "../judge/outside.ts";
import { addressesOf } from "./dns.ts";
import { askZone, hasAuthority } from "./zone.ts";

/** Further zones, name servers and addresses in a response are ignored. */
const LIST_MAX = 8;

/** Returns a server's URL with its port, which the clients for members require. */
export function withPort(url: string): string {
  const { secure, host, port } = urlTarget(new ZonedUrl(url));
  return `${secure ? "https" : "http"}://${joinHostPort(host.replace("%", "%25"), port)}`;
}

export async function isService(url: string, tls: ClientTls, timeoutMs: number): Promise<boolean> {
  const { body = "" } = (await get(url, "/version", tls, timeoutMs)) ?? {};
  return body.startsWith('{"quorate":') || body.includes(NEEDS_HTTPS);
}

/** @param url The service's base URL, without a trailing slash. */
export async function askOutside(url: string, tls: ClientTls, timeoutMs: number): Promise<OutsideFacts> {
  const { host, secure } = urlTarget(new ZonedUrl(url));
  const [connection, addresses] = await Promise.all([
    probeConnection(withPort(url), tls, timeoutMs),
    addressesOf(host),
  ]);
  const isConnected = connection.type === "connected";
  const ask = async (path: string) => (isConnected ? get(url, path, tls, timeoutMs) : undefined);
  const [health, about, metrics, grpcFailure] = await Promise.all([
    ask("/health"),
    ask("/about").then((response) => parseAbout(response?.body ?? "")),
    ask("/metrics"),
    isConnected ? askGrpc(url, tls, timeoutMs) : undefined,
  ]);
  const plain = async (path: string) =>
    secure && about?.public ? get(`http://${joinHostPort(host, 80)}`, path, tls, timeoutMs) : undefined;
  const [challenge, plainHealth] = await Promise.all([
    plain("/.well-known/acme-challenge/doctor"),
    plain("/health"),
  ]);
  return { url, host, addresses, connection, health, about, metrics, grpcFailure, challenge, plainHealth };
}

/** Asks this machine's resolver, the parent zone, and each name server over both transports. */
export async function askDelegation(zone: ServedZone, timeoutMs: number): Promise<DelegationFacts> {
  const resolver = await openResolver({ timeout: Math.ceil(timeoutMs / DNS_TRIES), tries: DNS_TRIES });
  const [resolverFailure, observed] = await Promise.all([
    resolver.resolveSoa(zone.name).then(
      () => undefined,
      (failure: unknown) => lookupFailure(zone.name, failure),
    ),
    askZone(zone.name, { names: { https: zone.name, http: zone.name }, resolver, addressesOf, timeoutMs }),
  ]);
  const delegated = observed?.name === zone.name ? observed.servers : [];
  // The service's own servers are asked even without a delegation, so that one run also finds a closed port.
  const own = await Promise.all(
    zone.name_servers
      .filter(({ name }) => delegated.every((each) => each.name !== name))
      .map(async ({ name, addresses }) => {
        const found = addresses.length > 0 ? addresses : await addressesOf(name);
        return (found.length > 0 ? found.slice(0, LIST_MAX) : [""]).map((address) => ({ name, address }));
      }),
  );
  const servers = await Promise.all(
    [...delegated, ...own.flat()].map(async ({ name, address }) => {
      const [udp = false, tcp = false] = await Promise.all(
        (address === "" ? [] : [queryServer, queryOverTcp]).map(async (query) =>
          hasAuthority(await query(address, zone.name, "SOA", timeoutMs)),
        ),
      );
      return { name, address, udp, tcp };
    }),
  );
  return { zone, observed, resolverFailure, servers };
}

/** Keeps only valid names and addresses, because the report offers them for pasting. */
export function parseAbout(body: string): About | undefined {
  const parsed = parseJsonObject(body);
  const url = textAt(parsed, "url");
  if (!/^https?:\/\/[\w.:%/~[\]-]+$/.test(url) || !ZonedUrl.canParse(url)) return undefined;
  const named = (parent: unknown, key: string): readonly unknown[] =>
    listAt(parent, key)
      .filter((each) => normalName(textAt(each, "name")) === textAt(each, "name"))
      .slice(0, LIST_MAX);
  const zones = named(parsed, "zones").map((zone) => ({
    name: textAt(zone, "name"),
    name_servers: named(zone, "name_servers").map((server) => ({
      name: textAt(server, "name"),
      addresses: textsAt(server, "addresses")
        .filter((address) => isIP(address) !== 0 && !address.includes("%"))
        .slice(0, LIST_MAX),
    })),
  }));
  return { url, public: parsed?.["public"] === true, acme: parsed?.["acme"] === true, zones };
}

/** The certificate is judged separately, so that an invalid one does not hide other problems. */
const unverified = (tls: ClientTls): ClientTls => ({
  options: () => ({ ...tls.options(), rejectUnauthorized: false }),
});

/** @returns undefined without a response. */
async function get(
  url: string,
  path: string,
  tls: ClientTls,
  timeoutMs: number,
): Promise<HttpResponse | undefined> {
  const { host, pathname } = new ZonedUrl(url);
  const request = {
    method: "GET",
    path: pathname.replace(/\/$/, "") + path,
    headers: { Host: host },
  } as const;
  try {
    return await requestMember(withPort(url), request, { tls: unverified(tls).options, timeoutMs });
  } catch (failure) {
    if (failure instanceof EnvironmentError) return undefined;
    throw failure;
  }
}

/** @returns the error text, or undefined if a call succeeds. */
function askGrpc(url: string, tls: ClientTls, timeoutMs: number): Promise<string | undefined> {
  const options = { endpoints: [withPort(url)], tls: unverified(tls), receiveBytesMax: 1024 };
  return tryGrpcCall(options, (client) => client.call(Health.Check, { service: "" }, { timeoutMs }));
}
