/** What one look at a cluster has heard. `discovery/follow` and `quorate token sync` collect it for the rules. Pure. */
import type { PeerAnswer } from "#etcd-api/peers/choose-cluster.ts";

export interface Alarm {
  /** The ID of the member that has raised it. */
  readonly member: string;
  /** Such as `NOSPACE`. */
  readonly type: string;
}

/** The answer to gRPC's Status. Its IDs are in the form of `formatId`. */
export interface MemberStatus {
  readonly type: "status";
  readonly clusterId: string;
  /** Undefined if the member has no leader. */
  readonly leaderId: string | undefined;
  readonly version: string | undefined;
  readonly revision: bigint;
  readonly raftIndex: bigint;
  readonly dbBytes: number;
  readonly alarms: readonly Alarm[];
}

/** What a client port has said. */
export type ClientAnswer =
  | MemberStatus
  /** Status wants a user, so the health check has answered. It does not say for which cluster. */
  | { readonly type: "health"; readonly hasLeader: boolean }
  /** The machine has refused the connection. */
  | { readonly type: "refused" }
  /** It has accepted the connection, and has not answered in time. */
  | { readonly type: "mute" }
  /** It demands a certificate, fails TLS, or answers without gRPC. Each further attempt would add a line to its log. */
  | { readonly type: "locked" }
  /** It has closed the connection without a word. A member that stops does that once, and a TLS port every time. */
  | { readonly type: "closed" }
  /** The connection has timed out, the name has no known address, or the service may not ask there. */
  | { readonly type: "unclear" };

/** The last answer of a port that would log another attempt, and the tick from which it may be asked again. */
export interface Hold {
  readonly type: ClientAnswer["type"];
  readonly until: number;
}

export type Holds = ReadonlyMap<string, Hold>;

export interface Look {
  /** The `url` of each is one of the `addresses` of a known member, or of a member in another answer. */
  readonly answers: readonly PeerAnswer[];
  /** The peer addresses that demanded a client certificate. That is no answer, but no silence either. */
  readonly locked?: readonly string[];
  /** The peer addresses that refused the connection. */
  readonly refused?: readonly string[];
  /** The peer addresses that could not be asked, because they are forbidden or their names have no known address. */
  readonly unasked?: readonly string[];
  /** The answers at the members' client endpoints, by URL. */
  readonly clients?: ReadonlyMap<string, ClientAnswer>;
  /** The addresses of the members' host names, by name in lower case. A name whose lookup has failed is missing. */
  readonly names?: ReadonlyMap<string, readonly string[]>;
  /** The ports that are not asked again for now. It only passes through to the next look. */
  readonly held?: Holds;
  /** `--dns-client-port`, if it is set. */
  readonly clientPort?: number | undefined;
  /** The versions of etcd that some peer addresses have named. The others keep theirs. */
  readonly versions?: ReadonlyMap<string, string>;
  /** Whether another token has founded the cluster that `findCandidate` returns. */
  readonly isClaimed?: boolean;
  /** Set if the token's owner has looked. With `any`, the owner vouches for whichever cluster answers. */
  readonly sync?: "own" | "any";
  /** When the look began, in milliseconds since 1970. */
  readonly now: number;
  /** The same moment on a clock that never jumps, on which silences are measured. The default is `now`. */
  readonly tick?: number;
}
