/** One member's Raft transport to all its peers (etcd `rafthttp/transport.go`). */

import type { IncomingMessage, ServerResponse } from "node:http";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { type DialTarget, parseDialTarget } from "#net/client/dial-target.ts";
import type { ConnectionPool } from "#net/client/http-request.ts";
import { messageSize } from "#raft/codecs/raftpb.ts";
import { type Message, MessageType } from "#raft/message.ts";
import { selectMessagesToSend } from "./channel-choice.ts";
import type { PeerTransportOptions, ReadDatabase } from "./interfaces.ts";
import { Peer } from "./peer.ts";
import { PeerLink } from "./peer-link.ts";
import { Pipeline } from "./pipeline.ts";
import { type PeerDirectory, RaftHandler } from "./raft-handler.ts";
import { SnapshotSender } from "./snapshot-sender.ts";
import type { StreamType } from "./streams/stream-codec.ts";
import { TransportContext } from "./transport-context.ts";

/** Unknown senders can invent IDs, so the oldest remote is evicted at this limit. */
const REMOTES_MAX = 64;
/** Keep-alive frames per read timeout. */
const KEEP_ALIVES_PER_TIMEOUT = 3;

export class PeerTransport implements PeerDirectory {
  readonly #context: TransportContext;
  readonly #handler: RaftHandler;
  readonly #snapshots: SnapshotSender;
  readonly #peers = new Map<bigint, Peer>();
  /** Senders that are not in our configuration yet (etcd `rafthttp/remote.go`). */
  readonly #remotes = new Map<bigint, Pipeline>();
  /** Removed peers that are still shutting down. */
  readonly #stopping = new Set<Promise<void>>();
  readonly #keepAliveTimer: NodeJS.Timeout;
  /** The recipients of dropped messages that have not been reported yet. */
  #unreachable = new Set<bigint>();
  #isClosed = false;

  constructor(options: PeerTransportOptions) {
    this.#context = new TransportContext(options);
    this.#handler = new RaftHandler(this.#context, this);
    this.#snapshots = new SnapshotSender(this.#context);
    const keepAliveMs = Math.ceil(this.#context.readTimeoutMs / KEEP_ALIVES_PER_TIMEOUT);
    this.#keepAliveTimer = setInterval(() => {
      for (const peer of this.#peers.values()) peer.keepAlive(keepAliveMs);
    }, keepAliveMs);
    this.#keepAliveTimer.unref();
  }

  /** The `X-Server-Version` that each member last sent. It is known before that member's first message. */
  get peerVersions(): ReadonlyMap<bigint, string> {
    return this.#context.peerVersions;
  }

  /** The idle connections to the peers, which close with the transport. */
  get pool(): ConnectionPool {
    return this.#context.pool;
  }

  /**
   * The number of transfers that are running, or whose receiver may still be installing the snapshot (at least 30 s).
   * The log must not be compacted unless this is 0.
   */
  get snapshotsInFlight(): number {
    return this.#snapshots.inFlight;
  }

  /**
   * Sends messages without blocking. Messages that cannot be queued are dropped and reported to the sink. Local
   * messages and messages to ID 0 are skipped. Use `sendSnapshot` for snapshots.
   */
  send(messages: readonly Message[]): void {
    const now = Date.now();
    const touched = new Set<Peer>();
    for (const m of selectMessagesToSend(messages, this.#context.id)) {
      const peer = this.#peers.get(m.to);
      if (peer !== undefined) {
        touched.add(peer);
        if (m.type === MessageType.app) this.#context.stats.recordSentAppend(messageSize(m), now);
      }
      const recipient = peer ?? this.#remotes.get(m.to);
      if (recipient !== undefined && !recipient.send(m)) this.#drop(m);
    }
    for (const peer of touched) peer.flush();
  }

  /** Sends a snapshot in its own request and reports the result to the sink. */
  sendSnapshot(m: Message, database: ReadDatabase): void {
    const peer = this.#peers.get(m.to);
    // The sink must not be called synchronously.
    if (peer === undefined) queueMicrotask(() => this.#context.sink.reportSnapshot(m.to, "failed"));
    else void this.#snapshots.send(peer.link, m, database);
  }

  /** Allows replies to a member that is not in the applied configuration yet. */
  addRemote(id: bigint, peerUrls: readonly string[]): void {
    if (this.#isClosed || id === this.#context.id || this.#peers.has(id) || this.#remotes.has(id)) return;
    const urls = this.#parsePeerUrls(id, peerUrls);
    if (urls.length === 0) return;
    for (const [oldest, remote] of this.#remotes) {
      if (this.#remotes.size < REMOTES_MAX) break;
      remote.stop();
      this.#remotes.delete(oldest);
    }
    this.#remotes.set(id, new Pipeline(new PeerLink(this.#context, id, urls)));
    this.#log(MSG.newPeerAdded, id, peerUrls);
  }

  addPeer(id: bigint, peerUrls: readonly string[]): void {
    if (this.#isClosed || id === this.#context.id || this.#peers.has(id)) return;
    const urls = this.#parsePeerUrls(id, peerUrls);
    if (urls.length === 0) return;
    this.#remotes.get(id)?.stop();
    this.#remotes.delete(id);
    this.#peers.set(id, new Peer(this.#context, id, urls));
    this.#log(MSG.peerAdded, id, peerUrls);
  }

  updatePeer(id: bigint, peerUrls: readonly string[]): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) {
      // The peer was never added, because none of its earlier URLs was usable.
      this.addPeer(id, peerUrls);
      return;
    }
    const urls = this.#parsePeerUrls(id, peerUrls);
    if (urls.length === 0) return;
    peer.link.picker.update(urls);
    this.#log(MSG.peerUpdated, id, peerUrls);
  }

  /** Disconnects from a peer. Its later stream requests get 410 if `PeerSink.isRemoved` is true for it. */
  removePeer(id: bigint): void {
    // Installing a snapshot removes all peers and adds them again, so only forget the version after a real removal.
    if (this.#context.sink.isRemoved(id)) this.#context.peerVersions.delete(id);
    const peer = this.#peers.get(id);
    this.#remotes.get(id)?.stop();
    this.#remotes.delete(id);
    if (peer === undefined) return;
    this.#peers.delete(id);
    this.#snapshots.stop(id);
    this.#context.stats.removePeer(id);
    const stopping = peer.stop().finally(() => this.#stopping.delete(stopping));
    this.#stopping.add(stopping);
    this.#log(MSG.peerRemoved, id, []);
  }

  /** Called before the members of an installed snapshot are added. */
  removeAllPeers(): void {
    for (const id of this.#peers.keys()) this.removePeer(id);
  }

  /** The `performance.now()` time since which the peer is connected, or undefined. */
  activeSince(id: bigint): number | undefined {
    return this.#peers.get(id)?.link.activeSince;
  }

  /** Serves a request under `/raft`. Returns false, without responding, for any other path. */
  handle(request: IncomingMessage, response: ServerResponse): boolean {
    return this.#handler.handle(request, response);
  }

  isPeer(id: bigint): boolean {
    return this.#peers.has(id);
  }

  recordSender(id: bigint, peerUrls: readonly string[]): void {
    if (!this.#context.sink.isRemoved(id)) this.addRemote(id, peerUrls);
  }

  attach(id: bigint, type: StreamType, response: ServerResponse): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) response.destroy();
    else peer.attach(type, response);
  }

  /** Closes all connections and drops queued messages. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#keepAliveTimer);
    this.#snapshots.close();
    this.removeAllPeers();
    for (const remote of this.#remotes.values()) remote.stop();
    this.#remotes.clear();
    await Promise.all(this.#stopping);
    this.#context.pool.close();
  }

  /** Records a dropped message. Each unreachable peer is reported to the sink once, in a microtask. */
  #drop(m: Message): void {
    this.#context.stats.getCounters(m.to).sentFailures += 1;
    this.#context.logger.debug(
      {
        "message-type": m.type,
        "local-member-id": formatId(this.#context.id),
        "remote-peer-id": formatId(m.to),
      },
      "dropped internal Raft message since sending buffer is full (overloaded network)",
    );
    if (this.#unreachable.size === 0) {
      queueMicrotask(() => {
        const unreachable = this.#unreachable;
        this.#unreachable = new Set();
        for (const id of unreachable) this.#context.sink.reportUnreachable(id);
      });
    }
    this.#unreachable.add(m.to);
  }

  /** Parses the URLs and skips invalid ones, which only unknown senders can supply. */
  #parsePeerUrls(id: bigint, peerUrls: readonly string[]): DialTarget[] {
    const urls = peerUrls.toSorted().map(parseDialTarget);
    const usable = urls.filter((url) => url !== undefined);
    if (usable.length < urls.length || urls.length === 0) {
      this.#context.logger.warn(
        { "remote-peer-id": formatId(id), "remote-peer-urls": peerUrls },
        "ignored invalid peer URLs",
      );
    }
    return usable;
  }

  #log(msg: string, id: bigint, peerUrls: readonly string[]): void {
    this.#context.logger.info(
      {
        "local-member-id": formatId(this.#context.id),
        "remote-peer-id": formatId(id),
        "remote-peer-urls": peerUrls,
      },
      msg,
    );
  }
}
