/** Requests to the v2 store, for tests. */
import * as fc from "fast-check";
import { EMPTY_REQUEST, type Request } from "#etcd-api/proto/request.ts";

/** Builds a GET with an empty path, and overrides it with the given fields. */
export function request(fields: Partial<Request>): Request {
  return { ...EMPTY_REQUEST, id: 0n, method: "GET", path: "", ...fields };
}

const text = fc.string({ unit: "grapheme", maxLength: 80 });
const maybe = fc.option(fc.boolean(), { nil: undefined });
const nanoseconds = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });

export const anyRequest: fc.Arbitrary<Request> = fc.record({
  id: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
  method: fc.constantFrom("GET", "PUT", "POST", "DELETE", "QGET", "SYNC"),
  path: text,
  val: text,
  dir: fc.boolean(),
  prevValue: text,
  prevIndex: fc.maxSafeNat(),
  prevExist: maybe,
  expiration: nanoseconds,
  wait: fc.boolean(),
  since: fc.maxSafeNat(),
  recursive: fc.boolean(),
  sorted: fc.boolean(),
  quorum: fc.boolean(),
  time: nanoseconds,
  stream: fc.boolean(),
  refresh: maybe,
});
