/** Chooses the machine and the backup for the restore of a prefix, and checks that its keys fit. Pure. */
import { must } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { plural } from "#lib/plural.ts";
import { MAY_BE_COPY } from "../backups/find-original.ts";
import type { KeyGroup } from "../backups/restored-keys.ts";
import { type ClusterStatus, findMembership } from "../health/cluster-status.ts";
import { isServing, type ListedBackup, type MemberIds } from "../machine-status.ts";
import type { AnsweringMachine } from "../machine-survey.ts";
import { chooseSource } from "./choose-source.ts";
import { formatTarget, type RestoreTarget } from "./recovery-request.ts";
import { findShortage, listBackupSources } from "./recovery-source.ts";

export interface PrefixSource {
  /** It fetches the backup, and writes the keys through its own member. */
  readonly machine: AnsweringMachine;
  readonly member: MemberIds;
  readonly backup: ListedBackup;
}

/**
 * Chooses the backup as a restore of the whole cluster would, among those that a serving voter can read.
 * @param reportedId The cluster that the token follows.
 * @throws RefusedError not_restored
 */
export function choosePrefixSource(
  view: ClusterStatus,
  target: RestoreTarget,
  reportedId: string | undefined,
): PrefixSource {
  const { machines, clusterId } = view;
  const able = machines.filter(
    (machine) => isServing(machine.member) && findMembership(machine, view)?.isLearner === false,
  );
  if (able.length === 0 || clusterId === undefined)
    throw new RefusedError(
      "not_restored",
      "--prefix needs a cluster that accepts writes, but no member that has answered is serving",
      {
        advice: "run `quorate status` to see why",
      },
    );
  const sources = listBackupSources(able);
  const choice = chooseSource(target, { machines, clusters: [], sources, accepted: undefined, reportedId });
  if (choice.type === "conflict") {
    // The usual advice has whole commands, which would restore the whole cluster.
    const flags = choice.commands.map(({ time = "latest", revision }) =>
      formatTarget({ time, revision }, "--time"),
    );
    throw new RefusedError("not_restored", MAY_BE_COPY, { advice: `choose with ${flags.join(" or ")}` });
  }
  if (choice.type !== "source")
    throw new RefusedError("not_restored", choice.problem, { advice: choice.advice });

  const { machine, backup, bytes } = choice.source;
  const shortage = findShortage({ freeBytes: machine.freeBytes }, bytes);
  if (shortage !== undefined)
    throw new RefusedError(
      "not_restored",
      `${machine.name} needs ${formatHumanBytes(shortage.requiredBytes)} of free space to open the backup, but has ${formatHumanBytes(shortage.freeBytes)}`,
      { advice: "free that space on the disk of its data directory, and run the command again" },
    );
  const memberId = must(machine.data?.memberId, () => "a serving voter has an ID");
  return {
    machine,
    member: { clusterId, memberId },
    backup: must(backup, () => "only backups were offered"),
  };
}

/** Beside its own bytes, a key takes up its revision, a few numbers, and an entry in a page. */
const KEY_OVERHEAD_BYTES = 80;
/** A database's pages may be only half full. */
const PAGE_FACTOR = 2;

/**
 * Checks that writing these keys cannot fill any member's database, because the NOSPACE alarm would then stop all
 * writes to the cluster.
 * @returns the names of the members that could not be checked.
 * @throws RefusedError not_restored
 */
export function checkRoomForKeys(view: ClusterStatus, keys: Omit<KeyGroup, "examples">): readonly string[] {
  const neededBytes = PAGE_FACTOR * (keys.bytes + keys.count * KEY_OVERHEAD_BYTES);
  const unchecked: string[] = [];
  for (const { id, name } of view.members) {
    const machine = view.machines.find((each) => findMembership(each, view)?.id === id);
    const { dbBytes, quotaBytes = Number.POSITIVE_INFINITY } = machine?.member ?? {};
    if (dbBytes === undefined) unchecked.push(name || id);
    else if (dbBytes + neededBytes >= quotaBytes)
      throw new RefusedError(
        "not_restored",
        `${plural(keys.count, "key")} may take up ${formatHumanBytes(neededBytes)}, but the database of ${name} already has ${formatHumanBytes(dbBytes)} of its quota of ${formatHumanBytes(quotaBytes)}`,
        {
          advice:
            "free some space or raise the quota, as `quorate docs cluster/space` explains, or restore a longer prefix",
        },
      );
  }
  return unchecked;
}
