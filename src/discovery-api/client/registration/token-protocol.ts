/** Bootstraps with a discovery token over the v2 or the v3 protocol, and logs the progress in etcd's wording. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { InitialCluster } from "./initial-cluster.ts";
import type { Registrant, RegistrationProgress } from "./rules.ts";

export interface TokenProtocol {
  /** The text that is hashed into member IDs. */
  readonly token: string;
  readonly logFields: LogFields;
  /** Advice to log while members are missing. */
  readonly hint?: string;
  /**
   * Registers the member and waits, without a time limit, until the cluster is complete.
   * @throws ClusterFullError, another RefusedError, or the abort reason of the signal.
   */
  register(
    member: Registrant,
    context: RegistrationContext,
    progress: (progress: RegistrationProgress) => void,
  ): Promise<InitialCluster>;
}

/**
 * A durable record that this machine has registered. It distinguishes an interrupted start from a member that has lost
 * its data.
 */
export interface RegistrationMark {
  /** True if this node registered with the same token and ID, and has not become a member yet. */
  exists(): boolean;
  /** Writes the mark durably. @throws EnvironmentError data_dir. */
  put(): void;
}

export interface RegistrationContext {
  readonly mark: RegistrationMark;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * Runs `protocol.register`, passes on its errors, and logs each change of the member list. A member with an empty name
 * is a proxy.
 */
export function bootstrapWithToken(
  protocol: TokenProtocol,
  member: Registrant,
  context: RegistrationContext,
): Promise<InitialCluster> {
  const { token, logFields, hint } = protocol;
  const info = (fields: LogFields, msg: string): void =>
    context.logger.info({ ...logFields, ...fields }, msg);
  const self = formatId(computeMemberId(member.peerUrls, token));
  const logged = new Set<string>();
  let previous = "";
  return protocol.register(member, context, ({ size, names }) => {
    const current = JSON.stringify([size, names]);
    if (current === previous) return;
    previous = current;
    for (const name of names.filter((each) => !logged.has(each))) {
      logged.add(name);
      if (name === member.name) info({ self, name }, MSG.foundSelf);
      else info({ peer: name }, MSG.foundPeer);
    }
    const found = { "found-peers": names.length };
    const missing = { "needed-peers": size - names.length, ...(hint !== undefined && { hint }) };
    const own = member.name !== "" && !logged.has(member.name) && { registering: true };
    if (names.length >= size) info(found, MSG.foundAllPeers);
    else info({ ...found, ...missing, ...own }, MSG.waitingForPeers);
  });
}

/** Sleeps. Unlike Node's timer, it rejects with the signal's own abort reason. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return sleep(ms, undefined, { signal }).finally(() => signal.throwIfAborted());
}
