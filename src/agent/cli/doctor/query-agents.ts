/** Queries the agents of a cluster with a join URL, as `quorate status` does. */

import { findMachines, readHints } from "#agent/api/find-machines.ts";
import { type AgentAccess, openAgentAccess } from "#agent/api/operator-access.ts";
import type { DiagnoseOptions } from "#cli/doctor/diagnose-cluster.ts";
import { requireExpectedError } from "#cli/doctor/finding.ts";
import type { VerifiedState } from "#discovery-api/client/signed/verify-state.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import type { AgentFacts } from "./assess-agents.ts";

/**
 * Finds the cluster's machines and queries their agents.
 * @param state Undefined if the token could not be read. The token's own section reports that.
 */
export async function queryAgents(
  open: () => Promise<Pick<AgentAccess, "network" | "addresses">>,
  state: VerifiedState | undefined,
): Promise<AgentFacts> {
  const hints =
    state === undefined ? { contacts: [] } : await readHints({ read: () => Promise.resolve(state) });
  const { signal } = new AbortController();
  try {
    const survey = await findMachines({
      ...(await open()),
      contacts: hints.contacts,
      date: Date.now,
      signal,
    });
    return { type: "asked", survey, hints };
  } catch (failure) {
    return { type: "noAccess", failure: requireExpectedError(failure) };
  }
}

/** Prepares access to a cluster's agents. @param dataDir The examined member's data directory, or empty. */
export function openPeerAccess(
  key: TokenKey,
  dataDir: string,
  { peerTls }: DiagnoseOptions,
): Promise<AgentAccess> {
  const { caFile: peerCacert, certFile: peerCert, keyFile: peerKey } = peerTls;
  return openAgentAccess(key, { peerCacert, peerCert, peerKey, dataDir });
}
