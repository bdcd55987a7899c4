/** A member's URL as DNS can express it. Pure. */
import { IPV4_REGEX } from "valibot";
import { joinHostPort } from "#lib/host-port.ts";
import { parseIpv6 } from "#lib/parse-ipv6.ts";
import type { Scheme } from "../cluster.ts";
import { HOST_LABELS_MAX } from "./domain-name.ts";

/** Splits a peer URL. `new URL` would change the case of the host, and peers compare URLs as text. */
const PEER_URL = /^(https?):\/\/(?:\[([^\]]+)\]|([\w.-]{1,254})):(\d{1,5})\/?$/i;

export interface Endpoint {
  readonly scheme: Scheme;
  readonly port: number;
  /** A name in its original case, or an address in its shortest form. */
  readonly host: string;
  readonly isAddress: boolean;
}

/** Cached, because each look at a cluster compares the URLs of all its members. */
const parsed = new WeakMap<readonly string[], readonly Endpoint[]>();

/** Parses the URLs, and skips those that DNS cannot express. */
export function parseEndpoints(urls: readonly string[]): readonly Endpoint[] {
  return parsed.getOrInsertComputed(urls, () => urls.map(parseEndpoint).filter((each) => each !== undefined));
}

function parseEndpoint(url: string): Endpoint | undefined {
  const [, schemeText, v6, host = "", portText] = PEER_URL.exec(url) ?? [];
  const port = Number(portText);
  if (schemeText === undefined || port < 1 || port > 65_535) return undefined;
  const scheme = schemeText.toLowerCase() === "https" ? "https" : "http";
  if (v6 !== undefined) {
    // An address with a zone (`fe80::1%eth0`) means nothing on another machine.
    const address = v6.includes("%") ? undefined : parseIpv6(v6);
    return address && { scheme, port, host: address.toString(), isAddress: true };
  }
  if (IPV4_REGEX.test(host)) return { scheme, port, host, isAddress: true };
  const name = host.replace(/\.$/, "");
  return name.split(".").length <= HOST_LABELS_MAX
    ? { scheme, port, host: name, isAddress: false }
    : undefined;
}

export function formatEndpoint({ scheme, host, port }: Endpoint): string {
  return `${scheme}://${joinHostPort(host, port)}`;
}
