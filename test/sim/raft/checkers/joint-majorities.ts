/**
 * Every election and commit is backed by the disks of a majority in each half of the leader's configuration (thesis
 * 4.3). `config-model.ts` computes the majorities and configurations.
 */

import { describeConfig } from "#raft/conf.ts";
import { type HardState, type Message, MessageType } from "#raft/message.ts";
import { COMPACTED } from "#raft/storage.ts";
import { Violation } from "#test/sim/violation.ts";
import { isMajority, toConfState } from "../config-model.ts";
import type { Member } from "../member.ts";
import type { Checker, GroupView } from "./checker.ts";

/** More terms than any run has. */
const TERM_MAX = 1_000_000;

export class JointMajorities implements Checker {
  readonly name = "joint-majorities";
  readonly #view: GroupView;
  /** Votes that became durable, by voter and term. */
  readonly #votes = new Map<number, bigint>();
  /** Votes that were sent, by voter and term. */
  readonly #granted = new Map<number, bigint>();

  constructor(view: GroupView) {
    this.#view = view;
  }

  onPersisted(member: Member, { term, vote }: HardState): void {
    if (vote !== 0n) this.#votes.set(Number(member.id) * TERM_MAX + term, vote);
  }

  onSend(m: Message): void {
    if (m.type === MessageType.voteResp && !m.reject)
      this.#granted.set(Number(m.from) * TERM_MAX + m.term, m.to);
  }

  onElected(leader: Member): void {
    const { term } = leader.raft;
    const { membership } = leader.machine;
    const supports = (id: bigint): boolean => {
      const key = Number(id) * TERM_MAX + term;
      if (this.#votes.get(key) === leader.id) return true;
      // A voter that has stored a later term cannot vote again in this one.
      return this.#granted.get(key) === leader.id && this.#getStoredTerm(id) > term;
    };
    if (isMajority(membership, supports)) return;
    throw new Violation(
      this.name,
      `${leader.id} leads term ${term} without stored votes of a majority of ${describeConfig(toConfState(membership))}`,
    );
  }

  #getStoredTerm(id: bigint): number {
    return this.#view.members[Number(id) - 1]?.disk.durable.initialState().hardState.term ?? 0;
  }

  onCommit(member: Member): void {
    const { role, log, term } = member.raft;
    if (role !== "leader") return;
    const index = log.committed;
    if (log.termOrZero(index) !== term) {
      throw new Violation(
        this.name,
        `${member.id} leads term ${term} and committed ${index}, which is of term ${log.termOrZero(index)}`,
      );
    }
    const { membership } = member.machine;
    const has = (id: bigint): boolean => {
      const stored = this.#view.members[Number(id) - 1]?.disk.durable.term(index);
      return stored === term || stored === COMPACTED;
    };
    if (isMajority(membership, has)) return;
    throw new Violation(
      this.name,
      `${member.id} leads term ${term} and committed ${index}, which is not stored by a majority of ` +
        describeConfig(toConfState(membership)),
    );
  }
}
