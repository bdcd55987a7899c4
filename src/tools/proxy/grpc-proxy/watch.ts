/** The streams of clients that watch through a gRPC proxy. Source: etcd `server/proxy/grpcproxy/watch.go`. */

import type { Call, ServerStream } from "#wire/grpc/service.ts";
import {
  newResponseHeader,
  newWatchResponse,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import { callerMetadata } from "./forward.ts";
import { type LaneClient, type LaneOptions, type Watcher, WatchLane } from "./watch-lane.ts";

type WatchProxyOptions = Omit<LaneOptions, "metadata" | "onEmpty">;
type Stream = ServerStream<WatchRequest, WatchResponse>;

const NO_WATCH_ID = -1;
const SMALLEST_KEY = new Uint8Array(1);
const DUPLICATE_ID = "mvcc: duplicate watch ID provided on the WatchStream";
const EMPTY_RANGE = "mvcc: watcher range is empty";

export class WatchProxy {
  readonly #options: WatchProxyOptions;
  readonly #lanes = new Map<string, WatchLane>();
  readonly #clients = new Set<WatchClient>();

  constructor(options: WatchProxyOptions) {
    this.#options = options;
  }

  open(stream: Stream): void {
    const client = new WatchClient(
      stream,
      () => this.#laneOf(stream.call),
      () => this.#clients.delete(client),
    );
    this.#clients.add(client);
  }

  /** Ends all streams. */
  close(): void {
    for (const client of this.#clients) client.fail(RPC_ERRORS.stopped);
    for (const lane of this.#lanes.values()) lane.close();
  }

  /** Callers with the same metadata share a lane. An empty lane is dropped, and created again on demand. */
  #laneOf(call: Call): WatchLane {
    const metadata = callerMetadata(call);
    const key = JSON.stringify(metadata);
    const found = this.#lanes.get(key);
    if (found !== undefined) return found;
    const onEmpty = (): void => {
      if (this.#lanes.get(key) === lane) this.#lanes.delete(key);
    };
    const lane = new WatchLane({ ...this.#options, metadata, onEmpty });
    this.#lanes.set(key, lane);
    return lane;
  }
}

class WatchClient implements LaneClient {
  readonly #stream: Stream;
  readonly #lane: () => WatchLane;
  readonly #onClose: () => void;
  readonly #watchers = new Map<number, Watcher>();
  #nextId = 0;
  #isClosed = false;

  constructor(stream: Stream, lane: () => WatchLane, onClose: () => void) {
    this.#stream = stream;
    this.#lane = lane;
    this.#onClose = onClose;
    stream.onMessage((request) => this.#onRequest(request));
    stream.onEnd(() => {
      this.#close();
      stream.end();
    });
    stream.call.onCancel(() => this.#close());
  }

  send(response: WatchResponse): void {
    if (!this.#isClosed) this.#stream.write(response);
  }

  forget({ id }: Watcher): void {
    this.#watchers.delete(id);
  }

  fail(error: RpcError): void {
    this.#close();
    this.#stream.fail(error);
  }

  #onRequest({ createRequest, cancelRequest, progressRequest }: WatchRequest): void {
    if (createRequest !== undefined) this.#create(createRequest);
    else if (cancelRequest !== undefined) this.#cancel(cancelRequest.watchId);
    else if (progressRequest !== undefined) this.#lane().requestProgress(this);
  }

  #create(request: WatchCreateRequest): void {
    const keyed = request.key.length === 0 ? { ...request, key: SMALLEST_KEY } : request;
    if (isEmptyRange(keyed)) {
      this.#reject(EMPTY_RANGE);
      return;
    }
    if (request.watchId !== 0 && this.#watchers.has(request.watchId)) {
      this.#reject(DUPLICATE_ID);
      return;
    }
    const id = request.watchId === 0 ? this.#freeId() : request.watchId;
    const { startRevision: nextRevision } = request;
    const watcher: Watcher = {
      client: this,
      id,
      request: keyed,
      nextRevision: Math.max(0, nextRevision),
      isCreated: false,
      header: undefined,
    };
    this.#watchers.set(id, watcher);
    this.#lane().add(watcher);
  }

  #cancel(id: number): void {
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    this.#watchers.delete(id);
    this.#lane().delete(watcher);
    this.send(
      newWatchResponse({ header: watcher.header ?? newResponseHeader(), watchId: id, canceled: true }),
    );
  }

  #reject(reason: string): void {
    const header = newResponseHeader();
    this.send(
      newWatchResponse({ header, watchId: NO_WATCH_ID, created: true, canceled: true, cancelReason: reason }),
    );
  }

  #freeId(): number {
    while (this.#watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const watcher of this.#watchers.values()) this.#lane().delete(watcher);
    this.#watchers.clear();
    this.#lane().forgetClient(this);
    this.#onClose();
  }
}

function isEmptyRange({ key, rangeEnd }: WatchCreateRequest): boolean {
  const isOpen = rangeEnd.length === 0 || (rangeEnd.length === 1 && rangeEnd[0] === 0);
  return !isOpen && Buffer.compare(rangeEnd, key) <= 0;
}
