/** Where a machine's agent can be reached, and which URLs other machines can use. Pure. */

import * as v from "valibot";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { isSecure } from "#etcd-api/peers/member.ts";
import { findHttpHost, isLoopbackHost } from "#lib/local-host.ts";
import { defineObject, type InferReadonly } from "#lib/schema.ts";
import { defineList, ID, NAME, PORT } from "./schemas.ts";

export const DEFAULT_AGENT_PORT = 2384;

export const CONTACT = v.object({
  /** The member's name. It is empty for a member that has never started. */
  name: NAME,
  peerUrls: defineList(NAME),
  /** Undefined if it is not known, or if the agent could not open its port. */
  agentPort: v.optional(PORT),
});
export type Contact = InferReadonly<typeof CONTACT>;

export const MEMBERS = defineList(
  defineObject<ReportedMember>({
    ...CONTACT.entries,
    id: ID,
    clientUrls: defineList(NAME),
    isLearner: v.boolean(),
  }),
);

/** Returns `HOST:PORT` for each host of the peer URLs. */
export function listAgentAddresses({ peerUrls, agentPort = DEFAULT_AGENT_PORT }: Contact): readonly string[] {
  const addresses: string[] = [];
  for (const url of peerUrls) {
    const host = /^https?:\/\/(.+):\d+$/.exec(url)?.[1];
    const address = `${host}:${agentPort}`;
    if (host !== undefined && !addresses.includes(address)) addresses.push(address);
  }
  return addresses;
}

/** Copies only the fields of `Contact` from a larger object. */
export function toContact({ name, peerUrls, agentPort }: Contact): Contact {
  return { name, peerUrls, agentPort };
}

export function isLocalUrl(url: string): boolean {
  return /^unixs?:/.test(url) || isLoopbackHost(findHttpHost(url));
}

export function isPlainUrl(url: string): boolean {
  return !isSecure(url);
}

/**
 * Filters the local URLs out of a member's advertised URLs, unless all of them are local, as in a cluster on one host.
 */
export function listRemoteUrls(advertised: readonly string[]): readonly string[] {
  return advertised.every(isLocalUrl) ? advertised : advertised.filter((url) => !isLocalUrl(url));
}
