/** A URL whose IPv6 host may have a zone. The standard class rejects zones, so this class keeps the zone separately. */
import { withoutBrackets } from "#lib/host-port.ts";

const ZONE = /^(\w+:\/\/\[[\da-f:.]+)%25([\w.-]+)(?=\])/i;

export class ZonedUrl extends URL {
  /** The name of the network interface, or empty. */
  readonly zone: string;

  /** A URL without a zone inherits the zone of `base` if both have the same host. */
  constructor(text: string, base?: URL) {
    super(text.replace(ZONE, "$1"), base);
    const inherited = base instanceof ZonedUrl && base.hostname === this.hostname ? base.zone : "";
    this.zone = ZONE.exec(text)?.[2] ?? inherited;
  }

  static override canParse(text: string, base?: string): boolean {
    return URL.canParse(text.replace(ZONE, "$1"), base);
  }

  /** Adds the zone to the text of a URL with the same host. */
  addZone(text: string): string {
    return this.zone === ""
      ? text
      : text.replace(this.hostname, `${this.hostname.slice(0, -1)}%25${this.zone}]`);
  }
}

/** The host as sockets take it: without brackets, with its zone. */
export function getSocketHost(url: URL): string {
  const host = withoutBrackets(url.hostname);
  return url instanceof ZonedUrl && url.zone !== "" ? `${host}%${url.zone}` : host;
}
