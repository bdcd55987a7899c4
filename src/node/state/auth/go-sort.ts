/**
 * Where Go puts one more element into a sorted list when it appends it and calls `sort.Sort`. Among 13 to 49 elements those
 * that are equal change places, by pattern-defeating quicksort (Orson Peters, https://arxiv.org/abs/2106.05123; Go has it
 * since 1.19): what is stored in that order by others has to be in that order here. Pure.
 */
import { must } from "../../../lib/assert.ts";

type IsLess<T> = (a: T, b: T) => boolean;

/** Up to here, and within each part, elements are inserted one by one. */
const INSERTION_MAX = 12;
/** From here on a single element that is not in its place is shifted there. */
const SHIFTING_MIN = 50;

export function goSortedWith<T>(sorted: readonly T[], added: T, isLess: IsLess<T>): readonly T[] {
  const list = [...sorted, added];
  if (list.length < SHIFTING_MIN) quicksort(list, 0, list.length, isLess);
  else insertionSort(list, 0, list.length, isLess);
  return list;
}

/** Sorts from `start` to before `end`. */
function quicksort<T>(list: T[], start: number, end: number, isLess: IsLess<T>): void {
  let [from, to] = [start, end];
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
      // What is not greater than the pivot is equal to it, and in its place.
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

/** Those that go first before the others. @returns where the others begin, and whether that was so before. */
function partition<T>(
  list: T[],
  from: number,
  to: number,
  goesFirst: (value: T) => boolean,
): { readonly middle: number; readonly isInPlace: boolean } {
  let [left, right] = [from, to - 1];
  for (let isInPlace = true; ; isInPlace = false) {
    while (left <= right && goesFirst(at(list, left))) left += 1;
    while (left <= right && !goesFirst(at(list, right))) right -= 1;
    if (left > right) return { middle: left, isInPlace };
    swap(list, left, right);
    left += 1;
    right -= 1;
  }
}

/** The median of three, and whether they were in order. */
function choosePivot<T>(
  list: readonly T[],
  from: number,
  length: number,
  isLess: IsLess<T>,
): { readonly pivot: number; readonly isRising: boolean } {
  const quarter = Math.floor(length / 4);
  let [low, middle, high] = [from + quarter, from + quarter * 2, from + quarter * 3];
  let isRising = true;
  const isWrong = (first: number, second: number): boolean => {
    if (!isLess(at(list, second), at(list, first))) return false;
    isRising = false;
    return true;
  };
  if (isWrong(low, middle)) [low, middle] = [middle, low];
  if (isWrong(middle, high)) [middle, high] = [high, middle];
  if (isWrong(low, middle)) [low, middle] = [middle, low];
  return { pivot: middle, isRising };
}

/** Exchanges the three around the middle with others, by Marsaglia's xorshift from the length on. */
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
    for (let place = next; place > from && isLess(at(list, place), at(list, place - 1)); place -= 1)
      swap(list, place, place - 1);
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
