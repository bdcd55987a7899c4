/** Names of tokens, for tests that have no HTTP server to ask for `?domain`. They use the service's own function. */
import type { Token } from "#discovery/rules/cluster.ts";
import { labelOfToken, tokenDomain } from "#discovery/rules/domain-name.ts";
import { must } from "#lib/assert.ts";

export const labelOf = (token: string): string =>
  must(labelOfToken(token as Token), () => `${token} has no name`);

export const domainOf = (token: string, zone = "discovery.internal"): string =>
  must(tokenDomain(token as Token, zone), () => `${token} has no name`);
