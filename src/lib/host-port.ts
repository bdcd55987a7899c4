/** Formats network addresses. Pure. */

/** Returns `host:port`, with an IPv6 address in brackets. Source: Go `net.JoinHostPort`. */
export function joinHostPort(host: string, port: number | string): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Returns `::1` for `[::1]`. Any other host stays as it is. */
export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, "$1");
}

/** Returns `10.0.0.1` for `::ffff:10.0.0.1`, which is how a listener for both families reports an IPv4 address. */
export function unmapIpv4(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.\d+\.\d+\.\d+$)/i, "");
}

/** Returns a socket's remote `host:port`. It is empty for a Unix socket, and may be empty once the socket has closed. */
export function formatRemoteAddress(socket: {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
}): string {
  const { remoteAddress, remotePort = 0 } = socket;
  return remoteAddress === undefined ? "" : joinHostPort(unmapIpv4(remoteAddress), remotePort);
}

export interface HostPort {
  /** A host name, or an IP address without brackets. */
  readonly host: string;
  readonly port: number;
}
