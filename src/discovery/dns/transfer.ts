/**
 * Zone transfers over TCP (AXFR, RFC 5936; IXFR, RFC 1995). A transfer sends a consistent snapshot with a
 * serial read before it started. A concurrent change has a higher serial, so its NOTIFY triggers another transfer.
 */
import { Packet } from "dns2";
import { assert } from "#lib/assert.ts";
import type { Logger } from "#lib/log/logger.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import type { Networks } from "#lib/networks.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import type { RRset } from "../rules/dns-records.ts";
import { hashToken } from "../rules/hash-token.ts";
import { MessageWriter } from "./message.ts";
import { CLASS, FLAG, MESSAGE_BYTES_MAX, OPCODE, OPT_BYTES, RCODE, TYPE } from "./protocol.ts";
import { type DnsQuery, readQuery } from "./query.ts";
import { buildEmptyReply, writeOpt } from "./reply.ts";
import type { Responder } from "./responder.ts";
import type { Zone } from "./zone.ts";

/** The maximum number of concurrent transfers. Further requests get SERVFAIL, which secondaries retry. */
const TRANSFERS_MAX = 10;

export interface TransferOptions {
  readonly responder: Pick<Responder, "findZoneByName" | "getSoa" | "listZoneRecords">;
  /** The networks that may transfer zones. */
  readonly allowed: Networks;
  readonly logger: Logger;
}

export class ZoneTransfers {
  readonly #options: TransferOptions;
  readonly #logRejection = createThrottledLog((msg, fields) => this.#options.logger.warn(msg, fields));
  readonly #logDamage = createThrottledLog((msg, fields) => this.#options.logger.warn(msg, fields));
  #running = 0;
  /** The number of successful transfers. */
  completed = 0;

  constructor(options: TransferOptions) {
    this.#options = options;
  }

  /** Answers a TCP query, or returns undefined if it is not a transfer request. */
  answer(message: Uint8Array, from: string): Uint8Array | AsyncIterable<Uint8Array> | undefined {
    const { responder, allowed } = this.#options;
    const query = readQuery(message);
    // The responder rejects invalid queries.
    if (query?.problem !== RCODE.NOERROR || query.opcode !== OPCODE.QUERY || query.class !== CLASS.IN)
      return undefined;
    if (query.type !== TYPE.AXFR && query.type !== TYPE.IXFR) return undefined;

    const zone = responder.findZoneByName(query.name);
    if (!allowed.has(from)) {
      const cure = "allow the client with --dns-secondary or --dns-allow-transfer";
      this.#logRejection("refused a zone transfer", { from, zone: zone?.name, cure });
      return buildEmptyReply(query, message, RCODE.REFUSED);
    }
    if (zone === undefined) return buildEmptyReply(query, message, RCODE.NOTAUTH);
    if (query.type === TYPE.IXFR) {
      const soa = responder.getSoa(zone);
      const serial = readClientSerial(message);
      if (serial !== undefined && isCurrent(serial, soa.data[0]?.serial ?? 0))
        return buildUpToDateReply(query, zone, soa);
    }
    if (this.#running >= TRANSFERS_MAX) return buildEmptyReply(query, message, RCODE.SERVFAIL);
    return this.#stream(query, zone, from);
  }

  async *#stream(query: DnsQuery, zone: Zone, from: string): AsyncGenerator<Uint8Array> {
    const { responder, logger } = this.#options;
    this.#running++;
    const startedAt = performance.now();
    try {
      const soa = responder.getSoa(zone);
      let writer = startMessage(query, zone.name);
      let records = 0;
      let bytes = 0;
      const finish = (): Uint8Array => {
        const message = finishMessage(writer, query);
        bytes += message.length;
        return message;
      };
      const onDamaged = ({ token }: TokenCluster, error: unknown): void =>
        this.#logDamage("left a token with malformed data out of a zone transfer", {
          zone: zone.name,
          "token-hash": hashToken(token),
          error,
        });
      // A transfer starts and ends with the SOA record (RFC 5936 §2.2).
      for (const sets of [[soa], responder.listZoneRecords(zone, onDamaged), [soa]]) {
        for await (const set of sets) {
          records += set.data.length;
          if (writer.add("answer", set)) continue;
          yield finish();
          writer = startMessage(query);
          const fits = writer.add("answer", set);
          assert(
            fits,
            () => `${set.data.length} ${set.type} records of ${set.name} do not fit in one message`,
          );
        }
      }
      yield finish();
      this.completed++;
      const serial = soa.data[0]?.serial;
      const tookMs = Math.round(performance.now() - startedAt);
      logger.info("transferred a zone", { zone: zone.name, to: from, serial, records, bytes, tookMs });
    } finally {
      this.#running--;
    }
  }
}

/** Builds the reply for a client that is up to date (RFC 1995 §2). */
function buildUpToDateReply(query: DnsQuery, zone: Zone, soa: RRset): Uint8Array {
  const writer = startMessage(query, zone.name);
  writer.add("answer", soa);
  return finishMessage(writer, query);
}

/**
 * Starts one message of a transfer.
 * @param zone Set only for the first message, which repeats the question.
 */
function startMessage(query: DnsQuery, zone?: string): MessageWriter {
  const flags = FLAG.QR | FLAG.AA | (query.flags & FLAG.RD);
  const header = { id: query.id, flags, opcode: OPCODE.QUERY, rcode: RCODE.NOERROR };
  const writer = new MessageWriter(header, MESSAGE_BYTES_MAX - OPT_BYTES);
  if (zone !== undefined) writer.writeQuestion(zone, query.type);
  return writer;
}

function finishMessage(writer: MessageWriter, query: DnsQuery): Uint8Array {
  const message = writer.finish();
  if (!query.edns) return message;
  const withOpt = Buffer.allocUnsafe(message.length + OPT_BYTES);
  withOpt.set(message);
  writeOpt(withOpt, message.length, query, RCODE.NOERROR, 0);
  return withOpt;
}

/** Returns the serial in an IXFR query's authority section, if there is one (RFC 1995 §3). The query must be valid. */
function readClientSerial(message: Uint8Array): number | undefined {
  return Packet.parse(Buffer.from(message)).authorities[0]?.serial;
}

/** Whether the client has our serial or a later one, in RFC 1982 arithmetic. */
function isCurrent(client: number, ours: number): boolean {
  return (client - ours) >>> 0 < 0x8000_0000;
}
