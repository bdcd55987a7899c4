/** An independent model of membership changes (thesis 4.1 to 4.3), used to check the core and to count majorities. */
import { asV2, type ConfChange, type ConfState } from "#raft/conf.ts";

export interface Membership {
  readonly incoming: ReadonlySet<bigint>;
  readonly outgoing: ReadonlySet<bigint>;
  readonly learners: ReadonlySet<bigint>;
  /** Outgoing voters that are learners once the joint configuration is left. */
  readonly demoted: ReadonlySet<bigint>;
  readonly autoLeave: boolean;
}

export function toMembership(state: ConfState): Membership {
  return {
    incoming: new Set(state.voters),
    outgoing: new Set(state.votersOutgoing),
    learners: new Set(state.learners),
    demoted: new Set(state.learnersNext),
    autoLeave: state.autoLeave,
  };
}

export function toConfState(membership: Membership): ConfState {
  const { incoming, outgoing, learners, demoted, autoLeave } = membership;
  return {
    voters: [...incoming],
    votersOutgoing: [...outgoing],
    learners: [...learners],
    learnersNext: [...demoted],
    autoLeave,
  };
}

/** Returns the membership after a change, or undefined if the change is invalid. All members skip an invalid change. */
export function applyChange(before: Membership, change: ConfChange): Membership | undefined {
  const { changes, transition } = asV2(change);
  const isJoint = before.outgoing.size > 0;
  if (changes.length === 0 && transition === "auto") {
    if (!isJoint) return undefined;
    return {
      incoming: before.incoming,
      outgoing: new Set(),
      learners: new Set([...before.learners, ...before.demoted]),
      demoted: new Set(),
      autoLeave: false,
    };
  }
  if (isJoint) return undefined;
  const entersJoint = changes.length > 1 || transition !== "auto";
  const outgoing = entersJoint ? before.incoming : new Set<bigint>();
  const incoming = new Set(before.incoming);
  const learners = new Set(before.learners);
  const demoted = new Set<bigint>();
  for (const { type, nodeId } of changes) {
    if (type === "updateNode") continue;
    for (const set of [incoming, learners, demoted]) set.delete(nodeId);
    if (type === "addNode") incoming.add(nodeId);
    if (type === "addLearnerNode") (outgoing.has(nodeId) ? demoted : learners).add(nodeId);
  }
  if (incoming.size === 0) return undefined;
  return { incoming, outgoing, learners, demoted, autoLeave: entersJoint && transition !== "jointExplicit" };
}

export function isSameMembership(a: Membership, b: Membership): boolean {
  return (
    a.autoLeave === b.autoLeave &&
    isSameSet(a.incoming, b.incoming) &&
    isSameSet(a.outgoing, b.outgoing) &&
    isSameSet(a.learners, b.learners) &&
    isSameSet(a.demoted, b.demoted)
  );
}

function isSameSet(a: ReadonlySet<bigint>, b: ReadonlySet<bigint>): boolean {
  return a.size === b.size && [...a].every((id) => b.has(id));
}

/**
 * Whether a majority of the incoming voters agrees, and a majority of the outgoing voters too. It simply counts them.
 */
export function isMajority(membership: Membership, agrees: (id: bigint) => boolean): boolean {
  return [membership.incoming, membership.outgoing].every((half) => {
    let agreeing = 0;
    for (const id of half) if (agrees(id)) agreeing++;
    return half.size === 0 || agreeing * 2 > half.size;
  });
}

export function isIn(membership: Membership, id: bigint): boolean {
  return membership.incoming.has(id) || membership.outgoing.has(id) || membership.learners.has(id);
}
