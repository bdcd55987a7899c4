/** The identity, settings and checks that all parts of the transport share. */

import type { ClientRequest, IncomingMessage, OutgoingHttpHeaders } from "node:http";
import type { Logger } from "pino";
import { ETCD_VERSION, MIN_CLUSTER_VERSION } from "#etcd-api/proto/etcd-version.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { readBody } from "#lib/bytes/body-buffer.ts";
import { createThrottledLog, type LogLine } from "#lib/log/throttled-log.ts";
import type { ConnectTls, DialOptions } from "#net/client/dial.ts";
import { type DialTarget } from "#net/client/dial-target.ts";
import { HandshakeAllowance } from "#net/client/handshake-allowance.ts";
import { ConnectionPool, limitSilence, startRequest } from "#net/client/http-request.ts";
import { messageSize } from "#raft/codecs/raftpb.ts";
import { isLocalThread, type Message, MessageType, NONE } from "#raft/message.ts";
import type { PeerSink, PeerTransportOptions } from "./interfaces.ts";
import type { PeerStats } from "./stats.ts";

/** etcd's `rafthttp.ConnReadTimeout` and `ConnWriteTimeout`. */
const IO_TIMEOUT_MS = 5_000;
const ERROR_TEXT_BYTES_MAX = 4_096;
const MESSAGE_BYTES_MAX = 64 * 1024 * 1024;

/** The reason why a peer's message was not delivered. */
export type PeerRejection = "removed" | "misdirected" | "forged" | "misplaced snapshot";

export class TransportContext {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly version: string;
  readonly peerVersions: Map<bigint, string> = new Map();
  readonly sink: PeerSink;
  readonly stats: PeerStats;
  readonly logger: Logger;
  readonly tls: ConnectTls | undefined;
  readonly dialTimeoutMs: number;
  readonly readTimeoutMs: number;
  readonly writeTimeoutMs: number;
  readonly messageBytesMax: number;
  /**
   * Reusable connections for pipelines, probes and version requests. A TLS handshake costs as much as dozens of writes.
   */
  readonly pool = new ConnectionPool();
  readonly #allowances = new WeakMap<DialTarget, HandshakeAllowance>();
  readonly #headers: OutgoingHttpHeaders;
  readonly #advertised: readonly string[];
  /** Throttled, because streams reconnect ten times a second. */
  readonly #warnIgnored: LogLine;

  constructor(options: PeerTransportOptions) {
    this.id = options.memberId;
    this.clusterId = options.clusterId;
    this.version = options.version ?? ETCD_VERSION;
    this.sink = options.sink;
    this.stats = options.stats;
    this.logger = options.logger.child({ caller: "node/peer" });
    this.tls = options.tls;
    this.dialTimeoutMs = options.dialTimeoutMs;
    this.readTimeoutMs = options.readTimeoutMs ?? IO_TIMEOUT_MS;
    this.writeTimeoutMs = options.writeTimeoutMs ?? IO_TIMEOUT_MS;
    this.messageBytesMax = options.messageBytesMax ?? MESSAGE_BYTES_MAX;
    this.#warnIgnored = createThrottledLog((fields, msg) => this.logger.warn(fields, msg));
    this.#advertised = options.peerUrls;
    this.#headers = {
      "X-Server-From": formatId(this.id),
      "X-Server-Version": this.version,
      "X-Min-Cluster-Version": MIN_CLUSTER_VERSION,
      "X-Etcd-Cluster-Id": formatId(this.clusterId),
    };
  }

  /** Starts a Raft request, which fails after `silenceMs` without progress. The headers are in Go's canonical spelling. */
  request(
    target: DialTarget,
    method: string,
    path: string,
    more: OutgoingHttpHeaders,
    { pool, silenceMs = this.readTimeoutMs }: { pool?: ConnectionPool | undefined; silenceMs?: number } = {},
  ): ClientRequest {
    // Peers reply to these URLs, so the cluster's view takes precedence over the flags.
    const known = this.sink.members.find(({ id }) => id === this.id)?.peerUrls ?? [];
    const peerUrls = known.length > 0 ? known : this.#advertised;
    const headers = { ...this.#headers, "X-Peerurls": peerUrls.join(","), ...more };
    const dialing = this.getDialOptions(target);
    const request = startRequest({ ...dialing, target, method, path, headers, pool });
    limitSilence(request, silenceMs, dialing.allowance.extend(silenceMs));
    return request;
  }

  getDialOptions(target: DialTarget): DialOptions & { readonly allowance: HandshakeAllowance } {
    const allowance = this.#allowances.get(target) ?? new HandshakeAllowance();
    this.#allowances.set(target, allowance);
    return { tls: this.tls, dialTimeoutMs: this.dialTimeoutMs, allowance };
  }

  /** Remembers a peer's `X-Server-Version`. Senders that are not members are ignored, so the map stays bounded. */
  recordVersion(peerId: bigint, { headers }: IncomingMessage): void {
    const version = headers["x-server-version"];
    const isPeer = peerId !== this.id && this.sink.members.some(({ id }) => id === peerId);
    if (isPeer && typeof version === "string") this.peerVersions.set(peerId, version);
  }

  /** Reads a peer's response, and throws an error with the peer's reason unless the status is 204. */
  async checkAccepted(response: IncomingMessage, peerId: bigint): Promise<void> {
    const text = (await readBody(response, ERROR_TEXT_BYTES_MAX)).toString("utf8").trimEnd();
    const status = response.statusCode ?? 0;
    if (status === 204) return;
    if (status !== 412) throw new Error(`unexpected http status ${status} (${text})`);
    if (text !== "incompatible version" && text !== "cluster ID mismatch")
      throw new Error(`unhandled error ${JSON.stringify(text)} when precondition failed`);
    this.#warnIgnored(
      {
        "local-member-id": formatId(this.id),
        "local-member-cluster-id": formatId(this.clusterId),
        "local-member-version": this.version,
        "remote-peer-id": formatId(peerId),
        "remote-peer-cluster-id": response.headers["x-etcd-cluster-id"],
      },
      `request sent was ignored by remote peer due to ${text}`,
    );
    throw new Error(text);
  }

  /** Passes an incoming message to the sink, unless a correct member could not have sent it. */
  deliver(m: Message): PeerRejection | undefined {
    const rejection = m.type === MessageType.snap ? "misplaced snapshot" : this.checkMessage(m);
    if (rejection !== undefined) {
      this.stats.getCounters(m.from).receivedFailures += 1;
      this.logger.debug(
        { from: formatId(m.from), type: m.type, rejection },
        "rejected a message from a peer",
      );
      return rejection;
    }
    if (m.type === MessageType.app) this.stats.recordReceivedAppend(m.from, messageSize(m), Date.now());
    this.sink.deliver(m);
    return undefined;
  }

  checkMessage(m: Message): PeerRejection | undefined {
    if (m.from === NONE || m.from === this.id || isLocalThread(m.from)) return "forged";
    if (this.sink.isRemoved(m.from)) return "removed";
    return m.to === this.id ? undefined : "misdirected";
  }
}
