/**
 * Configurations and configuration changes (raftpb ConfState, ConfChange, ConfChangeV2), and their text in log lines.
 * confchange.ts applies a change, and conf-codec.ts encodes it. Pure.
 */

/**
 * The members of a group (raftpb.ConfState). Inside the core the lists are sorted and free of duplicates. A
 * configuration from storage or a snapshot must pass through `restoreConfig` (confchange.ts) first.
 */
export interface ConfState {
  /** The voters. In a joint configuration, these are the incoming half. */
  readonly voters: readonly bigint[];
  /** The voters of the outgoing half; empty unless the configuration is joint. */
  readonly votersOutgoing: readonly bigint[];
  /** Members that receive the log but have no vote. A learner is never also a voter in either half. */
  readonly learners: readonly bigint[];
  /** Voters of the outgoing half that become learners when the joint configuration is left. */
  readonly learnersNext: readonly bigint[];
  /** Whether the leader leaves this joint configuration automatically once it is applied. */
  readonly autoLeave: boolean;
}

/** The configuration of a node that has not joined any group yet. */
export const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/** Whether the configuration is joint, so that both halves must agree on everything (thesis §4.3). */
export const isJoint = (config: ConfState): boolean => config.votersOutgoing.length > 0;

/** Raft ignores `updateNode`. etcd uses its context to carry a member's new URLs. */
export type ConfChangeType = "addNode" | "removeNode" | "updateNode" | "addLearnerNode";

/**
 * How a ConfChangeV2 is carried out. With `jointImplicit`, it enters a joint configuration, which is left
 * automatically. With `jointExplicit`, an empty ConfChangeV2 must be proposed to leave it. With `auto`, a single change
 * is applied directly, and several are treated like `jointImplicit`.
 */
export type ConfChangeTransition = "auto" | "jointImplicit" | "jointExplicit";

/** One step of a change. A `nodeId` of 0 is skipped: etcd writes it to reject a change that is already in the log. */
export interface ConfChangeSingle {
  readonly type: ConfChangeType;
  readonly nodeId: bigint;
}

/** One change of one member (raftpb.ConfChange): the only form that etcd 3.4 and 3.5 propose. */
export interface ConfChangeV1 extends ConfChangeSingle {
  readonly version: 1;
  /** The proposer's request id, which Raft ignores. */
  readonly id: bigint;
  readonly context: Uint8Array;
}

/** Changes any number of members at once (raftpb.ConfChangeV2). An empty change leaves a joint configuration. */
export interface ConfChangeV2 {
  readonly version: 2;
  readonly transition: ConfChangeTransition;
  readonly changes: readonly ConfChangeSingle[];
  readonly context: Uint8Array;
}

export type ConfChange = ConfChangeV1 | ConfChangeV2;

const NO_CONTEXT = new Uint8Array(0);

/** The change that leaves a joint configuration. The leader proposes it if `autoLeave` is set. */
export const LEAVE_JOINT: ConfChangeV2 = { version: 2, transition: "auto", changes: [], context: NO_CONTEXT };

/** Creates a change with request id 0, which marks an entry that no client is waiting for. */
export function confChangeV1(
  type: ConfChangeType,
  nodeId: bigint,
  context: Uint8Array = NO_CONTEXT,
): ConfChangeV1 {
  return { version: 1, id: 0n, type, nodeId, context };
}

export function confChangeV2(
  changes: readonly ConfChangeSingle[],
  transition: ConfChangeTransition = "auto",
  context: Uint8Array = NO_CONTEXT,
): ConfChangeV2 {
  return { version: 2, transition, changes, context };
}

/** Converts a change to the newer form. */
export function asV2(change: ConfChange): ConfChangeV2 {
  if (change.version === 2) return change;
  return confChangeV2([{ type: change.type, nodeId: change.nodeId }], "auto", change.context);
}

/** How a change is carried out: see `ConfChangeTransition`. */
export type ConfChangeKind =
  | { readonly type: "simple" }
  | { readonly type: "enterJoint"; readonly autoLeave: boolean }
  | { readonly type: "leaveJoint" };

/** Decides how a change is carried out. A change of more than one member always goes through a joint configuration. */
export function classifyConfChange(change: ConfChangeV2): ConfChangeKind {
  if (change.transition === "auto") {
    if (change.changes.length === 0) return { type: "leaveJoint" };
    if (change.changes.length === 1) return { type: "simple" };
  }
  return { type: "enterJoint", autoLeave: change.transition !== "jointExplicit" };
}

export function compareIds(a: bigint, b: bigint): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

const TYPE_NAMES = {
  addNode: "ConfChangeAddNode",
  removeNode: "ConfChangeRemoveNode",
  updateNode: "ConfChangeUpdateNode",
  addLearnerNode: "ConfChangeAddLearnerNode",
} as const;

const TRANSITION_NAMES = {
  auto: "ConfChangeTransitionAuto",
  jointImplicit: "ConfChangeTransitionJointImplicit",
  jointExplicit: "ConfChangeTransitionJointExplicit",
} as const;

/** Formats a change for log lines: `transition:ConfChangeTransitionAuto changes:{type:ConfChangeAddNode node_id:3}`. */
export function describeConfChange(change: ConfChange): string {
  const { transition, changes } = asV2(change);
  const steps = changes.map((step) => ` changes:{type:${TYPE_NAMES[step.type]} node_id:${step.nodeId}}`);
  return `transition:${TRANSITION_NAMES[transition]}${steps.join("")}`;
}

/** Formats as `voters=(1 2 3)&&(1) learners=(4) learners_next=(2) autoleave`, with hex ids and no empty lists. */
export function describeConfig(config: ConfState): string {
  let text = `voters=${describeIds(config.voters)}`;
  if (config.votersOutgoing.length > 0) text += `&&${describeIds(config.votersOutgoing)}`;
  if (config.learners.length > 0) text += ` learners=${describeIds(config.learners)}`;
  if (config.learnersNext.length > 0) text += ` learners_next=${describeIds(config.learnersNext)}`;
  return config.autoLeave ? `${text} autoleave` : text;
}

const describeIds = (ids: readonly bigint[]): string => `(${ids.map((id) => id.toString(16)).join(" ")})`;
