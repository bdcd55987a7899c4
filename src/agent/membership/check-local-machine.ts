/** The checks that a machine can run locally, without asking another machine. */

import { catchRejection, formatProblem, RefusedError } from "#lib/errors.ts";
import type { AgentContext } from "../agent-context.ts";
import type { Machine } from "../machine.ts";
import type { Contact } from "../rules/contact.ts";
import type { DataStatus } from "../rules/machine-status.ts";
import { checkStoredVersion } from "../rules/membership/check-version.ts";

/**
 * Checks that this machine could run a member.
 * @throws RefusedError if the member would not start, or if the agent's port could not be opened; the disk's errors.
 */
export async function checkLocalMachine(context: AgentContext, signal: AbortSignal): Promise<void> {
  const { machine } = context;
  await machine.disk.tryMoves(signal);
  await tryProgram(context, signal);
  if (context.programVersion === undefined)
    machine.logger.warn("cannot tell the version of etcd, so it is not compared with the cluster's", {
      reason:
        "the command logs no version, and prints none with --version; a script must pass its arguments on",
    });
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
): Promise<readonly string[]> {
  const { machine } = context;
  // A package manager may have replaced the program since the last start.
  context.programVersion = await machine.member.readVersion(signal);
  const findings = [
    checkStoredVersion(context.programVersion, format),
    catchRejection(() => checkNoProxy(machine, members)),
  ];
  return findings.flatMap((finding) => (finding ? formatProblem(finding) : []));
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
