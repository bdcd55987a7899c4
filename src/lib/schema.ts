/** Ties valibot schemas to types that are declared elsewhere, so that the compiler notices if they drift apart. Pure. */
import * as v from "valibot";

export type Schema<T> = v.GenericSchema<unknown, T>;

/** The type that a schema accepts, read-only at every level. */
export type InferReadonly<S extends v.GenericSchema> = DeepReadonly<v.InferOutput<S>>;

/** A branded string is also an object to the compiler, so it needs its own case. */
type DeepReadonly<T> = T extends string ? T : { readonly [K in keyof T]: DeepReadonly<T[K]> };

type Fields<T> = {
  readonly [K in keyof T]-?: Schema<T[K]> &
    (undefined extends T[K] ? { readonly type: "optional" } : unknown);
};

/**
 * Like `v.object`, but it fails to compile if the schema lacks an optional field of `T`, which parsing would silently
 * drop. Unknown fields are accepted, because a newer version may add some.
 */
export function defineObject<T>(fields: Fields<T>): Schema<T> {
  return v.object(fields as v.ObjectEntries) as Schema<unknown> as Schema<T>;
}

/** Accepts a whole number from `min` to `max`, both included. */
export function defineInteger(min: number, max: number): Schema<number> {
  return v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max));
}

/**
 * Checks a value in place. Unlike `v.parse`, which returns a copy, this keeps the fields that a newer version has added.
 * The schema must not transform anything.
 */
export function matchesSchema<T>(schema: Schema<T>, value: unknown): value is T {
  return v.is(schema, value);
}
