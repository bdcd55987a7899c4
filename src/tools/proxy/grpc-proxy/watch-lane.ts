/**
 * Watches at a member for many clients: those who see the same (one token) and want the same of the leader share a
 * stream, and those of them who watch the same keys share a watch. A stream that breaks is opened again, and each watch
 * goes on where it was. Source: etcd `server/proxy/grpcproxy/watch_broadcast.go`, `watch_broadcasts.go`, `watcher.go`,
 * `client/v3/watch.go`. Unlike there, a watch that is behind is not taken for one that has caught up.
 */
import { latin1Of } from "../../../lib/latin1.ts";
import type { Logger } from "../../../lib/logger.ts";
import { type Event, EventType } from "../../../wire/proto/gen/kv.ts";
import {
  decodeWatchResponse,
  encodeWatchRequest,
  FilterType,
  newWatchCancelRequest,
  newWatchProgressRequest,
  newWatchRequest,
  newWatchResponse,
  type ResponseHeader,
  type WatchCreateRequest,
  type WatchResponse,
} from "../../../wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, type RpcError } from "../../../wire/proto/rpc-error.ts";
import type { ProxyCounts } from "./metrics.ts";
import { ownCall, rpcErrorOf, type Upstream, type UpstreamStream } from "./upstream.ts";

export interface LaneClient {
  send(response: WatchResponse): void;
  /** The watch is over. */
  forget(watcher: Watcher): void;
  /** All watches of the lane are. */
  fail(error: RpcError): void;
}

/** One watch of one client. */
export interface Watcher {
  readonly client: LaneClient;
  /** On the client's stream. */
  readonly id: number;
  readonly request: WatchCreateRequest;
  /** Of the next event that it may be told; 0: it is not known yet what is current. */
  nextRevision: number;
  isCreated: boolean;
  header: ResponseHeader | undefined;
}

/** One watch at the member. */
interface Broadcast {
  readonly id: number;
  readonly group: string;
  readonly request: WatchCreateRequest;
  /** All events before it were told; 0 as above. */
  nextRevision: number;
  isCreated: boolean;
  readonly watchers: Set<Watcher>;
}

export interface LaneOptions {
  readonly upstream: Pick<Upstream, "stream">;
  readonly metadata: Readonly<Record<string, string>>;
  readonly counts: ProxyCounts;
  readonly logger: Logger;
  /** Nobody is left on it. */
  readonly onEmpty: () => void;
}

/** Of what is not about one watch. */
const NO_WATCH_ID = -1;
const RETRY_MS = 100;

export class WatchLane {
  readonly #options: LaneOptions;
  readonly #broadcasts = new Map<number, Broadcast>();
  readonly #ofWatcher = new Map<Watcher, Broadcast>();
  readonly #awaitingProgress = new Set<LaneClient>();
  /** Asked for on this stream and not answered, in their order: a refusal does not say what it refuses. */
  #creating: Broadcast[] = [];
  #stream: UpstreamStream | undefined;
  #retry: NodeJS.Timeout | undefined;
  #lastId = 0;

  constructor(options: LaneOptions) {
    this.#options = options;
  }

  /** A new watch, which may come to share another's as soon as it is known where it begins. */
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
    this.#ofWatcher.set(watcher, broadcast);
    if (this.#stream === undefined) this.#open();
    else this.#create(this.#stream, broadcast);
  }

  delete(watcher: Watcher): void {
    const broadcast = this.#ofWatcher.get(watcher);
    if (broadcast === undefined) return;
    this.#ofWatcher.delete(watcher);
    broadcast.watchers.delete(watcher);
    if (broadcast.watchers.size > 0) this.#options.counts.watchersCoalescing--;
    else this.#drop(broadcast);
    this.#closeIfEmpty();
  }

  /** The client is told when the member has told all that it has. */
  requestProgress(client: LaneClient): void {
    this.#awaitingProgress.add(client);
    if (this.#stream === undefined) this.#open();
    else this.#send(this.#stream, { progressRequest: newWatchProgressRequest() });
  }

  forgetClient(client: LaneClient): void {
    this.#awaitingProgress.delete(client);
    this.#closeIfEmpty();
  }

  close(): void {
    clearTimeout(this.#retry);
    this.#retry = undefined;
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.cancel();
  }

  #closeIfEmpty(): void {
    if (this.#broadcasts.size > 0 || this.#awaitingProgress.size > 0) return;
    this.close();
    this.#options.onEmpty();
  }

  #open(): void {
    if (this.#retry !== undefined) return;
    const { upstream, metadata } = this.#options;
    const stream = upstream.stream("/etcdserverpb.Watch/Watch", ownCall(undefined, metadata));
    this.#stream = stream;
    this.#creating = [];
    stream.on("data", (message: Uint8Array) => {
      if (this.#stream === stream) this.#take(decodeWatchResponse(message));
    });
    const over = (error: RpcError): void => {
      if (this.#stream === stream) this.#lost(error);
    };
    stream.on("error", (error) => over(rpcErrorOf(error)));
    stream.on("end", () => over(RPC_ERRORS.stopped));
    for (const broadcast of this.#broadcasts.values()) this.#create(stream, broadcast);
    if (this.#awaitingProgress.size > 0) this.#send(stream, { progressRequest: newWatchProgressRequest() });
  }

  #create(stream: UpstreamStream, broadcast: Broadcast): void {
    const { id, request, nextRevision } = broadcast;
    this.#creating.push(broadcast);
    this.#send(stream, { createRequest: { ...request, watchId: id, startRevision: nextRevision } });
  }

  #send(stream: UpstreamStream, request: Parameters<typeof newWatchRequest>[0]): void {
    stream.write(encodeWatchRequest(newWatchRequest(request)));
  }

  /** As etcd's client: a stream that broke is opened again, at another member. What a member refuses is refused. */
  #lost(error: RpcError): void {
    this.#stream = undefined;
    const mayPass = error.code === Code.unavailable || error.code === Code.internal;
    // Only who requires a leader is told so.
    if (mayPass && error.message !== RPC_ERRORS.noLeader.message) {
      this.#options.logger.warn("lost a watch stream; opening it again", { error });
      this.#retry = setTimeout(() => {
        this.#retry = undefined;
        this.#open();
      }, RETRY_MS);
      return;
    }
    const clients = new Set([...this.#ofWatcher.keys()].map(({ client }) => client));
    for (const client of [...clients, ...this.#awaitingProgress]) client.fail(error);
  }

  #take(response: WatchResponse): void {
    const { watchId, header, created, canceled, events } = response;
    const asked = created ? this.#creating.shift() : undefined;
    if (watchId === NO_WATCH_ID && !created) {
      this.#progressed(response);
      return;
    }
    const broadcast = this.#broadcasts.get(asked?.id ?? watchId);
    if (broadcast === undefined) return;
    if (canceled) this.#canceled(broadcast, response);
    else if (created) this.#created(broadcast, header);
    else if (events.length === 0) this.#quiet(broadcast, header);
    else this.#happened(broadcast, events, header);
  }

  #progressed({ header }: WatchResponse): void {
    for (const client of this.#awaitingProgress)
      client.send(newWatchResponse({ header, watchId: NO_WATCH_ID }));
    this.#awaitingProgress.clear();
    this.#closeIfEmpty();
  }

  #created(broadcast: Broadcast, header: ResponseHeader | undefined): void {
    broadcast.isCreated = true;
    broadcast.nextRevision ||= (header?.revision ?? 0) + 1;
    for (const watcher of broadcast.watchers) {
      watcher.nextRevision ||= broadcast.nextRevision;
      // It was opened again, which is not the client's business.
      if (watcher.isCreated) continue;
      watcher.isCreated = true;
      tell(watcher, newWatchResponse({ header, created: true }));
    }
    this.#coalesce(broadcast);
  }

  #canceled(broadcast: Broadcast, response: WatchResponse): void {
    const { counts } = this.#options;
    // One whose history is compacted keeps its place on the member's stream, which tells no progress as long as it is there.
    this.#drop(broadcast);
    counts.watchersCoalescing -= broadcast.watchers.size - 1;
    for (const watcher of broadcast.watchers) {
      this.#ofWatcher.delete(watcher);
      // Of one that was never there, a client knows no id.
      const isRefused = response.created && !watcher.isCreated;
      const watchId = isRefused ? NO_WATCH_ID : watcher.id;
      watcher.client.send({ ...response, created: isRefused, watchId });
      watcher.client.forget(watcher);
    }
    broadcast.watchers.clear();
    this.#closeIfEmpty();
  }

  /** A note of progress: nothing happened up to its revision that was not told. */
  #quiet(broadcast: Broadcast, header: ResponseHeader | undefined): void {
    const next = (header?.revision ?? 0) + 1;
    broadcast.nextRevision = Math.max(broadcast.nextRevision, next);
    for (const watcher of broadcast.watchers) {
      if (watcher.request.progressNotify && next >= watcher.nextRevision)
        tell(watcher, newWatchResponse({ header }));
    }
    this.#coalesce(broadcast);
  }

  #happened(broadcast: Broadcast, events: readonly Event[], header: ResponseHeader | undefined): void {
    const { counts } = this.#options;
    const next = Math.max(...events.map(revisionOf)) + 1;
    broadcast.nextRevision = Math.max(broadcast.nextRevision, next);
    counts.eventsCoalescing += broadcast.watchers.size - 1;
    for (const watcher of broadcast.watchers) {
      const { filters } = watcher.request;
      const since = watcher.nextRevision;
      const wanted = events.filter((event) => revisionOf(event) >= since && !isFiltered(event, filters));
      watcher.nextRevision = Math.max(since, next);
      if (wanted.length > 0) tell(watcher, newWatchResponse({ header, events: wanted }));
    }
    this.#coalesce(broadcast);
  }

  /** Joins a watch on the same keys that has told no more than this one: each watcher passes over what it had before. */
  #coalesce(broadcast: Broadcast): void {
    const { group, nextRevision, watchers } = broadcast;
    for (const other of this.#broadcasts.values()) {
      const isBehind = other.isCreated && other.nextRevision <= nextRevision;
      if (other === broadcast || other.group !== group || !isBehind) continue;
      for (const watcher of watchers) {
        other.watchers.add(watcher);
        this.#ofWatcher.set(watcher, other);
      }
      watchers.clear();
      this.#options.counts.watchersCoalescing++;
      this.#drop(broadcast);
      return;
    }
  }

  #drop({ id }: Broadcast): void {
    this.#broadcasts.delete(id);
    if (this.#stream !== undefined) {
      this.#send(this.#stream, { cancelRequest: newWatchCancelRequest({ watchId: id }) });
    }
  }
}

function tell(watcher: Watcher, response: WatchResponse): void {
  watcher.header = response.header ?? watcher.header;
  watcher.client.send({ ...response, watchId: watcher.id });
}

function revisionOf({ kv }: Event): number {
  return kv === undefined || "encoded" in kv ? 0 : kv.modRevision;
}

function isFiltered({ type }: Event, filters: readonly FilterType[]): boolean {
  return filters.includes(type === EventType.delete ? FilterType.nodelete : FilterType.noput);
}
