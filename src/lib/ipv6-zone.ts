/** The zone of a link-local IPv6 address: `fe80::1%eth0` for sockets, `[fe80::1%25eth0]` in URLs (RFC 6874). Pure. */

/** Converts the host of a URL to the form that sockets take. */
export function decodeZone(host: string): string {
  return host.replace(/%25(?=[^\]])/, "%");
}

/** Removes the zone from an address or from `[ADDRESS]:PORT`. Host headers and certificates carry no zone. */
export function withoutZone(host: string): string {
  return host.replace(/%[^\]]*/, "");
}
