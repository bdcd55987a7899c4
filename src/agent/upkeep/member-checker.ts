/** Checks each member for a report: through its agent, or else at its peer port. */
import type { ReportedMember } from "#wire/signed/messages.ts";
import type { Clock } from "../ports/machine.ts";
import type { AskAgent, MemberNetwork } from "../ports/network.ts";
import { toMemberBackups } from "../rules/backups/summarize-backups.ts";
import type { AgentContext } from "../state/agent-context.ts";
import { skipSilentAgents } from "../support/skip-silent-agents.ts";
import type { MemberCheck } from "./health-watch.ts";

/** A member that was healthy gets a second chance after this pause, so that one lost packet does not change DNS. */
const RECHECK_MS = 1000;

export class MemberChecker {
  readonly #clusterId: bigint;
  readonly #signal: AbortSignal;
  readonly #clock: Clock;
  readonly #askAgent: AskAgent;
  readonly #network: MemberNetwork;
  /** By member ID. */
  #last: ReadonlyMap<string, MemberCheck> = new Map();

  /** @throws the errors of `Machine.openMembers`. */
  constructor({ machine, askAgent }: AgentContext, clusterId: bigint, signal: AbortSignal) {
    this.#clusterId = clusterId;
    this.#signal = signal;
    this.#clock = machine.clock(signal);
    this.#askAgent = skipSilentAgents(askAgent, this.#clock);
    this.#network = machine.openMembers(askAgent, signal);
  }

  /** Checks all members in parallel. @throws the signal's reason. */
  async check(members: readonly ReportedMember[]): Promise<readonly MemberCheck[]> {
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
    return checks;
  }

  async #checkOne({ id, peerUrls }: ReportedMember): Promise<MemberCheck> {
    const status = await this.#askAgent({ id: BigInt(`0x${id}`), peerUrls });
    const { role = "unknown", version, dbBytes, certificate } = status?.member ?? {};
    const facts = {
      id,
      agentPort: status?.agentPort,
      protection: status?.protection,
      backups: status && toMemberBackups(status),
      version,
      dbBytes,
      // The file's name stays out of the public report.
      certificate: certificate && { from: certificate.from, until: certificate.until },
    };
    if (role === "leader" || role === "follower") return { ...facts, result: "has-leader" };
    if (role !== "unknown") return { ...facts, result: role };
    const views = await this.#network.readViews(peerUrls);
    if (!views.some(({ clusterId }) => clusterId === this.#clusterId)) return { ...facts, result: "down" };
    return { ...facts, result: "answers", ...(status === undefined && { isAgentSilent: true }) };
  }
}

function isWorse({ result }: MemberCheck, last: MemberCheck | undefined): boolean {
  if (result === "has-leader") return false;
  if (result === "answers") return last?.result === "has-leader";
  return last === undefined || last.result === "has-leader" || last.result === "answers";
}
