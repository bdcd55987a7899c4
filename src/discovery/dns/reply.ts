/** Builds the reply for one client, with its ID, question, flags, OPT record and size limit. */

import { Packet } from "dns2";
import { must } from "#lib/assert.ts";
import type { Token } from "../rules/cluster.ts";
import {
  DNS_HEADER_BYTES,
  FLAG,
  MESSAGE_BYTES_MAX,
  OPT_BYTES,
  UDP_BYTES_CLASSIC,
  UDP_BYTES_MAX,
} from "./protocol.ts";
import { type QueryHead, readUint16 } from "./query.ts";

/** Undefined means that the message is not a query and gets no reply. */
export type DnsReply = Buffer | undefined;

/** An encoded answer that is independent of the client: ID 0, a lower-case question and no OPT record. */
export interface DnsAnswer {
  readonly wire: Buffer;
  /** The offset of the additional section, which is dropped first if the reply is too large. */
  readonly additionalAt: number;
  /** The offset of the SOA serial, which is updated in each reply. 0 without an SOA record. */
  readonly serialAt: number;
  /** The token that the name belongs to, if any. */
  readonly token?: Token | undefined;
}

/** The opcode and RD are copied into every reply (RFC 1035 §4.1.1). */
const COPIED_FLAGS = 0x7800 | FLAG.RD;

/** The OPT record for each value of the high rcode bits (0, or 1 for BADVERS), without and with the DO bit. */
const OPT_RECORDS = [0, 1].map((extendedRcode) =>
  [false, true].map((doFlag) =>
    Packet.Resource.encode(
      Packet.Resource.EDNS([], { udpPayloadSize: UDP_BYTES_MAX, extendedRcode, doFlag }),
    ),
  ),
);

/** Returns the size limit of a reply. Announced sizes below 512 count as 512 (RFC 6891 §6.2.3). */
export function getReplyBytesMax(query: QueryHead, overUdp: boolean): number {
  if (!overUdp) return MESSAGE_BYTES_MAX;
  return Math.min(Math.max(query.udpBytes, UDP_BYTES_CLASSIC), UDP_BYTES_MAX);
}

/** Builds a reply without records. An extended `rcode` requires EDNS. `flags` are `FLAG` bits other than QR. */
export function buildEmptyReply(query: QueryHead, message: Uint8Array, rcode: number, flags = 0): Buffer {
  const end = query.questionEnd;
  const reply = Buffer.allocUnsafe(end + (query.edns ? OPT_BYTES : 0));
  reply.set(message.subarray(0, end));
  reply.writeUInt16BE(FLAG.QR | flags | (query.flags & COPIED_FLAGS) | (rcode & 15), 2);
  reply.fill(0, 4, DNS_HEADER_BYTES);
  if (end > DNS_HEADER_BYTES) reply[5] = 1;
  if (query.edns) writeOpt(reply, end, query, rcode, 0);
  return reply;
}

/** Copies an answer and adapts it to the query. `serial` is the current SOA serial. */
export function buildReply(
  answer: DnsAnswer,
  query: QueryHead,
  message: Uint8Array,
  bytesMax: number,
  serial: number,
): Buffer {
  const { wire, additionalAt, serialAt } = answer;
  const optBytes = query.edns ? OPT_BYTES : 0;
  const whole = wire.length + optBytes <= bytesMax;
  const end = whole ? wire.length : additionalAt;
  if (end + optBytes > bytesMax)
    return buildEmptyReply(query, message, (wire[3] ?? 0) & 15, FLAG.AA | FLAG.TC);

  const reply = Buffer.allocUnsafe(end + optBytes);
  wire.copy(reply, 0, 0, end);
  reply[0] = message[0] ?? 0;
  reply[1] = message[1] ?? 0;
  reply[2] = (wire[2] ?? 0) | ((query.flags & FLAG.RD) >> 8);
  for (let at = DNS_HEADER_BYTES; at < query.questionEnd; at++) reply[at] = message[at] ?? 0;
  if (serialAt > 0) reply.writeUInt32BE(serial, serialAt);
  const additional = whole ? readUint16(wire, 10) : 0;
  reply[10] = additional >> 8;
  reply[11] = additional;
  if (query.edns) writeOpt(reply, end, query, 0, additional);
  return reply;
}

/** Writes an OPT record with version 0, our UDP size, the high rcode bits and the query's DO bit (RFC 6891 §6.1.2). */
export function writeOpt(
  reply: Buffer,
  at: number,
  query: QueryHead,
  rcode: number,
  additional: number,
): void {
  const record = OPT_RECORDS[rcode >> 4]?.[Number(query.dnssecOk)];
  reply.set(
    must(record, () => `no OPT record for the rcode ${rcode}`),
    at,
  );
  reply[10] = (additional + 1) >> 8;
  reply[11] = additional + 1;
}
