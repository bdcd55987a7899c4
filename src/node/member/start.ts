/** Starts and stops a member: its data directory, engine, services and background tasks, in that order. */
import { randomInt } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import type { Registry } from "@prometheus-io/client";
import type { Logger } from "pino";
import { readMembers } from "#etcd-core/cluster/member-buckets.ts";
import { getHeaderVersion, getVersionRange } from "#etcd-core/cluster/presented-version.ts";
import type { AuthTokens } from "#etcd-core/state/auth/auth-tokens.ts";
import { checkReceived } from "#etcd-core/storage/transfer/check-received.ts";
import type { RaftLogger } from "#raft/raft-logger.ts";
import type { V2Node } from "../api/v2/v2-node.ts";
import type { V3Operations } from "../api/v3/v3-node.ts";
import type { PeerSink } from "../peer/interfaces.ts";
import type { DatabaseFormat } from "../peer/snapshot-format.ts";
import { PeerStats } from "../peer/stats.ts";
import { PeerTransport } from "../peer/transport.ts";
import { Replica } from "../replica/replica.ts";
import { BackgroundTasks } from "./background-tasks.ts";
import { buildV3Options } from "./data/databases.ts";
import { type MemberBootstrap, type MemberData, openData } from "./data/open-data.ts";
import { Engine, readCurrentTime, type StopReason } from "./engine.ts";
import { createVersionFetcher } from "./fetch-versions.ts";
import { getElectionTicks } from "./first-election.ts";
import { registerPeerMetrics } from "./peer-metrics.ts";
import { getPeerDialTimeoutMs, Services, type ServicesOptions } from "./services.ts";

export interface NodeStartOptions extends ServicesOptions {
  /** Called only if the data directory has no WAL. A restart ignores the bootstrap flags (etcd `bootstrap.go`). */
  readonly bootstrap: () => Promise<MemberBootstrap>;
  readonly tokens: AuthTokens;
  readonly registry: Registry;
}

export interface RunningNode {
  readonly v2: V2Node;
  readonly reports: Services["reports"];
  readonly v3: V3Operations;
  /** Handles every request on the peer listeners, including unknown paths. */
  readonly handlePeer: Services["handlePeer"];
  /** Resolves when the member has published itself to the cluster and may serve clients. Never rejects. */
  readonly ready: Promise<void>;
  /** Resolves when the node has stopped for any reason. Never rejects. */
  readonly stopped: Promise<StopReason>;
  /** Transfers leadership, fails pending requests and closes everything. Idempotent. */
  stop(): Promise<void>;
}

/**
 * Opens the data directory and starts the member.
 * @throws EnvironmentError if the data directory is unusable; RefusedError if bootstrapping fails.
 */
export async function startNode(options: NodeStartOptions): Promise<RunningNode> {
  const v3Options = buildV3Options(options.config, options.tokens, options.metrics.leaseGranted);
  const data = await openData({ ...options, v3: v3Options });
  try {
    return await runNode(options, data);
  } catch (error) {
    await data.wal.close();
    await data.close();
    throw error;
  }
}

async function runNode(options: NodeStartOptions, data: MemberData): Promise<RunningNode> {
  const { config, logger } = options;
  const engine = assembleEngine(options, data);
  const services = new Services(engine, options);
  if (data.isRestart && config.v3.initialCorruptCheck) {
    const members = engine.members.length > 0 ? engine.members : readMembers(engine.machine.backend);
    await services.corruptionCheck.checkAtStart(members);
  }
  // A joining member must be able to respond to the existing members before its own log lists them.
  if (data.isJoining)
    for (const { id, peerUrls } of data.initialMembers) engine.transport.addRemote(id, peerUrls);
  engine.start();
  // The first turn applies the committed entries.
  await setImmediate();
  const tasks = new BackgroundTasks(engine, services, config, logger);

  const requested = Promise.withResolvers<StopReason>();
  const stopped = Promise.race([engine.ending, requested.promise]).then(async (reason) => {
    tasks.stop();
    await engine.close();
    services.close();
    await data.close();
    return reason;
  });
  const stop = async (): Promise<void> => {
    if (engine.isUp) await services.leadership.transferBeforeShutdown();
    requested.resolve({ type: "requested" });
    await stopped;
  };
  let stopping: Promise<void> | undefined;
  const stopOnce = (): Promise<void> => {
    stopping ??= stop();
    return stopping;
  };
  const { v2, v3, reports, handlePeer } = services;
  return { v2, v3, reports, handlePeer, ready: engine.ready, stopped, stop: stopOnce };
}

/** Connects a replica to the data directory and to a peer transport. */
function assembleEngine(options: NodeStartOptions, data: MemberData): Engine {
  const { config, metrics, logger, peerTls } = options;
  const { memberId, clusterId } = data;
  const peerStats = new PeerStats(memberId, config.name, Date.now());
  registerPeerMetrics(options.registry, memberId, peerStats);
  const transport = new PeerTransport({
    memberId,
    clusterId,
    version: getHeaderVersion(config.pinnedVersion),
    peerUrls: config.advertisePeerUrls,
    sink: createPeerSink(() => engine, data),
    tls: peerTls,
    dialTimeoutMs: getPeerDialTimeoutMs(config),
    readTimeoutMs: config.raftReadTimeoutMs,
    writeTimeoutMs: config.raftWriteTimeoutMs,
    stats: peerStats,
    logger,
  });
  const engine: Engine = new Engine({
    replica: restoreReplica(options, data, transport),
    memberId,
    clusterId,
    heartbeatMs: config.heartbeatMs,
    electionMs: config.electionMs,
    wal: data.wal,
    snapshots: data.snapshots,
    transport,
    peerStats,
    fetchVersions: createVersionFetcher(
      { tls: peerTls, pool: transport.pool },
      logger.child({ caller: "node/member/fetch-versions" }),
    ),
    installDatabase: (index) => data.databases.install(index),
    v3: config.v3,
    metrics,
    logger,
  });
  return engine;
}

function restoreReplica(options: NodeStartOptions, data: MemberData, transport: PeerTransport): Replica {
  const { config, logger, metrics } = options;
  const { memberId, clusterId, stored, initialMembers, v3 } = data;
  return new Replica({
    memberId,
    clusterId,
    ...getVersionRange(config.pinnedVersion),
    attributes: { name: config.name, clientUrls: config.advertiseClientUrls },
    stored,
    v3,
    initialMembers,
    now: readCurrentTime(),
    heartbeatMs: config.heartbeatMs,
    electionTicks: getElectionTicks(config),
    learnersMax: config.maxLearners,
    preVote: config.preVote,
    requestBytesMax: config.maxRequestBytes,
    snapshotCount: config.snapshotCount,
    snapshotCountSince36: config.snapshotCountSince36,
    snapshotCatchUpEntries: config.snapshotCatchUpEntries,
    connections: transport,
    applyMeter: metrics,
    logger: createRaftLogger(logger),
    random: (limit) => randomInt(limit),
  });
}

/** Connects the transport to the engine. @param engine A function, because the transport is created first. */
function createPeerSink(engine: () => Engine, data: MemberData): PeerSink {
  return {
    deliver: (m) => engine().input((replica) => replica.step(m)),
    isRemoved: (id) => engine().replica.cluster.isRemoved(id),
    reportUnreachable: (id) => engine().input((replica) => replica.reportUnreachable(id)),
    reportSnapshot: (id, result) => engine().input((replica) => replica.reportSnapshot(id, result)),
    reportSelfRemoved: () => engine().onRemoved(),
    saveDatabase: (index, body, format) => saveReceived(data, index, body, format),
    get members() {
      return engine().members;
    },
  };
}

/**
 * Raft logs this whenever two writes overlap, because each write covers all unstable entries and the first has already
 * confirmed them. The line is only useful for debugging.
 */
const CONFIRMED_TWICE = /^entry at index \d+ missing from unstable log; ignoring$/;

/** Adapts the node's logger to the Raft core. */
export function createRaftLogger(logger: Logger): RaftLogger {
  const lines = logger.child({ caller: "raft" });
  return {
    debug: (text) => lines.debug(text()),
    info: (text) => {
      const line = text();
      if (CONFIRMED_TWICE.test(line)) lines.debug(line);
      else lines.info(line);
    },
    warn: (text) => lines.warn(text()),
    error: (text) => lines.error(text()),
  };
}

/**
 * Saves and validates the database that comes with a leader's snapshot, so that `Databases.install` can switch to it.
 * @throws RefusedError, EnvironmentError, or any error from `body`. The caller reports it to the sender.
 */
export async function saveReceived(
  { snapshots, databases }: Pick<MemberData, "snapshots" | "databases">,
  index: number,
  body: AsyncIterable<Uint8Array>,
  format: DatabaseFormat,
): Promise<void> {
  if (format === "sqlite") {
    // Only a quorate node sends SQLite, and unlike etcd it waits long enough for our response. So the check can finish
    // before Raft sees the snapshot.
    await snapshots.savePrepared(index, body, (path) => checkReceived({ path, index }));
    return;
  }
  await snapshots.saveDatabase(index, body);
  await databases.importReceived(index);
}
