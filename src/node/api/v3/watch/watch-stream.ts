/**
 * A client's watch stream and its watches. Events from the hub are sent immediately. If the client reads slowly, both
 * the events and the client's requests are paused. Source: etcd `server/etcdserver/api/v3rpc/watch.go`
 * (serverWatchStream), `server/mvcc/watcher.go`.
 */

import { encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { formatGoRpcError } from "#etcd-api/proto/format-go-rpc-error.ts";
import {
  WatchCreateRequest_FilterType as FilterType,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerStream } from "#etcd-api/server/service.ts";
import { toRpcStatus } from "#etcd-api/server/to-rpc-status.ts";
import type { AuthCaller } from "#etcd-core/state/auth/caller.ts";
import type { Watch, WatchBatch, WatchReceiver } from "#etcd-core/state/mvcc/watch-hub.ts";
import { concatBytes } from "#lib/bytes/bytes.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { clampTimerMs } from "#lib/time/timer-ms.ts";
import { needsLeader } from "../call-checks.ts";
import { GRPC_OVERHEAD_BYTES, type V3Context } from "../context.ts";
import { holdRequest } from "../hold-request.ts";
import type { OpenStream } from "../open-streams.ts";

/** The watch id that asks the server to assign one. */
const AUTO_ID = 0n;
const SMALLEST_KEY = new Uint8Array(1);
/** The lower bound for `--watch-progress-notify-interval`. */
const PROGRESS_MS_MIN = 100;
/** The id in a response for all watches of a stream, or for a watch that was not created. */
const NO_WATCH_ID = -1n;

/** The limit on the estimated memory of all watches on a member, enough for about a million. More are rejected. */
const ALL_BYTES_MAX = 2 ** 30;
/** A stream may use this much for watches even when the member has reached its limit. */
const STREAM_ALLOWANCE_BYTES = 4096;
/** The estimated bytes for one watch, without its keys. */
const WATCH_BYTES = 1024;

const TOO_MANY = "etcdserver: too many watches on this member; cancel some or use another member";
const DUPLICATE_ID = "mvcc: duplicate watch ID provided on the WatchStream";
const EMPTY_RANGE = "mvcc: watcher range is empty";
/** The auth errors that are reported unchanged. Any other is reported as "permission denied". */
const REPORTED_ERRORS: readonly RpcError[] = [
  RPC_ERRORS.invalidAuthToken,
  RPC_ERRORS.authOldRevision,
  RPC_ERRORS.userEmpty,
];

interface OpenWatch {
  readonly id: bigint;
  /** The `watch_id` field of its responses. */
  readonly idField: Uint8Array;
  readonly watch: Watch;
  readonly bytes: number;
  readonly isFragmented: boolean;
  /** Whether no event was sent since the last progress tick. Undefined if the watch did not request progress. */
  isQuiet: boolean | undefined;
  /** Whether compaction has cancelled the watch. Its id stays in use. */
  isCompacted: boolean;
  /** The requested start revision, or 0 for the next revision. */
  readonly startRevision: number;
}

export class WatchStream implements WatchReceiver, OpenStream {
  readonly #context: V3Context;
  readonly #stream: ServerStream<WatchRequest, never>;
  readonly #byId = new Map<bigint, OpenWatch>();
  readonly #byWatch = new Map<Watch, OpenWatch>();
  #nextId = 0n;
  #bytes = 0;
  /** False while the client reads too slowly. */
  #isReading = true;
  /** True while a batch of events waits for memory. */
  #lacksRoom = false;
  /** True while a request waits for authentication, which also holds back later requests. */
  #isChecking = false;
  #isClosed = false;
  #progressTimer: NodeJS.Timeout | undefined = undefined;

  constructor(stream: ServerStream<WatchRequest, never>, context: V3Context) {
    this.#stream = stream;
    this.#context = context;
  }

  /** Starts serving. The client may already have disconnected. */
  start(): void {
    const stream = this.#stream;
    this.#context.watchUsage.streams += 1;
    this.#context.streams.add(this, needsLeader(stream.call));
    stream.onMessage((request) =>
      this.#context.timers.timeWatch("control", () => this.#handleRequest(request)),
    );
    stream.onDrain(() => this.#onDrain());
    stream.call.onCancel(() => this.#close());
  }

  get isReady(): boolean {
    return this.#isReading && !this.#lacksRoom;
  }

  hasRoomFor(bytes: number): boolean {
    this.#lacksRoom = !this.#stream.checkRoom(bytes);
    return !this.#lacksRoom;
  }

  /**
   * Sends a batch of events. It never throws, because the store calls it and an exception there would stop the node.
   */
  onEvents(watch: Watch, batch: WatchBatch): void {
    try {
      this.#context.timers.timeWatch("events", () => this.#sendEvents(watch, batch), batch.events.length);
    } catch (error) {
      this.#failWith(error);
    }
  }

  #failWith(error: unknown): void {
    this.fail(toRpcStatus(this.#context.logger, this.#stream.call.path, error));
  }

  #sendEvents(watch: Watch, batch: WatchBatch): void {
    const open = this.#byWatch.get(watch);
    if (open === undefined) return;
    // Events are encoded once for all watchers, and copied after each watcher's own fields.
    const head = [this.#context.headers.encodeForWatch(batch.revision), open.idField];
    if (open.isFragmented) {
      const bytesMax = this.#context.maxRequestBytes + GRPC_OVERHEAD_BYTES;
      for (const part of encodeEventFragments(head, batch, bytesMax)) this.#send(part);
    } else this.#send(batch.encodeAfter(head));
    if (open.isQuiet !== undefined) open.isQuiet = false;
    this.#context.watchUsage.events += batch.events.length;
    if (!watch.isSynced) this.#stream.call.lane.noteSharedWork();
  }

  onCompacted(watch: Watch, compactRevision: number): void {
    const open = this.#byWatch.get(watch);
    if (open === undefined) return;
    open.isCompacted = true;
    this.#respond({
      header: this.#context.headers.at(0),
      watchId: open.id,
      canceled: true,
      compactRevision: BigInt(compactRevision),
    });
  }

  fail(error: RpcError): void {
    this.#stream.fail(error);
    this.#close();
  }

  #handleRequest({ requestUnion: request }: WatchRequest): void {
    if (request.case === "createRequest") this.#create(request.value);
    else if (request.case === "cancelRequest") this.#cancel(request.value.watchId);
    else if (request.case === "progressRequest") this.#sendStreamProgress();
  }

  #create(request: WatchCreateRequest): void {
    if (request.startRevision < 0n) {
      this.#rejectWatch(RPC_ERRORS.compacted.message);
      return;
    }
    try {
      const caller = this.#context.authenticator.identifyCaller(this.#stream.call);
      if (caller instanceof Promise) this.#createLater(request, caller);
      else this.#createAs(request, caller);
    } catch (error) {
      this.#rejectForAuth(error);
    }
  }

  #createLater(request: WatchCreateRequest, pendingCaller: Promise<AuthCaller>): void {
    this.#isChecking = true;
    this.#applyBackpressure();
    const settle = (then: () => void): void => {
      this.#isChecking = false;
      if (this.#isClosed) return;
      then();
      this.#applyBackpressure();
    };
    const create = (held: WatchCreateRequest): Promise<void> =>
      pendingCaller.then(
        (caller) => settle(() => this.#createAs(held, caller)),
        (error: unknown) => settle(() => this.#rejectForAuth(error)),
      );
    // The list may have millions of entries, and the check can take seconds on a member without a leader.
    const filters = selectKnownFilters(request.filters);
    holdRequest({ ...request, filters }, this.#stream.call, create).catch((error: unknown) =>
      this.#failWith(error),
    );
  }

  #createAs(request: WatchCreateRequest, caller: AuthCaller): void {
    const { node } = this.#context;
    const key = request.key.length === 0 ? SMALLEST_KEY : request.key;
    try {
      node.machine.auth.checkRead(caller, key, request.rangeEnd);
    } catch (error) {
      this.#rejectForAuth(error);
      return;
    }
    const range = { key: decodeLatin1(key), rangeEnd: decodeLatin1(request.rangeEnd) };
    if (range.rangeEnd !== "" && range.rangeEnd !== "\0" && range.rangeEnd <= range.key)
      this.#rejectWatch(EMPTY_RANGE);
    else if (request.watchId !== AUTO_ID && this.#byId.has(request.watchId)) this.#rejectWatch(DUPLICATE_ID);
    else this.#open(request, range);
  }

  #open(request: WatchCreateRequest, range: { readonly key: string; readonly rangeEnd: string }): void {
    const { node, watchUsage, watchBytesMax = ALL_BYTES_MAX } = this.#context;
    const startRevision = toNumber(request.startRevision);
    const bytes = WATCH_BYTES + range.key.length + range.rangeEnd.length;
    if (watchUsage.bytes + bytes > watchBytesMax && this.#bytes + bytes > STREAM_ALLOWANCE_BYTES) {
      this.#context.warn(
        {
          "remote-addr": this.#stream.call.remoteAddress,
          "stream-bytes": this.#bytes,
          "limit-bytes": watchBytesMax,
        },
        "too many watches on this member; rejecting new ones",
      );
      this.#rejectWatch(TOO_MANY);
      return;
    }
    this.#addUsage(bytes);
    const watch = node.watches.watch(
      {
        ...range,
        startRevision,
        noPut: request.filters.includes(FilterType.NOPUT),
        noDelete: request.filters.includes(FilterType.NODELETE),
        prevKv: request.prevKv,
      },
      this,
    );
    const id = request.watchId === AUTO_ID ? this.#allocateId() : request.watchId;
    const isQuiet = request.progressNotify ? true : undefined;
    const open = {
      id,
      idField: encodeMessage(WatchResponseSchema, { watchId: id }),
      watch,
      bytes,
      isFragmented: request.fragment,
      isQuiet,
      isCompacted: false,
      startRevision,
    };
    this.#byId.set(id, open);
    this.#byWatch.set(watch, open);
    if (request.progressNotify) this.#startTimer();
    this.#respond({ watchId: id, created: true });
  }

  #addUsage(bytes: number): void {
    this.#bytes += bytes;
    this.#context.watchUsage.bytes += bytes;
  }

  #allocateId(): bigint {
    while (this.#byId.has(this.#nextId)) this.#nextId += 1n;
    const id = this.#nextId;
    this.#nextId += 1n;
    return id;
  }

  /** Reports an RpcError to the client, and rethrows any other error. */
  #rejectForAuth(error: unknown): void {
    if (!(error instanceof RpcError)) throw error;
    const reported = REPORTED_ERRORS.includes(error) ? error : RPC_ERRORS.permissionDenied;
    this.#rejectWatch(formatGoRpcError(reported));
  }

  /** Cancels a watch. An unknown id gets no response. */
  #cancel(id: bigint): void {
    const open = this.#byId.get(id);
    if (open === undefined) return;
    this.#addUsage(-open.bytes);
    this.#byId.delete(id);
    this.#byWatch.delete(open.watch);
    if (!open.isCompacted) this.#context.node.watches.cancel(open.watch);
    this.#respond({ watchId: id, canceled: true });
  }

  /**
   * Responds to a progress request. It sends nothing if any watch lags, because a progress notification promises that
   * all events up to its revision were sent.
   */
  #sendStreamProgress(): void {
    if (this.#byId.size === 0) return;
    for (const open of this.#byId.values()) if (!this.#isUpToDate(open)) return;
    this.#respond({ watchId: NO_WATCH_ID });
  }

  /** Whether the watch has received all its events. A watch that starts at a future revision does not qualify. */
  #isUpToDate({ watch, isCompacted, startRevision }: OpenWatch): boolean {
    return !isCompacted && watch.isSynced && startRevision <= this.#context.node.machine.kv.revision;
  }

  #startTimer(): void {
    if (this.#progressTimer !== undefined) return;
    const { watchProgressMs, timers } = this.#context;
    // Jitter spreads the notifications of streams that reconnected at the same time.
    const everyMs = clampTimerMs(Math.max(watchProgressMs, PROGRESS_MS_MIN) * (1 + Math.random() / 10));
    this.#progressTimer = setInterval(
      () => timers.timeWatch("progress", () => this.#sendWatchProgress()),
      everyMs,
    );
    this.#progressTimer.unref();
  }

  #sendWatchProgress(): void {
    for (const open of this.#byId.values()) {
      if (open.isQuiet === undefined) continue;
      // A slow client still has unread responses and needs no notification.
      if (open.isQuiet && this.#isReading && this.#isUpToDate(open)) this.#respond({ watchId: open.id });
      open.isQuiet = true;
    }
  }

  #rejectWatch(cancelReason: string): void {
    this.#respond({ watchId: NO_WATCH_ID, created: true, canceled: true, cancelReason });
  }

  /** Sends a response without events. With only an ID, it is a progress notification. */
  #respond(fields: Partial<Omit<WatchResponse, "$typeName">>): void {
    this.#send(encodeMessage(WatchResponseSchema, { header: this.#context.headers.fill(), ...fields }));
  }

  #send(response: Uint8Array): void {
    if (this.#isClosed || this.#stream.writeEncoded(response)) return;
    this.#isReading = false;
    this.#applyBackpressure();
  }

  #onDrain(): void {
    if (this.#isClosed) return;
    this.#isReading = true;
    this.#lacksRoom = false;
    this.#applyBackpressure();
    this.#context.node.watches.resume(this);
  }

  /** Requests produce responses, so the stream is paused while the client is not reading. */
  #applyBackpressure(): void {
    if (this.#isReading && !this.#isChecking) this.#stream.resume();
    else this.#stream.pause();
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearInterval(this.#progressTimer);
    for (const { watch, isCompacted } of this.#byId.values())
      if (!isCompacted) this.#context.node.watches.cancel(watch);
    this.#addUsage(-this.#bytes);
    this.#byId.clear();
    this.#byWatch.clear();
    this.#context.watchUsage.streams -= 1;
    this.#context.streams.delete(this);
  }
}

function selectKnownFilters(filters: readonly FilterType[]): FilterType[] {
  return Object.values(FilterType).filter((known) => filters.includes(known));
}

/**
 * Splits events into several messages. All except the last are marked as fragments.
 * @param head The encoded fields that each message starts with.
 * @param bytesMax Messages are smaller than this, unless they hold a single event.
 */
function encodeEventFragments(
  head: readonly Uint8Array[],
  batch: WatchBatch,
  bytesMax: number,
): readonly Uint8Array[] {
  const whole = batch.encodeAfter(head);
  if (whole.length < bytesMax || batch.events.length < 2) return [whole];
  const fragmentHead = concatBytes([...head, encodeMessage(WatchResponseSchema, { fragment: true })]);
  const headBytes = fragmentHead.length;
  const parts: Uint8Array[][] = [];
  let part: Uint8Array[] = [];
  let bytes = headBytes;
  for (const { field } of batch.events) {
    if (part.length > 0 && bytes + field.length >= bytesMax) {
      parts.push(part);
      part = [];
      bytes = headBytes;
    }
    part.push(field);
    bytes += field.length;
  }
  return [...parts.map((fields) => concatBytes([fragmentHead, ...fields])), concatBytes([...head, ...part])];
}
