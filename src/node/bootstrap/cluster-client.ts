/** The requests that a starting node sends to peer URLs. `peer-requests.ts` and `cluster-http.ts` implement them. */
import type { Cluster } from "#etcd-api/peers/choose-cluster.ts";
import type { RemoteVersion } from "#etcd-api/peers/peer-requests.ts";

export interface ClusterClient {
  /** `GET /members`. Rejects unless a valid response arrives in time. */
  fetchMembers(peerUrl: string, timeoutMs: number): Promise<Cluster>;
  /** `GET /version`. `server` is like `3.5.16`, and `cluster` is like `3.5.0` or `not_decided`. */
  fetchVersion(peerUrl: string, timeoutMs: number): Promise<Pick<RemoteVersion, "server" | "cluster">>;
  /** `GET /downgrade/enabled`. */
  isDowngradeEnabled(peerUrl: string, timeoutMs: number): Promise<boolean>;
}
