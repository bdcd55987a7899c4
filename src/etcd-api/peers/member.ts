/** A cluster member. Source: etcd `server/etcdserver/api/membership/member.go`. Pure. */

export interface Member {
  readonly id: bigint;
  /** Not necessarily sorted. etcd sorts only URLs from flags and from the v2 API. */
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  /** Empty until the member has started and published its attributes. */
  readonly name: string;
  readonly clientUrls: readonly string[];
}

/** The attributes that a member publishes (`/0/members/<id>/attributes`). */
export type Attributes = Pick<Member, "name" | "clientUrls">;

/** Whether a peer URL or a client URL uses TLS. */
export function isSecure(url: string): boolean {
  return /^(?:https|unixs):/.test(url);
}
