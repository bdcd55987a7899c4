/** Tells the proxy of `quorate join` which cluster its join URL stands for, because a recovery changes the ID. */

import type { Logger } from "pino";
import { toNumericId } from "#etcd-api/proto/member-id.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { Lineage } from "../rules/lineage.ts";
import { chooseTarget } from "../rules/next-step.ts";
import type { TokenReader } from "./token-reader.ts";

/** The age at which the token is read again. A member's agent has the same limits. */
const TOKEN_AGE_MS = { lost: 2000, forwarding: 30_000 };

/**
 * Returns a function that gives the cluster of the newest report, and reads the token in the background.
 * @param lineage The last recovery that this machine has heard of, which the token may not show yet.
 */
export function followReports(
  token: TokenReader,
  lineage: Lineage | undefined,
  logger: Logger,
  signal: AbortSignal,
): (isLost: boolean) => { readonly clusterId: bigint; readonly peerUrls: readonly string[] } | undefined {
  return (isLost) => {
    token.refresh(isLost ? TOKEN_AGE_MS.lost : TOKEN_AGE_MS.forwarding).catch((error: unknown) => {
      if (!signal.aborted) logBug(logger, "read the token", error);
    });
    const target = chooseTarget(lineage, token.report);
    if (target === undefined) return undefined;
    return {
      clusterId: toNumericId(target.clusterId),
      peerUrls: target.members.flatMap(({ peerUrls }) => peerUrls),
    };
  };
}
