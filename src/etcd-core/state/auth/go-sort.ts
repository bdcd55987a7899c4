/**
 * Appends an element to a sorted list and sorts it as Go's `sort.Sort` does. With 13 to 49 elements, Go 1.19 and later
 * reorder equal ones (pattern-defeating quicksort, Orson Peters, https://arxiv.org/abs/2106.05123). Pure.
 *
 * A stable sort is not a safe substitute. A grant replaces only the first permission with its key, so the order decides
 * whether a role loses its write access. With another order, we would apply puts that etcd members deny.
 *
 * This is the order of Go 1.24. Go 1.19 shifts by 13, 17 and 5 bits in `scatter`, so its order differs for a few lists, and
 * two builds of etcd can disagree with each other there.
 */
import { must } from "#lib/assert.ts";

type IsLess<T> = (a: T, b: T) => boolean;

/** Partitions up to this length use insertion sort. */
const INSERTION_MAX = 12;
/** From this length on, Go shifts a single misplaced element into position, which is stable. */
const SHIFTING_MIN = 50;

export function appendAndSortLikeGo<T>(sorted: readonly T[], added: T, isLess: IsLess<T>): T[] {
  const list = [...sorted, added];
  if (list.length < SHIFTING_MIN) quicksort(list, 0, list.length, isLess);
  else insertionSort(list, 0, list.length, isLess);
  return list;
}

/** Sorts from `start` up to, but not including, `end`. */
function quicksort<T>(list: T[], start: number, end: number, isLess: IsLess<T>): void {
  let from = start;
  let to = end;
  let isBalanced = true;
  let isInPlace = true;
  while (to - from > INSERTION_MAX) {
    const length = to - from;
    if (!isBalanced) scatter(list, from, length);
    const { pivot, isRising } = choosePivot(list, from, length, isLess);
    if (isBalanced && isInPlace && isRising && isSorted(list, from, to, isLess)) return;
    const value = at(list, pivot);
    swap(list, from, pivot);
    if (from > 0 && !isLess(at(list, from - 1), value)) {
      // The pivot is the minimum here, so elements that are not greater are already in position.
      from = partition(list, from + 1, to, (other) => !isLess(value, other)).middle;
      continue;
    }
    const parted = partition(list, from + 1, to, (other) => isLess(other, value));
    isInPlace = parted.isInPlace;
    const middle = parted.middle - 1;
    swap(list, from, middle);
    isBalanced = Math.min(middle - from, to - middle) >= Math.floor(length / 8);
    if (middle - from < to - middle) {
      quicksort(list, from, middle, isLess);
      from = middle + 1;
    } else {
      quicksort(list, middle + 1, to, isLess);
      to = middle;
    }
  }
  insertionSort(list, from, to, isLess);
}

/**
 * Moves the elements for which `goesFirst` is true to the front. Returns where the others start, and whether the
 * elements were already in place.
 */
function partition<T>(
  list: T[],
  from: number,
  to: number,
  goesFirst: (value: T) => boolean,
): { readonly middle: number; readonly isInPlace: boolean } {
  let left = from;
  let right = to - 1;
  for (let isInPlace = true; ; isInPlace = false) {
    while (left <= right && goesFirst(at(list, left))) left += 1;
    while (left <= right && !goesFirst(at(list, right))) right -= 1;
    if (left > right) return { middle: left, isInPlace };
    swap(list, left, right);
    left += 1;
    right -= 1;
  }
}

/** Returns the median of three elements, and whether they were in order. */
function choosePivot<T>(
  list: readonly T[],
  from: number,
  length: number,
  isLess: IsLess<T>,
): { readonly pivot: number; readonly isRising: boolean } {
  const quarter = Math.floor(length / 4);
  let low = from + quarter;
  let middle = from + quarter * 2;
  let high = from + quarter * 3;
  let isRising = true;
  const isOutOfOrder = (first: number, second: number): boolean => {
    if (!isLess(at(list, second), at(list, first))) return false;
    isRising = false;
    return true;
  };
  if (isOutOfOrder(low, middle)) [low, middle] = [middle, low];
  if (isOutOfOrder(middle, high)) [middle, high] = [high, middle];
  if (isOutOfOrder(low, middle)) [low, middle] = [middle, low];
  return { pivot: middle, isRising };
}

/** Swaps the three middle elements with pseudo-random ones (Marsaglia's xorshift, seeded with the length). */
function scatter(list: unknown[], from: number, length: number): void {
  const bits = 32 - Math.clz32(length);
  const middle = from + Math.floor(length / 4) * 2;
  let random = BigInt(length);
  for (let index = middle - 1; index <= middle + 1; index += 1) {
    random ^= BigInt.asUintN(64, random << 13n);
    random ^= random >> 7n;
    random ^= BigInt.asUintN(64, random << 17n);
    const other = Number(BigInt.asUintN(bits, random));
    swap(list, index, from + (other >= length ? other - length : other));
  }
}

function insertionSort<T>(list: T[], from: number, to: number, isLess: IsLess<T>): void {
  for (let next = from + 1; next < to; next += 1) {
    for (let index = next; index > from && isLess(at(list, index), at(list, index - 1)); index -= 1)
      swap(list, index, index - 1);
  }
}

function isSorted<T>(list: readonly T[], from: number, to: number, isLess: IsLess<T>): boolean {
  for (let next = from + 1; next < to; next += 1)
    if (isLess(at(list, next), at(list, next - 1))) return false;
  return true;
}

function swap(list: unknown[], one: number, other: number): void {
  [list[one], list[other]] = [at(list, other), at(list, one)];
}

function at<T>(list: readonly T[], index: number): T {
  return must(list[index], () => `there is no element ${index} among ${list.length}`);
}
