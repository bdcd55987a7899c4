/** Starts a member: opens what it keeps, joins it to the others, and turns its crank until it stops. */
import { randomInt } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { setImmediate } from "node:timers/promises";
import { EnvironmentError } from "../../lib/errors.ts";
import { filesEnding } from "../../lib/files-ending.ts";
import type { Logger } from "../../lib/logger.ts";
import type { Registry } from "../../lib/prom-client.ts";
import type { ConnectTls } from "../../wire/net/dial.ts";
import { ConnectionPool } from "../../wire/net/http-request.ts";
import { ETCD_VERSION } from "../../wire/proto/etcd-version.ts";
import { AlarmAction, AlarmType } from "../../wire/proto/gen/rpc.ts";
import type { NodeMetrics } from "../api/v2/node-metrics.ts";
import type { NodePort } from "../api/v2/node-port.ts";
import type { V3NodePort } from "../api/v3/node-port.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { Member } from "../membership/member.ts";
import { promoteMember } from "../peer/cluster-http.ts";
import { getHashKv } from "../peer/hash-http.ts";
import { leaseState, renewLease } from "../peer/lease-http.ts";
import { createPeerHandler } from "../peer/peer-handler.ts";
import type { PeerSink, PeerTransport } from "../peer/ports.ts";
import { PeerStats } from "../peer/stats.ts";
import { createPeerTransport } from "../peer/transport.ts";
import { readMembers } from "../replica/member-buckets.ts";
import { REQUEST_TIMEOUT_MS, Replica } from "../replica/replica.ts";
import type { AuthTokens } from "../state/auth/auth-tokens.ts";
import { walExists } from "../storage/wal/wal.ts";
import { askVersions } from "./ask-versions.ts";
import { CorruptionCheck } from "./corruption-check.ts";
import { dataPaths } from "./data-paths.ts";
import { v3Options } from "./databases.ts";
import { Downgrades } from "./downgrades.ts";
import { currentTime, Engine } from "./engine.ts";
import { hastenFirstElection } from "./first-election.ts";
import { handOver } from "./leadership-transfer.ts";
import { LeaseService } from "./lease-service.ts";
import { MemberChanges } from "./member-changes.ts";
import { type MemberBootstrap, type MemberData, openData } from "./open-data.ts";
import { registerPeerMetrics } from "./peer-metrics.ts";
import { Monitors } from "./periodic-checks.ts";
import { raftLogLines } from "./raft-log-lines.ts";
import type { StopReason } from "./stop-reason.ts";
import { MemberPort } from "./v2-port.ts";
import { MembersWithoutV2 } from "./v2-support.ts";
import { V3Port } from "./v3-port.ts";

/** Between two looks for files that are needed no longer (etcd purgeFileInterval). */
const PURGE_MS = 30_000;

/** Added to the election timeout: how long a connection to a peer may take to be made (etcd `peer-dial-timeout`). */
const DIAL_MS = 1_000;

export interface StartOptions {
  readonly config: NodeConfig;
  /**
   * Asked for only where the data directory holds no log: a member that was started before goes on as who it was, and
   * all bootstrap flags are ignored (etcd `bootstrap.go`). A proxy is none of this room's business.
   */
  readonly bootstrap: () => Promise<MemberBootstrap>;
  /** TLS of connections to other members; undefined: none has an https URL. */
  readonly peerTls: ConnectTls | undefined;
  /** How callers of the v3 API show who they are. */
  readonly tokens: AuthTokens;
  /** What `/metrics` prints. */
  readonly registry: Registry;
  readonly metrics: NodeMetrics;
  readonly logger: Logger;
}

export interface RunningNode {
  readonly port: NodePort;
  readonly v3Port: V3NodePort;
  /** For the listeners for peers: serves everything there is on them, 404 included. */
  readonly handlePeer: (request: IncomingMessage, response: ServerResponse) => void;
  /** Resolves when the cluster knows this member: its client listeners may open. Never rejects. */
  readonly ready: Promise<void>;
  /** Resolves when the node has stopped, for whatever reason. Never rejects. */
  readonly stopped: Promise<StopReason>;
  /** Hands leadership over, answers what still waits, and closes everything. Again: the same promise. */
  stop(): Promise<void>;
}

/**
 * True if the data directory holds a member's log: it restarts, and needs no bootstrap.
 * @throws EnvironmentError log_gone where there are snapshots of a member and no log: it would begin anew, as somebody
 * who has promised nothing, with nothing of what it had.
 */
export function hasMemberData(config: Pick<NodeConfig, "dataDir" | "walDir">): boolean {
  const { wal, snapshots } = dataPaths(config);
  if (walExists(wal)) return true;
  if (filesEnding(".snap", snapshots).length === 0) return false;
  throw new EnvironmentError(
    "log_gone",
    `${snapshots} holds snapshots of a member, and ${wal} no log of it; if the log is elsewhere, say where by --wal-dir; ` +
      "if it is lost, remove this member from the cluster and add it again with an empty data directory",
  );
}

/** @throws EnvironmentError where the data directory cannot be used; RefusedError where bootstrap was refused. */
export async function startNode(options: StartOptions): Promise<RunningNode> {
  const { config, bootstrap, metrics, logger } = options;
  const v3 = v3Options(config, options.tokens, requestTimeout(config));
  const data = await openData({ config, bootstrap, v3, metrics, logger });
  try {
    return await new Node(options, data).start();
  } catch (error) {
    await data.wal.close();
    await data.v3.backend.close();
    data.lock.release();
    throw error;
  }
}

class Node implements RunningNode {
  readonly port: NodePort;
  readonly v3Port: V3NodePort;
  readonly handlePeer: RunningNode["handlePeer"];
  readonly ready: Promise<void>;
  readonly stopped: Promise<StopReason>;
  private readonly options: StartOptions;
  private readonly data: MemberData;
  private readonly engine: Engine;
  private readonly transport: PeerTransport;
  private readonly log: Logger;
  private readonly check: CorruptionCheck;
  private readonly downgrades: Downgrades;
  /** Connections for questions that come often. */
  private readonly pool = new ConnectionPool();
  private readonly hastening = new AbortController();
  private readonly end = Promise.withResolvers<StopReason>();
  private stopping: Promise<void> | undefined = undefined;
  private closed: Promise<void> | undefined = undefined;
  private purger: NodeJS.Timeout | undefined = undefined;
  private monitors: Monitors | undefined = undefined;

  constructor(options: StartOptions, data: MemberData) {
    const { config, metrics, logger, peerTls } = options;
    const { memberId, clusterId } = data;
    this.options = options;
    this.data = data;
    this.log = logger.named("etcdserver/server.go");
    const peerStats = new PeerStats(memberId, config.name, Date.now());
    registerPeerMetrics(options.registry, memberId, peerStats);
    this.transport = createPeerTransport({
      memberId,
      clusterId,
      peerUrls: config.advertisePeerUrls,
      sink: this.sink(),
      tls: peerTls,
      dialTimeoutMs: DIAL_MS + config.electionMs,
      readTimeoutMs: config.raftReadTimeoutMs,
      writeTimeoutMs: config.raftWriteTimeoutMs,
      stats: peerStats,
      logger,
    });
    const askServers = async (
      members: readonly Member[],
    ): Promise<ReadonlyMap<bigint, string | undefined>> => {
      const versions = await askVersions(members, peerTls, this.log);
      return new Map([...versions].map(([id, version]) => [id, version?.server]));
    };
    this.engine = new Engine({
      replica: this.replica(),
      memberId,
      clusterId,
      heartbeatMs: config.heartbeatMs,
      wal: data.wal,
      snapshots: data.snapshots,
      transport: this.transport,
      peerStats,
      askVersions: askServers,
      installDatabase: (index) => data.databases.install(index),
      v3: config.v3,
      metrics,
      logger,
    });
    const { engine } = this;
    const requestTimeoutMs = requestTimeout(config);
    const asking = { tls: peerTls, timeoutMs: requestTimeoutMs, dialTimeoutMs: DIAL_MS + config.electionMs };
    const changes = new MemberChanges({
      engine,
      transport: this.transport,
      memberId,
      isStrict: config.strictReconfigCheck,
      requestTimeoutMs,
      electionMs: config.electionMs,
      metrics,
      logger: this.log,
      askPromote: (url, id, token) => promoteMember(url, id, token, asking),
    });
    const leases = new LeaseService({
      engine,
      memberId,
      requestTimeoutMs,
      electionMs: config.electionMs,
      askRenew: (url, id, signal) => renewLease(url, id, { ...asking, pool: this.pool, signal }),
      askState: (url, id, withKeys, signal) =>
        leaseState(url, id, withKeys, { ...asking, pool: this.pool, signal }),
    });
    this.downgrades = new Downgrades({
      engine,
      memberId,
      askVersions: async (members) => {
        const versions = await askVersions(members, peerTls, this.log);
        return new Map([...versions].map(([id, version]) => [id, version?.cluster]));
      },
      logger,
    });
    this.check = new CorruptionCheck({
      memberId,
      members: () => engine.replica.cluster.members,
      hashes: engine.upkeep.hashes,
      ask: (url, revision) => getHashKv(url, revision, clusterId, asking),
      linearize: () => engine.linearizeTogether(),
      raiseAlarm: () => this.raiseCorruptAlarm(),
      timeoutMs: requestTimeoutMs,
      logger,
    });
    const withoutV2 = new MembersWithoutV2({
      others: () => engine.replica.cluster.members.filter(({ id }) => id !== memberId),
      askVersions: askServers,
      now: () => performance.now(),
    });
    this.port = new MemberPort(memberId, clusterId, engine, changes, withoutV2, peerStats, this.transport);
    this.v3Port = new V3Port({
      memberId,
      clusterId,
      requestTimeoutMs,
      electionMs: config.electionMs,
      engine,
      changes,
      leases,
      reads: engine.upkeep.reads,
      hashes: engine.upkeep.hashes,
      downgrades: this.downgrades,
      logger: this.log,
    });
    this.handlePeer = createPeerHandler({
      transport: this.transport,
      clusterId,
      members: () => this.engine.replica.cluster.members,
      clusterVersion: () => this.engine.replica.cluster.version,
      promote: (id) => changes.promote(id),
      isDowngrading: () => engine.replica.downgrade.isEnabled,
      leases,
      hashKv: (revision) => engine.upkeep.hashes.at(revision),
      logger,
    });
    this.ready = this.engine.ready;
    this.stopped = this.end.promise;
  }

  async start(): Promise<RunningNode> {
    const { config } = this.options;
    const { memberId, initialMembers, isJoining, isRestart } = this.data;
    if (isRestart && config.v3.initialCorruptCheck) {
      const { cluster, v3 } = this.engine.replica;
      await this.check.initial(cluster.members.length > 0 ? cluster.members : readMembers(v3.backend));
    }
    if (isJoining) {
      // They send before our log says that they are members.
      for (const { id, peerUrls } of initialMembers)
        if (id !== memberId) this.transport.addRemote(id, peerUrls);
    }
    this.engine.start();
    // The first turn applies what is committed.
    await setImmediate();
    void this.ready.then(() => this.downgrades.tell());
    void hastenFirstElection({
      engine: this.engine,
      memberId,
      electionTicks: electionTicks(config),
      mayAdvance: config.initialElectionTickAdvance,
      isActive: (id) => this.transport.activeSince(id) !== undefined,
      signal: this.hastening.signal,
    });
    this.purger = setInterval(() => this.engine.purge(config.maxWals, config.maxSnapshots), PURGE_MS);
    this.monitors = new Monitors({
      engine: this.engine,
      memberId,
      config: config.v3,
      check: this.check,
      downgrades: this.downgrades,
      logger: this.options.logger,
    });
    void this.engine.ending.then((reason) => this.close(reason));
    return this;
  }

  stop(): Promise<void> {
    this.stopping ??= this.handOverAndClose();
    return this.stopping;
  }

  private async handOverAndClose(): Promise<void> {
    const { memberId } = this.data;
    const { electionMs } = this.options.config;
    if (this.closed === undefined) {
      await handOver({
        engine: this.engine,
        memberId,
        activeSince: (id) => this.transport.activeSince(id),
        timeoutMs: electionMs,
        logger: this.log,
      });
    }
    await this.close({ type: "asked" });
  }

  /** Once, for the first reason there is. */
  private close(reason: StopReason): Promise<void> {
    this.closed ??= this.closeAll(reason);
    return this.closed;
  }

  private async closeAll(reason: StopReason): Promise<void> {
    this.hastening.abort();
    clearInterval(this.purger);
    this.monitors?.stop();
    await this.engine.close();
    await this.data.databases.close();
    this.pool.close();
    this.data.lock.release();
    this.end.resolve(reason);
  }

  /** Nobody knows who is wrong: so of no member. */
  private raiseCorruptAlarm(): void {
    const alarm = { action: AlarmAction.activate, memberId: 0n, alarm: AlarmType.corrupt };
    this.engine.proposeV3("alarm", alarm).catch((error: unknown) => {
      this.log.error("failed to raise the alarm of a corrupt cluster", { error });
    });
  }

  private replica(): Replica {
    const { config, logger } = this.options;
    const { memberId, clusterId, stored, initialMembers, v3 } = this.data;
    const { transport } = this;
    return new Replica({
      memberId,
      clusterId,
      version: ETCD_VERSION,
      attributes: { name: config.name, clientUrls: config.advertiseClientUrls },
      stored,
      v3,
      initialMembers,
      now: currentTime(),
      heartbeatMs: config.heartbeatMs,
      electionTicks: electionTicks(config),
      preVote: config.preVote,
      requestBytesMax: config.maxRequestBytes,
      snapshotCount: config.snapshotCount,
      snapshotCatchUpEntries: config.snapshotCatchUpEntries,
      connections: transport,
      applyMeter: this.options.metrics,
      logger: raftLogLines(logger),
      random: (limit) => randomInt(limit),
    });
  }

  /** What comes in from the others; it begins to come when the engine is there. */
  private sink(): PeerSink {
    const replica = (): Replica => this.engine.replica;
    return {
      deliver: (m) => this.engine.deliver(m),
      isRemoved: (id) => replica().cluster.isRemoved(id),
      reportUnreachable: (id) => this.engine.reportUnreachable(id),
      reportSnapshot: (id, result) => this.engine.reportSnapshot(id, result),
      removedSelf: () => this.engine.removed(),
      saveDatabase: async (index, body) => {
        await this.data.snapshots.saveDatabase(index, body);
        await this.data.databases.received(index);
      },
      get members() {
        return replica().cluster.members;
      },
    };
  }
}

const requestTimeout = ({ electionMs }: NodeConfig): number => REQUEST_TIMEOUT_MS + 2 * electionMs;

/** etcd refuses other flags: `--election-timeout` is at least five times `--heartbeat-interval`. */
const electionTicks = ({ electionMs, heartbeatMs }: NodeConfig): number =>
  Math.trunc(electionMs / heartbeatMs);
