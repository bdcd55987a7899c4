/**
 * The DNS names of tokens, for tests that have no HTTP server to ask for `?domain`. They are computed with the
 * service's own function.
 */
import type { Token } from "#discovery/rules/cluster.ts";
import { getDnsLabel } from "#discovery/rules/dns/dns-label.ts";
import { must } from "#lib/assert.ts";

export const getTokenLabel = (token: string): string =>
  must(getDnsLabel({ token: token as Token }), () => `${token} has no name`);

export const getTokenDomain = (token: string, zone = "discovery.internal"): string =>
  `${getTokenLabel(token)}.${zone}`;
