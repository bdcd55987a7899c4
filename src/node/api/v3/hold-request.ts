/** A call that waits for a lock, an election or a slow reader can keep its request for any length of time. */
import type { ServerCall } from "#etcd-api/server/service.ts";

/** A handler derives prefixes, keys and ranges from a name, which together take up to this many times its size. */
const COPIES_MAX = 6;
/** Keys and values up to this size are part of a call's fixed cost. */
const ORDINARY_BYTES = 1024;

/**
 * Runs a handler with a copy of its request, and charges the client for the copy until the handler has finished. The
 * byte fields of a decoded request are views, which keep the whole message with its unknown fields, or even a whole
 * socket buffer. The caller must therefore not keep the original.
 * @param request Only its own byte fields are copied, so it must not have nested messages or long lists.
 */
export function holdRequest<Request extends object, Result>(
  request: Request,
  call: ServerCall,
  handle: (request: Request) => Promise<Result>,
): Promise<Result> {
  const copy = { ...request };
  let bytes = 0;
  for (const [name, value] of Object.entries(request)) {
    if (!(value instanceof Uint8Array)) continue;
    Object.assign(copy, { [name]: new Uint8Array(value) });
    bytes += value.length;
  }
  const handled = handle(copy);
  return handled.finally(chargeHeldBytes(call, bytes));
}

/**
 * Charges the call's connection in the memory budget for keys or values that the call keeps while it waits.
 * @returns a function that ends the charge.
 */
export function chargeHeldBytes({ reservation }: ServerCall, bytes: number): () => void {
  const meter = bytes > ORDINARY_BYTES ? reservation?.charge(COPIES_MAX * bytes) : undefined;
  return () => meter?.close();
}
