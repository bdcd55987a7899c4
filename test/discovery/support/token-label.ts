/**
 * The DNS names of tokens, for tests that have no HTTP server to ask for `?domain`. They are computed with the
 * service's own function.
 */
import type { Token } from "#discovery/rules/cluster.ts";
import { dnsLabelOf } from "#discovery/rules/dns-label.ts";
import { must } from "#lib/assert.ts";

export const labelOf = (token: string): string =>
  must(dnsLabelOf({ token: token as Token }), () => `${token} has no name`);

export const domainOf = (token: string, zone = "discovery.internal"): string => `${labelOf(token)}.${zone}`;
