/** Transfers a zone as a secondary name server does. */
import { connect } from "node:net";
import dnsPacket, { type Answer } from "dns-packet";
import { EnvironmentError } from "#lib/errors.ts";

/** Over TCP, each message follows its length (RFC 1035 §4.2.2). */
const LENGTH_BYTES = 2;
const ANSWER_COUNT_OFFSET = 6;

/**
 * Sends a query on a new connection, and returns all bytes of the response.
 * @param serial Asks for the changes since this serial (IXFR), instead of the whole zone (AXFR).
 */
export async function requestTransfer(port: number, name: string, serial?: number): Promise<Buffer> {
  const query = dnsPacket.streamEncode({
    type: "query",
    questions: [{ name, type: serial === undefined ? "AXFR" : "IXFR" }],
    authorities:
      serial === undefined ? [] : [{ type: "SOA", name, data: { mname: name, rname: name, serial } }],
  });
  return Buffer.concat(await connect(port, "127.0.0.1").end(query).toArray());
}

function* splitMessages(response: Buffer): Generator<Buffer> {
  for (let at = 0; at < response.length;) {
    const start = at + LENGTH_BYTES;
    at = start + response.readUInt16BE(at);
    if (at > response.length) throw new EnvironmentError("benchmark_failed", "a zone transfer was cut off");
    yield response.subarray(start, at);
  }
}

/** Counts a transfer's records without decoding them. The SOA record counts twice, because it also ends the transfer. */
export function countRecords(response: Buffer): number {
  return splitMessages(response).reduce((sum, message) => sum + message.readUInt16BE(ANSWER_COUNT_OFFSET), 0);
}

export function decodeRecords(response: Buffer): Answer[] {
  return [...splitMessages(response)].flatMap((message) => dnsPacket.decode(message).answers ?? []);
}

/** Formats the records of a whole transfer as a master file (RFC 1035 §5.1). */
export function formatRecords(records: readonly Answer[]): string {
  const formatRecord = (record: Answer): string =>
    `${record.name}. ${"ttl" in record ? record.ttl : 0} IN ${record.type} ${formatData(record)}\n`;
  return records.slice(0, -1).map(formatRecord).join("");
}

function formatData(record: Answer): string {
  switch (record.type) {
    case "A":
    case "AAAA":
      return record.data;
    case "NS":
      return `${record.data}.`;
    case "MX":
      // The root, which says that a domain takes no mail, is decoded with its dot.
      return `${record.data.preference} ${record.data.exchange.replace(/\.?$/, ".")}`;
    case "SRV":
      return `${record.data.priority} ${record.data.weight} ${record.data.port} ${record.data.target}.`;
    case "TXT":
      return [record.data]
        .flat()
        .map((text) => JSON.stringify(text.toString()))
        .join(" ");
    case "SOA": {
      const { mname, rname, serial, refresh, retry, expire, minimum } = record.data;
      return `${mname}. ${rname}. ${serial} ${refresh} ${retry} ${expire} ${minimum}`;
    }
    default:
      throw new EnvironmentError(
        "benchmark_failed",
        `${record.name} has an unexpected ${record.type} record`,
      );
  }
}
