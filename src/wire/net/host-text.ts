/** An IPv6 address in brackets, anything else as it is: how a host stands in a URL. */
export function hostText(host: string): string {
  return host.includes(":") ? `[${host}]` : host;
}
