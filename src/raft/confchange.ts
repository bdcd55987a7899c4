/**
 * Computes the configuration after a change (thesis §4.1-4.3). Nothing is mutated, so a rejected change has no effect.
 * `Tracker.adopt` activates the result. Pure.
 */
import { assert, unreachable } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import {
  type ConfChangeSingle,
  type ConfChangeV2,
  type ConfState,
  classifyConfChange,
  compareIds,
  isJoint,
} from "./conf.ts";

/** A configuration after a change. */
export interface ConfChangeResult {
  readonly config: ConfState;
  /** The added members, including any that were removed and added again. Their progress is reset. */
  readonly added: ReadonlySet<bigint>;
}

/**
 * Returns the configuration after a change.
 * @throws RefusedError, with etcd-io/raft's message, if the change is invalid for `config`.
 */
export function changeConfig(config: ConfState, change: ConfChangeV2): ConfChangeResult {
  const kind = classifyConfChange(change);
  switch (kind.type) {
    case "simple":
      return applySimpleChange(config, change.changes);
    case "enterJoint":
      return enterJoint(config, kind.autoLeave, change.changes);
    case "leaveJoint":
      return leaveJoint(config);
    default:
      return unreachable(kind);
  }
}

/**
 * Applies changes that add or remove at most one voter. Old and new majorities then always overlap, so no joint
 * configuration is needed (thesis §4.1).
 * @throws RefusedError
 */
export function applySimpleChange(config: ConfState, changes: readonly ConfChangeSingle[]): ConfChangeResult {
  if (isJoint(config)) throw confChangeError("can't apply simple config change in joint config");
  const draft = new Draft(config);
  draft.apply(changes);
  if (draft.countChangedVoters(config.voters) > 1) {
    throw confChangeError("more than one voter changed without entering joint config");
  }
  return draft.toResult(false);
}

/**
 * Keeps the present voters as the outgoing half and applies the changes to the incoming one: C(old,new) of thesis §4.3.
 * @throws RefusedError
 */
export function enterJoint(
  config: ConfState,
  autoLeave: boolean,
  changes: readonly ConfChangeSingle[],
): ConfChangeResult {
  if (isJoint(config)) throw confChangeError("config is already joint");
  if (config.voters.length === 0) throw confChangeError("can't make a zero-voter config joint");
  const draft = new Draft({ ...config, votersOutgoing: config.voters });
  draft.apply(changes);
  return draft.toResult(autoLeave);
}

/**
 * Drops the outgoing half: C(new) of thesis §4.3. Voters of that half that were to become learners do so now.
 * @throws RefusedError
 */
export function leaveJoint(config: ConfState): ConfChangeResult {
  if (!isJoint(config)) throw confChangeError("can't leave a non-joint config");
  const draft = new Draft({
    ...config,
    votersOutgoing: [],
    learners: [...config.learners, ...config.learnersNext],
    learnersNext: [],
  });
  return draft.toResult(false);
}

/**
 * Sorts and validates a configuration from storage or a snapshot. All its members are reported as added.
 * @throws RefusedError if no sequence of changes could produce it.
 */
export function restoreConfig(stored: ConfState): ConfChangeResult {
  const draft = new Draft(stored);
  const { config } = draft.toResult(stored.autoLeave, (holds, message) => {
    if (!holds) throw confChangeError(message());
  });
  const countListed = (state: ConfState): number =>
    state.voters.length + state.votersOutgoing.length + state.learners.length + state.learnersNext.length;
  if (countListed(config) !== countListed(stored)) throw confChangeError("a member is listed twice");
  const members = new Set([...config.voters, ...config.votersOutgoing, ...config.learners]);
  if (members.has(0n)) throw confChangeError("a member has the id 0");
  if (members.size > 0 && config.voters.length === 0) throw confChangeError("removed all voters");
  return { config, added: members };
}

const confChangeError = (message: string): RefusedError => new RefusedError("conf_change_refused", message);

/** A mutable configuration. Voter changes always affect the incoming half. */
class Draft {
  readonly #voters: Set<bigint>;
  readonly #votersOutgoing: Set<bigint>;
  readonly #learners: Set<bigint>;
  readonly #learnersNext: Set<bigint>;
  readonly #added = new Set<bigint>();

  constructor(config: ConfState) {
    this.#voters = new Set(config.voters);
    this.#votersOutgoing = new Set(config.votersOutgoing);
    this.#learners = new Set(config.learners);
    this.#learnersNext = new Set(config.learnersNext);
  }

  apply(changes: readonly ConfChangeSingle[]): void {
    for (const { type, nodeId } of changes) {
      if (nodeId === 0n) continue;
      switch (type) {
        case "addNode":
          this.#makeVoter(nodeId);
          break;
        case "addLearnerNode":
          this.#makeLearner(nodeId);
          break;
        case "removeNode":
          this.#remove(nodeId);
          break;
        case "updateNode":
          break;
      }
    }
    if (this.#voters.size === 0) throw confChangeError("removed all voters");
  }

  countChangedVoters(voters: readonly bigint[]): number {
    const kept = voters.filter((id) => this.#voters.has(id)).length;
    return voters.length - kept + (this.#voters.size - kept);
  }

  /**
   * Validates the draft and returns it as a configuration.
   * @param check Called with each rule. The default is an assertion, which does not suit a configuration from outside.
   */
  toResult(autoLeave: boolean, check: Check = assert): ConfChangeResult {
    const config: ConfState = {
      voters: sortIds(this.#voters),
      votersOutgoing: sortIds(this.#votersOutgoing),
      learners: sortIds(this.#learners),
      learnersNext: sortIds(this.#learnersNext),
      autoLeave,
    };
    for (const id of config.learners) {
      check(!this.#voters.has(id), () => `${id} is both a learner and a voter`);
      check(!this.#votersOutgoing.has(id), () => `${id} is both a learner and an outgoing voter`);
    }
    for (const id of config.learnersNext) {
      check(this.#votersOutgoing.has(id), () => `${id} is to become a learner, but is not an outgoing voter`);
      check(!this.#voters.has(id), () => `${id} is to become a learner, but is an incoming voter`);
    }
    check(isJoint(config) || !autoLeave, () => "a configuration that is not joint cannot be left");
    return { config, added: this.#added };
  }

  #makeVoter(id: bigint): void {
    if (!this.#isMember(id)) this.#added.add(id);
    this.#learners.delete(id);
    this.#learnersNext.delete(id);
    this.#voters.add(id);
  }

  /**
   * Makes a member a learner. A voter of the outgoing half cannot be a learner at the same time, so it only becomes one
   * when the joint configuration is left.
   */
  #makeLearner(id: bigint): void {
    if (!this.#isMember(id)) this.#added.add(id);
    this.#voters.delete(id);
    if (this.#votersOutgoing.has(id)) this.#learnersNext.add(id);
    else this.#learners.add(id);
  }

  #remove(id: bigint): void {
    this.#voters.delete(id);
    this.#learners.delete(id);
    this.#learnersNext.delete(id);
  }

  #isMember(id: bigint): boolean {
    return this.#voters.has(id) || this.#votersOutgoing.has(id) || this.#learners.has(id);
  }
}

type Check = (holds: boolean, message: () => string) => void;

const sortIds = (ids: ReadonlySet<bigint>): readonly bigint[] => [...ids].toSorted(compareIds);
