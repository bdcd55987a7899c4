/**
 * Explains what a start would do and why, for `quorate join --dry-run` and doctor. It uses `chooseNextStep`, as the
 * supervisor does, but changes nothing.
 */

import { setMaxListeners } from "node:events";
import type { Logger } from "pino";
import { formatMemberLabel, sharesUrl } from "#discovery-api/signed/members.ts";
import { checkVersion } from "#etcd-core/cluster/check-version.ts";
import { must } from "#lib/assert.ts";
import { formatProblem } from "#lib/errors.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { ChildProgram } from "../member/process/child-program.ts";
import type { JoinCommand } from "../member/settings/read-join-command.ts";
import { checkRestart } from "../membership/check-restart.ts";
import { AS_PROXY, listTargetMembers, openTarget, toNewcomer } from "../membership/join-cluster.ts";
import { checkStartWithData, NewcomerChecks } from "../membership/newcomer-checks.ts";
import { openFounding } from "../membership/open-founding.ts";
import { POLL_MS, Replacement } from "../membership/replacement.ts";
import { decideJoin, describeLiveness, type JoinDecision } from "../rules/membership/decide-join.ts";
import { hasUnheardMember } from "../rules/membership/liveness.ts";
import { chooseNextStep, type JoinTarget, type PeersVerdict } from "../rules/next-step.ts";
import { LocalState } from "../state/local-state.ts";
import { withConnection } from "../system/abort.ts";
import { checkFirstStart, createMachine, createTokenReader } from "../system/real-machine.ts";
import { writeRevocationFile } from "../tls/revocation-file.ts";
import { type CompletedSettings, completeSettings, pinToken } from "./complete-settings.ts";

/** A dry run needs several surveys to see that a voter hangs. It gives up after this many if the leader keeps changing. */
const SURVEYS_MAX = 10;

export interface Explanation {
  readonly type: JoinDecision["type"] | "bootstrap" | "start" | "exit" | "rejoin";
  /** The decision, and then the state of each member. */
  readonly lines: readonly string[];
  /** True if the only reason not to join is that the cluster needs no more members. */
  readonly isSurplus?: boolean;
}

/**
 * Returns the decision that a start would reach now.
 * @param asksVersion Whether to run the member's program, to compare its version with the cluster's.
 * @throws the errors with which the start would fail.
 */
async function explainStep(
  local: LocalState,
  peers: PeersVerdict | undefined,
  signal: AbortSignal,
  asksVersion: boolean,
): Promise<Explanation> {
  const { store, data, token, machine } = local;
  const step = chooseNextStep({ state: store.current, data, report: token.report, peers });
  switch (step.type) {
    case "install":
      return { type: "start", lines: ["start with the data that a recovery has built"] };
    case "run": {
      const warnings = asksVersion && data !== undefined ? await checkStartWithData(local, data, signal) : [];
      const lines = [
        `start with the data in ${data?.path}`,
        ...warnings.map((each) => `warning: ${formatProblem(each)}`),
      ];
      return { type: "start", lines };
    }
    case "freeze":
    case "wait":
      return { type: "wait", lines: [`wait: ${step.reason}`] };
    case "fail":
    case "exit":
      return { type: "exit", lines: [`do not start: ${formatProblem(step)}`] };
    case "check": {
      // After a real start, the reported cluster would soon call this machine. Use the report in place of that call.
      await Promise.race([token.refresh(0), machine.clock(signal).sleep(2 * POLL_MS)]);
      const check = {
        data: must(data, () => "only data is checked"),
        introduction: token.report,
        isDry: true,
      };
      return explainStep(local, await checkRestart(local, check, signal), signal, asksVersion);
    }
    case "bootstrap": {
      const next = await openFounding(local, machine.logger, signal).previewStep();
      if (next.type === "join") return explainStep(local, { type: "founded" }, signal, asksVersion);
      if (next.type === "wait") return { type: "wait", lines: [`wait: ${next.reason}`] };
      const reason =
        next.type === "found" ? "all founders have registered, including this machine" : next.reason;
      return { type: "bootstrap", lines: [`bootstrap a new cluster: ${reason}`] };
    }
    case "join": {
      if (data === undefined) return explainAddition(local, step.target, signal, asksVersion);
      const reason =
        peers?.type === "rejoin" ? peers.reason : "a recovery has replaced this member's cluster";
      return { type: "rejoin", lines: [`move the data aside, and join: ${reason}`] };
    }
    default:
      return step satisfies never;
  }
}

async function explainAddition(
  local: LocalState,
  target: JoinTarget,
  signal: AbortSignal,
  asksVersion: boolean,
): Promise<Explanation> {
  const { machine, askAgent } = local;
  const network = machine.openMembers(askAgent, signal);
  const checks = new NewcomerChecks(local, network, signal);
  if (machine.policy.isProxy) {
    await checks.checkProxy(listTargetMembers(target));
    return { type: "full", lines: [`do not join: ${AS_PROXY}`] };
  }
  const clock = machine.clock(signal);
  const cluster = openTarget(network, () => target);
  const seen = await withConnection(cluster, signal, async () => {
    const replacement = new Replacement(cluster, clock, machine.logger);
    await replacement.survey();
    for (let surveys = 2; ; surveys++) {
      await clock.sleep(POLL_MS);
      const last = await replacement.survey();
      if (!hasUnheardMember(last) || surveys === SURVEYS_MAX) return last;
    }
  }).catch(async (error: unknown) => {
    await checks.diagnose(listTargetMembers(target));
    throw error;
  });
  await checks.checkSettings(seen);
  if (seen.versions !== undefined && asksVersion)
    checkVersion(await machine.member.readVersion(signal), seen.versions);
  const newcomer = toNewcomer(machine, target.size);
  const decision = decideJoin({ ...newcomer, replaceAfterMs: 0 }, seen, false);
  const verbs = { wait: "wait", promote: "wait", full: "do not join", add: "join as an additional member" };
  const headline =
    decision.type === "remove"
      ? `replace ${formatMemberLabel(decision.member)}, if it stays silent for ${formatDuration(newcomer.replaceAfterMs)}`
      : `${verbs[decision.type]}: ${decision.reason}`;
  const isDuplicate = seen.members.some(
    (member) => member.name === newcomer.name || sharesUrl(member, newcomer),
  );
  const isFull = decideJoin({ ...newcomer, isSpare: false }, seen, false).type === "full";
  return {
    type: decision.type,
    isSurplus: isFull && !isDuplicate,
    lines: [headline, ...seen.members.map((member) => describeLiveness(member, seen))],
  };
}

/**
 * Explains what a start with a join URL would do. It leaves the data directory alone, takes no lock and opens no port.
 * @param asksVersion Whether to run the member's program with `--version`. Doctor must not do that, because it examines
 * other users' commands.
 */
export async function explainJoin(
  given: JoinCommand,
  logger: Logger,
  asksVersion = false,
): Promise<Explanation & Pick<CompletedSettings, "chosen">> {
  const settings = pinToken(given.settings);
  const ended = new AbortController();
  const { signal } = ended;
  setMaxListeners(0, signal);
  checkFirstStart(settings, signal);
  try {
    const { command, chosen, issue } = await completeSettings(
      { ...given, settings },
      { logger, signal, isDry: true },
    );
    await issue();
    return { ...(await explainCommand(command, logger, signal, asksVersion)), chosen };
  } finally {
    ended.abort();
  }
}

async function explainCommand(
  command: JoinCommand,
  logger: Logger,
  signal: AbortSignal,
  asksVersion: boolean,
): Promise<Explanation> {
  const { settings } = command;
  const { machine, port } = createMachine(
    settings,
    new ChildProgram(command, logger, writeRevocationFile),
    logger,
  );
  const token = createTokenReader(settings, signal, { isReadOnly: true });
  try {
    return await explainStep(new LocalState(machine, token, signal), undefined, signal, asksVersion);
  } finally {
    await port.close();
  }
}
