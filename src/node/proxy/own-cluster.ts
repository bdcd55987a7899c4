/**
 * Keeps track of the one cluster that a proxy belongs to: its ID, its members, and which of them can be used. Source: etcd
 * `server/etcdmain/etcd.go` `startProxy`, which only keeps the members.
 */

import type { Logger } from "pino";
import {
  type Cluster,
  findMismatch,
  listNames,
  listPeerUrls,
  listVoters,
  type PeerAnswer,
} from "#etcd-api/peers/choose-cluster.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import type { Problem } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { DialTarget } from "#net/client/dial-target.ts";
import { adviseOnRefusal, CHECK_MEMBERS, type ClusterSource } from "../bootstrap/cluster-source.ts";
import { listUsableUrls } from "./client-urls.ts";
import type { ClusterFile, KnownCluster } from "./cluster-file.ts";
import type { Endpoint, Endpoints } from "./endpoints.ts";
import type { HealthChecks } from "./health.ts";
import type { Peers } from "./peers.ts";

/** A proxy that cannot forward refreshes this often, however long its interval is. */
const RETRY_MS = 1000;
/** A proxy that has no cluster reads its token this often. */
const TOKEN_PAUSE_MS = 10_000;
const MOVED = "the proxy has moved to another cluster";

export interface OwnClusterOptions {
  readonly known: KnownCluster;
  readonly source: ClusterSource;
  readonly file: ClusterFile;
  readonly peers: Peers;
  readonly endpoints: Endpoints;
  readonly health: Pick<HealthChecks, "run">;
  /** Closes the established connections to one client URL, or to all. */
  readonly disconnect: (reason: string, url?: DialTarget) => void;
  readonly listeners: NodeConfig["listenClientUrls"];
  readonly refreshIntervalMs: number;
  readonly logger: Logger;
}

export class OwnCluster {
  readonly endpoints: Endpoints;
  readonly #options: OwnClusterOptions;
  #known: KnownCluster;
  /** The last view of the known cluster. It stays while no member answers, because they will probably return. */
  #cluster: Cluster | undefined;
  /** Why the last refresh found no cluster. */
  #refusal: string | undefined;
  /** The last answer of each peer URL. */
  readonly #answers = new Map<string, PeerAnswer>();
  /** The last text of each kind of log line, so that a refresh does not repeat it. */
  readonly #logged = new Map<string, string>();
  #timer: NodeJS.Timeout | undefined;
  #nextTokenReadAt = 0;
  #isClosed = false;

  constructor(options: OwnClusterOptions) {
    this.#options = options;
    this.#known = options.known;
    this.endpoints = options.endpoints;
    options.peers.onAnswer = (answer) => this.#recordAnswer(answer);
  }

  /** Resolves after the first refresh, even if it found no cluster. */
  async start(): Promise<void> {
    await this.#refresh().catch((error: unknown) => logBug(this.#options.logger, "find the cluster", error));
    this.#schedule(this.#options.refreshIntervalMs);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  /**
   * Asks an endpoint's member which cluster it belongs to. Call it once a connection to the endpoint is established: if
   * another program takes over the address afterwards, that connection breaks.
   * @throws Error with the reason if it is not this proxy's cluster, or if there is no answer.
   */
  async verify({ url, peerUrls }: Endpoint): Promise<void> {
    const checks = peerUrls.map(async (peerUrl) => {
      const mismatch = this.#findMismatch(await this.#options.peers.ask(peerUrl), url);
      if (mismatch !== undefined) throw new Error(mismatch);
    });
    await Promise.any(checks).catch(({ errors }: AggregateError) => {
      throw errors[0] ?? new Error(`${url.text} has no peer URL`);
    });
  }

  /** Says why the proxy cannot forward. */
  explain(): Problem {
    const { source, file } = this.#options;
    if (this.#refusal !== undefined) return { problem: this.#refusal, advice: adviseOnRefusal(source, file) };
    const reasons = this.endpoints.all.flatMap(({ problem }) => problem ?? []);
    const advice =
      this.endpoints.all.find(({ tlsProblem }) => tlsProblem)?.tlsProblem?.advice ?? CHECK_MEMBERS;
    const cluster = `this proxy's cluster ${formatId(this.#known.clusterId ?? 0n)}`;
    return this.endpoints.all.length === 0
      ? {
          problem: `${cluster} has no client URL to forward to`,
          advice: "give each member its own address in --advertise-client-urls",
        }
      : { problem: `no member of ${cluster} can be used: ${reasons.join(", ")}`, advice };
  }

  /** Wakes every second, because a request may find at any time that no member is left. */
  #schedule(leftMs: number): void {
    if (this.#isClosed) return;
    const pauseMs = Math.min(leftMs, RETRY_MS);
    this.#timer = setTimeout(() => {
      if (leftMs > pauseMs && this.endpoints.confirmed().length > 0) this.#schedule(leftMs - pauseMs);
      else void this.start();
    }, pauseMs);
  }

  async #refresh(): Promise<void> {
    const { source, peers, health, logger } = this.#options;
    this.#followReport();
    const choice = await peers.survey(this.#known, source);
    if (this.#isClosed) return;
    this.#refusal = choice.type === "refuse" ? choice.problem : undefined;
    if (choice.type === "follow") await this.#follow(choice.cluster);
    // A service that hangs must not delay the next refresh.
    else this.#followToken().catch((error: unknown) => logBug(logger, "read the token", error));
    this.#logState();
    // A member that hangs must not delay the start or the next refresh.
    health.run().catch((error: unknown) => logBug(logger, "check the members' health", error));
  }

  /** After a recovery, the report names a new cluster ID. We follow it, even if members of the old cluster still answer. */
  #followReport(): void {
    const report = this.#options.source.readReport?.(this.#refusal !== undefined);
    if (report === undefined) return;
    this.#switchTo(report.clusterId);
    const known = report.clusterId === this.#known.clusterId ? this.#known.peerUrls : [];
    this.#known = { clusterId: report.clusterId, peerUrls: [...new Set([...known, ...report.peerUrls])] };
  }

  /** Looks for the members in the token, because all those that the proxy knows may have been replaced. */
  async #followToken(): Promise<void> {
    const { source, peers } = this.#options;
    if (performance.now() < this.#nextTokenReadAt) return;
    this.#nextTokenReadAt = performance.now() + TOKEN_PAUSE_MS;
    const found = await source.lookUpToken?.();
    const known = this.#known;
    if (found === undefined || this.#refusal === undefined || this.#isClosed) return;
    const updated = await peers.applyToken(known, found);
    if (this.#known === known) this.#known = updated;
  }

  /** Closes all connections if they lead to another cluster than this one. */
  #switchTo(clusterId: bigint): void {
    const { disconnect, logger } = this.#options;
    const from = this.#known.clusterId;
    if (from === undefined || from === clusterId) return;
    logger.warn({ from: formatId(from), to: formatId(clusterId) }, "proxy moved to another cluster");
    this.#cluster = undefined;
    this.#refusal = `this proxy is moving to cluster ${formatId(clusterId)}`;
    this.endpoints.update([]);
    disconnect(MOVED);
  }

  async #follow(cluster: Cluster): Promise<void> {
    const { file, listeners, disconnect, logger } = this.#options;
    const { clusterId } = cluster;
    const peerUrls = listPeerUrls(cluster);
    // A learner rejects almost every request.
    const voters = listVoters(cluster);
    const usable = await Promise.all(
      voters.map(async (each) => ({ ...each, clientUrls: await listUsableUrls(each, listeners) })),
    );
    if (this.#isClosed) return;
    this.#switchTo(clusterId);
    if (this.#isNews("peers", peerUrls.join()) && peerUrls.join() !== this.#known.peerUrls.join())
      logger.info({ from: this.#known.peerUrls, to: peerUrls }, "proxy updated peer URLs");
    const names = listNames(cluster);
    this.#known = {
      ...this.#known,
      clusterId,
      peerUrls,
      names,
      voters: voters.length,
      isFirstStart: undefined,
    };
    this.#cluster = cluster;
    this.#refusal = undefined;
    const before = this.endpoints.all;
    this.endpoints.update(usable);
    // A member hangs, and is removed from the cluster. It never closes its connections, so we do, and its clients reconnect.
    for (const endpoint of before)
      if (!this.endpoints.all.includes(endpoint)) disconnect("the member has left the cluster", endpoint.url);
    for (const url of this.#answers.keys()) if (!peerUrls.includes(url)) this.#answers.delete(url);
    this.#reviewEndpoints();
    this.#warnOfLocalUrls(voters.filter((_, at) => usable[at]?.clientUrls.length === 0));
    await file.write(this.#known).catch((error: unknown) => {
      if (this.#isNews("file", String(error))) logger.warn({ error }, "proxy failed to write cluster file");
    });
  }

  /** An answer only decides about new connections. An established one still leads to the member that was verified. */
  #recordAnswer(answer: PeerAnswer): void {
    if (this.#isClosed) return;
    const before = this.#answers.get(answer.url);
    const isMember = this.#cluster === undefined || this.#known.peerUrls.includes(answer.url);
    this.#answers.set(answer.url, answer);
    this.#reviewEndpoints();
    if (answer.cluster === undefined && isMember && (before === undefined || before.cluster !== undefined))
      this.#options.logger.warn(
        { address: `${answer.url}/members`, error: answer.failure },
        "failed to get cluster response",
      );
  }

  #reviewEndpoints(): void {
    for (const endpoint of this.endpoints.all) {
      const answers = endpoint.peerUrls.flatMap((url) => this.#answers.get(url) ?? []);
      const mismatches = answers.map((answer) => this.#findMismatch(answer, endpoint.url));
      const mismatch = mismatches.includes(undefined) ? undefined : mismatches[0];
      if (mismatch !== undefined && mismatch !== endpoint.mismatch && answers[0]?.cluster !== undefined)
        this.#options.logger.warn(
          {
            endpoint: endpoint.url.text,
            reason: mismatch,
            "cluster-id": formatId(this.#known.clusterId ?? 0n),
          },
          "not forwarding to a member that is not part of this proxy's cluster",
        );
      endpoint.mismatch = mismatch;
    }
  }

  #findMismatch(answer: PeerAnswer, { text }: DialTarget): string | undefined {
    if (this.#cluster === undefined) return MOVED;
    return findMismatch(this.#cluster, answer, text);
  }

  #logState(): void {
    const { logger } = this.#options;
    const endpoints = this.endpoints.confirmed().map(({ url }) => url.text);
    if (endpoints.length > 0) {
      if (this.#isNews("state", "forwarding")) logger.info({ endpoints }, MSG.endpointsFound);
      return;
    }
    const { problem, advice } = this.explain();
    if (this.#isNews("state", problem)) logger.warn({ error: problem, hint: advice }, MSG.proxyRefuses);
  }

  #warnOfLocalUrls(unusable: readonly Member[]): void {
    const { logger } = this.#options;
    const lacking = unusable
      .filter(({ clientUrls }) => clientUrls.length > 0)
      .map(({ name, clientUrls }) => `${name}=${clientUrls.join()}`);
    if (this.#isNews("local URLs", lacking.join()) && lacking.length > 0)
      logger.warn(
        {
          members: lacking,
          hint: "restart each of them with its own address in --advertise-client-urls and --listen-client-urls",
        },
        "members advertise client URLs that lead to this proxy's own machine",
      );
  }

  #isNews(kind: string, text: string): boolean {
    const isNews = this.#logged.get(kind) !== text;
    this.#logged.set(kind, text);
    return isNews;
  }
}
