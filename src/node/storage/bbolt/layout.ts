/**
 * Where the pages of a tree go, before any is written: a bbolt file begins with where it ends. Leaves come first, one
 * after the other, then the branches above them, level by level; the last page is the root. Pure.
 */
import { assert } from "../../../lib/assert.ts";
import { compareBytes, ELEMENT_BYTES, KEY_BYTES_MAX, PAGE_HEAD_BYTES, VALUE_BYTES_MAX } from "./format.ts";

export const PAGE_SIZE = 4096;

/** A page is left when it is so full: what etcd leaves free for changes to come. */
const FILL = Math.floor(PAGE_SIZE * 0.9);
/** A page holds at least as many elements, if need be on further pages (bbolt `minKeysPerPage`). */
const ELEMENTS_MIN = 2;
/** As many as the head of a page can count. */
const ELEMENTS_MAX = 0xffff - 1;

/** What one page, with the pages that it overflows into, is made of. */
export interface PageLayout {
  readonly id: number;
  readonly count: number;
  readonly bytes: number;
  readonly firstKey: Uint8Array;
}

export interface TreeLayout {
  readonly leaves: readonly PageLayout[];
  /** From the one above the leaves to the one of the root; each page's elements are the next pages of the level below. */
  readonly branches: readonly (readonly PageLayout[])[];
  readonly root: number;
  /** The first page after the tree. */
  readonly end: number;
}

export interface ElementSize {
  readonly key: Uint8Array;
  readonly valueBytes: number;
}

/** Pages that so many bytes take. */
export const pagesFor = (bytes: number): number => Math.ceil(bytes / PAGE_SIZE);

/** @param from The first free page. */
export function layOutTree(elements: Iterable<ElementSize>, from: number): TreeLayout {
  const leaves = layOutLevel(elements, from);
  const branches: PageLayout[][] = [];
  let below = leaves;
  while (below.length > 1) {
    below = layOutLevel(
      below.map(({ firstKey }) => ({ key: firstKey, valueBytes: 0 })),
      endOf(below, from),
    );
    const last = below.at(-1);
    // A branch with one child would have nothing to choose between: the one before it takes the child.
    if (last?.count === 1 && below.length > 1) below = joinLast(below);
    branches.push(below);
  }
  return { leaves, branches, root: below[0]?.id ?? from, end: endOf(below, from) };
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
    id += pagesFor(bytes);
    count = 0;
    bytes = PAGE_HEAD_BYTES;
  };
  for (const { key, valueBytes } of elements) {
    checkElement(key, valueBytes, lastKey);
    lastKey = key;
    const size = ELEMENT_BYTES + key.length + valueBytes;
    if ((count >= ELEMENTS_MIN && bytes + size > FILL) || count >= ELEMENTS_MAX) close();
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
    () => `a key has 1 to ${KEY_BYTES_MAX} bytes: ${key.length}`,
  );
  assert(valueBytes <= VALUE_BYTES_MAX, () => `a value has at most ${VALUE_BYTES_MAX} bytes: ${valueBytes}`);
  assert(
    last === undefined || compareBytes(last, key) < 0,
    () => `keys come in the order of their bytes, each once: ${key.join(" ")}`,
  );
}

function joinLast(pages: readonly PageLayout[]): PageLayout[] {
  const joined = [...pages];
  const last = joined.pop();
  const before = joined.pop();
  assert(last !== undefined && before !== undefined, () => "two pages are joined");
  return [
    ...joined,
    { ...before, count: before.count + last.count, bytes: before.bytes + last.bytes - PAGE_HEAD_BYTES },
  ];
}

/** The first page after a level. */
function endOf(pages: readonly PageLayout[], from: number): number {
  const last = pages.at(-1);
  return last === undefined ? from : last.id + pagesFor(last.bytes);
}
