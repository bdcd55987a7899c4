/** The schema of what a token has learnt about its running cluster. observe.ts is the only rule that writes it. Pure. */
import * as v from "valibot";
import type { InferReadonly } from "#lib/schema.ts";

/** While nothing else changes, `seenAt` is stored this often. */
export const SEEN_STEP_MS = 3_600_000;

const URLS = v.array(v.string());
/** Milliseconds since 1970. */
const TIME = v.pipe(v.number(), v.minValue(0), v.maxValue(8.64e15));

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
  /** Those of its client URLs whose host is its peer URL's under another name, or as an address. */
  aliasUrls: v.optional(URLS),
  /** Where its client records lead, which is where the service checks it. A sync checks none. */
  endpoints: v.optional(URLS),
  /** Set unless it has been published under its ID, which certificates may carry. */
  hasAddressName: v.optional(v.literal(true)),
  /** The size of its database. A change is not worth a write, so it can be an hour behind. */
  dbBytes: v.optional(v.number()),
});

/** Its lists hold the conditions of address-condition.ts, for peer URLs and client endpoints in the form of `toAddress`. */
export const OBSERVATION = v.object({
  /**
   * - `seen`: a majority has answered, or a member that has a leader.
   * - `silent`: neither does, or the members have no leader. Without `seenAt`, it has never been seen.
   * - `locked`: the cluster runs, but its peer ports demand a certificate or cannot be reached.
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
  /** How many of them are voters. */
  unlistedVoterCount: v.optional(v.number()),
  /** The addresses that have answered for the cluster. */
  reached: URLS,
  /** Those of them that have fallen silent. */
  down: URLS,
  /** The addresses that have answered for another cluster. */
  foreign: URLS,
  /** The addresses that a DNS token lists, although its cluster has no such member. */
  absent: URLS,
  /** The client endpoints that do not serve. */
  failing: v.optional(URLS),
  /** The scheme of the client records, and the port of `client.DOMAIN`. Each stays while a published member offers it. */
  scheme: v.optional(v.picklist(["http", "https"])),
  port: v.optional(v.number()),
  /** These two are only known where Status is readable. */
  leaderId: v.optional(v.string()),
  alarms: v.optional(v.array(v.object({ member: v.string(), type: v.string() }))),
  /** When the token last took a cluster for a restore of its own, without its owner's word. */
  adoptedAt: v.optional(TIME),
  /** The ID of another cluster that answers at our addresses. The owner may confirm that it is a restore. */
  offeredId: v.optional(v.string()),
  /** The ID of the last such cluster whose Status showed no trace of a restore. It stays while that cluster is silent. */
  freshId: v.optional(v.string()),
  /** The ID that the owner has confirmed, until a look has found that cluster. */
  confirmedId: v.optional(v.string()),
  /** When a majority last answered. While the state is `seen`, it can be an hour behind. */
  seenAt: v.optional(TIME),
  /** When the state changed to `silent`. It is long after `seenAt` if nobody was looking in between. */
  lostAt: v.optional(TIME),
});

export type Observation = InferReadonly<typeof OBSERVATION>;
export type ObservedMember = InferReadonly<typeof OBSERVED_MEMBER>;
