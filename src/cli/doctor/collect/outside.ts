/** Examines a discovery service as its users reach it. It sends no key and creates no token. */

import { isIP } from "node:net";
import { ServerProbe } from "#cli/support/server-probe.ts";
import { normalizeDnsName } from "#discovery/rules/dns/domain-name.ts";
import type { About } from "#discovery-api/messages/about.ts";
import { Health } from "#etcd-api/proto/gen/health_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { toDialTarget } from "#net/client/dial-target.ts";
import type { HttpResponse } from "#net/client/http-client.ts";
import { ZonedUrl } from "#net/client/zoned-url.ts";
import { NEEDS_HTTPS, type OutsideFacts } from "../assess/outside.ts";
import { getListAt, getTextAt } from "../files/yaml-values.ts";
import { resolveHost } from "../resolve-host.ts";

/** The most zones, name servers or addresses that are taken from a list in a response. */
const LIST_MAX = 8;

/** Returns a server's URL with an explicit port, which our clients for members require. */
export function withPort(url: string | URL): string {
  const { secure, host, port } = toDialTarget(typeof url === "string" ? new ZonedUrl(url) : url);
  return `${secure ? "https" : "http"}://${joinHostPort(host.replace("%", "%25"), port)}`;
}

/** Whether the server is quorate's discovery service. This also recognizes the plain HTTP port of a public service. */
export async function isService(url: string, probe: ServerProbe): Promise<boolean> {
  const { body = "" } = (await get(url, "/version", probe)) ?? {};
  return body.startsWith('{"quorate":') || body.includes(NEEDS_HTTPS);
}

/** Requests the service's endpoints as a user would. @param url The service's base URL, without a trailing slash. */
export async function probeFromOutside(url: string, probe: ServerProbe): Promise<OutsideFacts> {
  const { host, secure } = toDialTarget(new ZonedUrl(url));
  const [connection, addresses] = await Promise.all([probe.connect(withPort(url)), resolveHost(host)]);
  const isConnected = connection.type === "connected";
  const fetchPath = async (path: string) => (isConnected ? get(url, path, probe) : undefined);
  const [health, about, metrics, grpcFailure] = await Promise.all([
    fetchPath("/health"),
    fetchPath("/about").then((response) => parseAbout(response?.body ?? "")),
    fetchPath("/metrics"),
    isConnected ? tryGrpc(url, probe) : undefined,
  ]);
  const fetchPlain = async (path: string) =>
    secure && about?.public ? get(`http://${joinHostPort(host, 80)}`, path, probe) : undefined;
  const [challenge, plainHealth] = await Promise.all([
    fetchPlain("/.well-known/acme-challenge/doctor"),
    fetchPlain("/health"),
  ]);
  return { url, host, addresses, connection, health, about, metrics, grpcFailure, challenge, plainHealth };
}

/** Returns the error text if the server is quorate's service, and HTTP reaches it but gRPC does not. */
export async function findGrpcFailure(url: string, probe: ServerProbe): Promise<string | undefined> {
  return (await isService(url, probe)) ? tryGrpc(url, probe) : undefined;
}

async function tryGrpc(url: string, probe: ServerProbe): Promise<string | undefined> {
  const result = await withoutVerification(probe).call(withPort(url), Health.method.check, { service: "" });
  return result instanceof RpcError ? result.message : undefined;
}

/**
 * Parses the response of `/about`. It keeps only valid names and addresses, because the report prints them for the user
 * to paste.
 */
export function parseAbout(body: string): About | undefined {
  const parsed = parseJsonObject(body);
  const url = getTextAt(parsed, "url");
  if (!/^https?:\/\/[\w.:%/~[\]-]+$/.test(url) || !ZonedUrl.canParse(url)) return undefined;
  const listValidNames = (parent: unknown, key: string): readonly unknown[] =>
    getListAt(parent, key)
      .filter((each) => normalizeDnsName(getTextAt(each, "name")) === getTextAt(each, "name"))
      .slice(0, LIST_MAX);
  const zones = listValidNames(parsed, "zones").map((zone) => ({
    name: getTextAt(zone, "name"),
    name_servers: listValidNames(zone, "name_servers").map((server) => ({
      name: getTextAt(server, "name"),
      addresses: getListAt(server, "addresses")
        .filter((address) => typeof address === "string")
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
const withoutVerification = ({ tls, timeoutMs }: ServerProbe): ServerProbe =>
  new ServerProbe({ options: () => ({ ...tls.options(), rejectUnauthorized: false }) }, timeoutMs);

/**
 * Sends a GET request, and returns undefined if there is no response.
 * @param url May lack a port, and may have a path.
 */
function get(url: string, path: string, probe: ServerProbe): Promise<HttpResponse | undefined> {
  const { host, pathname } = new ZonedUrl(url);
  return withoutVerification(probe).get(withPort(url), pathname.replace(/\/$/, "") + path, { Host: host });
}
