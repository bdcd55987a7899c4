import { systemResolver } from "#lib/resolver.ts";

/** Returns a host's addresses, or an empty list if it does not resolve. */
export const resolveHost = (host: string): Promise<readonly string[]> =>
  systemResolver.addresses(host).catch(() => []);
