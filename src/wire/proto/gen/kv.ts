/** Messages of `kv.proto`, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import { Slab } from "../slab.ts";
import { decoded, EMPTY_BYTES, type Encoded, emptyWriter, Reader, type Writer } from "../wire.ts";

// Each file has its own slab, because its messages have similar lifetimes.
const slab = new Slab();

export interface KeyValue {
  readonly key: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly value: Uint8Array;
  readonly lease: bigint;
}

export const KEY_VALUE: KeyValue = {
  key: EMPTY_BYTES,
  createRevision: 0,
  modRevision: 0,
  version: 0,
  value: EMPTY_BYTES,
  lease: 0n,
};

export function newKeyValue(fields: Partial<KeyValue> = {}): KeyValue {
  return {
    key: fields.key ?? EMPTY_BYTES,
    createRevision: fields.createRevision ?? 0,
    modRevision: fields.modRevision ?? 0,
    version: fields.version ?? 0,
    value: fields.value ?? EMPTY_BYTES,
    lease: fields.lease ?? 0n,
  };
}

/** @throws RefusedError malformed_message */
export function decodeKeyValue(bytes: Uint8Array): KeyValue {
  return readKeyValue(new Reader(bytes, "KeyValue"), KEY_VALUE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readKeyValue(reader: Reader, base: KeyValue): KeyValue {
  let key = base.key;
  let createRevision = base.createRevision;
  let modRevision = base.modRevision;
  let version = base.version;
  let value = base.value;
  let lease = base.lease;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        key = reader.bytes();
        break;
      case 2:
        createRevision = reader.safeInt();
        break;
      case 3:
        modRevision = reader.safeInt();
        break;
      case 4:
        version = reader.safeInt();
        break;
      case 5:
        value = reader.bytes();
        break;
      case 6:
        lease = reader.int64();
        break;
      default:
        reader.skip();
    }
  }
  return { key, createRevision, modRevision, version, value, lease };
}

export function encodeKeyValue(message: KeyValue): Uint8Array {
  const writer = emptyWriter();
  writeKeyValue(writer, message);
  return slab.copy(writer.view());
}

export function writeKeyValue(writer: Writer, message: KeyValue): void {
  if (message.key.length !== 0) writer.bytes(1, message.key);
  if (message.createRevision !== 0) writer.int(2, message.createRevision);
  if (message.modRevision !== 0) writer.int(3, message.modRevision);
  if (message.version !== 0) writer.int(4, message.version);
  if (message.value.length !== 0) writer.bytes(5, message.value);
  if (message.lease !== 0n) writer.uint64(6, message.lease);
}

export const EventType = {
  put: 0,
  delete: 1,
} as const;
/** A value of EventType, or an unknown value from a later version. */
export type EventType = number;

export interface Event {
  readonly type: EventType;
  readonly kv: KeyValue | Encoded | undefined;
  readonly prevKv: KeyValue | Encoded | undefined;
}

export const EVENT: Event = {
  type: 0,
  kv: undefined,
  prevKv: undefined,
};

export function newEvent(fields: Partial<Event> = {}): Event {
  return {
    type: fields.type ?? 0,
    kv: fields.kv,
    prevKv: fields.prevKv,
  };
}

/** @throws RefusedError malformed_message */
export function decodeEvent(bytes: Uint8Array): Event {
  return readEvent(new Reader(bytes, "Event"), EVENT);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readEvent(reader: Reader, base: Event): Event {
  let type = base.type;
  let kv = base.kv;
  let prevKv = base.prevKv;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        type = reader.int32();
        break;
      case 2:
        kv = readKeyValue(reader.message("KeyValue"), decoded(kv) ?? KEY_VALUE);
        break;
      case 3:
        prevKv = readKeyValue(reader.message("KeyValue"), decoded(prevKv) ?? KEY_VALUE);
        break;
      default:
        reader.skip();
    }
  }
  return { type, kv, prevKv };
}

export function encodeEvent(message: Event): Uint8Array {
  const writer = emptyWriter();
  writeEvent(writer, message);
  return slab.copy(writer.view());
}

export function writeEvent(writer: Writer, message: Event): void {
  if (message.type !== 0) writer.int(1, message.type);
  if (message.kv !== undefined) {
    if ("encoded" in message.kv) writer.bytes(2, message.kv.encoded);
    else {
      const body = writer.begin(2);
      writeKeyValue(writer, message.kv);
      writer.end(body);
    }
  }
  if (message.prevKv !== undefined) {
    if ("encoded" in message.prevKv) writer.bytes(3, message.prevKv.encoded);
    else {
      const body = writer.begin(3);
      writeKeyValue(writer, message.prevKv);
      writer.end(body);
    }
  }
}
