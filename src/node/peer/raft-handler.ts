/**
 * Serves `/raft`, `/raft/stream/…`, `/raft/snapshot` and `/raft/probing`. Statuses, texts and the order of checks are
 * etcd's (`rafthttp/http.go`), because etcd members act on them. Never respond with 403: it tells an etcd that it has
 * been removed and must stop.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { catchRejection, RefusedError } from "#lib/errors.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { createThrottledLog, type LogLine } from "#lib/log/throttled-log.ts";
import { isUpgraded } from "#lib/start-thread.ts";
import { failRequest } from "#net/server/fail-request.ts";
import {
  allowMethod,
  getRequestHeader,
  getRequestPath,
  sendBody,
  sendError,
  sendNotFound,
  TEXT,
} from "./http-responses.ts";
import { BodyError, ByteBudget, readRequest } from "./request-body.ts";
import { type DatabaseFormat, SNAPSHOT_PATHS } from "./snapshot-format.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";
import { decodeBounded, type StreamType } from "./streams/stream-codec.ts";
import type { TransportContext } from "./transport-context.ts";
import { isCompatible } from "./versions.ts";

/** The memory for all incoming POST bodies together, in multiples of the message size limit. */
const POSTS_MAX = 2;

export interface PeerDirectory {
  isPeer(id: bigint): boolean;
  /** Remembers where to reach a sender. `peerUrls` comes from a request header and has not been validated. */
  recordSender(id: bigint, peerUrls: readonly string[]): void;
  attach(id: bigint, type: StreamType, response: ServerResponse): void;
}

export class RaftHandler {
  readonly #context: TransportContext;
  readonly #directory: PeerDirectory;
  readonly #snapshots: SnapshotReceiver;
  readonly #budget: ByteBudget;
  readonly #clusterId: string;
  readonly #warn: LogLine;

  constructor(context: TransportContext, directory: PeerDirectory) {
    this.#context = context;
    this.#directory = directory;
    this.#snapshots = new SnapshotReceiver(context);
    this.#budget = new ByteBudget(POSTS_MAX * context.messageBytesMax);
    this.#clusterId = formatId(context.clusterId);
    this.#warn = createThrottledLog((fields, msg) => context.logger.warn(fields, msg));
  }

  /** Serves a request under `/raft`. Returns false, without responding, for any other path. */
  handle(request: IncomingMessage, response: ServerResponse): boolean {
    const path = getRequestPath(request);
    if (path !== "/raft" && !path.startsWith("/raft/")) return false;
    request.on("error", () => response.destroy());
    const fail = (error: unknown): void => failRequest(this.#context.logger, response, error);
    if (path === "/raft") this.#handlePost(request, response).catch(fail);
    else if (path === SNAPSHOT_PATHS.bbolt) this.#handleSnapshot(request, response, "bbolt").catch(fail);
    else if (path === SNAPSHOT_PATHS.sqlite && request.method === "GET") sendOfferResponse(response);
    else if (path === SNAPSHOT_PATHS.sqlite) this.#handleSnapshot(request, response, "sqlite").catch(fail);
    else if (path === "/raft/probing") sendProbeResponse(response);
    else if (path.startsWith("/raft/stream/")) this.#handleStream(path, request, response);
    else sendNotFound(response);
    return true;
  }

  async #handlePost(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (!allowMethod(request, response, "POST") || !this.#admit(request, response)) return;
    const { messageBytesMax: bytesMax, readTimeoutMs: silenceMs } = this.#context;
    let body: Uint8Array;
    try {
      body = await readRequest(request, { bytesMax, silenceMs, budget: this.#budget });
    } catch (error) {
      if (!(error instanceof BodyError)) throw error;
      const status = error.reason === "noMemory" ? 503 : 400;
      this.#reject(request, response, status, "error reading raft message", error.message);
      return;
    }
    const m = catchRejection(() => decodeBounded(body));
    if (m instanceof RefusedError) {
      this.#reject(request, response, 400, "error unmarshalling raft message", m.message);
      return;
    }
    this.#context.stats.getCounters(m.from).receivedBytes += body.length;
    const rejection = this.#context.deliver(m);
    if (rejection === undefined) response.writeHead(204).end();
    else this.#reject(request, response, 500, "error processing raft message", rejection);
  }

  async #handleSnapshot(
    request: IncomingMessage,
    response: ServerResponse,
    format: DatabaseFormat,
  ): Promise<void> {
    if (!allowMethod(request, response, "POST") || !this.#admit(request, response)) return;
    const outcome = await this.#snapshots.receive(request, format);
    if (outcome.status === 204) response.writeHead(204).end();
    else this.#reject(request, response, outcome.status, outcome.text, outcome.text);
  }

  #handleStream(path: string, request: IncomingMessage, response: ServerResponse): void {
    if (!allowMethod(request, response, "GET")) return;
    response.setHeader("X-Server-Version", this.#context.version);
    if (!this.#checkCompatibility(request, response)) return;
    const slash = path.lastIndexOf("/");
    const type = STREAM_TYPES[path.slice(0, slash)];
    if (type === undefined) {
      sendError(response, 404, "invalid path");
      return;
    }
    const from = parseId(path.slice(slash + 1));
    if (from === undefined) {
      sendError(response, 404, "invalid from");
      return;
    }
    const about = { "local-member-id": formatId(this.#context.id), "remote-peer-id-from": formatId(from) };
    if (this.#context.sink.isRemoved(from)) {
      this.#warn(about, "rejected stream from remote peer because it was removed");
      sendError(response, 410, "removed member");
      return;
    }
    if (!this.#directory.isPeer(from)) {
      // The sender may have joined in a log entry that this member has not applied yet.
      this.#recordSender(from, request);
      this.#warn({ ...about, "cluster-id": this.#clusterId }, MSG.peerUnknown);
      sendError(response, 404, "error sender not found");
      return;
    }
    const to = getRequestHeader(request, "x-raft-to");
    if (to !== formatId(this.#context.id)) {
      this.#warn({ ...about, "remote-peer-id-header": to }, "ignored streaming request; ID mismatch");
      sendError(response, 412, "to field mismatch");
      return;
    }
    this.#context.recordVersion(from, request);
    response.writeHead(200);
    response.flushHeaders();
    this.#directory.attach(from, type, response);
  }

  /** Checks a POST's headers and records its sender, so that we can reply. */
  #admit(request: IncomingMessage, response: ServerResponse): boolean {
    if (!this.#checkCompatibility(request, response)) return false;
    const from = parseId(getRequestHeader(request, "x-server-from") ?? "");
    if (from !== undefined) this.#recordSender(from, request);
    return true;
  }

  #checkCompatibility(request: IncomingMessage, response: ServerResponse): boolean {
    response.setHeader("X-Etcd-Cluster-Id", this.#clusterId);
    const server = getRequestHeader(request, "x-server-version");
    const minimum = getRequestHeader(request, "x-min-cluster-version");
    const about = {
      "local-member-id": formatId(this.#context.id),
      "local-member-cluster-id": this.#clusterId,
      "local-member-server-version": this.#context.version,
      "remote-peer-server-name": getRequestHeader(request, "x-server-from"),
      "remote-peer-server-version": server,
      "remote-peer-server-minimum-cluster-version": minimum,
    };
    if (!isCompatible(server, minimum)) {
      this.#warn(about, "failed to check version compatibility");
      sendError(response, 412, "incompatible version");
      return false;
    }
    const clusterId = getRequestHeader(request, "x-etcd-cluster-id");
    if (clusterId !== this.#clusterId) {
      this.#warn({ ...about, "remote-peer-cluster-id": clusterId }, "request cluster ID mismatch");
      sendError(response, 412, "cluster ID mismatch");
      return false;
    }
    return true;
  }

  #recordSender(id: bigint, request: IncomingMessage): void {
    this.#context.recordVersion(id, request);
    const urls = getRequestHeader(request, "x-peerurls");
    if (urls !== undefined) this.#directory.recordSender(id, urls.split(","));
  }

  #reject(
    request: IncomingMessage,
    response: ServerResponse,
    status: number,
    text: string,
    error: string,
  ): void {
    const from = getRequestHeader(request, "x-server-from");
    this.#warn({ "remote-peer-id": from, error }, `rejected a message from a peer: ${text}`);
    sendError(response, status, text, { close: true });
  }
}

const STREAM_TYPES: Readonly<Record<string, StreamType>> = {
  "/raft/stream/message": "message",
  "/raft/stream/msgapp": "msgapp",
};

/** Parses a hexadecimal member ID. Returns undefined if it is invalid or 0. */
function parseId(text: string): bigint | undefined {
  if (!/^0*[\da-f]{1,16}$/i.test(text) || text.length > 64) return undefined;
  const id = BigInt(`0x${text}`);
  return id === 0n ? undefined : id;
}

/**
 * Tells a sender whether we accept a snapshot as an SQLite file. Once quorate's files have been upgraded, we
 * cannot start the process that checks such a file, so we ask for bbolt instead, which the main thread can import.
 */
function sendOfferResponse(response: ServerResponse): void {
  if (isUpgraded()) sendNotFound(response);
  else response.writeHead(204).end();
}

function sendProbeResponse(response: ServerResponse): void {
  sendBody(response, TEXT, `{"OK":true,"Now":"${new Date().toISOString()}"}\n`);
}
