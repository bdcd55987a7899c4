/** Examines a discovery service as its users reach it. It sends no key and creates no token. */

import { isIP } from "node:net";
import { normalName } from "#discovery/rules/domain-name.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { ServerProbe } from "#tools/server-probe.ts";
import { urlTarget } from "#wire/client/dial-target.ts";
import type { HttpResponse } from "#wire/client/http-client.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import type { About } from "#wire/discovery/about.ts";
import { Health } from "#wire/proto/gen/health.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import { addressesOf } from "../dns-query.ts";
import { listAt, textAt, textsAt } from "../files/yaml-values.ts";
import { NEEDS_HTTPS, type OutsideFacts } from "../judge/outside.ts";

/** The most zones, name servers or addresses that are taken from a list in a response. */
const LIST_MAX = 8;

/** Returns a server's URL with an explicit port, which our clients for members require. */
export function withPort(url: string | URL): string {
  const { secure, host, port } = urlTarget(typeof url === "string" ? new ZonedUrl(url) : url);
  return `${secure ? "https" : "http"}://${joinHostPort(host.replace("%", "%25"), port)}`;
}

/** Whether the server is quorate's discovery service. This also recognizes the plain HTTP port of a public service. */
export async function isService(url: string, probe: ServerProbe): Promise<boolean> {
  const { body = "" } = (await get(url, "/version", probe)) ?? {};
  return body.startsWith('{"quorate":') || body.includes(NEEDS_HTTPS);
}

/** Requests the service's endpoints as a user would. @param url The service's base URL, without a trailing slash. */
export async function askOutside(url: string, probe: ServerProbe): Promise<OutsideFacts> {
  const { host, secure } = urlTarget(new ZonedUrl(url));
  const [connection, addresses] = await Promise.all([probe.connect(withPort(url)), addressesOf(host)]);
  const isConnected = connection.type === "connected";
  const ask = async (path: string) => (isConnected ? get(url, path, probe) : undefined);
  const [health, about, metrics, grpc] = await Promise.all([
    ask("/health"),
    ask("/about").then((response) => parseAbout(response?.body ?? "")),
    ask("/metrics"),
    isConnected ? unverified(probe).call(withPort(url), Health.Check, { service: "" }) : undefined,
  ]);
  const plain = async (path: string) =>
    secure && about?.public ? get(`http://${joinHostPort(host, 80)}`, path, probe) : undefined;
  const [challenge, plainHealth] = await Promise.all([
    plain("/.well-known/acme-challenge/doctor"),
    plain("/health"),
  ]);
  const grpcFailure = grpc instanceof RpcError ? grpc.message : undefined;
  return { url, host, addresses, connection, health, about, metrics, grpcFailure, challenge, plainHealth };
}

/**
 * Parses the response of `/about`. It keeps only valid names and addresses, because the report prints them for the user
 * to paste.
 */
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

/**
 * Returns a probe that skips certificate verification. The certificate is checked separately, so that an invalid
 * certificate does not hide other problems.
 */
const unverified = ({ tls, timeoutMs }: ServerProbe): ServerProbe =>
  new ServerProbe({ options: () => ({ ...tls.options(), rejectUnauthorized: false }) }, timeoutMs);

/**
 * Sends a GET request, and returns undefined if there is no response.
 * @param url May lack a port, and may have a path.
 */
function get(url: string, path: string, probe: ServerProbe): Promise<HttpResponse | undefined> {
  const { host, pathname } = new ZonedUrl(url);
  return unverified(probe).get(withPort(url), pathname.replace(/\/$/, "") + path, { Host: host });
}
