/** Formats network addresses. Pure. */

/** Returns `host:port`, with an IPv6 address in brackets. Source: Go `net.JoinHostPort`. */
export function joinHostPort(host: string, port: number | string): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

export interface HostPort {
  /** A host name, or an IP address without brackets. */
  readonly host: string;
  readonly port: number;
}
