/**
 * The operator's part in `quorate restore --prefix` (docs/internals/backups.md): it chooses a machine, shows the plan, and
 * then orders one step after the other. The keys themselves never leave that machine.
 */
import { EnvironmentError, isExpectedError, RefusedError } from "#lib/errors.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { plural } from "#lib/plural.ts";
import { findMachines } from "../api/find-machines.ts";
import type { AgentApi, InspectionQuery } from "../rules/agent-api.ts";
import { describeReach, getAppliedPieces, toExactTarget } from "../rules/backups/restore-target.ts";
import {
  KEY_STATES,
  type KeyState,
  type KeySummary,
  listWrittenStates,
  type PrefixStep,
  sumKeys,
} from "../rules/backups/restored-keys.ts";
import { type ClusterStatus, toClusterStatus } from "../rules/health/cluster-status.ts";
import { checkRoomForKeys, choosePrefixSource, type PrefixSource } from "../rules/recovery/plan-prefix.ts";
import { type BackupOrigin, formatTarget, type RestoreTarget } from "../rules/recovery/recovery-request.ts";
import { listBackupSources, listDataSources } from "../rules/recovery/recovery-source.ts";
import { raceWithAbort } from "../system/abort.ts";
import { formatKeys, joinNames, LATEST_HAS_MISTAKES, listBackupWarnings } from "./format-plan.ts";
import type { RecoveryIo } from "./recover-cluster.ts";

export interface PrefixRequest extends RestoreTarget {
  /** Is not empty. */
  readonly prefix: string;
  /** Whether to reset the keys that exist with another value. */
  readonly overwrites: boolean;
  readonly origin?: BackupOrigin | undefined;
}

export interface PrefixIo
  extends Pick<
    RecoveryIo,
    "network" | "addresses" | "readHints" | "clock" | "signal" | "print" | "attemptId"
  > {
  /** Rejects unless the operator accepts the plan that was printed. It need not settle once the signal has aborted. */
  readonly confirmPlan: () => Promise<void>;
}

/** If the agent cannot remove its files within this time, it does so by itself later. */
const DISCARD_TIMEOUT_MS = 3000;

/**
 * Resolves once the keys are written, or if there is nothing to write.
 * @throws RefusedError, EnvironmentError, or the signal's reason. Once it has begun to write, the advice says how to go on.
 */
export async function restorePrefix(io: PrefixIo, request: PrefixRequest): Promise<void> {
  const { time, revision, origin } = request;
  const target = { time, revision };
  const { report, contacts } = await io.readHints();
  const survey = async (query?: InspectionQuery): Promise<ClusterStatus> =>
    toClusterStatus(await findMachines({ ...io, contacts, query, date: io.clock.date }), { report });
  const view = await survey({ origin, reusesListing: false, pieces: { target, readsPieces: true } });
  // Print what is wrong with the backups even if that leaves none to choose.
  let source: PrefixSource | undefined;
  try {
    source = choosePrefixSource(view, target, report?.clusterId);
  } finally {
    const sources = [...listDataSources(view.machines), ...listBackupSources(view.machines)];
    const warnings = listBackupWarnings(source?.backup, sources, view.machines, target);
    for (const warning of warnings) io.print(`Warning: ${warning}`);
  }
  const { address } = source.machine;
  try {
    await new PrefixRestore(io, request, source).run(view, survey);
  } finally {
    const agent = io.network.connect(address, AbortSignal.timeout(DISCARD_TIMEOUT_MS));
    await agent.discardPrefix({ id: io.attemptId }).catch(() => undefined);
  }
}

class PrefixRestore {
  readonly #io: PrefixIo;
  readonly #request: PrefixRequest;
  readonly #source: PrefixSource;
  readonly #agent: AgentApi;

  constructor(io: PrefixIo, request: PrefixRequest, source: PrefixSource) {
    this.#io = io;
    this.#request = request;
    this.#source = source;
    this.#agent = io.network.connect(source.machine.address, io.signal);
  }

  async run(view: ClusterStatus, surveyAgain: () => Promise<ClusterStatus>): Promise<void> {
    const { print, confirmPlan, signal } = this.#io;
    const { overwrites } = this.#request;
    const { member, backup } = this.#source;
    const planned = await this.#repeat({ type: "compare", member }, await this.#fetch(), ["unread"]);
    for (const line of ["", ...formatPlan(planned, this.#request, describeReach(backup))]) print(line);
    const states = listWrittenStates(overwrites);
    const written = sumKeys(planned, states);
    if (written.count === 0)
      return print("Nothing to restore. If you miss any keys, choose a moment before they were deleted.");

    for (const line of formatEffects(written, view, checkRoomForKeys(view, written))) print(line);
    await raceWithAbort(confirmPlan(), signal);
    // The operator may have taken a long time to read the plan.
    const current = await surveyAgain();
    if (current.serving !== undefined && current.clusterId !== member.clusterId)
      throw new RefusedError(
        "not_restored",
        "the whole cluster has been restored or recovered since the plan, so nothing was written",
        { advice: "check whether the keys are still missing" },
      );
    checkRoomForKeys(current, written);
    const { restored, conflict, oversized } = await this.#repeat(
      { type: "write", member, overwrites },
      planned,
      states,
    ).catch((error: unknown) => Promise.reject(adviseRepeat(error, toExactTarget(backup))));
    if (conflict.count > 0) print(`Left alone, because of a change since the plan: ${formatKeys(conflict)}.`);
    if (oversized.count === 0) return print(`Done: restored ${plural(restored.count, "key")}.`);
    throw new RefusedError(
      "not_restored",
      `restored ${plural(restored.count, "key")}, but not ${formatKeys(oversized)}, because the transaction would exceed the members' --max-request-bytes`,
      {
        advice:
          "raise that limit and repeat the restore, or copy the values by hand; see `quorate docs cluster/restore look-inside-a-backup`",
      },
    );
  }

  async #fetch(): Promise<KeySummary> {
    const { prefix, origin } = this.#request;
    const { machine, backup } = this.#source;
    this.#io.print(`${machine.name} is fetching the backup`);
    const state = { name: backup.name, origin, reach: getAppliedPieces(backup) };
    const keys = await this.#takeStep({ type: "fetch", backup: state, prefix });
    if (sumKeys(keys, KEY_STATES).count > 0) return keys;
    throw new RefusedError(
      "not_restored",
      `no key began with ${JSON.stringify(prefix)} at ${describeReach(backup)}`,
      { advice: "check the prefix, and choose a --time or --revision from before the keys were deleted" },
    );
  }

  /** Repeats a step until no key has one of these states, and prints its progress. */
  async #repeat(step: PrefixStep, before: KeySummary, states: readonly KeyState[]): Promise<KeySummary> {
    const total = sumKeys(before, states).count;
    let keys = before;
    for (let left = total; left > 0;) {
      if (left < total)
        this.#io.print(`${step.type === "compare" ? "Compared" : "Wrote"} ${total - left} of ${total} keys`);
      keys = await this.#takeStep(step);
      const stillLeft = sumKeys(keys, states).count;
      if (stillLeft >= left)
        throw new EnvironmentError("not_restored", `${this.#source.machine.name} makes no progress`);
      left = stillLeft;
    }
    return keys;
  }

  async #takeStep(step: PrefixStep): Promise<KeySummary> {
    try {
      return await this.#agent.restorePrefix({ id: this.#io.attemptId, step });
    } catch (cause) {
      if (!isExpectedError(cause) || cause === this.#io.signal.reason) throw cause;
      throw new RefusedError("not_restored", `${this.#source.machine.name}: ${cause.problem}`, {
        advice: cause.advice ?? (step.type === "write" ? undefined : "run the command again"),
        cause,
      });
    }
  }
}

/** Names the exact moment, because '10m ago' would mean a later one when the command is repeated. */
function adviseRepeat(cause: unknown, target: RestoreTarget): unknown {
  if (!isExpectedError(cause)) return cause;
  const repeat = `some keys may have been restored already, so run the command again with ${formatTarget(target, "--time")} to restore the rest`;
  const advice = cause.advice === undefined ? repeat : `${cause.advice}; ${repeat}`;
  return new RefusedError(cause.code, cause.problem, { advice, cause });
}

function formatPlan(
  keys: KeySummary,
  { prefix, overwrites, time, revision, origin }: PrefixRequest,
  moment: string,
): readonly string[] {
  const rows: readonly (readonly [KeyState, string])[] = [
    ["missing", "Missing now, and will be created"],
    [
      "changed",
      overwrites ? "Changed since, and WILL BE OVERWRITTEN" : "Changed since, and kept without --overwrite",
    ],
    ["equal", "Unchanged"],
    ["leased", "Skipped, because of a lease then or now"],
    ["internal", "Skipped, because quorate uses them"],
    ["oversized", "Skipped, because the member rejects such a large request"],
  ];
  const total = plural(sumKeys(keys, KEY_STATES).count, "key");
  return [
    `${origin?.keys === undefined ? "" : "In the OTHER CLUSTER's backups, "}${JSON.stringify(prefix)} had ${total} at ${moment}.`,
    ...(time === "latest" && revision === undefined ? [LATEST_HAS_MISTAKES] : []),
    ...rows
      .filter(([state]) => keys[state].count > 0)
      .map(([state, text]) => `  ${text}: ${formatKeys(keys[state])}`),
    "",
  ];
}

function formatEffects(
  { count, bytes }: { count: number; bytes: number },
  { members }: ClusterStatus,
  unchecked: readonly string[],
): readonly string[] {
  const names = joinNames(members.map(({ name, id }) => name || id));
  return [
    `The restore writes ${plural(count, "key")} (${formatHumanBytes(bytes)}) to the cluster of ${names}. It deletes nothing, and no member stops.`,
    "Keys that were deleted on purpose since then COME BACK TOO.",
    "The keys return a few at a time, with new revisions, so clients can see a partly restored prefix.",
    ...(unchecked.length === 0
      ? []
      : [`Warning: The quota of ${joinNames(unchecked)} could not be checked.`]),
    "",
  ];
}
