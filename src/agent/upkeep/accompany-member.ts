/** The work beside a running member with a join URL: its promotion, and the cluster's reports and backups. */
import { setMaxListeners } from "node:events";
import type { ClusterView } from "#client/signed/next-report.ts";
import { dataPaths } from "#etcd/data-dir/data-paths.ts";
import type { Member } from "#etcd/members/member.ts";
import { isExpected, messageOf, RefusedError } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { MemberConnection } from "#wire/etcd/member-connection.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { BackupResults } from "../backup/backup-results.ts";
import { keepBackingUp } from "../backup/keep-backing-up.ts";
import { clusterAccess } from "../member/cluster-access.ts";
import { readIdentity } from "../member/data/inspect-data.ts";
import type { JoinerOptions } from "../member/joiner-options.ts";
import { ownConnector } from "../member/own-connector.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import { readCluster } from "../member/read-cluster.ts";
import { EtcdCluster } from "../membership/etcd-cluster.ts";
import { POLL_MS, Replacement } from "../membership/replacement.ts";
import { updatePeerUrls } from "../membership/update-peer-urls.ts";
import { sharesUrl } from "../rules/decide-join.ts";
import { clockUntil } from "../support/clock-until.ts";
import { closing } from "../support/closing.ts";
import { waitLog } from "../support/wait-log.ts";
import { reportMemory } from "../token/report-memory.ts";
import { signedTokenOf } from "../token/signed-token-of.ts";
import { checkHealing } from "./check-healing.ts";
import { HealthWatch } from "./health-watch.ts";
import { keepReporting } from "./keep-reporting.ts";
import { MemberSighter } from "./member-sighter.ts";

/** A member normally starts within this many polls, so they are quick and not logged. */
const QUIET_POLLS = 100;
/** The pause after a failure that needs the operator, such as a wrong secret or an unreadable certificate. */
export const RETRY_MS = 30_000;

interface Started {
  readonly clusterId: bigint;
  readonly own: Member;
}

/** Runs until the signal aborts. Never rejects, because the member must keep running. */
export async function accompanyMember(options: JoinerOptions): Promise<void> {
  setMaxListeners(0, options.signal);
  await persist("check whether this member votes", options, async () => {
    const started = await awaitStart(options);
    const backups = new BackupResults();
    let healingFault: string | undefined;
    await Promise.all([
      persist("update this member's peer URLs", options, () =>
        updatePeerUrls(options, started.clusterId, started.own),
      ),
      persist("check that a member could be replaced", options, () =>
        checkHealing(options, started.clusterId, (fault) => (healingFault = fault)),
      ),
      persist("promote this member", options, () => promote(options, started)),
      persist("report the members to the discovery service", options, () =>
        report(options, started, backups, () => healingFault),
      ),
      persist("take backups", options, () =>
        keepBackingUp(options, { clusterId: started.clusterId, memberId: started.own.id }, backups),
      ),
    ]);
  });
}

/** Repeats a step until it succeeds, and logs each new failure once. */
export async function persist(
  step: string,
  { logger, signal }: Pick<JoinerOptions, "logger" | "signal">,
  work: () => Promise<void>,
): Promise<void> {
  for (let logged = ""; !signal.aborted; ) {
    try {
      return await work();
    } catch (error) {
      if (signal.aborted) return;
      if (messageOf(error) !== logged) {
        if (isExpected(error))
          logger.warn(`failed to ${step}; the member keeps running, and quorate keeps trying`, { error });
        else logBug(logger, step, error);
      }
      logged = messageOf(error);
    }
    await clockUntil(signal)
      .sleep(RETRY_MS)
      .catch(() => undefined);
  }
}

/** Asks this machine's own member, so that a promotion does not depend on the discovery service. */
async function awaitStart({ config, credentials, logger, signal }: JoinerOptions): Promise<Started> {
  const { now, sleep } = clockUntil(signal);
  const peerUrls = config.advertisePeerUrls;
  const probe = new PeerProbe(config, clusterAccess(config, credentials), [], signal);
  const wait = waitLog(logger, now, "waiting for this member to start");
  for (let poll = 1; ; poll++) {
    const [view] = await probe.views(peerUrls);
    // A member that has moved is listed with its old URLs.
    const id = view && readIdentity(dataPaths(config))?.nodeId;
    const own = view?.members.find((member) => (id ? member.id === id : sharesUrl(member, { peerUrls })));
    if (view !== undefined && own?.clientUrls.length) return { clusterId: view.clusterId, own };
    if (poll > QUIET_POLLS) {
      const answer = await probe.members(peerUrls[0] ?? "");
      wait(typeof answer === "string" ? answer : `${peerUrls.join(",")} does not answer as a started member`);
    }
    await sleep(poll > QUIET_POLLS ? POLL_MS : POLL_MS / 10);
  }
}

/** A voting member only closes the record that a crash after its promotion left behind, which is not worth a log line. */
async function promote(options: JoinerOptions, { clusterId, own }: Started): Promise<void> {
  const { logger, signal } = options;
  const cluster = EtcdCluster.ofOwnMember(options, clusterId);
  const clock = clockUntil(signal);
  const replacement = own.isLearner
    ? new Replacement(cluster, clock, logger)
    : new Replacement(cluster, { ...clock, sleep: () => clock.sleep(RETRY_MS) }, silentLogger);
  await closing(cluster, signal, () => replacement.finish(own)).catch((error: unknown) => {
    if (own.isLearner || !(error instanceof RefusedError)) throw error;
  });
}

async function report(
  options: JoinerOptions,
  { clusterId, own }: Started,
  backups: BackupResults,
  healingFault: () => string | undefined,
): Promise<void> {
  const { config, logger, signal } = options;
  const token = signedTokenOf(config, signal);
  let connection: MemberConnection | undefined;
  const connect = ownConnector(options, { clusterId, memberId: own.id });
  const close = (): void => {
    connection?.close();
    connection = undefined;
  };
  const read = async (): Promise<ClusterView> => {
    try {
      return await readCluster((connection ??= await connect()));
    } catch (error) {
      close();
      signal.throwIfAborted();
      throw error;
    }
  };
  // The report belongs to this member's history, so it must disappear together with its data.
  const memory = reportMemory(token.key.token, dataPaths(config).member);
  const sighter = new MemberSighter(options, clusterId);
  const watch = new HealthWatch({
    id: formatId(own.id),
    clusterId: formatId(clusterId),
    backups,
    healingFault,
    look: (members) => sighter.look(members),
    date: Date.now,
  });
  // Regular retries could stay in step with another client that uses up this address's rate limit.
  const sleep = (ms: number): Promise<void> => clockUntil(signal).sleep(ms * (0.5 + Math.random()));
  await closing({ close }, signal, () =>
    keepReporting({ token, readCluster: read, memory, watch }, sleep, logger),
  );
}
