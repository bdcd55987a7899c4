/**
 * Selects the HTTP proxy for a host from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, or their lowercase forms.
 * Source: grpc-go `internal/transport/proxy.go`, golang.org/x/net/http/httpproxy.
 */

import { isIP } from "node:net";
import { EnvironmentError, UsageError } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { Networks } from "#lib/networks.ts";
import type { DialTarget } from "./dial-target.ts";

/**
 * Selects the proxy for an HTTP request to a bucket, a CA or a discovery service. docs/reference/outgoing-requests.md
 * has the rules for users.
 * @returns undefined for a direct connection.
 * @throws EnvironmentError if the variable is invalid. Go would ignore it and silently bypass the proxy.
 */
export function chooseProxy(
  { host, port, secure }: DialTarget,
  environment: Environment = process.env,
): URL | undefined {
  // Never use a proxy for a link-local address, such as a cloud's metadata service. From the proxy, the same address
  // would lead to a different machine.
  if (/^(169\.254\.\d+\.\d+$|fe80:)/i.test(host)) return undefined;
  const variable = secure ? "HTTPS_PROXY" : "HTTP_PROXY";
  const url = findProxyUrl(host, port, environment, variable);
  if (url === undefined) return undefined;
  if (/^https?:/i.test(url) && URL.canParse(url)) return new URL(url);
  // The error only names the variable, because its value may hold a password.
  const name = environment[variable] ? variable : variable.toLowerCase();
  throw new EnvironmentError("unreachable", `${name} is not the URL of an HTTP proxy`, {
    advice: `expected http://HOST:PORT or http://USER:PASSWORD@HOST:PORT, or add ${host} to NO_PROXY`,
  });
}

/** Returns the words that follow a server's name in an error. They leave out the proxy's password. */
export function describeRoute(proxy: URL | undefined): string {
  return proxy === undefined ? "" : ` through the proxy ${proxy.host}`;
}

/**
 * Selects the proxy exactly as a Go program, such as etcd, would.
 * @param variable gRPC always uses `HTTPS_PROXY`, even without TLS.
 * @returns undefined for a direct connection, which loopback hosts always get.
 */
export function chooseProxyLikeGo(
  host: string,
  port: number,
  environment: Environment,
  variable: "HTTPS_PROXY" | "HTTP_PROXY" = "HTTPS_PROXY",
): URL | undefined {
  const url = findProxyUrl(host, port, environment, variable);
  return url !== undefined && URL.canParse(url) ? new URL(url) : undefined;
}

function findProxyUrl(
  host: string,
  port: number,
  environment: Environment,
  variable: string,
): string | undefined {
  const given = environment[variable] || environment[variable.toLowerCase()] || "";
  const exceptions = environment["NO_PROXY"] || environment["no_proxy"] || "";
  if (given === "" || isLocal(host) || matchesNoProxy(host.toLowerCase(), port, exceptions)) return undefined;
  return given.includes("://") ? given : `http://${given}`;
}

function isLocal(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIP(host) === 4 && host.startsWith("127."));
}

/**
 * Whether `NO_PROXY` exempts a host from the proxy.
 * @param exceptions A comma-separated list of `*`, `host`, `.domain`, addresses and networks, with optional ports.
 */
function matchesNoProxy(host: string, port: number, exceptions: string): boolean {
  return exceptions
    .toLowerCase()
    .split(",")
    .map((each) => each.trim())
    .some((exception) => {
      const [, name = exception, onlyPort] = /^(?:\[?)(.*?)\]?:(\d+)$/.exec(exception) ?? [];
      const isAddress = isIP(exception) !== 0;
      const wanted = isAddress ? exception : name;
      if (wanted === "" || (!isAddress && onlyPort !== undefined && Number(onlyPort) !== port)) return false;
      if (wanted === "*" || wanted === host) return true;
      if (wanted.includes("/")) return isWithin(host, wanted);
      return isIP(host) === 0 && host.endsWith(`.${wanted.replace(/^\*?\./, "")}`);
    });
}

/** Whether the host is in the network. An invalid network matches nothing, as in Go. */
function isWithin(host: string, network: string): boolean {
  try {
    return new Networks([network]).has(host);
  } catch (error) {
    if (error instanceof UsageError) return false;
    throw error;
  }
}
