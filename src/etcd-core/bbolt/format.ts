/**
 * The bbolt file format: pages, elements and the two meta pages. All numbers are little-endian. Pure.
 * Source: bbolt `page.go`, `bucket.go`, `db.go`.
 */

export const PAGE_HEAD_BYTES = 16;
export const ELEMENT_BYTES = 16;
/** A bucket header has the root page and a sequence number. An inline bucket's page follows it. */
export const BUCKET_HEAD_BYTES = 16;
/** The size of the meta record after the page header, including its checksum. */
export const META_BYTES = 64;

export const PageFlag = { branch: 1, leaf: 2, meta: 4 } as const;
export type PageFlag = (typeof PageFlag)[keyof typeof PageFlag];

/** The flag of a leaf element whose value is a bucket. */
export const BUCKET_ELEMENT = 1;

/** Marks a file without a freelist. bbolt then finds free pages by scanning (etcd `NoFreelistSync`). */
const NO_FREELIST = 0xffff_ffff_ffff_ffffn;

const MAGIC = 0xed0c_daed;
const VERSION = 2;

export const KEY_BYTES_MAX = 32_768;
export const VALUE_BYTES_MAX = 0x7fff_fffe;

export interface BboltMeta {
  /** In bytes. */
  readonly pageSize: number;
  /** The page of the bucket that holds all buckets. */
  readonly root: number;
  /** The first page id after the database. */
  readonly highWater: number;
  /** The meta page with the higher txid is current. */
  readonly txid: bigint;
}

/** Encodes a meta page that has no freelist. @param id 0 or 1. */
export function encodeMetaPage(id: number, { pageSize, root, highWater, txid }: BboltMeta): Uint8Array {
  const page = new Uint8Array(pageSize);
  const view = toDataView(page);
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

/** Decodes a meta page, or returns undefined if it is invalid or torn. @param page At least 80 bytes. */
export function readMeta(page: Uint8Array): BboltMeta | undefined {
  const view = toDataView(page);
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
  /** The number of overflow pages that follow this page. */
  readonly overflow: number;
}

export function writePageHead(page: Uint8Array, { id, flag, count, overflow }: PageHead): void {
  const view = toDataView(page);
  view.setBigUint64(0, BigInt(id), true);
  view.setUint16(8, flag, true);
  view.setUint16(10, count, true);
  view.setUint32(12, overflow, true);
}

export function readPageHead(page: Uint8Array): PageHead {
  const view = toDataView(page);
  return {
    id: Number(view.getBigUint64(0, true)),
    flag: view.getUint16(8, true),
    count: view.getUint16(10, true),
    overflow: view.getUint32(12, true),
  };
}

/** Whether `a` comes before `b` in byte order. For short keys, `Buffer.compare` takes longer to call than this to run. */
export function isKeyBefore(a: Uint8Array, b: Uint8Array): boolean {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at += 1) if (a[at] !== b[at]) return (a[at] ?? 0) < (b[at] ?? 0);
  return a.length < b.length;
}

export function toDataView(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** FNV-1a with 64 bits. */
function fnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf2_9ce4_8422_2325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100_0000_01b3n);
  return hash;
}
