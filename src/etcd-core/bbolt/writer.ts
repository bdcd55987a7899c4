/**
 * Streams a bbolt file that etcd can open. It takes two passes over the items: the first computes the layout, and the
 * second writes the pages. Pure.
 */

import { assert } from "#lib/assert.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import {
  BUCKET_ELEMENT,
  BUCKET_HEAD_BYTES,
  ELEMENT_BYTES,
  encodeMetaPage,
  PAGE_HEAD_BYTES,
  PageFlag,
  toDataView,
  writePageHead,
} from "./format.ts";
import {
  countPages,
  type ElementSize,
  layOutTree,
  PAGE_SIZE,
  type PageLayout,
  type TreeLayout,
} from "./layout.ts";

export interface BboltItem {
  /** 1 to 32768 bytes. */
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface BboltBucket {
  readonly name: string;
  /**
   * Yields unique keys in byte order. It may be called twice and must yield the same items each time. A value need only
   * be valid until the next item is requested.
   */
  items(): Iterable<BboltItem>;
  /** An optional, faster source for the first pass. */
  sizes?(): Iterable<ElementSize>;
}

export interface BboltFile {
  /** The file size in bytes. */
  readonly size: number;
  /** Yields the file in chunks of whole pages. Each has a buffer of its own. */
  readonly chunks: () => Generator<Uint8Array>;
}

/** A chunk is yielded as soon as it has reached this size. */
const CHUNK_BYTES = 512 * 1024;
/** A bucket up to this size is inlined in its parent's page (bbolt `maxInlineBucketSize`). */
const INLINE_BYTES_MAX = PAGE_SIZE / 4;

interface PlannedBucket {
  readonly name: Uint8Array;
  readonly bucket: BboltBucket;
  /** Undefined for an inline bucket. */
  readonly tree: TreeLayout | undefined;
  /** The bucket's value in the root bucket. */
  readonly value: Uint8Array;
}

/**
 * Computes the layout, which is the first pass. Calling `chunks` on the result runs the second pass.
 * @param txid The transaction id of the newer meta page, at least 1.
 */
export function layOutFile(buckets: readonly BboltBucket[], txid = 1): BboltFile {
  const planned: PlannedBucket[] = [];
  let next = 2;
  const sorted = buckets
    .map((bucket) => ({ bucket, name: utf8Encode(bucket.name) }))
    .toSorted((a, b) => Buffer.compare(a.name, b.name));
  for (const { bucket, name } of sorted) {
    const plan = planBucket(name, bucket, next);
    next = plan.tree?.end ?? next;
    planned.push(plan);
  }
  const root = layOutTree(
    planned.map(({ name, value }) => ({ key: name, valueBytes: value.length })),
    next,
  );
  const meta = { pageSize: PAGE_SIZE, root: root.root, highWater: root.end };
  function* pages(): Generator<Uint8Array> {
    // The newer meta page comes first, as it does in bbolt's copy of a running database.
    yield encodeMetaPage(0, { ...meta, txid: BigInt(txid) });
    yield encodeMetaPage(1, { ...meta, txid: BigInt(txid - 1) });
    for (const { bucket, tree } of planned)
      if (tree !== undefined) yield* encodeTree(tree, bucket.items(), 0);
    yield* encodeTree(
      root,
      planned.map(({ name, value }) => ({ key: name, value })),
      BUCKET_ELEMENT,
    );
  }
  return { size: root.end * PAGE_SIZE, chunks: pages };
}

function planBucket(name: Uint8Array, bucket: BboltBucket, next: number): PlannedBucket {
  const tree = layOutTree(bucket.sizes?.() ?? listElementSizes(bucket), next);
  const [only] = tree.leaves;
  if (only === undefined || tree.leaves.length > 1 || only.bytes > INLINE_BYTES_MAX)
    return { name, bucket, tree, value: encodeBucketHead(tree.root) };
  const value = new Uint8Array(BUCKET_HEAD_BYTES + only.bytes);
  fillLeaf(value.subarray(BUCKET_HEAD_BYTES), { ...only, id: 0 }, 0, toIterator(bucket.items()), 0);
  return { name, bucket, tree: undefined, value };
}

function* listElementSizes(bucket: BboltBucket): Generator<ElementSize> {
  for (const { key, value } of bucket.items()) yield { key, valueBytes: value.length };
}

function encodeBucketHead(root: number): Uint8Array {
  const head = new Uint8Array(BUCKET_HEAD_BYTES);
  toDataView(head).setBigUint64(0, BigInt(root), true);
  return head;
}

/** Yields the pages of a tree in file order. @param elementFlags The flags of every leaf element. */
function* encodeTree(
  tree: TreeLayout,
  items: Iterable<BboltItem>,
  elementFlags: number,
): Generator<Uint8Array> {
  const iterator = toIterator(items);
  yield* fillChunks(tree.leaves, (page, leaf) =>
    fillLeaf(page, leaf, countPages(leaf.bytes) - 1, iterator, elementFlags),
  );
  assert(iterator.next().done === true, () => "a bucket returned more items the second time");
  let below = tree.leaves;
  for (const level of tree.branches) {
    const children = below;
    let child = 0;
    yield* fillChunks(level, (page, branch) => {
      fillBranch(page, branch, children.slice(child, child + branch.count));
      child += branch.count;
    });
    below = level;
  }
}

const toIterator = (items: Iterable<BboltItem>): Iterator<BboltItem> => items[Symbol.iterator]();

function fillLeaf(
  page: Uint8Array,
  { id, count, bytes }: PageLayout,
  overflow: number,
  items: Iterator<BboltItem>,
  elementFlags: number,
): void {
  writePageHead(page, { id, flag: PageFlag.leaf, count, overflow });
  const view = toDataView(page);
  let at = PAGE_HEAD_BYTES;
  let dataAt = PAGE_HEAD_BYTES + count * ELEMENT_BYTES;
  for (let i = 0; i < count; i += 1, at += ELEMENT_BYTES) {
    const step = items.next();
    assert(step.done !== true, () => "a bucket returned fewer items the second time");
    const { key, value } = step.value;
    assert(
      dataAt + key.length + value.length <= bytes,
      () => "a bucket returned different items the second time",
    );
    view.setUint32(at, elementFlags, true);
    view.setUint32(at + 4, dataAt - at, true);
    view.setUint32(at + 8, key.length, true);
    view.setUint32(at + 12, value.length, true);
    page.set(key, dataAt);
    page.set(value, dataAt + key.length);
    dataAt += key.length + value.length;
  }
}

function fillBranch(
  page: Uint8Array,
  { id, count, bytes }: PageLayout,
  children: readonly PageLayout[],
): void {
  writePageHead(page, { id, flag: PageFlag.branch, count, overflow: countPages(bytes) - 1 });
  const view = toDataView(page);
  let at = PAGE_HEAD_BYTES;
  let dataAt = PAGE_HEAD_BYTES + count * ELEMENT_BYTES;
  for (const child of children) {
    view.setUint32(at, dataAt - at, true);
    view.setUint32(at + 4, child.firstKey.length, true);
    view.setBigUint64(at + 8, BigInt(child.id), true);
    page.set(child.firstKey, dataAt);
    dataAt += child.firstKey.length;
    at += ELEMENT_BYTES;
  }
}

/**
 * Fills consecutive pages directly in a shared chunk. Allocating and writing each page on its own would take longer
 * than filling it.
 */
function* fillChunks(
  layouts: readonly PageLayout[],
  fill: (page: Uint8Array, layout: PageLayout) => void,
): Generator<Uint8Array> {
  let group: PageLayout[] = [];
  for (const layout of layouts) {
    group.push(layout);
    const first = (group[0] ?? layout).id;
    const bytes = (layout.id - first + countPages(layout.bytes)) * PAGE_SIZE;
    if (bytes < CHUNK_BYTES && layout !== layouts.at(-1)) continue;
    const chunk = new Uint8Array(bytes);
    for (const each of group) fill(chunk.subarray((each.id - first) * PAGE_SIZE), each);
    yield chunk;
    group = [];
  }
}
