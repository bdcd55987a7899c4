/**
 * Assembles DNS messages (RFC 1035 §4). dns2 encodes each record except SOA, and this file compresses the owner names.
 *
 * dns2 cannot encode whole messages for us, because it has no size limit and its time grows with the square of the size.
 * It would also compress the targets of SRV records, which RFC 2782 forbids and etcd 3.4 cannot read. It leaves them
 * alone in a record that is encoded by itself.
 */
import { Packet, type Resource } from "dns2";
import ipaddr from "ipaddr.js";
import { assert, unreachable } from "#lib/assert.ts";
import type { RRset, Soa } from "../rules/dns/dns-records.ts";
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
const POINTER_REACH = 0x4000;
const TXT_STRING_BYTES_MAX = 255;

/** Thrown and caught inside `add` when a record set does not fit. */
class Overflow extends Error {}

export class MessageWriter {
  #bytes: Uint8Array;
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
    this.#bytes = new Uint8Array(Math.min(FIRST_BYTES, bytesMax));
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

  /** Returns the message. The writer must not be used afterwards. */
  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  #writeRecords(set: RRset): void {
    if (set.type === "SOA") {
      for (const soa of set.data) this.#writeSoa(set, soa);
      return;
    }
    // Let dns2 encode the record with the root as its owner, and replace that one byte with the compressed name.
    const common = { name: "", type: Packet.TYPE[set.type], class: CLASS.IN, ttl: set.ttl };
    for (const fields of toDns2Fields(set)) {
      const resource = new Packet.Resource({ ...common, ...fields });
      this.#writeName(set.name);
      for (const byte of Packet.Resource.encode(resource).subarray(1)) this.#writeUint8(byte);
    }
  }

  /** Encodes an SOA record without dns2, which cannot write the dot of a mailbox such as `first.last@example.com`. */
  #writeSoa({ name, ttl }: RRset, { mname, rname, serial, refresh, retry, expire, minimum }: Soa): void {
    this.#writeName(name);
    for (const word of [TYPE.SOA, CLASS.IN, ttl >>> 16, ttl, 0]) this.#writeUint16(word);
    const dataAt = this.#at;
    this.#writeName(mname);
    for (const label of rname.split(/(?<!\\)\./)) this.#writeLabel(label.replaceAll("\\.", "."));
    this.#writeUint8(0);
    this.#serialAt = this.#at;
    for (const value of [serial, refresh, retry, expire, minimum]) {
      this.#writeUint16(value >>> 16);
      this.#writeUint16(value);
    }
    this.#setUint16(dataAt - 2, this.#at - dataAt);
  }

  #writeName(name: string): void {
    let rest = name.toLowerCase();
    let own = name;
    while (own !== "") {
      const known = this.#names.get(rest);
      if (known !== undefined) {
        this.#writeUint16(POINTER | known);
        return;
      }
      if (this.#at < POINTER_REACH) {
        this.#names.set(rest, this.#at);
        this.#newNames.push(rest);
      }
      const end = own.includes(".") ? own.indexOf(".") : own.length;
      this.#writeLabel(own.slice(0, end));
      own = own.slice(end + 1);
      rest = rest.slice(end + 1);
    }
    this.#writeUint8(0);
  }

  #writeLabel(label: string): void {
    assert(
      label.length >= 1 && label.length <= 63,
      () => `invalid DNS label length of ${label.length} bytes`,
    );
    this.#writeUint8(label.length);
    for (let i = 0; i < label.length; i++) this.#writeUint8(label.charCodeAt(i));
  }

  #writeUint8(value: number): void {
    if (this.#at >= this.#bytes.length) this.#grow();
    this.#bytes[this.#at++] = value;
  }

  #writeUint16(value: number): void {
    this.#writeUint8(value >>> 8);
    this.#writeUint8(value);
  }

  #setUint16(at: number, value: number): void {
    this.#bytes[at] = value >>> 8;
    this.#bytes[at + 1] = value;
  }

  #grow(): void {
    if (this.#bytes.length >= this.#bytesMax) throw new Overflow();
    const grown = new Uint8Array(Math.min(2 * this.#bytes.length, this.#bytesMax));
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}

/** Returns the data of each record in a set, as dns2 names it. */
function toDns2Fields(set: Exclude<RRset, { type: "SOA" }>): readonly Partial<Resource>[] {
  switch (set.type) {
    case "SRV":
      return set.data;
    case "A":
      return set.data.map((address) => ({ address }));
    case "AAAA":
      // dns2 corrupts an address that ends in dotted decimal.
      return set.data.map((address) => ({ address: ipaddr.IPv6.parse(address).toNormalizedString() }));
    case "NS":
      return set.data.map((ns) => ({ ns }));
    case "CAA":
      return set.data.map((value) => ({ flags: 0, tag: "issue", value }));
    case "TXT":
      return set.data.map((strings) => ({
        data: (strings.length === 0 ? [""] : strings).flatMap(splitText),
      }));
    case "MX":
      return set.data.map((exchange) => ({ priority: 0, exchange }));
    default:
      return unreachable(set);
  }
}

/**
 * Splits ASCII text into strings of at most 255 bytes, because dns2 corrupts a string whose length does not fit in one
 * byte.
 */
function splitText(text: string): string[] {
  return text.match(new RegExp(`.{1,${TXT_STRING_BYTES_MAX}}`, "gs")) ?? [""];
}
