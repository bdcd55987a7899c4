/**
 * The parts of a bbolt file: pages, their elements, and the two metas at its head. All numbers are little-endian. Pure.
 * Source: bbolt `page.go`, `bucket.go`, `db.go`.
 */

export const PAGE_HEAD_BYTES = 16;
export const ELEMENT_BYTES = 16;
/** In front of the page of a bucket that is kept in its parent, or alone: root page and sequence. */
export const BUCKET_HEAD_BYTES = 16;
export const META_BYTES = 64;

export const PageFlag = { branch: 1, leaf: 2, meta: 4 } as const;
export type PageFlag = (typeof PageFlag)[keyof typeof PageFlag];

/** In an element of a leaf: its value is a bucket. */
export const BUCKET_ELEMENT = 1;

/** In a meta: there is no list of free pages; they are found by walking (etcd `NoFreelistSync`). */
const NO_FREELIST = 0xffff_ffff_ffff_ffffn;

const MAGIC = 0xed0c_daed;
const VERSION = 2;

export const KEY_BYTES_MAX = 32_768;
export const VALUE_BYTES_MAX = 0x7fff_fffe;

export interface Meta {
  readonly pageSize: number;
  /** The page of the bucket that holds all buckets. */
  readonly root: number;
  /** Pages from here on are not part of the file, whatever is in them. */
  readonly highWater: number;
  /** Of two metas the one with the higher number counts. */
  readonly txid: bigint;
}

/** A page with a meta on it. */
export function metaPage(id: number, { pageSize, root, highWater, txid }: Meta): Uint8Array {
  const page = new Uint8Array(pageSize);
  const view = viewOf(page);
  writePageHead(page, { id, flag: PageFlag.meta, count: 0, overflow: 0 });
  const at = PAGE_HEAD_BYTES;
  view.setUint32(at, MAGIC, true);
  view.setUint32(at + 4, VERSION, true);
  view.setUint32(at + 8, pageSize, true);
  view.setBigUint64(at + 16, BigInt(root), true);
  view.setBigUint64(at + 32, NO_FREELIST, true);
  view.setBigUint64(at + 40, BigInt(highWater), true);
  view.setBigUint64(at + 48, txid, true);
  view.setBigUint64(at + 56, fnv1a(page.subarray(at, at + 56)), true);
  return page;
}

/** The meta in `page`, which has at least its 80 bytes; undefined if it is none, or was not written wholly. */
export function readMeta(page: Uint8Array): Meta | undefined {
  const view = viewOf(page);
  const at = PAGE_HEAD_BYTES;
  if (view.getUint32(at, true) !== MAGIC || view.getUint32(at + 4, true) !== VERSION) return undefined;
  if (view.getBigUint64(at + 56, true) !== fnv1a(page.subarray(at, at + 56))) return undefined;
  return {
    pageSize: view.getUint32(at + 8, true),
    root: Number(view.getBigUint64(at + 16, true)),
    highWater: Number(view.getBigUint64(at + 40, true)),
    txid: view.getBigUint64(at + 48, true),
  };
}

export interface PageHead {
  readonly id: number;
  readonly flag: number;
  /** Elements on the page. */
  readonly count: number;
  /** More pages that belong to this one, right after it. */
  readonly overflow: number;
}

export function writePageHead(page: Uint8Array, { id, flag, count, overflow }: PageHead): void {
  const view = viewOf(page);
  view.setBigUint64(0, BigInt(id), true);
  view.setUint16(8, flag, true);
  view.setUint16(10, count, true);
  view.setUint32(12, overflow, true);
}

export function readPageHead(page: Uint8Array): PageHead {
  const view = viewOf(page);
  return {
    id: Number(view.getBigUint64(0, true)),
    flag: view.getUint16(8, true),
    count: view.getUint16(10, true),
    overflow: view.getUint32(12, true),
  };
}

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** FNV-1a with 64 bits. */
function fnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf2_9ce4_8422_2325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100_0000_01b3n);
  return hash;
}

/** The order of keys: byte after byte. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i += 1) {
    const difference = (a[i] ?? 0) - (b[i] ?? 0);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}
