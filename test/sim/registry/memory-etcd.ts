/** The state of an etcd cluster: keys, their history, and the limits that etcd puts on a transaction by default. */
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import type {
  KeyEvent,
  KeySpan,
  KeyspacePair,
  RangeQuery,
  RangeResult,
  Txn,
  TxnOperation,
  TxnResult,
} from "#etcd-api/client/keyspace.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";

type Write = Extract<TxnOperation, { type: "put" | "delete" }>;

export class MemoryEtcd {
  revision = 1;
  compacted = 0;
  readonly listeners: Set<(events: readonly KeyEvent[]) => void> = new Set();
  #history: KeyEvent[] = [];
  #pairs = new Map<string, KeyspacePair>();

  range(query: RangeQuery): RangeResult {
    const { revision = 0, limit } = query;
    if (revision > 0 && revision < this.compacted) throw new EtcdError("rejected", RPC_ERRORS.compacted);
    const source = revision === 0 || revision === this.revision ? this.#pairs : this.#getPairsAt(revision);
    const all = (query.end === undefined ? [query.key] : [...source.keys()].filter((key) => isIn(query, key)))
      .toSorted()
      .flatMap((key) => source.get(key) ?? []);
    const pairs = query.countOnly === true ? [] : all.slice(0, limit);
    return { revision: this.revision, pairs, count: all.length, more: pairs.length < all.length };
  }

  txn(txn: Txn): TxnResult {
    checkLimits(txn);
    const writes: Write[] = [];
    const result = this.#evaluate(txn, writes);
    this.write(...writes);
    return withRevision(result, this.revision);
  }

  /** Applies writes to single keys as one revision. */
  write(...writes: readonly Write[]): void {
    const modRevision = this.revision + 1;
    const events = writes.flatMap((write): KeyEvent[] => {
      const previous = this.#pairs.get(write.key);
      if (write.type === "delete" && previous === undefined) return [];
      return [{ value: "", ...write, modRevision, previous, isCreation: previous === undefined }];
    });
    if (events.length === 0) return;
    this.revision = modRevision;
    this.#history.push(...events);
    for (const event of events) apply(this.#pairs, event);
    for (const listener of this.listeners) listener(events);
  }

  listEventsFrom(span: KeySpan, revision: number): KeyEvent[] {
    if (revision < this.compacted) throw new EtcdError("rejected", RPC_ERRORS.compacted);
    return this.#history
      .slice(this.#history.findLastIndex(({ modRevision }) => modRevision < revision) + 1)
      .filter(({ key }) => isIn(span, key))
      .map((event) =>
        event.modRevision > this.compacted ? event : Object.assign({}, event, { previous: undefined }),
      );
  }

  /** Goes back to a backup that was taken at `revision`. */
  restore(revision: number): void {
    this.#pairs = this.#getPairsAt(revision);
    this.#history = this.#history.filter(({ modRevision }) => modRevision <= revision);
    this.revision = revision;
  }

  clone(): MemoryEtcd {
    const copy = new MemoryEtcd();
    copy.revision = this.revision;
    copy.compacted = this.compacted;
    copy.#history = [...this.#history];
    copy.#pairs = new Map(this.#pairs);
    return copy;
  }

  #getPairsAt(revision: number): Map<string, KeyspacePair> {
    const pairs = new Map<string, KeyspacePair>();
    for (const event of this.#history) if (event.modRevision <= revision) apply(pairs, event);
    return pairs;
  }

  #evaluate({ compare, success, failure = [] }: Txn, writes: Write[]): TxnResult {
    const succeeded = compare.every(
      ({ key, modRevision }) => (this.#pairs.get(key)?.modRevision ?? 0) === modRevision,
    );
    const ranges: RangeResult[] = [];
    const nested: TxnResult[] = [];
    for (const operation of succeeded ? success : failure) {
      if (operation.type === "range") ranges.push(this.range(operation));
      else if (operation.type === "txn") nested.push(this.#evaluate(operation, writes));
      else if (operation.type === "delete" && operation.end !== undefined)
        for (const { key } of this.range(operation).pairs) writes.push({ type: "delete", key });
      else writes.push(operation);
    }
    return { revision: this.revision, succeeded, ranges, nested };
  }
}

function isIn({ key, end }: KeySpan, candidate: string): boolean {
  return end === undefined ? candidate === key : key <= candidate && candidate < end;
}

function apply(pairs: Map<string, KeyspacePair>, { type, key, value, modRevision }: KeyEvent): void {
  if (type === "put") pairs.set(key, { key, value, modRevision });
  else pairs.delete(key);
}

function withRevision(result: TxnResult, revision: number): TxnResult {
  return { ...result, revision, nested: result.nested.map((each) => withRevision(each, revision)) };
}

export function listWrites({ success }: Txn): Write[] {
  return success.flatMap((each) =>
    each.type === "txn" ? listWrites(each) : each.type === "range" ? [] : [each],
  );
}

function countOperations({ success }: Txn): number {
  return (
    success.length + Math.max(0, ...success.map((each) => (each.type === "txn" ? countOperations(each) : 0)))
  );
}

function checkLimits(txn: Txn): void {
  const writes = listWrites(txn);
  const bytes = writes.reduce((sum, write) => sum + (write.type === "put" ? write.value.length : 0), 0);
  if (countOperations(txn) > 128) throw new EtcdError("rejected", RPC_ERRORS.tooManyOps);
  if (bytes > 1.5 * 1024 * 1024) throw new EtcdError("rejected", RPC_ERRORS.requestTooLarge);
  if (new Set(writes.map(({ key }) => key)).size < writes.length)
    throw new EtcdError("rejected", RPC_ERRORS.duplicateKey);
}
