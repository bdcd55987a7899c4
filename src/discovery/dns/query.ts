/**
 * Reads DNS queries in two steps. `readQueryHead` only looks at fixed offsets, which is enough to send a cached answer
 * or to turn a flood away. `readQuery` adds the name. It lets dns2 decode any message that is more than a plain query,
 * behind a check for dns2's known defects.
 */
import { Packet } from "dns2";
import {
  CLASS,
  DNS_HEADER_BYTES,
  FLAG,
  OPCODE,
  OPT_BYTES,
  RCODE,
  type Rcode,
  TYPE,
  UDP_BYTES_MAX,
} from "./protocol.ts";

/** The fields of a query that are needed to build its reply. */
export interface QueryHead {
  /** The second word of the header, unchanged. */
  readonly flags: number;
  /** The offset after the question, or `DNS_HEADER_BYTES` if there is no question to echo. */
  readonly questionEnd: number;
  /** The question's type, or 0 without a question. */
  readonly type: number;
  /** Whether the query has an OPT record, in which case the reply needs one. */
  readonly edns: boolean;
  /** The client's UDP size limit, or 0 without an OPT record. */
  readonly udpBytes: number;
  /** The DO bit, which the reply must copy (RFC 3225 §3). */
  readonly dnssecOk: boolean;
  /** Whether this is a standard query of class IN, with no record other than a valid OPT. */
  readonly isPlain: boolean;
}

export interface DnsQuery extends QueryHead {
  readonly id: number;
  readonly opcode: number;
  /** The question's name in lower case, with `UNUSABLE_BYTE` for each byte that never occurs in published names. */
  readonly name: string;
  readonly class: number;
  /** NOERROR for a valid message, otherwise FORMERR, NOTIMP or BADVERS. */
  readonly problem: Rcode;
}

export const UNUSABLE_BYTE = "\0";

/**
 * dns2 follows every chain of compression pointers to its end, so a large message with many records keeps it busy for
 * seconds. A larger query gets FORMERR. The size is the one that our OPT record announces, and the records are an SOA,
 * an OPT and a signature.
 */
export const QUERY_BYTES_MAX = UDP_BYTES_MAX;
const RECORDS_MAX = 3;
const LABEL_BYTES_MAX = 63;
const NAME_BYTES_MAX = 255;
const DOT = 0x2e;
/** The character that stands for each byte of a label in `DnsQuery.name`. */
const NAME_CHARS = Uint8Array.from({ length: 256 }, (_value, byte) =>
  String.fromCharCode(byte)
    .replace(/[^\w-]/, UNUSABLE_BYTE)
    .toLowerCase()
    .charCodeAt(0),
);
const nameBytes = Buffer.alloc(NAME_BYTES_MAX);

/** Reads a big-endian word. Bytes past the end read as 0, so the caller must check lengths. */
export function readUint16(bytes: Uint8Array, at: number): number {
  return ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
}

/**
 * Reads the header, and an OPT record if it directly follows the question. Returns undefined for a message that must be
 * ignored, because it is shorter than a header or is a response. Answering responses could put two servers into an
 * endless loop.
 */
export function readQueryHead(message: Uint8Array): QueryHead | undefined {
  const flags = readUint16(message, 2);
  if (message.length < DNS_HEADER_BYTES || (flags & FLAG.QR) !== 0) return undefined;
  const end = findQuestionEnd(message);
  const hasQuestion = end > DNS_HEADER_BYTES;
  const hasRoom = readUint16(message, 10) > 0 && end + OPT_BYTES <= message.length;
  const edns = hasRoom && message[end] === 0 && readUint16(message, end + 1) === TYPE.OPT;
  const isStandard = getOpcode(flags) === OPCODE.QUERY && readUint16(message, end - 2) === CLASS.IN;
  const isComplete = countRecords(message) === Number(edns) && (!edns || isValidOpt(message, end));
  return {
    flags,
    questionEnd: end,
    type: hasQuestion ? readUint16(message, end - 4) : 0,
    edns,
    udpBytes: edns ? readUint16(message, end + 3) : 0,
    dnssecOk: edns && readUint16(message, end + 7) >= 0x8000,
    isPlain: hasQuestion && isStandard && isComplete && message.length <= QUERY_BYTES_MAX,
  };
}

/** Decodes a query. Returns undefined for a message that must be ignored. */
export function readQuery(message: Uint8Array): DnsQuery | undefined {
  const head = readQueryHead(message);
  if (head === undefined) return undefined;
  return head.isPlain ? readPlainQuery(message, head) : decodeQuery(message, head);
}

/** `readQueryHead` has already checked everything, and dns2 would take four times as long. */
function readPlainQuery(message: Uint8Array, head: QueryHead): DnsQuery {
  const { flags, questionEnd, type, edns, udpBytes, dnssecOk, isPlain } = head;
  const id = readUint16(message, 0);
  const name = readName(message, questionEnd);
  // V8 is several times slower with a spread that is followed by further properties.
  return {
    flags,
    questionEnd,
    type,
    edns,
    udpBytes,
    dnssecOk,
    isPlain,
    id,
    name,
    opcode: OPCODE.QUERY,
    class: CLASS.IN,
    problem: RCODE.NOERROR,
  };
}

/** Decodes any query with dns2. */
export function decodeQuery(message: Uint8Array, head: QueryHead): DnsQuery {
  const packet = decodeSafely(message, head);
  const question = packet?.questions[0];
  const [opt, secondOpt] = packet?.additionals.filter(({ type }) => type === TYPE.OPT) ?? [];
  const opcode = getOpcode(head.flags);

  let problem: Rcode = RCODE.NOERROR;
  if (opcode !== OPCODE.QUERY && opcode !== OPCODE.NOTIFY) problem = RCODE.NOTIMP;
  // RFC 6891 §6.1.2 allows only one OPT record, and its owner must be the root.
  else if (packet?.errors.length !== 0 || secondOpt !== undefined || opt?.name) problem = RCODE.FORMERR;
  else if (opt?.version) problem = RCODE.BADVERS;

  return {
    ...head,
    ...(opt && { edns: true, udpBytes: opt.class, dnssecOk: opt.doFlag === true }),
    id: readUint16(message, 0),
    opcode,
    name: question === undefined ? "" : readName(message, head.questionEnd),
    class: question?.class ?? 0,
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

/** Returns undefined for a message that has no usable question, or is too large to be given to dns2. */
function decodeSafely(message: Uint8Array, { questionEnd, isPlain }: QueryHead): Packet | undefined {
  const isSmall = message.length <= QUERY_BYTES_MAX && countRecords(message) <= RECORDS_MAX;
  if (!isSmall || questionEnd === DNS_HEADER_BYTES) return undefined;
  // dns2 reads one byte past a client subnet such as an IPv6 /56, which public resolvers send.
  const copy = Buffer.concat([message], message.length + Number(isPlain));
  return Packet.parse(copy);
}

/** Reads the question's name. dns2 joins labels with dots, so with it a dot inside a label would read as the label's end. */
function readName(message: Uint8Array, questionEnd: number): string {
  // The name ends in a zero byte, which is followed by the type and the class.
  const length = questionEnd - 5 - DNS_HEADER_BYTES;
  for (let i = 0, lengthAt = 0; i < length; i++) {
    const byte = message[DNS_HEADER_BYTES + i] ?? 0;
    nameBytes[i] = i === lengthAt ? DOT : (NAME_CHARS[byte] ?? 0);
    if (i === lengthAt) lengthAt += 1 + byte;
  }
  return nameBytes.toString("latin1", 1, length);
}

/** Returns `DNS_HEADER_BYTES` unless there is exactly one question (RFC 9619), complete and without a pointer. */
function findQuestionEnd(message: Uint8Array): number {
  let at = DNS_HEADER_BYTES;
  const limit = Math.min(message.length - 4, at + NAME_BYTES_MAX);
  while (at < limit) {
    const length = message[at] ?? 0;
    if (length > LABEL_BYTES_MAX) break;
    at += 1 + length;
    if (length === 0) return readUint16(message, 4) === 1 ? at + 4 : DNS_HEADER_BYTES;
  }
  return DNS_HEADER_BYTES;
}

/** Whether the OPT record at `start` has version 0, and options that end exactly where the record ends. */
function isValidOpt(message: Uint8Array, start: number): boolean {
  let at = start + OPT_BYTES;
  const end = at + readUint16(message, at - 2);
  while (at + 4 <= end && end <= message.length) at += 4 + readUint16(message, at + 2);
  return at === end && message[start + 6] === 0;
}

function countRecords(message: Uint8Array): number {
  return readUint16(message, 6) + readUint16(message, 8) + readUint16(message, 10);
}

function getOpcode(flags: number): number {
  return (flags >> 11) & 15;
}
