/** The schema of what a token has learnt about its running cluster. observe.ts is the only rule that writes it. Pure. */
import * as v from "valibot";
import type { InferReadonly } from "#lib/schema.ts";

/** While nothing else changes, `seenAt` is stored this often. */
export const SEEN_STEP_MS = 3_600_000;

const URLS = v.array(v.string());

/** A member as its cluster lists it. Its URLs can have any form, because etcd accepts more than we do. */
const OBSERVED_MEMBER = v.object({
  id: v.string(),
  name: v.string(),
  peerUrls: URLS,
  /** Empty until the member has started. */
  clientUrls: URLS,
  isLearner: v.boolean(),
  version: v.optional(v.string()),
  /** The port that the client records had before the member began to advertise several. */
  presentPort: v.optional(v.number()),
});

/** Its lists hold addresses, which are peer URLs in the form of `toAddress`. */
export const OBSERVATION = v.object({
  /**
   * - `seen`: a majority has answered.
   * - `silent`: none does. Without `seenAt`, none ever has.
   * - `locked`: the peers demand a certificate.
   * - `superseded`: another token has founded a cluster at the same addresses.
   */
  state: v.picklist(["seen", "silent", "locked", "superseded"]),
  /** Set if `quorate token sync` has looked, and not the service. */
  isSynced: v.optional(v.literal(true)),
  clusterId: v.optional(v.string()),
  /** The last list that was believed, or none. A DNS token only keeps the members that it lists. */
  members: v.array(OBSERVED_MEMBER),
  /** The number of members that a DNS token does not list. */
  unlistedCount: v.optional(v.number()),
  /** The addresses that have ever answered for the cluster. */
  reached: URLS,
  /** Those of them that have fallen silent. */
  down: URLS,
  /** The addresses that have answered for another cluster. */
  foreign: URLS,
  /** The addresses that a DNS token lists, although its cluster has no such member. */
  absent: URLS,
  /** When a majority last answered, in milliseconds since 1970. While the state is `seen`, it can be an hour behind. */
  seenAt: v.optional(v.pipe(v.number(), v.minValue(0), v.maxValue(8.64e15))),
  /** When the state changed to `silent`. It is long after `seenAt` if nobody was looking in between. */
  lostAt: v.optional(v.pipe(v.number(), v.minValue(0), v.maxValue(8.64e15))),
});

export type Observation = InferReadonly<typeof OBSERVATION>;
export type ObservedMember = InferReadonly<typeof OBSERVED_MEMBER>;
