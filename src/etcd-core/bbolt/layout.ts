/**
 * Assigns page ids to a tree before any page is written, because a bbolt file's header contains its size. Leaves come
 * first, then the branches level by level. The last page is the root. Pure.
 */

import { assert } from "#lib/assert.ts";
import { ELEMENT_BYTES, isKeyBefore, KEY_BYTES_MAX, PAGE_HEAD_BYTES, VALUE_BYTES_MAX } from "./format.ts";

export const PAGE_SIZE = 4096;

/** The last tenth of a page stays free, as in etcd, which leaves room for later changes. */
const SPARE_BYTES = Math.ceil(PAGE_SIZE * 0.1);
/**
 * A page takes at least this many elements, even if it then needs overflow pages. It is bbolt's `MinKeysPerPage`. With
 * any other number, values of some sizes would need more room than in etcd, and a restored database could exceed its quota.
 */
const ELEMENTS_MIN = 2;

/** One page, including its overflow pages. */
export interface PageLayout {
  readonly id: number;
  readonly count: number;
  readonly bytes: number;
  readonly firstKey: Uint8Array;
}

export interface TreeLayout {
  readonly leaves: readonly PageLayout[];
  /** The levels from above the leaves up to the root. Each page points to consecutive pages of the level below. */
  readonly branches: readonly (readonly PageLayout[])[];
  readonly root: number;
  /** The first page after the tree. */
  readonly end: number;
}

export interface ElementSize {
  readonly key: Uint8Array;
  readonly valueBytes: number;
}

export const countPages = (bytes: number): number => Math.ceil(bytes / PAGE_SIZE);

/** Distributes the elements over leaf pages, and adds the branch pages above them. @param from The first free page. */
export function layOutTree(elements: Iterable<ElementSize>, from: number): TreeLayout {
  const leaves = layOutLevel(elements, from);
  const branches: PageLayout[][] = [];
  let below = leaves;
  while (below.length > 1) {
    below = layOutLevel(
      below.map(({ firstKey }) => ({ key: firstKey, valueBytes: 0 })),
      getLevelEnd(below, from),
    );
    const last = below.at(-1);
    // A branch needs at least two children. If the last one has only one, merge it into the previous branch.
    if (last?.count === 1 && below.length > 1) below = mergeLastPages(below);
    branches.push(below);
  }
  return { leaves, branches, root: below[0]?.id ?? from, end: getLevelEnd(below, from) };
}

function layOutLevel(elements: Iterable<ElementSize>, from: number): PageLayout[] {
  const pages: PageLayout[] = [];
  let id = from;
  let count = 0;
  let bytes = PAGE_HEAD_BYTES;
  let firstKey = new Uint8Array(0);
  let lastKey: Uint8Array | undefined;
  const close = (): void => {
    pages.push({ id, count, bytes, firstKey });
    id += countPages(bytes);
    count = 0;
    bytes = PAGE_HEAD_BYTES;
  };
  for (const { key, valueBytes } of elements) {
    checkElement(key, valueBytes, lastKey);
    lastKey = key;
    const size = ELEMENT_BYTES + key.length + valueBytes;
    const roomBytes = countPages(bytes) * PAGE_SIZE - SPARE_BYTES - bytes;
    if (count >= ELEMENTS_MIN && size > roomBytes) close();
    if (count === 0) firstKey = key.slice();
    count += 1;
    bytes += size;
  }
  if (count > 0 || pages.length === 0) close();
  return pages;
}

function checkElement(key: Uint8Array, valueBytes: number, last: Uint8Array | undefined): void {
  assert(
    key.length > 0 && key.length <= KEY_BYTES_MAX,
    () => `a key must have 1 to ${KEY_BYTES_MAX} bytes: ${key.length}`,
  );
  assert(
    valueBytes <= VALUE_BYTES_MAX,
    () => `a value may have at most ${VALUE_BYTES_MAX} bytes: ${valueBytes}`,
  );
  assert(
    last === undefined || isKeyBefore(last, key),
    () => `keys must be unique and in byte order: ${key.join(" ")}`,
  );
}

function mergeLastPages(pages: readonly PageLayout[]): PageLayout[] {
  const joined = [...pages];
  const last = joined.pop();
  const before = joined.pop();
  assert(last !== undefined && before !== undefined, () => "a page to merge is missing");
  return [
    ...joined,
    { ...before, count: before.count + last.count, bytes: before.bytes + last.bytes - PAGE_HEAD_BYTES },
  ];
}

/** Returns the id of the first page after a level. */
function getLevelEnd(pages: readonly PageLayout[], from: number): number {
  const last = pages.at(-1);
  return last === undefined ? from : last.id + countPages(last.bytes);
}
