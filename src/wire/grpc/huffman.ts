/**
 * The Huffman code of header strings. Pure. Source: RFC 7541 §5.2 and Appendix B.
 *
 * The code is canonical: among codes of one length they count up in the order of their symbols, so that the lengths say
 * all. The decoder takes four bits a step: no code is shorter than five, so that a step ends at most one symbol.
 */
import { latin1Of } from "../../lib/latin1.ts";

/** Bits of each byte's code: `a` is 5. */
const LENGTHS =
  "isxxxxxxxtzxxzxxxxxxxxzxxxxxxxxxbffhibdgffdgdbbbaaabbbbbbbcdkbhf" +
  "ibccccccccccccccccccccccdcdioijbkabababbbaccbbbabcbaabccccckgjix" +
  "prpprrrsrssssststtrstssssqrsrsstrqprrssqsrrtqrssqqrqsrssprrrsrrs" +
  "vvporsruvvvwwvtuoqvwwvwtqqvvxwwwptpqrqqsrruuttvsvwvvwwwwwxwwwwwv";
const SHORTEST_BITS = 5;
const LONGEST_BITS = 30;
/** The end of a string; never written, and its bits fill the last byte. */
const EOS = 256;
/** More than one byte of filling is an error. */
const PADDING_BITS_MAX = 7;

const codes = new Uint32Array(EOS + 1);
const lengths = new Uint8Array(EOS + 1);
for (let symbol = 0; symbol < EOS; symbol++) {
  lengths[symbol] = LENGTHS.charCodeAt(symbol) - "a".charCodeAt(0) + SHORTEST_BITS;
}
lengths[EOS] = LONGEST_BITS;
let next = 0;
for (let bits = SHORTEST_BITS; bits <= LONGEST_BITS; bits++) {
  for (let symbol = 0; symbol <= EOS; symbol++) {
    if (lengths[symbol] === bits) codes[symbol] = next++;
  }
  next *= 2;
}

/**
 * The decoder's steps, at `state * 16 + four bits`: the state that follows, and what came to its end. A state is an inner
 * node of the code's tree; 0 is its root.
 */
const steps = new Uint32Array(EOS * 16);
const STATE_MASK = 0xff;
const EMITS = 1 << 16;
const FAILS = 1 << 17;
const SYMBOL_SHIFT = 8;
/** By state: whether a string may end in it. */
const mayEnd = new Uint8Array(EOS);
buildSteps();

function buildSteps(): void {
  // By node and bit: the node that follows (>= 0), or the complement of the symbol that ends there.
  const tree: [number, number][] = [[0, 0]];
  for (let symbol = 0; symbol <= EOS; symbol++) {
    const code = codes[symbol] ?? 0;
    let node = 0;
    for (let bit = (lengths[symbol] ?? 0) - 1; bit >= 0; bit--) {
      const branch = tree[node] ?? [0, 0];
      const side = (code >>> bit) & 1;
      if (bit === 0) branch[side] = ~symbol;
      else {
        if (branch[side] === 0) branch[side] = tree.push([0, 0]) - 1;
        node = branch[side] ?? 0;
      }
    }
  }
  for (const [state] of tree.entries()) {
    for (let four = 0; four < 16; four++) steps[state * 16 + four] = stepFrom(tree, state, four);
  }
  let filled = 0;
  for (let bits = 0; bits <= PADDING_BITS_MAX; bits++) {
    mayEnd[filled] = 1;
    filled = tree[filled]?.[1] ?? 0;
  }
}

function stepFrom(tree: readonly [number, number][], state: number, four: number): number {
  let node = state;
  let emitted = 0;
  for (let bit = 3; bit >= 0; bit--) {
    const to = tree[node]?.[(four >>> bit) & 1] ?? 0;
    if (to >= 0) node = to;
    else {
      if (~to === EOS) return FAILS;
      emitted = EMITS | (~to << SYMBOL_SHIFT);
      node = 0;
    }
  }
  return node | emitted;
}

/** Bits of the shortest code: what decoding can grow a string to. */
const GROWTH = 8 / SHORTEST_BITS;
const scratch = new Uint8Array(4096);

/** @returns one character for each byte; undefined where the bits are no such string. */
export function huffmanDecode(bytes: Uint8Array, from: number, to: number): string | undefined {
  const most = Math.ceil((to - from) * GROWTH);
  const out = most <= scratch.length ? scratch : new Uint8Array(most);
  let state = 0;
  let length = 0;
  for (let at = from; at < to; at++) {
    const byte = bytes[at] ?? 0;
    const high = steps[state * 16 + (byte >>> 4)] ?? FAILS;
    if ((high & EMITS) !== 0) out[length++] = high >>> SYMBOL_SHIFT;
    const low = steps[(high & STATE_MASK) * 16 + (byte & 15)] ?? FAILS;
    if ((low & EMITS) !== 0) out[length++] = low >>> SYMBOL_SHIFT;
    if (((high | low) & FAILS) !== 0) return undefined;
    state = low & STATE_MASK;
  }
  return mayEnd[state] === 1 ? latin1Of(out.subarray(0, length)) : undefined;
}

/** Bytes of `text` when encoded. @param text Of characters up to U+00FF. */
export function huffmanLength(text: string): number {
  let bits = 0;
  for (let at = 0; at < text.length; at++) bits += lengths[text.charCodeAt(at) & 0xff] ?? 0;
  return Math.ceil(bits / 8);
}

/** Writes `text` at `at`. @returns where it ends. */
export function huffmanEncode(text: string, out: Uint8Array, at: number): number {
  let to = at;
  // Never more than 7 + 30 bits are pending, so arithmetic instead of shifts, which are 32 bits wide.
  let pending = 0;
  let bits = 0;
  for (let index = 0; index < text.length; index++) {
    const symbol = text.charCodeAt(index) & 0xff;
    const length = lengths[symbol] ?? 0;
    pending = pending * 2 ** length + (codes[symbol] ?? 0);
    bits += length;
    while (bits >= 8) {
      bits -= 8;
      const byte = Math.floor(pending / 2 ** bits);
      out[to++] = byte;
      pending -= byte * 2 ** bits;
    }
  }
  if (bits > 0) out[to++] = pending * 2 ** (8 - bits) + (2 ** (8 - bits) - 1);
  return to;
}
