/**
 * Says how far the replacement of a cluster's secret has come, and which step is safe. The code calls this a rotation,
 * because "replacement" is about members. docs/cluster/replace-secret.md has the steps. Pure.
 */

import { createFinding, type Finding, findCauses, type HealthCode } from "#discovery-api/health/finding.ts";
import { BOTH_JOIN_URLS, hasLeader, isServing, type SecretStatus } from "../machine-status.ts";
import type { AnsweringMachine } from "../machine-survey.ts";
import { type ClusterStatus, findMembership } from "./cluster-status.ts";

export interface Rotation {
  /** The first step that is not known to be complete. Only the operator can tell when step 2 is. */
  readonly step: 1 | 2 | 3 | "done";
  readonly safeSteps: readonly (1 | 2 | 3)[];
  /** The machines that are still to be restarted in step 1 or 3, including the members that do not answer. */
  readonly remaining: readonly string[];
  /** Whole sentences that say what to do now. */
  readonly advice: readonly string[];
}

/** The IDs of the two secrets. */
interface Succession {
  readonly older: string;
  readonly newer: string;
}

type Holding = "old" | "both" | "new" | "swapped" | "other";
type Holders = Readonly<Partial<Record<Holding, readonly AnsweringMachine[]>>>;

const MOVE_APPLICATIONS = "Step 2 is safe now: give every application new credentials and the new DNS name.";
const NO_BACKUP = "Step 3 is not safe yet, because the cluster has reported no backup with the new secret.";
const DONE =
  "Every machine has only the new secret. If you have not done so, run `quorate adopt --finish`, and then unset QUORATE_PREVIOUS_JOIN_URL.";

/**
 * Finds the current step of a rotation, and any mistakes in it. `rotation` is absent if none is under way.
 * @param own The command's secrets, the current one first.
 */
export function assessRotation(
  view: ClusterStatus,
  own: readonly SecretStatus[],
): { readonly rotation?: Rotation; readonly findings: readonly Finding[] } {
  const machines = view.machines.filter(({ data }) => data?.state !== "left");
  const lists = [own, ...machines.map(({ secrets = [] }) => secrets)];
  const succession = findSuccession(lists, view);
  if (succession === undefined) return { findings: [] };
  const holders = Object.groupBy(machines, ({ secrets = [] }) => classify(secrets, succession));
  const lacksBackup =
    machines.some(({ takesBackups }) => takesBackups) &&
    !lists.flat().some(({ id, hasBackup }) => id === succession.newer && hasBackup);
  const rotation = chooseStep(view, holders, lacksBackup);
  // Say "done" only if a report confirms the succession. The command's previous join URL may belong to another cluster,
  // whose token and backups must not be deleted.
  if (rotation.step === "done" && !isReported(succession, lists)) return { findings: [] };
  return { rotation, findings: [...checkCommand(classify(own, succession)), ...checkMachines(holders)] };
}

function findSuccession(
  lists: readonly (readonly SecretStatus[])[],
  { silent }: ClusterStatus,
): Succession | undefined {
  const [current, previous] = lists.find(({ length }) => length > 1) ?? lists[0] ?? [];
  if (current === undefined) return undefined;
  if (previous === undefined) {
    const isLockedOut = silent.some(({ agent, mayRun }) => mayRun && agent?.isOtherToken);
    return isLockedOut && current.succeeds !== undefined
      ? { older: current.succeeds, newer: current.id }
      : undefined;
  }
  const given = { older: previous.id, newer: current.id };
  const reversed = { older: current.id, newer: previous.id };
  // Reverse the order only if no report confirms the given one, because whoever has the old secret can make the old
  // token claim to be the newer one.
  return isReported(reversed, lists) && !isReported(given, lists) ? reversed : given;
}

function isReported({ older, newer }: Succession, lists: readonly (readonly SecretStatus[])[]): boolean {
  return lists.flat().some(({ id, succeeds }) => id === newer && succeeds === older);
}

function classify([current, previous]: readonly SecretStatus[], { older, newer }: Succession): Holding {
  if (current?.id === older && previous === undefined) return "old";
  if (current?.id === newer && previous === undefined) return "new";
  if (current?.id === newer && previous?.id === older) return "both";
  return current?.id === older && previous?.id === newer ? "swapped" : "other";
}

function chooseStep(view: ClusterStatus, holders: Holders, lacksBackup: boolean): Rotation {
  const behind = listNames(holders.old, holders.swapped, holders.other);
  const silent = view.silent.map(({ label }) => label);
  const hasBegunStep3 = holders.new !== undefined;
  const isInStep1 =
    behind.length > 0 || (!hasBegunStep3 && (silent.length > 0 || holders.both === undefined));
  const step = isInStep1 ? 1 : hasBegunStep3 ? 3 : 2;
  const remaining = [...(isInStep1 ? behind : listNames(holders.both)), ...silent];
  const decide = (safeSteps: Rotation["safeSteps"], ...advice: string[]): Rotation => ({
    step,
    safeSteps,
    remaining,
    advice,
  });

  const obstacle = findObstacle(view, holders);
  if (obstacle !== undefined) return decide([], `No step is safe now, because ${obstacle}.`);
  if (remaining.length === 0) return { ...decide([], DONE), step: "done" };
  const restart = `on ${remaining.join(", ")}, and run \`quorate restart\``;
  if (step === 1) return decide([1], `Step 1 is safe now: put ${BOTH_JOIN_URLS} ${restart}.`);
  const dropOld = `remove QUORATE_PREVIOUS_JOIN_URL ${restart}`;
  if (step === 3) return lacksBackup ? decide([], NO_BACKUP) : decide([3], `Step 3 is safe now: ${dropOld}.`);
  if (lacksBackup) return decide([2], MOVE_APPLICATIONS, NO_BACKUP);
  return decide([2, 3], MOVE_APPLICATIONS, `Step 3 is safe once they have all moved: ${dropOld}.`);
}

/**
 * Returns why no step is safe now, if there is a reason. A failure to report does not count, because whoever has the
 * old secret can cause one.
 */
function findObstacle(view: ClusterStatus, holders: Holders): string | undefined {
  const { machines, members, silent, serving } = view;
  if (silent.length > 0)
    return `this command has no answer from ${silent.map(({ label }) => label).join(", ")}`;
  if (holders.old !== undefined && holders.new !== undefined) return "some machines have no secret in common";
  if (machines.some(({ attempts }) => attempts.length > 0)) return "a recovery or a restore is under way";
  if (serving === undefined) return "no member has a leader";
  const voting = machines.filter(({ member }) => isServing(member)).map((each) => findMembership(each, view));
  const absent = members.filter((member) => !voting.includes(member)).map(({ name, id }) => name || id);
  return absent.length === 0 ? undefined : `the cluster is waiting for ${absent.join(", ")}`;
}

function checkCommand(holding: Holding): readonly Finding[] {
  if (holding !== "swapped") return [];
  return [
    createFinding(
      "secrets_swapped",
      "this command has its two join URLs swapped",
      `run it with ${BOTH_JOIN_URLS}`,
    ),
  ];
}

/**
 * Reports the machines with wrong join URLs. The advice is always to set both URLs, because a machine that has both
 * works with all the others.
 */
function checkMachines(holders: Holders): readonly Finding[] {
  const report = (holding: Holding, code: HealthCode, predicate: string): readonly Finding[] => {
    // An agent that shares no secret with the others cannot ask them for its turn.
    const quotedFlags = code === "secret_missing" ? "--force --name NAME" : "--name NAME";
    const advice = `give each such machine ${BOTH_JOIN_URLS}, and run \`quorate restart ${quotedFlags}\``;
    return findCauses(holders[holding] ?? [], () => ({ code, predicate, advice }));
  };
  const mistakes = [
    ...report(
      "swapped",
      "secrets_swapped",
      "has the two join URLs swapped, so the old secret encrypts the backups",
    ),
    ...report("other", "secret_missing", "has a join URL that is neither the old nor the new one"),
  ];
  if (holders.old === undefined || holders.new === undefined) return mistakes;
  // Advise restarting the side without the quorum, because a restart on the other side could stop the cluster.
  const skipped = holders.old.some(({ member }) => hasLeader(member))
    ? report("new", "secret_missing", "has only the new secret, while other machines have only the old one")
    : report("old", "secret_missing", "has only the old secret, while other machines have only the new one");
  return [...skipped, ...mistakes];
}

function listNames(...groups: (readonly AnsweringMachine[] | undefined)[]): readonly string[] {
  return groups.flatMap((machines = []) => machines.map(({ name }) => name));
}
