/** Values in the format in which the keyspace stores them. */

import { Writer } from "#etcd-api/proto/wire.ts";
import type { Backend } from "#etcd-core/storage/backend.ts";

/** Encodes an mvccpb.KeyValue with this key and value. Without a value, the result is what a tombstone stores. */
export function encodeTestKeyValue(key: string, value = ""): Uint8Array {
  const writer = new Writer(key.length + value.length + 20);
  writer.bytes(1, Buffer.from(key));
  if (value !== "") writer.bytes(5, Buffer.from(value));
  return writer.take();
}

/** Puts a revision with a unique key. */
export function write(backend: Pick<Backend, "putRevision">, main: number, sub: number, value = "v"): void {
  backend.putRevision(main, sub, false, encodeTestKeyValue(`key-${main}-${sub}`, value));
}
