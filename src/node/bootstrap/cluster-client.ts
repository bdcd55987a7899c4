/** The requests that a starting node sends to peer URLs. `peer-requests.ts` and `cluster-http.ts` implement them. */
import type { Member } from "#etcd-api/peers/member.ts";

export interface ClusterClient {
  /** `GET /members`. Rejects unless a valid response arrives in time. */
  fetchMembers(
    peerUrl: string,
    timeoutMs: number,
  ): Promise<{ readonly clusterId: bigint; readonly members: readonly Member[] }>;
  /** `GET /version`. `server` is like `3.5.16`, and `cluster` is like `3.5.0` or `not_decided`. */
  fetchVersion(
    peerUrl: string,
    timeoutMs: number,
  ): Promise<{ readonly server: string; readonly cluster: string }>;
  /** `GET /downgrade/enabled`. */
  isDowngradeEnabled(peerUrl: string, timeoutMs: number): Promise<boolean>;
}
