/**
 * `--experimental-leasing-prefix`: who reads a key takes its ownership, and answers linearizable reads of it without asking a
 * member, until somebody wants to write it. The protocol is etcd's, and spoken with its proxies and clients:
 *
 * - The owner of KEY has made PREFIX/KEY, in the transaction that read KEY, with the lease of its session; it has no value.
 * - Who writes KEY does so in a transaction that holds only if nobody else has made PREFIX/KEY. Where somebody has, the
 *   writer puts `REVOKE` into it and waits for its end.
 * - The owner watches for that, forgets what KEY is, and deletes PREFIX/KEY. If it has died, its lease does that.
 *
 * Source: etcd `client/v3/leasing/kv.go`, `txn.go`.
 */
import { setTimeout as pause } from "node:timers/promises";
import { bytesOfLatin1, latin1Of } from "../../../lib/latin1.ts";
import type { Logger } from "../../../lib/logger.ts";
import { throttledLog } from "../../../lib/throttled-log.ts";
import { utf8Decode, utf8Encode } from "../../../lib/utf8.ts";
import { type Event, EventType, type KeyValue } from "../../../wire/proto/gen/kv.ts";
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import { RpcError } from "../../../wire/proto/rpc-error.ts";
import { decoded, EMPTY_BYTES } from "../../../wire/proto/wire.ts";
import { OwnWatch } from "./internal-watch.ts";
import {
  afterDelete,
  afterPut,
  answerTo,
  type GivenUp,
  LeasedKeys,
  type Reading,
  writtenBy,
} from "./leased-keys.ts";
import type { KvCalls } from "./member-kv.ts";
import { type Keys, Namespace } from "./namespace.ts";
import { Session } from "./session.ts";
import { ownCall, type Passed, tokenOf, type Upstream } from "./upstream.ts";
import type { WatchLane } from "./watch-lane.ts";

export interface LeasingOptions {
  readonly keys: KvCalls;
  readonly upstream: Pick<Upstream, "unary" | "stream">;
  /** With the rights of a caller. */
  readonly laneOf: (call: Pick<Passed, "metadata">) => WatchLane;
  /** One character a byte; not empty. */
  readonly prefix: string;
  readonly logger: Logger;
}

type After = (revision: number) => Parameters<LeasedKeys["done"]>[1];

/** etcd's `defaultSessionTTL`. */
const SESSION_SECONDS = 60;
const CALL_MS = 5000;
const RETRY_MS = 1000;
const REVOKE = "REVOKE";

export class Leasing implements KvCalls {
  readonly #options: LeasingOptions;
  readonly #keys: KvCalls;
  /** Ownership keys are those of the keys, in here. */
  readonly #ownership: Namespace;
  readonly #leased: LeasedKeys;
  readonly #stopping = new AbortController();
  readonly #done: Promise<void>;
  /** Undefined: no key is owned, and all reads go to the members. */
  #session: Session | undefined;
  /** The newest that was seen: what is owned has not changed since. */
  #header: rpc.ResponseHeader | undefined;

  constructor(options: LeasingOptions) {
    this.#options = options;
    this.#keys = options.keys;
    this.#ownership = new Namespace(options.prefix);
    this.#leased = new LeasedKeys(options.prefix);
    this.#done = this.#run();
  }

  /** Gives all keys back. */
  async close(): Promise<void> {
    this.#stopping.abort();
    await this.#done;
  }

  // ---- Reads

  async range(request: rpc.RangeRequest, call: Passed): Promise<Uint8Array> {
    const session = this.#sessionFor(call);
    const key = latin1Of(request.key);
    const isLeasable = request.rangeEnd.length === 0 && request.revision === 0 && key !== "";
    // Ownership keys themselves change without a word to whoever owns them.
    if (session === undefined || !isLeasable || key.startsWith(this.#options.prefix))
      return this.#keys.range(request, call);
    const known = this.#leased.range(request, this.#header);
    if (known !== undefined) return rpc.encodeRangeResponse(known);
    if (request.serializable) return this.#keys.range(request, call);
    const reading = this.#leased.read(key);
    if (reading !== undefined) return this.#readOwned(reading, request, call);
    if (this.#leased.mayAcquire(key, performance.now())) return this.#acquire(session, key, request, call);
    return this.#keys.range(request, call);
  }

  /** Undefined: nothing is said here. Of those with a token only a member knows what they may read. */
  #sessionFor(call: Passed): Session | undefined {
    return this.#session?.isAlive === true && tokenOf(call) === undefined ? this.#session : undefined;
  }

  async #readOwned(reading: Reading, request: rpc.RangeRequest, call: Passed): Promise<Uint8Array> {
    const whole = rpc.newRangeRequest({ key: request.key });
    const { header, kvs } = rpc.decodeRangeResponse(await this.#keys.range(whole, call));
    const kv = decoded(kvs[0]);
    this.#see(header);
    this.#giveBack(this.#leased.learn(reading, kv));
    return rpc.encodeRangeResponse(answerTo(request, kv, header));
  }

  async #acquire(
    session: Session,
    key: string,
    request: rpc.RangeRequest,
    call: Passed,
  ): Promise<Uint8Array> {
    const reading = this.#leased.ask(key);
    const { key: ownershipKey } = this.#ownership.keys(request);
    const read = rpc.newRequestOp({ requestRange: rpc.newRangeRequest({ key: request.key }) });
    const requestPut = rpc.newPutRequest({ key: ownershipKey, lease: session.lease });
    const requestRange = rpc.newRangeRequest({ key: ownershipKey });
    let answer: rpc.TxnResponse;
    try {
      answer = await this.#txn(
        {
          compare: [
            rpc.newCompare({ key: ownershipKey, target: rpc.CompareTarget.create, createRevision: 0 }),
            // A key with a lease ends without anybody asking its owner.
            rpc.newCompare({ key: request.key, target: rpc.CompareTarget.lease, lease: 0n }),
          ],
          success: [read, rpc.newRequestOp({ requestPut })],
          failure: [read, rpc.newRequestOp({ requestRange })],
        },
        call,
      );
    } catch (error) {
      this.#leased.forget(reading);
      if (!(error instanceof RpcError) || call.isCanceled) throw error;
      // To own it takes a write, which may fail where a read does not.
      return this.#keys.range(request, call);
    }
    const { header, succeeded, responses } = answer;
    const revision = header?.revision ?? 0;
    const kv = decoded(responses[0]?.responseRange?.kvs[0]);
    const owner = decoded(responses[1]?.responseRange?.kvs[0]);
    if (succeeded && session.isAlive) this.#giveBack(this.#leased.own(reading, revision, kv));
    else this.#leased.forget(reading);
    // Left by an attempt whose answer was lost. Writes from then may still be under way, which a new one keeps out.
    if (owner?.lease === session.lease) this.#giveBack([{ key, revision }]);
    return rpc.encodeRangeResponse(answerTo(request, kv, header));
  }

  // ---- Writes

  async put(request: rpc.PutRequest, call: Passed): Promise<Uint8Array> {
    const written = [{ key: request.key, rangeEnd: EMPTY_BYTES }];
    const op = rpc.newRequestOp({ requestPut: request });
    const { header, responses } = await this.#write(
      written,
      op,
      (revision) => afterPut(request, revision),
      call,
    );
    return rpc.encodePutResponse({ ...rpc.newPutResponse(responses[0]?.responsePut), header });
  }

  async deleteRange(request: rpc.DeleteRangeRequest, call: Passed): Promise<Uint8Array> {
    const op = rpc.newRequestOp({ requestDeleteRange: request });
    const { header, responses } = await this.#write([request], op, () => afterDelete, call);
    return rpc.encodeDeleteRangeResponse({
      ...rpc.newDeleteRangeResponse(responses[0]?.responseDeleteRange),
      header,
    });
  }

  async txn(request: rpc.TxnRequest, call: Passed): Promise<Uint8Array> {
    const written = writtenBy(request);
    if (written.length === 0) {
      const known = this.#header && this.#sessionFor(call) && this.#leased.txn(request, this.#header);
      return known === undefined ? this.#keys.txn(request, call) : rpc.encodeTxnResponse(known);
    }
    const op = rpc.newRequestOp({ requestTxn: request });
    const { header, responses } = await this.#write(written, op, () => undefined, call);
    return rpc.encodeTxnResponse({ ...rpc.newTxnResponse(responses[0]?.responseTxn), header });
  }

  compact(request: rpc.CompactionRequest, call: Passed): Promise<Uint8Array> {
    return this.#keys.compact(request, call);
  }

  /** Does it when nobody else owns what it writes. @throws RpcError */
  async #write(
    written: readonly Keys[],
    op: rpc.RequestOp,
    after: After,
    call: Passed,
  ): Promise<rpc.TxnResponse> {
    const owners = written.map((keys) => this.#ownership.keys(keys));
    const failure = owners.map((keys) => rpc.newRequestOp({ requestRange: rpc.newRangeRequest(keys) }));
    /** Who owned one of these keys by then has given it back, or is this proxy. */
    let clearedAt = 0;
    for (;;) {
      const compare = owners.map((keys, at) => {
        const own =
          keys.rangeEnd.length > 0 ? 0 : this.#leased.revisionOf(latin1Of(written[at]?.key ?? EMPTY_BYTES));
        return madeBy(keys, Math.max(clearedAt, own));
      });
      const writing = this.#leased.begin(written);
      let answer: rpc.TxnResponse;
      try {
        answer = await this.#txn({ compare, success: [op], failure }, call);
      } catch (error) {
        this.#giveBack(this.#leased.failed(writing));
        throw error;
      }
      const revision = answer.header?.revision ?? 0;
      this.#leased.done(writing, answer.succeeded ? after(revision) : (before) => before);
      if (answer.succeeded) return answer;
      for (const { responseRange } of answer.responses) {
        for (const kv of responseRange?.kvs ?? []) {
          const owner = decoded(kv);
          if (owner !== undefined && owner.lease !== this.#session?.lease)
            await this.#revoke(owner, revision, call);
        }
      }
      clearedAt = revision;
    }
  }

  /** Resolves when an owner has given its key back. @param seenAt It had it at this revision. */
  async #revoke({ key, value, createRevision }: KeyValue, seenAt: number, call: Passed): Promise<void> {
    if (utf8Decode(value) !== REVOKE) {
      const requestPut = rpc.newPutRequest({ key, value: utf8Encode(REVOKE), ignoreLease: true });
      const { succeeded } = await this.#txn(
        {
          compare: [rpc.newCompare({ key, target: rpc.CompareTarget.create, createRevision })],
          success: [rpc.newRequestOp({ requestPut })],
          failure: [],
        },
        call,
      );
      if (!succeeded) return;
    }
    const request = rpc.newWatchCreateRequest({
      key,
      startRevision: seenAt + 1,
      filters: [rpc.FilterType.noput],
    });
    await new Promise<void>((resolve, reject) => {
      const watch = new OwnWatch(this.#options.laneOf(call), request, {
        onEvents() {
          watch.stop();
          resolve();
        },
        onOver: (reason) => (reason === undefined ? resolve() : reject(reason)),
      });
      call.onCancel((reason) => {
        watch.stop();
        reject(reason);
      });
    });
  }

  async #txn(request: rpc.TxnRequest, call: Passed): Promise<rpc.TxnResponse> {
    const answer = rpc.decodeTxnResponse(await this.#keys.txn(request, call));
    this.#see(answer.header);
    return answer;
  }

  #see(header: rpc.ResponseHeader | undefined): void {
    if (header !== undefined && header.revision >= (this.#header?.revision ?? 0)) this.#header = header;
  }

  // ---- Ownership

  async #run(): Promise<void> {
    const warn = throttledLog((msg, fields) => this.#options.logger.warn(msg, fields));
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        await this.#own();
        if (!signal.aborted) warn("lost the session that leased keys belong to; opening another", {});
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        warn("cannot lease keys: all reads go to the members", { error });
      }
      await pause(RETRY_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Opens a session, and resolves when it is over. @throws RpcError where there is none to be had. */
  async #own(): Promise<void> {
    const { signal } = this.#stopping;
    const over = Promise.withResolvers<void>();
    const created = Promise.withResolvers<void>();
    const stop = (): void => over.resolve();
    signal.addEventListener("abort", stop);
    const { key, rangeEnd } = this.#ownership.keys({
      key: bytesOfLatin1("\0"),
      rangeEnd: bytesOfLatin1("\0"),
    });
    const watch = new OwnWatch(
      this.#options.laneOf(ownCall(undefined)),
      rpc.newWatchCreateRequest({ key, rangeEnd, progressNotify: true }),
      {
        onCreated: created.resolve,
        onEvents: (events) => events.forEach((event) => this.#hear(event)),
        onOver(reason) {
          if (reason !== undefined) created.reject(reason);
          over.resolve();
        },
      },
    );
    try {
      await Promise.race([created.promise, over.promise]);
      if (signal.aborted) return;
      this.#session = await Session.open(this.#options.upstream, SESSION_SECONDS);
      await Promise.race([this.#session.over, over.promise]);
    } finally {
      signal.removeEventListener("abort", stop);
      watch.stop();
      const session = this.#session;
      this.#session = undefined;
      this.#leased.clear();
      await session?.revoke();
    }
  }

  /** What happened to an ownership key, of this proxy or of another. */
  #hear({ type, kv }: Event): void {
    const ownership = decoded(kv);
    if (ownership === undefined) return;
    const { key: name, value, lease, modRevision: revision } = ownership;
    const isRevoked = type !== EventType.delete && utf8Decode(value) === REVOKE;
    if (type !== EventType.delete && !isRevoked) return;
    const key = latin1Of(name).slice(this.#options.prefix.length);
    this.#leased.lose(key, revision, performance.now());
    if (isRevoked && lease === this.#session?.lease) this.#giveBack([{ key, revision }]);
  }

  #giveBack(given: readonly GivenUp[]): void {
    const session = this.#session;
    if (session !== undefined) for (const each of given) void this.#release(session, each);
  }

  async #release(session: Session, given: GivenUp): Promise<void> {
    const { key: name, revision } = given;
    const keys = this.#ownership.keys({ key: bytesOfLatin1(name), rangeEnd: EMPTY_BYTES });
    const requestDeleteRange = rpc.newDeleteRangeRequest(keys);
    const request: rpc.TxnRequest = {
      compare: [madeBy(keys, revision)],
      success: [rpc.newRequestOp({ requestDeleteRange })],
      failure: [],
    };
    this.#leased.returning(given);
    while (session.isAlive) {
      try {
        await this.#txn(request, ownCall(CALL_MS));
        break;
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        this.#options.logger.warn("failed to give a leased key back", { key: name, error });
      }
      await pause(RETRY_MS);
    }
    this.#leased.returned(name);
  }
}

/** Holds where all of these keys were made by that revision, or are not there. */
function madeBy({ key, rangeEnd }: Keys, revision: number): rpc.Compare {
  return rpc.newCompare({
    key,
    rangeEnd,
    target: rpc.CompareTarget.create,
    result: rpc.CompareResult.less,
    createRevision: revision + 1,
  });
}
