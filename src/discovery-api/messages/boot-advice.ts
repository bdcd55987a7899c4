/** Advice for mistakes at the first boot, so that a member's log, its token's page and doctor agree. Pure. */

import { quoteForShell } from "#lib/quote-for-shell.ts";

interface Registered {
  readonly id: string;
  readonly protocol: "v2" | "v3";
}

/** The service logs and stores this text, so it must not contain the token. */
export function describeRemoval({ id, protocol }: Registered): string {
  // A removal drops the other v3 registrations too.
  const others = protocol === "v3" ? "restart the other waiting members, " : "";
  return `stop that member, remove its registration with \`curl -X DELETE DISCOVERY_URL/${quoteForShell(id)}\`, ${others}and start it again`;
}

/**
 * Advises a member whose name or peer URL is registered already. Only its owner knows whether that registration is this
 * member's own, from before a correction. If it is, and the member just takes another name, the cluster gets a dead voter.
 * @param isSameMachine Whether both came from one address, which decides the order of the two cases.
 */
export function adviseOnTaken(taken: "name" | "url", holder: Registered, isSameMachine: boolean): string {
  const unique = `give each member ${taken === "name" ? "a unique --name" : "unique --initial-advertise-peer-urls"}`;
  const earlier = `this member with its earlier ${taken === "name" ? "peer URL" : "name"}`;
  return isSameMachine
    ? `that is probably ${earlier}, so ${describeRemoval(holder)}; only if it is another member, ${unique}`
    : `${unique}; but if that is ${earlier}, or the mistake is that member's, ${describeRemoval(holder)} with the right settings`;
}

/**
 * A complete token keeps its founders, so only the cluster can correct one. Replacing it is safe whether or not it has
 * ever run, but etcd only adds a member if it reaches a majority at their peer URLs. Without that majority, the cluster
 * can still have a leader, because members with wrong URLs dial the others, so those must keep running.
 */
export function adviseOnWrongFounder(id: string, isMajorityReachable = true): string {
  if (!isMajorityReachable)
    return `keep all members running, run \`etcdctl member update ${quoteForShell(id)} --peer-urls=URL\`, and then restart it with that URL; if that times out and the cluster has no data yet, see \`quorate docs troubleshoot/repair start-over\``;
  return `stop it, run \`etcdctl member remove ${quoteForShell(id)}\` and \`etcdctl member add NAME --peer-urls=URL\`, and start it with an empty data directory and the printed settings instead of its discovery flags`;
}

export const CHECK_TOKEN = "check that the token is exactly the one that the other members have";
