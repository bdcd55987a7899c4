/** Assembles the services that run on the engine, and the interfaces through which clients and peers reach them. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import { AlarmRequest_AlarmAction, AlarmType } from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { VERSION } from "#lib/version.ts";
import type { ConnectTls } from "#net/client/dial.ts";
import { ConnectionPool } from "#net/client/http-request.ts";
import type { V2Node } from "../api/v2/v2-node.ts";
import type { V3Operations } from "../api/v3/v3-node.ts";
import { promoteMember, VERSION_TIMEOUT_MS } from "../peer/cluster-http.ts";
import { getHashKv } from "../peer/hash-http.ts";
import type { PeerReport } from "../peer/interfaces.ts";
import { fetchLeaseState, renewLease } from "../peer/lease-http.ts";
import { createPeerHandler } from "../peer/peer-handler.ts";
import { getReport } from "../peer/status-http.ts";
import { CorruptionCheck } from "./corruption-check.ts";
import { Downgrades } from "./downgrades.ts";
import type { Engine } from "./engine.ts";
import { createVersionFetcher } from "./fetch-versions.ts";
import { LeadershipTransfer } from "./leadership-transfer.ts";
import { LeaseService } from "./lease-service.ts";
import { MemberChanges } from "./member-changes.ts";
import type { NodeMetrics } from "./node-metrics.ts";
import { V2Adapter } from "./v2-adapter.ts";
import { V2Support } from "./v2-support.ts";

export interface ServicesOptions {
  readonly config: NodeConfig;
  /** The TLS settings for connections to peers. Undefined if no peer URL uses https. */
  readonly peerTls: ConnectTls | undefined;
  readonly metrics: NodeMetrics;
  readonly logger: Logger;
}

/** The time limit for connecting to a peer (etcd `peer-dial-timeout`). */
export const getPeerDialTimeoutMs = ({ electionMs }: NodeConfig): number => 1_000 + electionMs;

export class Services {
  readonly v2: V2Node;
  readonly v3: V3Operations;
  readonly reports: MemberReports;
  readonly handlePeer: (request: IncomingMessage, response: ServerResponse) => void;
  readonly corruptionCheck: CorruptionCheck;
  readonly downgrades: Downgrades;
  readonly leadership: LeadershipTransfer;
  /** Connections for forwarded lease requests and status reports, which are frequent. */
  readonly #pool = new ConnectionPool();

  constructor(engine: Engine, { config, peerTls, metrics, logger }: ServicesOptions) {
    const { memberId, clusterId, database } = engine;
    const log = logger.child({ caller: "node/member/services" });
    const http = {
      tls: peerTls,
      timeoutMs: engine.requestTimeoutMs,
      dialTimeoutMs: getPeerDialTimeoutMs(config),
    };
    const cluster = new MemberChanges({
      engine,
      isStrict: config.strictReconfigCheck,
      metrics,
      logger: log,
      forwardPromote: (url, id, token) => promoteMember(url, id, token, http),
    });
    const leases = new LeaseService({
      engine,
      forwardRenew: (url, id, signal) => renewLease(url, id, { ...http, pool: this.#pool, signal }),
      forwardTimeToLive: (url, id, withKeys, signal) =>
        fetchLeaseState(url, id, withKeys, { ...http, pool: this.#pool, signal }),
    });
    const fetchVersions = createVersionFetcher({ tls: peerTls }, log);
    const v2Support = new V2Support({
      others: () => engine.peers,
      fetchVersions,
      now: () => performance.now(),
    });
    const downgrades = new Downgrades(engine, fetchVersions, logger);
    this.downgrades = downgrades;
    this.leadership = new LeadershipTransfer(engine, log);
    this.corruptionCheck = new CorruptionCheck({
      memberId,
      members: () => engine.members,
      hashes: database.hashes,
      fetchHash: (url, revision) => getHashKv(url, revision, clusterId, http),
      linearize: () => engine.linearize(),
      raiseAlarm: () => raiseCorruptAlarm(engine, log),
      timeoutMs: engine.requestTimeoutMs,
      logger,
    });

    this.v2 = new V2Adapter(engine, cluster, v2Support);
    this.reports = new MemberReports(this.v2, (url) =>
      getReport(url, { ...http, pool: this.#pool, timeoutMs: VERSION_TIMEOUT_MS }),
    );
    this.v3 = { node: engine, leases, cluster, database, leadership: this.leadership, downgrades };
    this.handlePeer = createPeerHandler({
      transport: engine.transport,
      clusterId,
      members: () => engine.members,
      serverVersion: () => engine.replica.versions.forLeader,
      clusterVersion: () => engine.clusterVersion,
      promote: (id) => cluster.promote(id),
      isDowngrading: () => engine.replica.downgrade.isEnabled,
      report: () => this.reports.getOwnReport(),
      leases,
      hashKv: (revision) => database.hashes.at(revision),
      logger,
    });
  }

  close(): void {
    this.#pool.close();
  }
}

/** Raises the CORRUPT alarm without naming a member, because a mismatch does not show which side is corrupt. */
function raiseCorruptAlarm(engine: Engine, log: Logger): void {
  const alarm = { action: AlarmRequest_AlarmAction.ACTIVATE, alarm: AlarmType.CORRUPT };
  engine.propose("alarm", alarm).catch((error: unknown) => {
    log.error({ error }, "failed to raise the CORRUPT alarm");
  });
}

/** Any client may load the status page, so each peer is asked at most this often. */
const FRESH_MS = 1000;

type Reports = ReadonlyMap<bigint, PeerReport>;
type Source = Pick<V2Node, "memberId" | "members" | "serverVersion" | "isConnected" | "raftStatus">;

/** Collects the members' versions and lags for the status page. It sends requests only while a page is rendered. */
export class MemberReports {
  readonly #node: Source;
  readonly #fetchReport: (peerUrl: string) => Promise<PeerReport>;
  #peers: Promise<Reports> = Promise.resolve(new Map());
  #staleAt = 0;

  /** @param fetchReport Must settle within a time limit. */
  constructor(node: Source, fetchReport: (peerUrl: string) => Promise<PeerReport>) {
    this.#node = node;
    this.#fetchReport = fetchReport;
  }

  getOwnReport(): PeerReport {
    const { commit, progress } = this.#node.raftStatus();
    // A new leader knows nothing about a member's log until that member responds.
    const known = [...progress].filter(([, { match }]) => match > 0);
    const lags = Object.fromEntries(
      known.map(([id, { match }]) => [formatId(id), Math.max(0, commit - match)]),
    );
    return { etcd: this.#node.serverVersion, quorate: VERSION, lags };
  }

  /** Returns the reports by member ID, without the members that did not respond. Never rejects. */
  async collect(): Promise<Reports> {
    if (performance.now() >= this.#staleAt) {
      this.#staleAt = Number.POSITIVE_INFINITY;
      this.#peers = this.#fetchPeerReports();
    }
    return new Map(await this.#peers).set(this.#node.memberId, this.getOwnReport());
  }

  async #fetchPeerReports(): Promise<Reports> {
    const node = this.#node;
    const reports = new Map<bigint, PeerReport>();
    const fetchReport = async ({ id, peerUrls }: Member): Promise<void> => {
      const report = await Promise.any(peerUrls.map(this.#fetchReport)).catch(() => undefined);
      if (report !== undefined) reports.set(id, report);
    };
    await Promise.all(
      node.members.filter(({ id }) => id !== node.memberId && node.isConnected(id)).map(fetchReport),
    );
    this.#staleAt = performance.now() + FRESH_MS;
    return reports;
  }
}
