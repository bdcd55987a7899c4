/**
 * The Huffman code of header strings. Pure. Source: RFC 7541 §5.2 and Appendix B.
 *
 * The code is canonical, so the code lengths define it completely. The decoder reads four bits per step. No code is
 * shorter than five bits, so a step completes at most one symbol.
 */
import { decodeLatin1 } from "#lib/bytes/latin1.ts";

/** The code length of each byte, as a letter: `a` is 5 bits, `b` is 6, and so on. */
const LENGTHS =
  "isxxxxxxxtzxxzxxxxxxxxzxxxxxxxxxbffhibdgffdgdbbbaaabbbbbbbcdkbhf" +
  "ibccccccccccccccccccccccdcdioijbkabababbbaccbbbabcbaabccccckgjix" +
  "prpprrrsrssssststtrstssssqrsrsstrqprrssqsrrtqrssqqrqsrssprrrsrrs" +
  "vvporsruvvvwwvtuoqvwwvwtqqvvxwwwptpqrqqsrruuttvsvwvvwwwwwxwwwwwv";
const SHORTEST_BITS = 5;
const LONGEST_BITS = 30;
/** The end-of-string symbol. It is never written in full, but its leading bits pad the last byte. */
const EOS = 256;
/** Longer padding is an error. */
const PADDING_BITS_MAX = 7;

const codes = new Uint32Array(EOS + 1);
const lengths = new Uint8Array(EOS + 1);
for (let symbol = 0; symbol < EOS; symbol++) {
  lengths[symbol] = LENGTHS.charCodeAt(symbol) - "a".charCodeAt(0) + SHORTEST_BITS;
}
lengths[EOS] = LONGEST_BITS;
let next = 0;
for (let bits = SHORTEST_BITS; bits <= LONGEST_BITS; bits++) {
  for (let symbol = lengths.indexOf(bits); symbol !== -1; symbol = lengths.indexOf(bits, symbol + 1))
    codes[symbol] = next++;
  next *= 2;
}

/**
 * The decoder's transitions, indexed by `state * 16 + nibble`. Each holds the next state and any completed symbol. A
 * state is an inner node of the code tree, and 0 is the root.
 */
const steps = new Uint32Array(EOS * 16);
const STATE_MASK = 0xff;
const EMITS = 1 << 16;
const FAILS = 1 << 17;
const SYMBOL_SHIFT = 8;
/** Whether a string may end in each state. */
const mayEnd = new Uint8Array(EOS);
let hasSteps = false;

/** Builds the decoder's tables. This runs on first use, because it would otherwise add 6 ms to every start. */
function buildSteps(): void {
  hasSteps = true;
  // `tree[node][bit]` is the next node (>= 0), or the complement of the symbol that ends there.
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
    for (let bits = 0; bits < 16; bits++) steps[state * 16 + bits] = computeStep(tree, state, bits);
  }
  let filled = 0;
  for (let bits = 0; bits <= PADDING_BITS_MAX; bits++) {
    mayEnd[filled] = 1;
    filled = tree[filled]?.[1] ?? 0;
  }
}

function computeStep(tree: readonly [number, number][], state: number, nibble: number): number {
  let node = state;
  let emitted = 0;
  for (let bit = 3; bit >= 0; bit--) {
    const to = tree[node]?.[(nibble >>> bit) & 1] ?? 0;
    if (to >= 0) node = to;
    else {
      if (~to === EOS) return FAILS;
      emitted = EMITS | (~to << SYMBOL_SHIFT);
      node = 0;
    }
  }
  return node | emitted;
}

/** The largest factor by which decoding can expand a string. */
const GROWTH = 8 / SHORTEST_BITS;
const scratch = new Uint8Array(4096);

/** Decodes `bytes[from, to)` into one character per byte. Returns undefined if the input is invalid. */
export function huffmanDecode(bytes: Uint8Array, from: number, to: number): string | undefined {
  if (!hasSteps) buildSteps();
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
  return mayEnd[state] === 1 ? decodeLatin1(out.subarray(0, length)) : undefined;
}

/** Returns the encoded size in bytes. `text` may have characters up to U+00FF. */
export function getHuffmanLength(text: string): number {
  let bits = 0;
  for (let at = 0; at < text.length; at++) bits += lengths[text.charCodeAt(at) & 0xff] ?? 0;
  return Math.ceil(bits / 8);
}

/** Writes `text` at `at`. @returns the end offset. */
export function huffmanEncode(text: string, out: Uint8Array, at: number): number {
  let to = at;
  // Up to 7 + 30 bits can be pending, which is too wide for 32-bit shifts.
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
