/**
 * Assembles DNS messages (RFC 1035 §4), and compresses their owner names. It encodes SOA and the records that every cluster
 * has (SRV, A and TXT), because dns2 keeps each bit in an array element, which is slow. dns2 encodes the rarer ones.
 *
 * dns2 cannot encode whole messages for us, because it has no size limit and its time grows with the square of the size.
 * It would also compress the targets of SRV records, which RFC 2782 forbids and etcd 3.4 cannot read.
 */
import { Packet, type Resource } from "dns2";
import ipaddr from "ipaddr.js";
import { assert, unreachable } from "#lib/assert.ts";
import type { RRset, Soa, Srv } from "../rules/dns/dns-records.ts";
import { CLASS, DNS_HEADER_BYTES, MESSAGE_BYTES_MAX, TYPE } from "./protocol.ts";
import { readUint16 } from "./query.ts";

export type Section = "answer" | "authority" | "additional";

export interface MessageHeader {
  readonly id: number;
  /** `FLAG` bits. */
  readonly flags: number;
  readonly opcode: number;
  /** Only the low four bits are written. The high bits belong in the OPT record (RFC 6891 §6.1.3). */
  readonly rcode: number;
}

/** The offset of each section's record count in the header. */
const COUNT_AT: Readonly<Record<Section, number>> = { answer: 6, authority: 8, additional: 10 };
const SECTIONS: readonly Section[] = ["answer", "authority", "additional"];
const FIRST_BYTES = 1024;
const POINTER = 0xc000;
/** A pointer has 14 bits (RFC 1035 §4.1.4). */
export const POINTER_REACH = 0x4000;
const TXT_STRING_BYTES_MAX = 255;
/** The size of a record without data whose owner is the root. */
const ROOT_RECORD_BYTES = 11;
const DOT = 0x2e;
const DIGIT_ZERO = 0x30;

/** Thrown and caught inside `add` when a record set does not fit. */
class Overflow extends Error {}

export class MessageWriter {
  #bytes: Buffer;
  readonly #bytesMax: number;
  #at = DNS_HEADER_BYTES;
  #section = 0;
  /** The offsets of names that compression pointers may refer to, keyed in lower case. */
  readonly #names = new Map<string, number>();
  /** The names added by the current record set. They are removed if it does not fit. */
  #newNames: string[] = [];
  #serialAt = 0;

  /** @param bytesMax The size limit of the message, at most 65,535. */
  constructor(header: MessageHeader, bytesMax: number) {
    assert(
      bytesMax <= MESSAGE_BYTES_MAX,
      () => `a DNS message of ${bytesMax} bytes exceeds the 16-bit length prefix`,
    );
    this.#bytesMax = bytesMax;
    this.#bytes = Buffer.allocUnsafe(Math.min(FIRST_BYTES, bytesMax)).fill(0, 0, DNS_HEADER_BYTES);
    this.#setUint16(0, header.id);
    this.#setUint16(2, header.flags | (header.opcode << 11) | (header.rcode & 15));
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#at;
  }

  /** The offset of the last SOA record's serial, or 0 without an SOA record. */
  get serialAt(): number {
    return this.#serialAt;
  }

  /** Writes a question of class IN. The name has no trailing dot. */
  writeQuestion(name: string, type: number): void {
    this.#writeName(name);
    this.#writeUint16(type);
    this.#writeUint16(CLASS.IN);
    this.#setUint16(4, 1);
  }

  /**
   * Adds a record set. Sections must be filled in order.
   * @returns false, with nothing written, if the set does not fit.
   */
  add(section: Section, set: RRset): boolean {
    assert(SECTIONS.indexOf(section) >= this.#section, () => `section ${section} is out of order`);
    this.#section = SECTIONS.indexOf(section);
    const start = this.#at;
    this.#newNames = [];
    try {
      this.#writeRecords(set);
    } catch (error) {
      if (!(error instanceof Overflow)) throw error;
      this.#at = start;
      for (const name of this.#newNames) this.#names.delete(name);
      return false;
    }
    const countAt = COUNT_AT[section];
    this.#setUint16(countAt, readUint16(this.#bytes, countAt) + set.data.length);
    return true;
  }

  /** Returns the message, which may be in Node's buffer pool, so copy it to keep it. The writer must not be used afterwards. */
  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  #writeRecords(set: RRset): void {
    switch (set.type) {
      case "SRV":
        return this.#writeEach(set, set.data, (srv) => this.#writeSrv(srv));
      case "A":
        return this.#writeEach(set, set.data, (address) => this.#writeIpv4(address));
      case "TXT":
        return this.#writeEach(set, set.data, (strings) => this.#writeTxt(strings));
      case "SOA":
        return this.#writeEach(set, set.data, (soa) => this.#writeSoa(soa));
      default:
        return this.#writeEach(set, toDns2Fields(set), (it) => this.#writeBytes(encodeWithDns2(set, it)));
    }
  }

  #writeEach<T>({ name, type, ttl }: RRset, values: readonly T[], writeData: (value: T) => void): void {
    const lower = name.toLowerCase();
    for (const value of values) {
      this.#writeName(name, lower);
      this.#writeUint16(TYPE[type]);
      this.#writeUint16(CLASS.IN);
      this.#writeUint32(ttl);
      const lengthAt = this.#reserve(2);
      writeData(value);
      this.#setUint16(lengthAt, this.#at - lengthAt - 2);
    }
  }

  #writeSrv({ priority, weight, port, target }: Srv): void {
    this.#writeUint16(priority);
    this.#writeUint16(weight);
    this.#writeUint16(port);
    this.#writeLabels(target, target.length);
    this.#writeUint8(0);
  }

  #writeIpv4(address: string): void {
    let byte = 0;
    for (let i = 0; i < address.length; i++) {
      const code = address.charCodeAt(i);
      if (code === DOT) this.#writeUint8(byte);
      byte = code === DOT ? 0 : 10 * byte + code - DIGIT_ZERO;
    }
    this.#writeUint8(byte);
  }

  /** A record needs at least one string, and a long text is split into several. */
  #writeTxt(strings: readonly string[]): void {
    for (const text of strings.length === 0 ? [""] : strings) {
      for (let from = 0; from === 0 || from < text.length; from += TXT_STRING_BYTES_MAX)
        this.#writeString(text.slice(from, from + TXT_STRING_BYTES_MAX));
    }
  }

  /** dns2 could not write the dot of a mailbox such as `first.last@example.com`. */
  #writeSoa({ mname, rname, serial, refresh, retry, expire, minimum }: Soa): void {
    this.#writeName(mname);
    for (const escaped of rname.split(/(?<!\\)\./)) {
      const label = escaped.replaceAll("\\.", ".");
      checkLabelLength(label.length);
      this.#writeString(label);
    }
    this.#writeUint8(0);
    this.#serialAt = this.#at;
    for (const value of [serial, refresh, retry, expire, minimum]) this.#writeUint32(value);
  }

  /** Writes the labels that no earlier name ends in, and then a pointer to the rest. */
  #writeName(name: string, lower = name.toLowerCase()): void {
    let from = 0;
    let known: number | undefined;
    for (; from < name.length; from = findLabelEnd(name, from) + 1) {
      const rest = lower.slice(from);
      known = this.#names.get(rest);
      if (known !== undefined) break;
      if (this.#at + from >= POINTER_REACH) continue;
      this.#names.set(rest, this.#at + from);
      this.#newNames.push(rest);
    }
    this.#writeLabels(name, from - 1);
    if (known === undefined) this.#writeUint8(0);
    else this.#writeUint16(POINTER | known);
  }

  /** Writes the labels before `end`. It copies their text at once, and then replaces each dot with a length. */
  #writeLabels(name: string, end: number): void {
    if (end <= 0) return;
    const at = this.#reserve(1 + end);
    this.#bytes.write(name, at + 1, end, "latin1");
    for (let from = 0; from < end;) {
      const length = findLabelEnd(name, from) - from;
      this.#bytes[at + from] = checkLabelLength(length);
      from += 1 + length;
    }
  }

  /** Writes an ASCII text, after a byte with its length. */
  #writeString(text: string): void {
    const at = this.#reserve(1 + text.length);
    this.#bytes[at] = text.length;
    this.#bytes.write(text, at + 1, "latin1");
  }

  #writeBytes(bytes: Uint8Array): void {
    const at = this.#reserve(bytes.length);
    this.#bytes.set(bytes, at);
  }

  #writeUint8(value: number): void {
    const at = this.#reserve(1);
    this.#bytes[at] = value;
  }

  #writeUint16(value: number): void {
    this.#setUint16(this.#reserve(2), value);
  }

  #writeUint32(value: number): void {
    this.#writeUint16(value >>> 16);
    this.#writeUint16(value);
  }

  #setUint16(at: number, value: number): void {
    this.#bytes[at] = value >>> 8;
    this.#bytes[at + 1] = value;
  }

  /** Returns the offset of the next `length` bytes. It may replace `#bytes`. */
  #reserve(length: number): number {
    const at = this.#at;
    this.#at += length;
    if (this.#at > this.#bytes.length) this.#grow();
    return at;
  }

  #grow(): void {
    if (this.#at > this.#bytesMax) throw new Overflow();
    const grown = Buffer.allocUnsafe(Math.min(2 * this.#at, this.#bytesMax));
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}

function findLabelEnd(name: string, from: number): number {
  const dot = name.indexOf(".", from);
  return dot === -1 ? name.length : dot;
}

function checkLabelLength(length: number): number {
  assert(length >= 1 && length <= 63, () => `invalid DNS label length of ${length} bytes`);
  return length;
}

/** Returns the data of one record. dns2 encodes a whole record, so this gives it the root as its owner, and cuts that off. */
function encodeWithDns2({ type }: RRset, fields: Partial<Resource>): Uint8Array {
  const resource = new Packet.Resource({ name: "", type: TYPE[type], class: CLASS.IN, ttl: 0, ...fields });
  return Packet.Resource.encode(resource).subarray(ROOT_RECORD_BYTES);
}

/** Returns the data of each record in a set, as dns2 names it. */
function toDns2Fields(
  set: Exclude<RRset, { type: "SOA" | "SRV" | "A" | "TXT" }>,
): readonly Partial<Resource>[] {
  switch (set.type) {
    case "AAAA":
      // dns2 corrupts an address that ends in dotted decimal.
      return set.data.map((address) => ({ address: ipaddr.IPv6.parse(address).toNormalizedString() }));
    case "NS":
      return set.data.map((ns) => ({ ns }));
    case "CAA":
      return set.data.map((value) => ({ flags: 0, tag: "issue", value }));
    case "MX":
      return set.data.map((exchange) => ({ priority: 0, exchange }));
    default:
      return unreachable(set);
  }
}
