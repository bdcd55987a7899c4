/** The condition of one address, which is a member's peer URL or its client endpoint, and how a look changes it. Pure. */
import type { Observation } from "./observation.ts";

/**
 * - `unknown`: nothing says whether it works.
 * - `answers`: it has answered for our cluster. A client endpoint also had a leader.
 * - `failing`: a client endpoint does not serve.
 * - `down`: a peer URL has fallen silent.
 * - `stranger`: it has answered for another cluster.
 * - `absent`: a DNS token lists it, although its cluster has no such member.
 */
export type AddressCondition = "unknown" | "answers" | "failing" | "down" | "stranger" | "absent";

/**
 * What a look has found at an address. These count at once:
 * - `ours` and `other`: it answers for our cluster, or for another one.
 * - `missing`: the cluster has no member there.
 * - `locked`: a peer URL demands a certificate, so something runs there.
 *
 * These only count once the address has not answered for a while:
 * - `unfit`: a client endpoint is there, but does not serve.
 * - `refused`: a client endpoint refuses us. If it has never accepted us, that may be a firewall.
 * - `closed`: both ports of a member refuse us.
 * - `silent`: a peer URL does not answer. If it never has, that may be a firewall too.
 * - `unclear`: we could not ask, or the answer says nothing.
 */
export type Finding = Immediate | "unfit" | "refused" | "closed" | "silent" | "unclear";
type Immediate = (typeof IMMEDIATE)[number];
const IMMEDIATE = ["ours", "other", "missing", "locked"] as const;

/** Each finding's effect. `from` has the conditions that it changes, and it leaves the others as they are. */
const TRANSITIONS: Readonly<
  Record<Finding, { readonly to: AddressCondition; readonly from: readonly AddressCondition[] }>
> = {
  // Nothing else ends a stranger, because the other cluster may only be restarting.
  ours: { to: "answers", from: ["unknown", "failing", "down", "stranger", "absent"] },
  other: { to: "stranger", from: ["unknown", "answers", "failing", "down", "absent"] },
  missing: { to: "absent", from: ["unknown", "answers", "failing", "down"] },
  locked: { to: "unknown", from: ["answers", "down"] },
  unfit: { to: "failing", from: ["unknown", "answers"] },
  refused: { to: "failing", from: ["answers"] },
  closed: { to: "down", from: ["unknown", "answers"] },
  silent: { to: "down", from: ["answers"] },
  unclear: { to: "unknown", from: ["answers", "failing"] },
};

export function applyFinding(condition: AddressCondition, finding: Finding): AddressCondition {
  const { to, from } = TRANSITIONS[finding];
  return from.includes(condition) ? to : condition;
}

export function isImmediate(finding: Finding): boolean {
  return IMMEDIATE.some((each) => each === finding);
}

type Lists = Pick<Observation, "reached" | "down" | "foreign" | "absent" | "failing">;

export function getAddressCondition(lists: Lists | undefined, address: string): AddressCondition {
  if (lists === undefined) return "unknown";
  if (lists.foreign.includes(address)) return "stranger";
  if (lists.absent.includes(address)) return "absent";
  if (lists.down.includes(address)) return "down";
  if (lists.failing?.includes(address)) return "failing";
  return lists.reached.includes(address) ? "answers" : "unknown";
}

/** Returns the stored form of these conditions. */
export function toLists(conditions: ReadonlyMap<string, AddressCondition>): Lists {
  const list = (...wanted: AddressCondition[]): string[] =>
    [...conditions.keys()].filter((address) => wanted.some((each) => each === conditions.get(address)));
  const failing = list("failing");
  return {
    reached: list("answers", "down"),
    down: list("down"),
    foreign: list("stranger"),
    absent: list("absent"),
    failing: failing.length > 0 ? failing : undefined,
  };
}
