/** Starts and stops a member: its data directory, engine, services and background tasks, in that order. */
import { randomInt } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import type { Registry } from "prom-client";
import type { NodePort } from "../api/v2/node-port.ts";
import type { V3Ports } from "../api/v3/node-port.ts";
import { headerVersion, versionRange } from "../membership/presented-version.ts";
import type { PeerSink, PeerTransport } from "../peer/ports.ts";
import { PeerStats } from "../peer/stats.ts";
import { HttpTransport } from "../peer/transport.ts";
import { readMembers } from "../replica/member-buckets.ts";
import { Replica } from "../replica/replica.ts";
import type { AuthTokens } from "../state/auth/auth-tokens.ts";
import { BackgroundTasks } from "./background-tasks.ts";
import { v3Options } from "./data/databases.ts";
import { type MemberBootstrap, type MemberData, openData } from "./data/open-data.ts";
import { currentTime, Engine, type StopReason } from "./engine.ts";
import { versionFetcher } from "./fetch-versions.ts";
import { electionTicksOf } from "./first-election.ts";
import { registerPeerMetrics } from "./peer-metrics.ts";
import { raftLogLines } from "./raft-log-lines.ts";
import { dialTimeoutMs, Services, type ServicesOptions } from "./services.ts";

export interface StartOptions extends ServicesOptions {
  /** Called only if the data directory has no WAL. A restart ignores the bootstrap flags (etcd `bootstrap.go`). */
  readonly bootstrap: () => Promise<MemberBootstrap>;
  readonly tokens: AuthTokens;
  readonly registry: Registry;
}

export interface RunningNode {
  readonly port: NodePort;
  readonly reports: Services["reports"];
  readonly v3: V3Ports;
  /** Handles every request on the peer listeners, including unknown paths. */
  readonly handlePeer: Services["handlePeer"];
  /** Resolves when the member has published itself to the cluster and may serve clients. Never rejects. */
  readonly ready: Promise<void>;
  /** Resolves when the node has stopped for any reason. Never rejects. */
  readonly stopped: Promise<StopReason>;
  /** Transfers leadership, fails pending requests and closes everything. Idempotent. */
  stop(): Promise<void>;
}

/** @throws EnvironmentError if the data directory is unusable; RefusedError if bootstrapping fails. */
export async function startNode(options: StartOptions): Promise<RunningNode> {
  const data = await openData({ ...options, v3: v3Options(options.config, options.tokens) });
  try {
    return await new Node(options, data).start(options);
  } catch (error) {
    await data.wal.close();
    await data.close();
    throw error;
  }
}

class Node implements RunningNode {
  readonly port: NodePort;
  readonly v3: V3Ports;
  readonly handlePeer: RunningNode["handlePeer"];
  readonly ready: Promise<void>;
  readonly stopped: Promise<StopReason>;
  readonly #data: MemberData;
  readonly #engine: Engine;
  readonly reports: Services["reports"];
  readonly #services: Services;
  readonly #end = Promise.withResolvers<StopReason>();
  #tasks: BackgroundTasks | undefined;
  #stopping: Promise<void> | undefined;
  #closed: Promise<void> | undefined;

  constructor(options: StartOptions, data: MemberData) {
    this.#data = data;
    this.#engine = assembleEngine(options, data);
    this.#services = new Services(this.#engine, options);
    this.port = this.#services.v2;
    this.v3 = this.#services.v3;
    this.reports = this.#services.reports;
    this.handlePeer = this.#services.handlePeer;
    this.ready = this.#engine.ready;
    this.stopped = this.#end.promise;
  }

  async start({ config, logger }: StartOptions): Promise<RunningNode> {
    const engine = this.#engine;
    const { memberId, initialMembers, isJoining, isRestart } = this.#data;
    if (isRestart && config.v3.initialCorruptCheck) {
      const members = engine.members.length > 0 ? engine.members : readMembers(engine.machine.backend);
      await this.#services.corruptionCheck.initial(members);
    }
    if (isJoining) {
      // The existing members need responses before the local log lists them.
      for (const { id, peerUrls } of initialMembers)
        if (id !== memberId) engine.transport.addRemote(id, peerUrls);
    }
    engine.start();
    // The first turn applies the committed entries.
    await setImmediate();
    this.#tasks = new BackgroundTasks(engine, this.#services, config, logger);
    void engine.ending.then((reason) => this.#close(reason));
    return this;
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stopGracefully();
    return this.#stopping;
  }

  async #stopGracefully(): Promise<void> {
    if (this.#closed === undefined) await this.#services.leadership.beforeShutdown();
    await this.#close({ type: "requested" });
  }

  /** Only the first call has an effect. */
  #close(reason: StopReason): Promise<void> {
    this.#closed ??= this.#closeAll(reason);
    return this.#closed;
  }

  async #closeAll(reason: StopReason): Promise<void> {
    this.#tasks?.stop();
    await this.#engine.close();
    this.#services.close();
    await this.#data.close();
    this.#end.resolve(reason);
  }
}

/** Connects a replica to the data directory and to a peer transport. */
function assembleEngine(options: StartOptions, data: MemberData): Engine {
  const { config, metrics, logger, peerTls } = options;
  const { memberId, clusterId } = data;
  const peerStats = new PeerStats(memberId, config.name, Date.now());
  registerPeerMetrics(options.registry, memberId, peerStats);
  const transport = new HttpTransport({
    memberId,
    clusterId,
    version: headerVersion(config.pinnedVersion),
    peerUrls: config.advertisePeerUrls,
    sink: peerSink(() => engine, data),
    tls: peerTls,
    dialTimeoutMs: dialTimeoutMs(config),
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
    fetchVersions: versionFetcher(
      { tls: peerTls, pool: transport.pool },
      logger.named("node/member/fetch-versions"),
    ),
    installDatabase: (index) => data.databases.install(index),
    v3: config.v3,
    metrics,
    logger,
  });
  return engine;
}

function restoreReplica(options: StartOptions, data: MemberData, transport: PeerTransport): Replica {
  const { config, logger, metrics } = options;
  const { memberId, clusterId, stored, initialMembers, v3 } = data;
  return new Replica({
    memberId,
    clusterId,
    ...versionRange(config.pinnedVersion),
    attributes: { name: config.name, clientUrls: config.advertiseClientUrls },
    stored,
    v3,
    initialMembers,
    now: currentTime(),
    heartbeatMs: config.heartbeatMs,
    electionTicks: electionTicksOf(config),
    learnersMax: config.maxLearners,
    preVote: config.preVote,
    requestBytesMax: config.maxRequestBytes,
    snapshotCount: config.snapshotCount,
    snapshotCountSince36: config.snapshotCountSince36,
    snapshotCatchUpEntries: config.snapshotCatchUpEntries,
    connections: transport,
    applyMeter: metrics,
    logger: raftLogLines(logger),
    random: (limit) => randomInt(limit),
  });
}

/** @param engine A function, because the transport is created before the engine. */
function peerSink(engine: () => Engine, data: MemberData): PeerSink {
  return {
    deliver: (m) => engine().input((replica) => replica.step(m)),
    isRemoved: (id) => engine().replica.cluster.isRemoved(id),
    reportUnreachable: (id) => engine().input((replica) => replica.reportUnreachable(id)),
    reportSnapshot: (id, result) => engine().input((replica) => replica.reportSnapshot(id, result)),
    removedSelf: () => engine().removed(),
    saveDatabase: async (index, body) => {
      await data.snapshots.saveDatabase(index, body);
      await data.databases.received(index);
    },
    get members() {
      return engine().members;
    },
  };
}
