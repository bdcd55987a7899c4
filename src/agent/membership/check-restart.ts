/** The check that precedes every start with a join URL, for both `quorate join` and `quorate node`. */
import { setMaxListeners } from "node:events";
import { trustedReport } from "#client/signed/next-report.ts";
import { dataPaths } from "#etcd/data-dir/data-paths.ts";
import type { Member } from "#etcd/members/member.ts";
import { isExpected, RefusedError } from "#lib/errors.ts";
import { hasMemberData } from "#node/member/data/has-member-data.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { clusterAccess } from "../member/cluster-access.ts";
import { inspectData, type StoredData } from "../member/data/inspect-data.ts";
import { moveDataAside } from "../member/data/move-data-aside.ts";
import type { JoinerOptions } from "../member/joiner-options.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import type { RecoveryGuard } from "../recovery/recovery-guard.ts";
import { decideRestart, type RestartDecision, refuseIfUnused, START } from "../rules/decide-restart.ts";
import { clockUntil } from "../support/clock-until.ts";
import { closing } from "../support/closing.ts";
import { waitLog } from "../support/wait-log.ts";
import { reportMemory } from "../token/report-memory.ts";
import { signedTokenOf } from "../token/signed-token-of.ts";
import { EtcdCluster } from "./etcd-cluster.ts";
import { newcomerOf } from "./joiner.ts";
import { Restart } from "./restart.ts";
import { peerUrlsOf } from "./verify-member.ts";

/** A member with data starts after this long, even if the service has not answered. */
const READ_MS = 2000;
const RETRY_MS = 5000;

/** It has settled the data of a replaced cluster, keeps reading the token, and aborts the check for a recovery. */
type Guard = Pick<RecoveryGuard, "report">;

/**
 * Afterwards, the disk has data that may start, or none. @returns whether it has data.
 * @throws RefusedError if the data must not start, with the way out. EnvironmentError if it cannot be read or moved.
 */
export async function checkRestart(options: JoinerOptions, guard: Guard): Promise<boolean> {
  const { config, logger, signal } = options;
  const { now, sleep } = clockUntil(signal);
  const wait = waitLog(logger, now);
  for (; ; await sleep(RETRY_MS)) {
    const decision = await judgeRestart(options, guard);
    signal.throwIfAborted();
    if (decision?.type === "refuse")
      throw new RefusedError(decision.code, `cannot start from ${config.dataDir}: ${decision.reason}`);
    if (decision?.type === "moveAside") moveDataAside(config, decision.reason, logger);
    if (decision?.type !== "wait") return decision?.type === "start";
    wait(decision.reason);
  }
}

/** Describes the decision of `checkRestart`, and changes nothing. @returns undefined without data. */
export async function explainRestart(options: JoinerOptions): Promise<string | undefined> {
  const { config } = options;
  const decision = config.hasJoinUrl
    ? await judgeRestart(options, undefined)
    : hasMemberData(config)
      ? START
      : undefined;
  if (decision?.type === "start") return `start with the data in ${config.dataDir}`;
  const verbs = { wait: "wait", refuse: "do not start", moveAside: "move the data aside, and join" };
  return decision && `${verbs[decision.type]}: ${decision.reason}`;
}

/** @param guard Undefined in a dry run, which takes no lock. @returns undefined without data. */
async function judgeRestart(
  options: JoinerOptions,
  guard: Guard | undefined,
): Promise<RestartDecision | undefined> {
  const data = inspectData(options.config);
  if (data === undefined) return undefined;
  const ending = new AbortController();
  const signal = AbortSignal.any([options.signal, ending.signal]);
  setMaxListeners(0, signal);
  try {
    return await judge({ ...options, signal }, data, guard);
  } catch (error) {
    // A member starts even with a wrong secret or wrong credentials, and the work beside it logs them.
    if (data.type === "member" && isExpected(error)) return START;
    throw error;
  } finally {
    ending.abort();
  }
}

async function judge(
  options: JoinerOptions,
  data: StoredData,
  guard: Guard | undefined,
): Promise<RestartDecision> {
  const { config, credentials, signal } = options;
  const [clock, { rejoin }] = [clockUntil(signal), config];
  const alone = {
    ...newcomerOf(config, 0),
    data,
    rejoin,
    clusterId: data.type === "member" ? data.clusterId : 0n,
  };
  if (data.type === "damaged" && !rejoin) return decideRestart(alone, undefined);
  const token = signedTokenOf(config, signal);
  const state = guard?.report
    ? undefined
    : await Promise.race([token.read().catch(() => undefined), clock.sleep(READ_MS).then(() => undefined)]);
  const report = trustedReport(
    reportMemory(token.key.token, dataPaths(config).member).report,
    guard?.report ?? state?.report,
  );
  if (report === undefined && data.type === "damaged") return decideRestart(alone, undefined);
  if (report === undefined && state !== undefined) return refuseIfUnused(alone, state, Date.now());
  if (report?.replaces?.includes(formatId(alone.clusterId)))
    return {
      type: guard ? "wait" : "moveAside",
      reason: "`quorate recover` has replaced this member's cluster",
    };

  const self =
    report === undefined
      ? alone
      : { ...alone, size: report.size, clusterId: BigInt(`0x${report.clusterId}`) };
  const access = clusterAccess(config, credentials);
  const probe = new PeerProbe(config, access, self.peerUrls, signal);
  const stored = data.type === "member" ? peerUrlsOf(data.members) : [];
  const peerUrls = report === undefined ? stored : peerUrlsOf(report.members);
  const glance = (clusterId: bigint): Promise<readonly Member[] | undefined> => {
    const ask = async (url: string): Promise<readonly Member[]> => {
      const [view] = await probe.views([url]);
      if (view?.clusterId !== clusterId) throw new Error(`${url} is no peer`);
      return view.members;
    };
    return Promise.any([...new Set([...peerUrls, ...stored])].map(ask)).catch(() => undefined);
  };
  const isServing = async (member: Member): Promise<boolean> => (await probe.traffic([member])).size > 0;
  const cluster = new EtcdCluster({ id: self.clusterId, peerUrls }, access, probe);
  return closing(cluster, signal, () =>
    new Restart(self, { cluster, glance, isServing, clock }).decide(guard === undefined),
  );
}
