/** The checks that a machine runs before it changes the members of a running cluster, or becomes its proxy. */

import type { Member } from "#etcd/members/member.ts";
import { hasCode } from "#lib/errors.ts";
import { checkProtection, type MemberProtection } from "#wire/signed/check-protection.ts";
import { SIDES } from "#wire/signed/protection.ts";
import type { AgentContext } from "../agent-context.ts";
import type { MemberNetwork } from "../network.ts";
import { checkQuota } from "../rules/check-quota.ts";
import { checkVersion } from "../rules/membership/check-version.ts";
import { type JoinDecision, listVoters, sharesUrl } from "../rules/membership/decide-join.ts";
import type { Survey } from "../rules/membership/survey.ts";
import { isPlainUrl, listRemoteUrls } from "../rules/remote-urls.ts";
import { checkReachable } from "./call-back.ts";
import { checkNoProxy, tryProgram } from "./check-local-machine.ts";

/** A check that is older than this is repeated before a change, or after another failed survey. */
const VALID_MS = 30_000;

/** Its methods throw RefusedError, or EnvironmentError if waiting may help. */
export class NewcomerChecks {
  readonly #context: AgentContext;
  readonly #network: MemberNetwork;
  readonly #signal: AbortSignal;
  readonly #now: () => number;
  #passedAtMs: number | undefined;
  #triedAtMs: number;
  #diagnosedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: AgentContext, network: MemberNetwork, signal: AbortSignal) {
    this.#context = context;
    this.#network = network;
    this.#signal = signal;
    this.#now = context.machine.clock(signal).now;
    this.#triedAtMs = this.#now();
  }

  /**
   * Runs the checks that the next step of a join needs. A machine that only waits is checked once, so that a spare
   * reveals wrong settings long before it is needed. Its version is compared every time, because the cluster may be
   * upgraded while it waits.
   */
  async beforeStep(seen: Survey, step: JoinDecision["type"]): Promise<void> {
    const passedAtMs = this.#passedAtMs;
    const isChecked = passedAtMs !== undefined && (step === "wait" || this.#now() - passedAtMs < VALID_MS);
    const changesMembers = step !== "wait" && step !== "full";
    // A package manager may have replaced the program during the wait.
    if (changesMembers && this.#now() - this.#triedAtMs >= VALID_MS) {
      await tryProgram(this.#context, this.#signal);
      this.#triedAtMs = this.#now();
    }
    if (step !== "full" && seen.versions !== undefined)
      checkVersion(this.#context.programVersion, seen.versions);
    if (isChecked) return;
    const { machine, addresses, askAgent } = this.#context;
    await this.checkSettings(seen);
    if (step === "full") return;
    const others = listVoters(seen)
      .filter((voter) => seen.answering.has(voter.id) && !sharesUrl(voter, machine.contact))
      .map((voter) => addresses.withPort(voter));
    const [statuses] = await Promise.all([
      Promise.all(others.map(askAgent)),
      checkReachable(machine, others, this.#signal),
    ]);
    const sizes = statuses.flatMap((status) => (status?.member?.dbBytes === undefined ? [] : status.member));
    checkQuota(machine.policy.quotaBytes, sizes);
    this.#passedAtMs = this.#now();
  }

  /** The part of `beforeStep` that opens no port. */
  async checkSettings({ members, answering }: Survey): Promise<void> {
    const { machine } = this.#context;
    checkNoProxy(machine, members);
    // Only query the members that responded to the survey. Another machine may have taken over a silent member's
    // address.
    checkProtection(machine.protection, await this.#queryVoters(members, ({ id }) => answering.has(id)));
  }

  /**
   * Checks only the client side: a proxy has no peer port, but every client that it lets in gains the proxy's own
   * access.
   */
  async checkProxy(members: readonly Member[]): Promise<void> {
    checkProtection(this.#context.machine.protection, await this.#queryVoters(members), ["client"]);
  }

  /**
   * Checks whether this machine's settings explain a failed survey. It only throws if a majority of the voters
   * responds. Otherwise the agent must keep running, because a recovery may need this machine.
   * @throws RefusedError
   */
  async diagnose(members: readonly Member[]): Promise<void> {
    if (this.#passedAtMs !== undefined || this.#now() - this.#diagnosedAtMs < VALID_MS) return;
    this.#diagnosedAtMs = this.#now();
    const voters = await this.#queryVoters(members);
    const answering = voters.filter(({ protection }) => protection?.peer !== undefined);
    if (answering.length <= voters.length / 2) return;
    try {
      checkProtection(this.#context.machine.protection, voters);
    } catch (error) {
      if (!hasCode(error, "protection_unknown")) throw error;
    }
  }

  async #queryVoters(
    members: readonly Member[],
    mayQuery: (member: Member) => boolean = () => true,
  ): Promise<readonly MemberProtection[]> {
    const queryProtection = async (
      member: Member,
    ): Promise<Pick<MemberProtection, "protection" | "isObserved">> => {
      const protection = (await this.#context.askAgent(member))?.protection;
      if (protection !== undefined) return { protection };
      return { protection: await this.#network.observeProtection(member), isObserved: true };
    };
    const voters = await Promise.all(
      listVoters({ members }).map(async (member) => ({
        name: member.name || member.peerUrls.join(","),
        ...(mayQuery(member) && (await queryProtection(member))),
        plainSides: SIDES.filter((side) => listRemoteUrls(member[`${side}Urls`]).some(isPlainUrl)),
      })),
    );
    this.#signal.throwIfAborted();
    return voters;
  }
}
