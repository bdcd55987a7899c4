/** Checks each member for a report: through its agent, or else at its peer port. */

import type { MemberEvidence } from "#discovery-api/health/member-health.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { toReportedText } from "#discovery-api/signed/parse-message.ts";
import type { AskAgent, Clock, MemberNetwork } from "../machine.ts";
import { skipSilentAgents } from "../rules/agent-api.ts";
import { toMemberBackups } from "../rules/backups/summarize-backups.ts";
import { toPublicError } from "../rules/choose-announcement.ts";
import type { MemberCheck } from "../rules/health/health-watch.ts";
import {
  hasLeader,
  isLearnerMachine,
  isServing,
  type MachineStatus,
  toMemberEvidence,
} from "../rules/machine-status.ts";
import type { AgentContext } from "../state/agent-context.ts";

/** A member that was healthy gets a second chance after this pause, so that one lost packet does not change DNS. */
const RECHECK_MS = 1000;
/** A member whose agent says nothing counts as stuck once the leader has received nothing from it for this long. */
const UNHEARD_MS = 5000;
const UNREACHABLE: MemberEvidence = {
  answers: false,
  hasFailed: false,
  serves: false,
  isAdvancing: false,
  isCorrupt: false,
};

export class MemberChecker {
  readonly #clusterId: string;
  readonly #signal: AbortSignal;
  readonly #clock: Clock;
  readonly #askAgent: AskAgent;
  readonly #network: MemberNetwork;
  /** By member ID. */
  #last: ReadonlyMap<string, MemberCheck> = new Map();
  /** The serving leader's counters, as read during the present check. */
  #leader: { readonly id: string; readonly receivedBytes: Readonly<Record<string, number>> } | undefined;
  /** By member ID: the leader's counter for that member, and when it was first seen with that value. */
  #heard: ReadonlyMap<string, { readonly counter: string; readonly atMs: number }> = new Map();

  /** @throws the errors of `Machine.openMembers`. */
  constructor({ machine, askAgent }: AgentContext, clusterId: string, signal: AbortSignal) {
    this.#clusterId = clusterId;
    this.#signal = signal;
    this.#clock = machine.clock(signal);
    this.#askAgent = skipSilentAgents(askAgent, this.#clock);
    this.#network = machine.openMembers(askAgent, signal);
  }

  /** Checks all members in parallel. @throws the signal's reason. */
  async check(members: readonly ReportedMember[]): Promise<readonly MemberCheck[]> {
    this.#leader = undefined;
    const checks = await Promise.all(
      members.map(async (member) => {
        const first = await this.#checkOne(member);
        if (!isWorse(first, this.#last.get(member.id))) return first;
        await this.#clock.sleep(RECHECK_MS);
        return this.#checkOne(member);
      }),
    );
    // Discard the results if this member is stopping. Its requests fail then, which says nothing about the others.
    this.#signal.throwIfAborted();
    this.#last = new Map(checks.map((check) => [check.id, check]));
    // The time for which a member was down does not count, or it would seem stuck as soon as it is back.
    const unheardIds = this.#findUnheard(checks.filter(({ result }) => result !== "down"));
    // A disk that hangs can block the agent too, and the member's peer port still answers then.
    return checks.map((check) =>
      check.result === "answers" && unheardIds.includes(check.id)
        ? { ...check, result: "not-serving", evidence: { ...UNREACHABLE, answers: true } }
        : check,
    );
  }

  /** Takes note of the leader's counters, and returns the IDs of the members that it does not hear. */
  #findUnheard(members: readonly MemberCheck[]): readonly string[] {
    const leader = this.#leader;
    const nowMs = this.#clock.now();
    const others = leader === undefined ? [] : members.filter(({ id }) => id !== leader.id);
    this.#heard = new Map(
      others.map(({ id }) => {
        const counter = `${leader?.id} ${leader?.receivedBytes[id]}`;
        const last = this.#heard.get(id);
        return [id, last?.counter === counter ? last : { counter, atMs: nowMs }];
      }),
    );
    return [...this.#heard].flatMap(([id, { atMs }]) => (nowMs - atMs >= UNHEARD_MS ? [id] : []));
  }

  async #checkOne({ id, peerUrls }: ReportedMember): Promise<MemberCheck> {
    const status = await this.#askAgent({ id, peerUrls });
    const { role, serves, traffic, version, dbBytes, certificate } = status?.member ?? {};
    if (role === "leader" && isServing(status?.member) && traffic !== undefined)
      this.#leader = { id, receivedBytes: traffic.receivedBytes };
    const facts = {
      id,
      agentPort: status?.agentPort,
      protection: status?.protection,
      isCrashing: status?.crashes?.areFrequent || undefined,
      backups: status && toMemberBackups(status),
      version,
      dbBytes,
      // The file's name stays out of the public report.
      certificate: certificate && { from: certificate.from, until: certificate.until },
    };
    const evidence = status && toMemberEvidence(status);
    if (status !== undefined && evidence?.hasFailed) {
      const error = status.failure && toReportedText(toPublicError(status.failure.problem));
      return { ...facts, result: "down", evidence, error };
    }
    if (status !== undefined && role !== undefined && (role !== "unknown" || serves === false))
      return { ...facts, result: toResult(status), evidence };
    const views = await this.#network.readMemberLists(peerUrls);
    if (!views.some(({ clusterId }) => clusterId === this.#clusterId))
      return { ...facts, result: "down", evidence: UNREACHABLE };
    return { ...facts, result: "answers", ...(status === undefined && { isAgentSilent: true }) };
  }
}

function toResult(status: MachineStatus): MemberCheck["result"] {
  const { member } = status;
  if (isServing(member) || (isLearnerMachine(status) && hasLeader(member))) return "has-leader";
  return member?.role === "no-leader" ? "no-leader" : "not-serving";
}

function isWorse({ result }: MemberCheck, last: MemberCheck | undefined): boolean {
  if (result === "has-leader") return false;
  if (result === "answers") return last?.result === "has-leader";
  return last === undefined || last.result === "has-leader" || last.result === "answers";
}
