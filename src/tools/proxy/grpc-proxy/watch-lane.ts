/**
 * One watch stream to a member, shared by all clients with the same token and leader requirement. Clients that watch the
 * same keys also share a watch. A broken stream is reopened, and each watch resumes at its next revision. Source: etcd
 * `server/proxy/grpcproxy/watch_broadcast.go`, `watch_broadcasts.go`, `watcher.go`, `client/v3/watch.go`. Unlike etcd,
 * this code never treats a watch that is behind as caught up.
 */

import { latin1Of } from "#lib/bytes/latin1.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { CallOptions, GrpcClient } from "#wire/client/grpc-client.ts";
import type { GrpcClientStream } from "#wire/client/grpc-client-stream.ts";
import { type Event, EventType } from "#wire/proto/gen/kv.ts";
import {
  FilterType,
  newWatchCancelRequest,
  newWatchProgressRequest,
  newWatchRequest,
  newWatchResponse,
  type ResponseHeader,
  Watch,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "#wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import type { GrpcProxyMetrics } from "./metrics.ts";

export interface LaneClient {
  send(response: WatchResponse): void;
  /** Called when the member cancels the watch. */
  forget(watcher: Watcher): void;
  /** Called when the whole lane fails. */
  fail(error: RpcError): void;
}

/** One watch of one client. */
export interface Watcher {
  readonly client: LaneClient;
  /** The watch id on the client's stream. */
  readonly id: number;
  readonly request: WatchCreateRequest;
  /** The lowest revision that the client has yet to receive, or 0 until the current revision is known. */
  nextRevision: number;
  isCreated: boolean;
  header: ResponseHeader | undefined;
}

/** One watch at the member. */
interface Broadcast {
  readonly id: number;
  readonly group: string;
  readonly request: WatchCreateRequest;
  /** All earlier events have been delivered. It is 0 until the current revision is known. */
  nextRevision: number;
  isCreated: boolean;
  readonly watchers: Set<Watcher>;
}

export interface LaneOptions {
  readonly upstream: Pick<GrpcClient, "stream">;
  readonly metadata: CallOptions["metadata"];
  readonly counts: GrpcProxyMetrics;
  readonly logger: Logger;
  /** Called when the lane has no clients left. */
  readonly onEmpty: () => void;
}

/** The id in responses that belong to no single watch. */
const NO_WATCH_ID = -1;
const RETRY_MS = 100;

export class WatchLane {
  readonly #options: LaneOptions;
  readonly #broadcasts = new Map<number, Broadcast>();
  readonly #byWatcher = new Map<Watcher, Broadcast>();
  readonly #awaitingProgress = new Set<LaneClient>();
  /** The unanswered create requests in order, because a rejection does not name its watch. */
  #creating: Broadcast[] = [];
  /** Cancels the current stream. It is set from the start of opening until the stream is lost. */
  #call: AbortController | undefined;
  #stream: GrpcClientStream<WatchRequest, WatchResponse> | undefined;
  #retry: NodeJS.Timeout | undefined;
  #lastId = 0;

  constructor(options: LaneOptions) {
    this.#options = options;
  }

  /** Creates a watch at the member. It can merge with another one once its start revision is known. */
  add(watcher: Watcher): void {
    const { request } = watcher;
    const { key, rangeEnd, startRevision, prevKv } = request;
    const broadcast: Broadcast = {
      id: ++this.#lastId,
      group: JSON.stringify([latin1Of(key), latin1Of(rangeEnd), prevKv]),
      request: {
        key,
        rangeEnd,
        startRevision,
        prevKv,
        progressNotify: true,
        filters: [],
        watchId: 0,
        fragment: false,
      },
      nextRevision: Math.max(0, startRevision),
      isCreated: false,
      watchers: new Set([watcher]),
    };
    this.#broadcasts.set(broadcast.id, broadcast);
    this.#byWatcher.set(watcher, broadcast);
    if (this.#stream === undefined) void this.#open();
    else this.#create(broadcast);
  }

  delete(watcher: Watcher): void {
    const broadcast = this.#byWatcher.get(watcher);
    if (broadcast === undefined) return;
    this.#byWatcher.delete(watcher);
    broadcast.watchers.delete(watcher);
    if (broadcast.watchers.size > 0) this.#options.counts.watchersCoalescing--;
    else this.#drop(broadcast);
    this.#closeIfEmpty();
  }

  /** Notifies the client once the member has sent all pending events. */
  requestProgress(client: LaneClient): void {
    this.#awaitingProgress.add(client);
    if (this.#stream === undefined) void this.#open();
    else this.#send({ progressRequest: newWatchProgressRequest() });
  }

  forgetClient(client: LaneClient): void {
    this.#awaitingProgress.delete(client);
    this.#closeIfEmpty();
  }

  close(): void {
    clearTimeout(this.#retry);
    this.#retry = undefined;
    this.#call?.abort();
    this.#call = undefined;
    this.#stream = undefined;
  }

  #closeIfEmpty(): void {
    if (this.#broadcasts.size > 0 || this.#awaitingProgress.size > 0) return;
    this.close();
    this.#options.onEmpty();
  }

  /** Opens a stream, unless one is already opening or scheduled, and reads it to its end. */
  async #open(): Promise<void> {
    if (this.#retry !== undefined || this.#call !== undefined) return;
    this.#call = new AbortController();
    const { signal } = this.#call;
    const { upstream, metadata } = this.#options;
    let reason = RPC_ERRORS.stopped;
    try {
      const stream = await upstream.stream(Watch.Watch, { metadata, signal });
      if (signal.aborted) return;
      this.#stream = stream;
      this.#creating = [];
      for (const broadcast of this.#broadcasts.values()) this.#create(broadcast);
      if (this.#awaitingProgress.size > 0) this.#send({ progressRequest: newWatchProgressRequest() });
      for await (const response of stream) if (!signal.aborted) this.#onResponse(response);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      reason = error;
    }
    if (!signal.aborted) this.#onStreamLost(reason);
  }

  #create(broadcast: Broadcast): void {
    const { id, request, nextRevision } = broadcast;
    this.#creating.push(broadcast);
    this.#send({ createRequest: { ...request, watchId: id, startRevision: nextRevision } });
  }

  #send(request: Partial<WatchRequest>): void {
    this.#stream?.write(newWatchRequest(request));
  }

  /** Reopens a broken stream at the next member, as etcd's client does. Other errors go to the clients. */
  #onStreamLost(error: RpcError): void {
    this.close();
    const isTransient = error.code === Code.unavailable || error.code === Code.internal;
    // Members send "no leader" only to clients that require a leader, and those clients want the error.
    if (isTransient && error.message !== RPC_ERRORS.noLeader.message) {
      this.#options.logger.warn("lost a watch stream; opening it again", { error });
      this.#retry = setTimeout(() => {
        this.#retry = undefined;
        void this.#open();
      }, RETRY_MS);
      return;
    }
    const clients = new Set([...this.#byWatcher.keys()].map(({ client }) => client));
    for (const client of [...clients, ...this.#awaitingProgress]) client.fail(error);
  }

  #onResponse(response: WatchResponse): void {
    const { watchId, header, created, canceled, events } = response;
    const pending = created ? this.#creating.shift() : undefined;
    if (watchId === NO_WATCH_ID && !created) {
      this.#onProgressResponse(response);
      return;
    }
    const broadcast = this.#broadcasts.get(pending?.id ?? watchId);
    if (broadcast === undefined) return;
    if (canceled) this.#onCanceled(broadcast, response);
    else if (created) this.#onCreated(broadcast, header);
    else if (events.length === 0) this.#onProgressNotification(broadcast, header);
    else this.#onEvents(broadcast, events, header);
  }

  #onProgressResponse({ header }: WatchResponse): void {
    for (const client of this.#awaitingProgress)
      client.send(newWatchResponse({ header, watchId: NO_WATCH_ID }));
    this.#awaitingProgress.clear();
    this.#closeIfEmpty();
  }

  #onCreated(broadcast: Broadcast, header: ResponseHeader | undefined): void {
    broadcast.isCreated = true;
    broadcast.nextRevision ||= (header?.revision ?? 0) + 1;
    for (const watcher of broadcast.watchers) {
      watcher.nextRevision ||= broadcast.nextRevision;
      // A reopened stream is invisible to the client.
      if (watcher.isCreated) continue;
      watcher.isCreated = true;
      deliver(watcher, newWatchResponse({ header, created: true }));
    }
    this.#coalesce(broadcast);
  }

  #onCanceled(broadcast: Broadcast, response: WatchResponse): void {
    const { counts } = this.#options;
    // A compacted watch stays on the member's stream and blocks progress responses until it is canceled.
    this.#drop(broadcast);
    counts.watchersCoalescing -= broadcast.watchers.size - 1;
    for (const watcher of broadcast.watchers) {
      this.#byWatcher.delete(watcher);
      // The client has no id for a watch that was never created.
      const isRefused = response.created && !watcher.isCreated;
      const watchId = isRefused ? NO_WATCH_ID : watcher.id;
      watcher.client.send({ ...response, created: isRefused, watchId });
      watcher.client.forget(watcher);
    }
    broadcast.watchers.clear();
    this.#closeIfEmpty();
  }

  /** All events up to the notification's revision have been delivered. */
  #onProgressNotification(broadcast: Broadcast, header: ResponseHeader | undefined): void {
    const next = (header?.revision ?? 0) + 1;
    broadcast.nextRevision = Math.max(broadcast.nextRevision, next);
    for (const watcher of broadcast.watchers) {
      if (watcher.request.progressNotify && next >= watcher.nextRevision)
        deliver(watcher, newWatchResponse({ header }));
    }
    this.#coalesce(broadcast);
  }

  #onEvents(broadcast: Broadcast, events: readonly Event[], header: ResponseHeader | undefined): void {
    const { counts } = this.#options;
    const next = Math.max(...events.map(revisionOf)) + 1;
    broadcast.nextRevision = Math.max(broadcast.nextRevision, next);
    counts.eventsCoalescing += broadcast.watchers.size - 1;
    for (const watcher of broadcast.watchers) {
      const { filters } = watcher.request;
      const since = watcher.nextRevision;
      const wanted = events.filter((event) => revisionOf(event) >= since && !isFiltered(event, filters));
      watcher.nextRevision = Math.max(since, next);
      if (wanted.length > 0) deliver(watcher, newWatchResponse({ header, events: wanted }));
    }
    this.#coalesce(broadcast);
  }

  /** Merges into a watch on the same keys that is not ahead. Each watcher skips the events that it already has. */
  #coalesce(broadcast: Broadcast): void {
    const { group, nextRevision, watchers } = broadcast;
    for (const other of this.#broadcasts.values()) {
      const isBehind = other.isCreated && other.nextRevision <= nextRevision;
      if (other === broadcast || other.group !== group || !isBehind) continue;
      for (const watcher of watchers) {
        other.watchers.add(watcher);
        this.#byWatcher.set(watcher, other);
      }
      watchers.clear();
      this.#options.counts.watchersCoalescing++;
      this.#drop(broadcast);
      return;
    }
  }

  #drop({ id }: Broadcast): void {
    this.#broadcasts.delete(id);
    this.#send({ cancelRequest: newWatchCancelRequest({ watchId: id }) });
  }
}

function deliver(watcher: Watcher, response: WatchResponse): void {
  watcher.header = response.header ?? watcher.header;
  watcher.client.send({ ...response, watchId: watcher.id });
}

function revisionOf({ kv }: Event): number {
  return kv === undefined || "encoded" in kv ? 0 : kv.modRevision;
}

function isFiltered({ type }: Event, filters: readonly FilterType[]): boolean {
  return filters.includes(type === EventType.delete ? FilterType.nodelete : FilterType.noput);
}
