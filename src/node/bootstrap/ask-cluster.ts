/** What a node asks of members over their peer URLs before it is one (`src/node/peer/cluster-http.ts` does it). */
import type { Member } from "../membership/member.ts";

export interface AskCluster {
  /** `GET /members`. Rejects when there is no good answer in time. */
  members(
    peerUrl: string,
    timeoutMs: number,
  ): Promise<{ readonly clusterId: bigint; readonly members: readonly Member[] }>;
  /** `GET /version`: `3.5.16`, and `3.5.0` or `not_decided`. */
  version(peerUrl: string, timeoutMs: number): Promise<{ readonly server: string; readonly cluster: string }>;
  /** `GET /downgrade/enabled`. */
  downgradeEnabled(peerUrl: string, timeoutMs: number): Promise<boolean>;
}
