/**
 * Selects the HTTP proxy for a host from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, or their lowercase forms.
 * Source: grpc-go `internal/transport/proxy.go`, golang.org/x/net/http/httpproxy.
 */

import { isIP } from "node:net";
import { UsageError } from "#lib/errors.ts";
import { Networks } from "#lib/networks.ts";

/**
 * @param variable gRPC always uses `HTTPS_PROXY`, even without TLS.
 * @returns undefined for a direct connection, which loopback hosts always get.
 */
export function proxyFor(
  host: string,
  port: number,
  environment: Readonly<Record<string, string | undefined>>,
  variable: "HTTPS_PROXY" | "HTTP_PROXY" = "HTTPS_PROXY",
): URL | undefined {
  const given = environment[variable] || environment[variable.toLowerCase()] || "";
  const exceptions = environment["NO_PROXY"] || environment["no_proxy"] || "";
  if (given === "" || isLocal(host) || isExcepted(host.toLowerCase(), port, exceptions)) return undefined;
  const url = given.includes("://") ? given : `http://${given}`;
  return URL.canParse(url) ? new URL(url) : undefined;
}

function isLocal(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIP(host) === 4 && host.startsWith("127."));
}

/** @param exceptions A comma-separated list of `*`, `host`, `.domain`, addresses and networks, with optional ports. */
function isExcepted(host: string, port: number, exceptions: string): boolean {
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

/** Like Go, ignores an invalid network. */
function isWithin(host: string, network: string): boolean {
  try {
    return new Networks([network]).has(host);
  } catch (error) {
    if (error instanceof UsageError) return false;
    throw error;
  }
}
