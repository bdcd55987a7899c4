/** Who is in the cluster, as values. Source: etcd `server/etcdserver/api/membership/member.go`. */

export interface Member {
  readonly id: bigint;
  /** As they were given; etcd sorts those that it takes from flags and from the v2 API. */
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  /** Empty until it has published itself: it has not started yet. */
  readonly name: string;
  readonly clientUrls: readonly string[];
}

/** What a member says of itself (`/0/members/<id>/attributes`). */
export interface Attributes {
  readonly name: string;
  readonly clientUrls: readonly string[];
}
