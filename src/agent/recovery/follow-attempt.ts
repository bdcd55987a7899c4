/**
 * Follows an attempt, and then the growth of the new cluster. The operator's command only watches, so it can be
 * interrupted at any point.
 */

import { formatQuotaShare, getQuotaShare } from "#discovery-api/health/check-space.ts";
import { sharesUrl } from "#discovery-api/signed/members.ts";
import { EnvironmentError, isExpectedError, RefusedError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { AgentNetwork, Clock } from "../machine.ts";
import { isServing, type MachineStatus } from "../rules/machine-status.ts";
import type { AnsweringMachine } from "../rules/machine-survey.ts";
import type { Attempt, AttemptStep } from "../rules/recovery/attempt.ts";
import { joinNames } from "./format-plan.ts";

const POLL_MS = 500;
/**
 * The command gives up on a machine that is silent for SILENCE_MS, and on a cluster that makes no progress for
 * STALL_MS.
 */
const SILENCE_MS = 30_000;
const STALL_MS = 120_000;
/** A machine normally joins within this time. After it, the command says what each one waits for. */
const EXPLAIN_MS = 20_000;

const STEPS: Readonly<Record<AttemptStep, string>> = {
  check: "is checking the plan and its disk",
  freeze: "is stopping the members",
  "back-up": "is backing up the present state",
  build: "is building the new cluster",
};

export interface FollowIo {
  readonly network: AgentNetwork;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
}

/** Resolves once the attempt has committed. @throws RefusedError not_recovered, EnvironmentError timeout */
export async function followAttempt(
  io: FollowIo,
  chosen: AnsweringMachine,
  attempt: Pick<Attempt, "id" | "clusterId">,
): Promise<void> {
  const show = printOnce(io);
  for (; ; await io.clock.sleep(POLL_MS)) {
    const { aborted, lineage, driving } = await pollStatus(io, chosen);
    if (lineage?.clusterId === attempt.clusterId) return;
    const abort = aborted.find(({ id }) => id === attempt.id);
    if (abort !== undefined)
      throw new RefusedError("not_recovered", `no data was changed: ${abort.problem}`, {
        advice: abort.advice ?? "repair that, and run the command again",
      });
    if (driving?.id !== attempt.id)
      throw new RefusedError("not_recovered", `${chosen.name} is not working on this plan`, {
        advice: "run the command again",
      });
    show(`${chosen.name} ${STEPS[driving.step]}`);
  }
}

/**
 * Prints the new cluster's progress. Resolves once it has its full size, or once all available machines have joined.
 * @param missing The names of the old members that have not answered.
 * @throws RefusedError not_recovered, EnvironmentError timeout
 */
export async function followGrowth(
  io: FollowIo,
  first: AnsweringMachine,
  machines: readonly AnsweringMachine[],
  missing: readonly string[],
): Promise<void> {
  const { clock, print } = io;
  const show = printOnce(io);
  const showReasons = printOnce(io);
  let progress = { count: 0, atMs: clock.now() };
  let advancedAtMs = progress.atMs;
  /** The most that each awaited machine has received, so that a transfer that keeps starting over is no progress. */
  const receivedBytes = new Map<string, number>();
  for (; ; await clock.sleep(POLL_MS)) {
    const { member, activity, failure, lineage, alarms = [], size = 0 } = await pollStatus(io, first);
    // A member that has failed only once, for example because it was killed, is about to start again.
    if (activity.type === "failed" && failure?.attempts !== 1)
      throw new RefusedError(
        "not_recovered",
        `the new cluster's member does not start on ${first.name}: ${activity.reason?.trim()}; ${first.name} keeps trying`,
        {
          advice: `repair that, or stop \`quorate join\` there and run this command again with --gone ${quoteForShell(first.name)}`,
        },
      );
    const cluster =
      isServing(member) && member?.cluster?.clusterId === lineage?.clusterId ? member?.cluster : undefined;
    const voters =
      cluster?.members.filter(({ isLearner, clientUrls }) => !isLearner && clientUrls.length > 0) ?? [];
    const hasLeft = ({ data }: AnsweringMachine): boolean =>
      data?.state === "left" || lineage?.leftIds.some((id) => id === data?.memberId) === true;
    const awaited = machines.filter(
      (machine) => !hasLeft(machine) && !voters.some((voter) => sharesUrl(voter, machine)),
    );
    const names = voters.map(({ name }) => name);
    if (voters.length > progress.count) progress = { count: voters.length, atMs: clock.now() };
    // A database above its quota looks healthy until the first write raises the alarm.
    const isFull = getQuotaShare(member) >= 1 || alarms.some(({ type }) => type === "NOSPACE");
    if (voters.length > 0 && isFull) {
      const usage = `the database of ${first.name} uses ${formatQuotaShare(member ?? {})}`;
      show(`Waiting for the agents to make room, because ${usage}`);
      if (clock.now() - progress.atMs < STALL_MS) continue;
      throw new RefusedError("not_recovered", `the new cluster has the data, but rejects writes: ${usage}`, {
        // `quorate restart` would need --force, because the other voters cannot join a full cluster.
        advice: "raise ETCD_QUOTA_BACKEND_BYTES and restart `quorate join` on every machine",
      });
    }
    if (voters.length > 0)
      show(`The cluster accepts writes, with ${voters.length} of ${size} members: ${joinNames(names)}`);
    else if (progress.count === 0) show(`${first.name} is starting the new cluster`);

    if (voters.length > 0 && (voters.length >= size || awaited.length === 0)) {
      print(
        `Done: cluster ${cluster?.clusterId} (generation ${lineage?.generation}) has ${voters.length} of ${size} members.`,
      );
      const absent = missing.filter((name) => !names.includes(name));
      if (voters.length < size)
        print(
          `${absent.length === 0 ? "" : `Missing: ${joinNames(absent)}. `}Run \`quorate join\` on ${plural(size - voters.length, "more machine")}.`,
        );
      return;
    }
    if (clock.now() - progress.atMs < EXPLAIN_MS) continue;
    const absences = await Promise.all(awaited.map((machine) => explainAbsence(io, machine)));
    const reasons = absences.map(({ name, reason }) => `${name} (${reason})`);
    showReasons(`Waiting for ${reasons.join(", ")}`);
    // Starting on a large database and sending it to a learner can both take longer than any fixed limit.
    if (progress.count === 0 && member?.isAdvancing === true) advancedAtMs = clock.now();
    for (const { address, bytes } of absences) {
      if (bytes <= (receivedBytes.get(address) ?? 0)) continue;
      receivedBytes.set(address, bytes);
      advancedAtMs = clock.now();
    }
    if (clock.now() - Math.max(progress.atMs, advancedAtMs) < STALL_MS) continue;
    throw new EnvironmentError(
      "timeout",
      `no machine has joined for ${STALL_MS / 1000} s; the new cluster has ${voters.length} of ${size} members, and these are missing: ${reasons.join(", ")}`,
      {
        advice: "they keep trying without this command, so watch them with `quorate status`",
      },
    );
  }
}

/** Asks a machine why it has not joined, and how much of the database it has. */
async function explainAbsence(
  { network, signal }: FollowIo,
  { name, address }: AnsweringMachine,
): Promise<{ name: string; address: string; reason: string; bytes: number }> {
  try {
    const { activity, failure, member } = await network.connect(address, signal).status();
    const reason =
      activity.reason ?? failure?.problem ?? member?.fault?.problem ?? "its member has not caught up";
    return { name, address, reason, bytes: member?.snapshotBytes ?? 0 };
  } catch (error) {
    if (!isExpectedError(error)) throw error;
    return { name, address, reason: error.problem, bytes: 0 };
  }
}

async function pollStatus(
  { network, clock, signal }: FollowIo,
  { name, address }: AnsweringMachine,
): Promise<MachineStatus> {
  for (const untilMs = clock.now() + SILENCE_MS; ; await clock.sleep(POLL_MS)) {
    try {
      return await network.connect(address, signal).status();
    } catch (cause) {
      if (!isExpectedError(cause)) throw cause;
      if (clock.now() >= untilMs)
        throw new EnvironmentError(
          "timeout",
          `${name} has stopped answering (no response for ${SILENCE_MS / 1000} s), and may still be working: ${cause.problem}`,
          {
            advice: `start \`quorate join\` there, and run this command again; if that machine is lost, add --gone ${quoteForShell(name)}`,
            cause,
          },
        );
    }
  }
}

/** Returns a function that prints a line, unless that is the line which it has printed last. */
export function printOnce({ print }: FollowIo): (line: string) => void {
  let last = "";
  return (line) => {
    if (line !== last) print(line);
    last = line;
  };
}
