/** A minimal model of the v3 keyspace. Pure. */

export interface Stored {
  readonly value: string;
  readonly modRevision: number;
}

/** Compares a key's mod revision, which is 0 for a missing key. */
export interface Condition {
  readonly key: string;
  readonly modRevision: number;
}

/** Ends are exclusive. */
export type TxnOp =
  | { readonly type: "put"; readonly key: string; readonly value: string }
  | { readonly type: "delete"; readonly key: string; readonly end: string | undefined }
  | { readonly type: "range"; readonly key: string; readonly end: string | undefined };

/** Any KV request, expressed as a transaction. */
export interface Call {
  readonly conditions: readonly Condition[];
  readonly success: readonly TxnOp[];
  readonly failure: readonly TxnOp[];
}

export type Result =
  | { readonly type: "put" }
  | { readonly type: "delete"; readonly count: number }
  | { readonly type: "range"; readonly found: readonly (readonly [key: string, stored: Stored])[] };

/** A put, or a delete if the value is undefined. */
export interface Change {
  readonly key: string;
  readonly value: string | undefined;
}

export interface Effect {
  readonly succeeded: boolean;
  readonly results: readonly Result[];
  /** Empty if the call only read, or found nothing to delete. */
  readonly changes: readonly Change[];
}

export type Keyspace = ReadonlyMap<string, Stored>;

/** Computes the effect of applying the call as `revision`, without modifying `keys`. */
export function computeEffect(keys: Keyspace, call: Call, revision: number): Effect {
  const succeeded = call.conditions.every(
    ({ key, modRevision }) => (keys.get(key)?.modRevision ?? 0) === modRevision,
  );
  const draft = new Map(keys);
  const changes: Change[] = [];
  const results = (succeeded ? call.success : call.failure).map((op): Result => {
    if (op.type === "put") {
      draft.set(op.key, { value: op.value, modRevision: revision });
      changes.push({ key: op.key, value: op.value });
      return { type: "put" };
    }
    const found = [...draft].filter(([key]) => isWithin(op, key)).toSorted(([a], [b]) => (a < b ? -1 : 1));
    if (op.type === "range") return { type: "range", found };
    for (const [key] of found) {
      draft.delete(key);
      changes.push({ key, value: undefined });
    }
    return { type: "delete", count: found.length };
  });
  return { succeeded, results, changes };
}

export function applyTo(keys: Map<string, Stored>, changes: readonly Change[], modRevision: number): void {
  for (const { key, value } of changes) {
    if (value === undefined) keys.delete(key);
    else keys.set(key, { value, modRevision });
  }
}

function isWithin({ key, end }: Exclude<TxnOp, { type: "put" }>, one: string): boolean {
  return end === undefined ? one === key : one >= key && one < end;
}
