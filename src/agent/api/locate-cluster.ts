/** Finds the members of a join URL's cluster: from this machine's agent, from the token's report, or from the other agents. */

import { setTimeout as sleep } from "node:timers/promises";
import type { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { listVoters } from "#discovery-api/signed/members.ts";
import type { Report } from "#discovery-api/signed/messages.ts";
import type { Protection } from "#discovery-api/signed/protection.ts";
import { isSecure } from "#etcd-api/peers/member.ts";
import { EnvironmentError, ignoreExpected, RefusedError, toProblem } from "#lib/errors.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { type Contact, listAgentAddresses } from "../rules/contact.ts";
import { chooseCluster } from "../rules/health/cluster-status.ts";
import { type ClusterMembers, isServing, type MachineStatus } from "../rules/machine-status.ts";
import type { MachineSurvey } from "../rules/machine-survey.ts";
import { findMachines, type MachineHints, readHints } from "./find-machines.ts";
import type { AgentAccess } from "./operator-access.ts";

const POLL_INTERVAL_MS = 1000;

export interface LocatedCluster extends ClusterMembers {
  /** One for each member whose protection is known. */
  readonly protections: readonly Protection[];
  /** The token's size, as the report has it or as the agent last read it. */
  readonly size?: number | undefined;
}

export interface ClusterSearch {
  /** Undefined if the discovery service must not be contacted. */
  readonly token: Pick<SignedToken, "read"> | undefined;
  readonly agents: Pick<AgentAccess, "network" | "addresses" | "local">;
  /** Additional machines to ask if the token has no usable report. */
  readonly contacts?: readonly Contact[] | undefined;
  readonly signal: AbortSignal;
  /** How long to wait for founders that have not formed their cluster yet. */
  readonly waitMs: number;
  readonly note: (text: string) => void;
  /**
   * Called before each step with a description of who is being asked, so that the caller can explain its own timeout.
   */
  readonly onAsk?: (whom: string) => void;
  /** If the report fails this check, the agents are asked for a newer member list. */
  readonly isCurrent?: (reported: LocatedCluster) => Promise<boolean>;
  /** The advice on how to run the command without the discovery service. */
  readonly bypass?: string;
}

/**
 * Finds the cluster's members. The result may be out of date, so the caller must check the cluster ID of whatever
 * responds at their URLs.
 * @throws RefusedError incomplete; EnvironmentError unavailable, agent_unreachable; the signal's reason.
 */
export async function locateCluster(search: ClusterSearch): Promise<LocatedCluster> {
  const { token, agents, signal, isCurrent, onAsk } = search;
  const deadline = performance.now() + search.waitMs;
  onAsk?.("this machine's agent");
  const nearby = describeMachine(chooseCluster(await queryLocalAgent(search)));
  if (nearby !== undefined) return nearby;
  for (let round = 0; ; round++) {
    onAsk?.("the discovery service");
    const hints: MachineHints = token === undefined ? { contacts: [] } : await readHints(token);
    const { report } = hints;
    const contacts = [...hints.contacts, ...(search.contacts ?? [])];
    const reported = report && describeReport(report);
    if (reported !== undefined && (isCurrent === undefined || (await isCurrent(reported)))) return reported;
    const addresses = new Set([...agents.addresses, ...contacts.flatMap(listAgentAddresses)]);
    onAsk?.(`the agents at ${[...addresses].join(", ")}`);
    const survey = await findMachines({ ...agents, contacts, date: Date.now, signal });
    const found = describeMachine(chooseCluster(survey.machines, report)) ?? reported;
    if (found !== undefined) return found;
    const isForming = token !== undefined && hints.error === undefined;
    if (!isForming || performance.now() + POLL_INTERVAL_MS > deadline)
      throw explainAbsence(search, hints, survey);
    if (round === 0) search.note("waiting for the founders to form the cluster");
    await sleep(POLL_INTERVAL_MS);
  }
}

function describeReport({ clusterId, members, health, size }: Report): LocatedCluster {
  return {
    clusterId,
    members,
    size,
    protections: health?.members.flatMap(({ protection }) => protection ?? []) ?? [],
  };
}

function describeMachine(machine: MachineStatus | undefined): LocatedCluster | undefined {
  const { member, protection, size } = machine ?? {};
  return (
    member?.cluster && { ...member.cluster, size, protections: protection === undefined ? [] : [protection] }
  );
}

/**
 * Returns the local agent's status, but only if its member serves. Otherwise the member may have missed changes.
 */
async function queryLocalAgent({ agents, signal }: ClusterSearch): Promise<readonly MachineStatus[]> {
  const path = agents.local?.socketPath;
  if (path === undefined) return [];
  const status = await agents.network.connect(path, signal).status().catch(ignoreExpected);
  return status !== undefined && isServing(status.member) ? [status] : [];
}

function explainAbsence(
  { token, waitMs, bypass = "set --machine to a member's address" }: ClusterSearch,
  { error, contacts }: MachineHints,
  { machines, failures }: MachineSurvey,
): Error {
  if (error !== undefined) {
    const { problem, advice } = toProblem(error);
    const without = `to do without the discovery service, run the command as root on a member, or ${bypass}`;
    return new EnvironmentError("unavailable", problem, {
      advice: advice ? `${advice}; ${without}` : without,
      cause: error,
    });
  }
  const reasons = [...failures].map(([address, { text }]) => `${address}: ${text}`);
  if (token !== undefined) {
    const waited = waitMs === 0 ? "" : ` (waited ${formatDuration(waitMs)})`;
    const states = machines.map(({ name, activity }) => `${name}: ${activity.reason ?? activity.type}`);
    const problem = [`the token's cluster has not reported yet${waited}`, ...states, ...reasons].join("; ");
    return new RefusedError("incomplete", problem, {
      advice:
        contacts.length === 0
          ? "start its founders first"
          : "run `quorate status` to see what its founders are waiting for",
    });
  }
  const problem =
    machines.length === 0
      ? `no agent answers: ${reasons.join("; ")}`
      : "the machines do not agree on a running cluster";
  return new EnvironmentError("agent_unreachable", problem, {
    advice: "run `quorate status` with the same --machine",
  });
}

/**
 * Returns the voters' client URLs. If any URL has TLS, the plain ones are left out, so that an attacker cannot force
 * plain text by blocking a port.
 */
export function listClientUrls({ members }: ClusterMembers): readonly string[] {
  const urls = listVoters(members).flatMap(({ clientUrls }) => clientUrls);
  return [...new Set(urls.some(isSecure) ? urls.filter(isSecure) : urls)].toSorted();
}
