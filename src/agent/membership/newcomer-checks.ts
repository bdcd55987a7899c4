/** The checks that a machine runs before it changes the members of a running cluster, or becomes its proxy. */

import { checkProtection, type MemberProtection } from "#discovery-api/signed/check-protection.ts";
import { listVoters, sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { SIDES } from "#discovery-api/signed/protection.ts";
import { checkStoredVersion, checkVersion } from "#etcd-core/cluster/check-version.ts";
import { catchRejection, hasCode, type Problem, RefusedError } from "#lib/errors.ts";
import { isMajority } from "#lib/quorum.ts";
import type { Machine, MemberNetwork } from "../machine.ts";
import { type Contact, isPlainUrl, listRemoteUrls } from "../rules/contact.ts";
import { checkRevoked } from "../rules/health/compare-settings.ts";
import type { DataStatus, MachineStatus } from "../rules/machine-status.ts";
import type { JoinDecision } from "../rules/membership/decide-join.ts";
import type { Survey } from "../rules/membership/survey.ts";
import { checkQuota } from "../rules/space.ts";
import type { AgentContext } from "../state/agent-context.ts";
import { checkReachable } from "./call-back.ts";

/** A check that is older than this is repeated before a change, or after another failed survey. */
const VALID_MS = 30_000;

/** The settings are empty if the voter's agent has not answered. */
type Voter = MemberProtection & Pick<MachineStatus, "settings">;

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
    const others = listVoters(seen.members)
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
    const voters = await this.#queryVoters(members, ({ id }) => answering.has(id));
    checkProtection(machine.protection, voters);
    checkRevoked(machine, voters);
  }

  /**
   * Checks only the client side: a proxy has no peer port, but every client that it lets in gains the proxy's own
   * access.
   */
  async checkProxy(members: readonly ReportedMember[]): Promise<void> {
    const { machine } = this.#context;
    const voters = await this.#queryVoters(members);
    checkProtection(machine.protection, voters, ["client"]);
    checkRevoked(machine, voters);
  }

  /**
   * Checks whether this machine's settings explain a failed survey. It only throws if a majority of the voters
   * responds. Otherwise the agent must keep running, because a recovery may need this machine.
   * @throws RefusedError
   */
  async diagnose(members: readonly ReportedMember[]): Promise<void> {
    if (this.#passedAtMs !== undefined || this.#now() - this.#diagnosedAtMs < VALID_MS) return;
    this.#diagnosedAtMs = this.#now();
    const voters = await this.#queryVoters(members);
    const answering = voters.filter(({ protection }) => protection?.peer !== undefined);
    if (!isMajority(answering.length, voters.length)) return;
    try {
      checkProtection(this.#context.machine.protection, voters);
    } catch (error) {
      if (!hasCode(error, "protection_unknown")) throw error;
    }
  }

  async #queryVoters(
    members: readonly ReportedMember[],
    mayQuery: (member: ReportedMember) => boolean = () => true,
  ): Promise<readonly Voter[]> {
    const queryProtection = async (member: ReportedMember): Promise<Partial<Voter>> => {
      const status = await this.#context.askAgent(member);
      if (status?.protection !== undefined)
        return { protection: status.protection, settings: status.settings };
      return { protection: await this.#network.observeProtection(member), isObserved: true };
    };
    const voters = await Promise.all(
      listVoters(members).map(async (member) => ({
        name: member.name || member.peerUrls.join(","),
        settings: {},
        ...(mayQuery(member) && (await queryProtection(member))),
        plainSides: SIDES.filter((side) => listRemoteUrls(member[`${side}Urls`]).some(isPlainUrl)),
      })),
    );
    this.#signal.throwIfAborted();
    return voters;
  }
}

/**
 * Checks that this machine could run a member, without asking another machine.
 * @throws RefusedError if the member would not start, or if the agent's port could not be opened; the disk's errors.
 */
export async function checkLocalMachine(context: AgentContext, signal: AbortSignal): Promise<void> {
  const { machine } = context;
  await machine.disk.tryMoves(signal);
  await tryProgram(context, signal);
  if (context.programVersion === undefined)
    machine.logger.warn(
      {
        reason:
          "the command logs no version, and prints none with --version; a script must pass its arguments on",
      },
      "cannot tell the version of etcd, so it is not compared with the cluster's",
    );
  const fault = context.getFault("port");
  if (fault === undefined || machine.contact.agentPort !== undefined) return;
  const problem = `cannot open the agent's port, so the cluster was not changed: ${fault.problem}`;
  throw new RefusedError("listen_failed", problem, { advice: fault.advice });
}

/**
 * Makes a trial start of the member's program, and records its version.
 * @throws RefusedError if the member would not start.
 */
export async function tryProgram(context: AgentContext, signal: AbortSignal): Promise<void> {
  context.programVersion = await context.machine.member.tryStart(signal);
}

/**
 * Checks a start with data, and records the program's version. Only that version can prevent the start, because a check
 * that fails on all machines must not stop the cluster.
 * @returns the other findings, as warnings.
 * @throws RefusedError incompatible
 */
export async function checkStartWithData(
  context: AgentContext,
  { format, members }: DataStatus,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { machine } = context;
  // A package manager may have replaced the program since the last start.
  context.programVersion = await machine.member.readVersion(signal);
  const findings = [
    checkStoredVersion(context.programVersion, format),
    catchRejection(() => checkNoProxy(machine, members)),
  ];
  return findings.flatMap((finding) => (finding ? { problem: finding.problem, advice: finding.advice } : []));
}

/** @throws RefusedError peers_proxied if the member would call one of these machines through an HTTP proxy. */
export function checkNoProxy({ contact, member }: Machine, others: readonly Contact[]): void {
  const urls = others.flatMap(({ peerUrls }) => peerUrls).filter((url) => !contact.peerUrls.includes(url));
  for (const url of urls) {
    const variable = member.findProxyVariable(url);
    if (variable === undefined) continue;
    throw new RefusedError(
      "peers_proxied",
      `etcd would call its peer ${url} through the proxy in ${variable}`,
      {
        advice: `add the network or the domain of all members to NO_PROXY, or unset ${variable}`,
      },
    );
  }
}
