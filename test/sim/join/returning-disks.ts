/** Machines boot with the disks of past and present members: intact, damaged, foreign, at new addresses, or as two copies at once. */

import { Restart } from "#agent/membership/restart.ts";
import type { OwnData, RestartDecision } from "#agent/rules/decide-restart.ts";
import type { Survey } from "#agent/rules/survey.ts";
import { check } from "../registry/ledger.ts";
import { Crash, JoinProcess } from "./join-process.ts";
import { type ModelMember, REPLACE_AFTER_MS } from "./model-cluster.ts";
import { FAULTY_MS, type JoinWorld } from "./world.ts";

const KINDS = ["intact", "moved", "cloned", "damaged", "foreign", "foreignAndNeeded"] as const;
type Kind = (typeof KINDS)[number];
const [OURS, THEIRS] = [1n, 2n];
/** A check that takes longer has been paused, or has given up on the lock. */
const UNDISTURBED_MS = 25_000;

export async function returnDisks(world: JoinWorld): Promise<never> {
  const { random, time, cluster } = world;
  const everyone = new Set<ModelMember>();
  for (; time.now < FAULTY_MS; await time.sleep(random.between(1000, 10_000))) {
    for (const member of cluster.members) if (member.name !== "") everyone.add(member);
    if (!world.strikes("diskReturns", 500)) continue;
    const [member, kind] = [random.pick([...everyone]), random.pick(KINDS)];
    const copy = { startedAt: Infinity };
    const urls = kind === "intact" ? member.peerUrls : kind === "cloned" ? ["new1", "new2"] : ["new1"];
    await Promise.all(urls.map((url) => boot(world, member, kind, url, copy)));
  }
  return new Promise(() => undefined);
}

/** @param copy Shared by the machines that boot with the same disk. */
async function boot(
  world: JoinWorld,
  member: ModelMember,
  kind: Kind,
  url: string,
  copy: { startedAt: number },
): Promise<void> {
  const { cluster, time, random, states } = world;
  const process = new JoinProcess(world, url);
  const isForeign = kind.startsWith("foreign");
  const data: OwnData =
    kind === "damaged"
      ? { type: "damaged", reason: "" }
      : { type: "member", clusterId: isForeign ? THEIRS : OURS, nodeId: member.id };
  const self = { name: url, peerUrls: [url], size: world.size, replaceAfterMs: REPLACE_AFTER_MS };
  const [surveys, sinceMs] = [[] as Survey[], time.now];
  let hasFailed = false;
  const watched = <T>(call: Promise<T>): Promise<T> =>
    call.catch((error: unknown) => {
      hasFailed = true;
      throw error;
    });
  // A peer that lags may not know of this member yet.
  const glanced = random.chance(100) ? [] : cluster.members;
  const restart = new Restart(
    { ...self, data, clusterId: OURS, rejoin: true },
    {
      cluster: {
        survey: () => watched(process.survey()).then((survey) => (surveys[surveys.length] = survey)),
        hasLeft: () => Promise.resolve(false),
        tryLock: () => watched(process.tryLock()),
      },
      glance: (id) => Promise.resolve(id === OURS || kind === "foreignAndNeeded" ? glanced : undefined),
      isServing: () => Promise.resolve(member.state === "up" && !member.hidesMetrics),
      clock: { now: () => time.now, sleep: (ms) => time.sleep(ms) },
    },
  );
  world.note(`${url}: boots with the ${kind} disk of member ${member.id}, which is ${member.state}`);
  let decision: RestartDecision;
  try {
    decision = await restart.decide();
  } catch (error) {
    if (error instanceof Crash) return;
    throw error;
  }
  world.note(`${url}: decides to ${decision.type}`);
  const isUndisturbed = !process.exit() && !hasFailed && time.now - sinceMs < UNDISTURBED_MS;
  const [isListed, isSteady] = [cluster.members.includes(member), member.changedAt < sinceMs];
  const isOurs = !isForeign && kind !== "damaged";
  if (decision.type === "moveAside") {
    states.add("movedAside");
    const wasLearner = surveys.some(({ members }) =>
      members.some(({ id, isLearner }) => id === member.id && isLearner),
    );
    check(surveys.length > 0, "aside-with-a-quorum", `${kind} data was moved without a quorum`);
    check(kind !== "foreignAndNeeded", "aside-not-needed", "a running cluster lost its member");
    check(
      !isOurs || !isListed || wasLearner,
      "aside-with-evidence",
      `the data of voter ${member.id} was moved`,
    );
  }
  const isStopped = isSteady && !member.runs && member.state !== "paused";
  if (isOurs && isListed && !member.isLearner && isStopped)
    check(
      decision.type === "start",
      "stopped-may-start",
      `voter ${member.id} may not start: ${decision.type}`,
    );
  if (decision.type === "refuse" && decision.code === "id_taken") states.add("copyRefused");
  if (decision.type !== "start" || !isOurs || !isListed || kind === "intact") return;

  const leaders = surveys
    .slice(-2)
    .map(({ traffic }) => [...traffic].find(([, { isLeader }]) => isLeader)?.[0]);
  const couldHear = isUndisturbed && leaders[0] !== undefined && leaders[0] === leaders[1];
  const isSecond =
    (isSteady && !isStopped) ||
    (copy.startedAt < Infinity && member.changedAt <= copy.startedAt + 3000 && member.state !== "gone");
  check(!couldHear || !isSecond, "one-copy", `member ${member.id} starts twice`);
  if (member.state !== "down" || !isUndisturbed) return;
  copy.startedAt = time.now;
  await time.sleep(random.between(100, 3000));
  if (member.state === "down") world.move(member);
}
