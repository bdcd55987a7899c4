/**
 * Parses and validates DNS queries.
 *
 * dns2's decoder follows chains of compression pointers without a limit, so one datagram can keep it busy for seconds. It
 * also joins labels with dots, although a label may contain one, and accepts invalid counts and OPT records. Pure.
 */
import { CLASS, DNS_HEADER_BYTES, FLAG, OPCODE, RCODE, type Rcode, TYPE } from "./protocol.ts";

export interface DnsQuery {
  readonly id: number;
  /** The second word of the header, unchanged. */
  readonly flags: number;
  readonly opcode: number;
  /** The offset after the question, or `DNS_HEADER_BYTES` if there is no question to echo. */
  readonly questionEnd: number;
  /** The question's type, or 0 without a question. */
  readonly type: number;
  readonly class: number;
  /** Whether the query has an OPT record, in which case the reply needs one. */
  readonly edns: boolean;
  /** The client's UDP size limit, or 0 without an OPT record. */
  readonly udpBytes: number;
  /** The DO bit, which the reply must copy (RFC 3225 §3). */
  readonly dnssecOk: boolean;
  /** NOERROR for a valid message, otherwise FORMERR, NOTIMP or BADVERS. */
  readonly problem: Rcode;
}

const RECORD_FIXED_BYTES = 10;
const LABEL_BYTES_MAX = 63;
const NAME_BYTES_MAX = 255;
/** The two high bits of a length byte mark a pointer (RFC 1035 §4.1.4). */
const POINTER = 0xc0;
/** The offset returned for a malformed or truncated field. */
const BROKEN = -1;

/** Reads a big-endian word. Bytes past the end read as 0, so the caller must check lengths. */
export function readUint16(bytes: Uint8Array, at: number): number {
  return ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
}

/**
 * Parses a query. Returns undefined for a message that must be ignored, because it is shorter than a header or is a
 * response. Answering responses could put two servers into an endless loop.
 */
export function readQuery(message: Uint8Array): DnsQuery | undefined {
  if (message.length < DNS_HEADER_BYTES) return undefined;
  const flags = readUint16(message, 2);
  if ((flags & FLAG.QR) !== 0) return undefined;
  const opcode = (flags >> 11) & 15;
  const questions = readUint16(message, 4);

  let at = DNS_HEADER_BYTES;
  let questionEnd = DNS_HEADER_BYTES;
  let type = 0;
  let qclass = 0;
  for (let i = 0; i < questions && at !== BROKEN; i++) {
    const fixed = skipName(message, at);
    at = fixed === BROKEN || fixed + 4 > message.length ? BROKEN : fixed + 4;
    if (questions === 1 && at !== BROKEN) {
      type = readUint16(message, at - 4);
      qclass = readUint16(message, at - 2);
      questionEnd = at;
    }
  }

  // Skip the answer and authority sections to reach the OPT record. transfer.ts reads an IXFR's authority itself.
  let passed = readUint16(message, 6) + readUint16(message, 8);
  for (; passed > 0 && at !== BROKEN; passed--) at = skipRecord(message, skipName(message, at));

  let opts = 0;
  let optAt = 0;
  let badOpt = false;
  for (let left = readUint16(message, 10); left > 0 && at !== BROKEN; left--) {
    const start = at;
    const fixed = skipName(message, start);
    at = skipRecord(message, fixed);
    if (at === BROKEN || readUint16(message, fixed) !== TYPE.OPT) continue;
    opts++;
    optAt = fixed;
    // RFC 6891 §6.1.2 allows only one OPT record, and its owner must be the root.
    badOpt ||= opts > 1 || fixed !== start + 1 || !hasWellFormedOptions(message, fixed, at);
  }

  let problem: Rcode = RCODE.NOERROR;
  if (opcode !== OPCODE.QUERY && opcode !== OPCODE.NOTIFY) problem = RCODE.NOTIMP;
  // RFC 9619 requires exactly one question.
  else if (at === BROKEN || badOpt || questions !== 1) problem = RCODE.FORMERR;
  else if (opts === 1 && message[optAt + 5] !== 0) problem = RCODE.BADVERS;

  return {
    id: readUint16(message, 0),
    flags,
    opcode,
    questionEnd,
    type,
    class: qclass,
    edns: opts > 0,
    udpBytes: opts > 0 ? readUint16(message, optAt + 2) : 0,
    // The flags, which start with DO, follow the type (2 bytes), class (2), extended rcode (1) and version (1).
    dnssecOk: opts > 0 && ((message[optAt + 6] ?? 0) & 0x80) !== 0,
    problem,
  };
}

/** Returns the rcode with which to reject a query, or NOERROR if it can be looked up. */
export function checkQuery(query: DnsQuery): Rcode {
  if (query.problem !== RCODE.NOERROR) return query.problem;
  if (query.class === CLASS.ANY || query.class === CLASS.NONE || query.type === TYPE.OPT)
    return RCODE.FORMERR;
  return query.class === CLASS.IN ? RCODE.NOERROR : RCODE.REFUSED;
}

/** A placeholder for a label with a byte that never occurs in published names. */
export const UNUSABLE_LABEL = "\0";

/** Maps each byte allowed in published names to its lower-case character. */
const PLAIN: readonly (string | undefined)[] = Array.from({ length: 256 }, (_value, byte) => {
  const character = String.fromCharCode(byte);
  return /[A-Za-z0-9_-]/.test(character) ? character.toLowerCase() : undefined;
});

/**
 * Returns the question's labels in lower case. A label with a dot or another unusual byte becomes `UNUSABLE_LABEL`, so
 * the labels can safely be joined with dots.
 */
export function readQuestionLabels(message: Uint8Array): string[] {
  const labels: string[] = [];
  let at = DNS_HEADER_BYTES;
  for (let length = message[at] ?? 0; length !== 0; length = message[at] ?? 0) {
    const end = at + 1 + length;
    let label = "";
    for (at++; at < end; at++) label += PLAIN[message[at] ?? 0] ?? UNUSABLE_LABEL;
    labels.push(label.includes(UNUSABLE_LABEL) ? UNUSABLE_LABEL : label);
  }
  return labels;
}

/**
 * Returns the offset after a name, or BROKEN. Compression pointers must point backwards, so the first name in a message
 * is never compressed.
 */
function skipName(message: Uint8Array, start: number): number {
  let at = start;
  while (at < message.length) {
    const length = message[at] ?? 0;
    if (length === 0) return at + 1 - start <= NAME_BYTES_MAX ? at + 1 : BROKEN;
    if (length >= POINTER) {
      const target = readUint16(message, at) & 0x3fff;
      return at + 2 <= message.length && target >= DNS_HEADER_BYTES && target < start ? at + 2 : BROKEN;
    }
    if (length > LABEL_BYTES_MAX) return BROKEN;
    at += 1 + length;
  }
  return BROKEN;
}

/** Takes the offset after a record's owner name and returns the offset after the record. Either may be BROKEN. */
function skipRecord(message: Uint8Array, fixed: number): number {
  if (fixed === BROKEN || fixed + RECORD_FIXED_BYTES > message.length) return BROKEN;
  const end = fixed + RECORD_FIXED_BYTES + readUint16(message, fixed + 8);
  return end <= message.length ? end : BROKEN;
}

/** Returns whether the options of the OPT record at `fixed` end exactly at `end`. */
function hasWellFormedOptions(message: Uint8Array, fixed: number, end: number): boolean {
  let at = fixed + RECORD_FIXED_BYTES;
  while (at + 4 <= end) at += 4 + readUint16(message, at + 2);
  return at === end;
}
