/**
 * A website can point its own name at this machine, and is then the same origin as our server (DNS rebinding, CVE-2018-5702).
 * The request still has that name as its Host. With TLS, the browser would reject our certificate for it.
 */

import type { IncomingHttpHeaders } from "node:http";
import { isIP } from "node:net";
import { isLoopbackHost } from "#lib/local-host.ts";

export function isBrowser(headers: IncomingHttpHeaders): boolean {
  const agent = headers["user-agent"];
  if (agent?.startsWith("Mozilla/") === true && !agent.includes("PowerShell/")) return true;
  // The Fetch Standard lets a page replace User-Agent, but it cannot remove Accept-Language. Node's `fetch` sends that too,
  // but with Sec-Fetch-Mode, which a page cannot set, and a browser only sends to localhost or over TLS.
  return headers["accept-language"] !== undefined && headers["sec-fetch-mode"] === undefined;
}

export function normalizeHostName(name: string): string {
  return name.toLowerCase().replaceAll(/^\[|[\].]$/g, "");
}

/** Whether no website can have this name. @param name A result of `normalizeHostName`. */
export function isAddressOrLocalhost(name: string): boolean {
  return isIP(name) !== 0 || isLoopbackHost(name);
}
