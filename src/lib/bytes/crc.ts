/** A running CRC-32C. Pure. */
import { crc32c } from "@node-rs/crc32";

/** Shorter inputs are buffered, because a call to crc32c costs more than hashing a few bytes. */
const BUFFER_BYTES = 64 * 1024;

/**
 * A CRC is a polynomial over GF(2) whose highest bit stands for x^0. `GENERATOR` is the CRC-32C polynomial, and
 * `ONE_BYTE` is x^8.
 */
const GENERATOR = 0x82f6_3b78;
const ONE_BYTE = 0x0080_0000;

export class Crc {
  readonly #buffer = new Uint8Array(BUFFER_BYTES);
  #buffered = 0;
  /** The length of the whole input. */
  #length = 0;
  #crc = 0;

  add(bytes: Uint8Array): void {
    this.#length += bytes.length;
    if (this.#buffered + bytes.length > BUFFER_BYTES) this.#flush();
    if (bytes.length >= BUFFER_BYTES) {
      this.#crc = crc32c(bytes, this.#crc);
      return;
    }
    this.#buffer.set(bytes, this.#buffered);
    this.#buffered += bytes.length;
  }

  value(): number {
    this.#flush();
    return this.#crc;
  }

  /** Returns the CRC of this input followed by that of `next`, like zlib's `crc32_combine`. */
  combine(next: Crc): number {
    // Each byte that follows multiplies our CRC by x^8.
    let shifted = this.value();
    let power = ONE_BYTE;
    for (let rest = next.#length; rest > 0; rest = Math.floor(rest / 2)) {
      if (rest % 2 === 1) shifted = multiply(shifted, power);
      power = multiply(power, power);
    }
    return (shifted ^ next.value()) >>> 0;
  }

  #flush(): void {
    if (this.#buffered === 0) return;
    this.#crc = crc32c(this.#buffer.subarray(0, this.#buffered), this.#crc);
    this.#buffered = 0;
  }
}

/** Multiplies two polynomials modulo the generator. */
function multiply(a: number, b: number): number {
  let product = 0;
  let term = b;
  for (let bit = 31; bit >= 0; bit -= 1) {
    if (((a >>> bit) & 1) === 1) product ^= term;
    term = (term & 1) === 1 ? (term >>> 1) ^ GENERATOR : term >>> 1;
  }
  return product;
}
