/**
 * Builds DNS queries, and formats answers as zone-file text. Answers are decoded by dns-packet, independently of our
 * own code.
 */
import dnsPacket from "dns-packet";
import { FLAG, TYPE } from "#discovery/dns/protocol.ts";
import type { RRset } from "#discovery/rules/dns/dns-records.ts";
import { parseRecordType } from "./types.ts";

const RCODES = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "6", "7", "8", "NOTAUTH"];

export interface QueryShape {
  readonly name: string;
  readonly type: string;
  readonly id?: number;
  readonly class?: number;
  readonly opcode?: number;
  /** The header flags. The default is RD. */
  readonly flags?: number;
  /** Each OPT record's UDP size, version, DO bit and options in hexadecimal. */
  readonly opts?: readonly {
    readonly size: number;
    readonly version?: number;
    readonly dnssecOk?: boolean;
    readonly options?: string;
  }[];
}

/** Encodes a name such as `a.b`. The only escape that it supports is `\DDD`. */
function encodeWireName(name: string): Buffer {
  const labels = name === "" || name === "." ? [] : name.replace(/\.$/, "").split(".");
  const parts = labels.map((label) => {
    const text = label.replaceAll(/\\(\d{3})/g, (_match, code: string) => String.fromCharCode(Number(code)));
    return String.fromCharCode(text.length) + text;
  });
  return Buffer.from(`${parts.join("")}\0`, "latin1");
}

export function buildDnsQuery(shape: QueryShape): Buffer {
  const header = Buffer.alloc(12);
  header.writeUInt16BE(shape.id ?? 0x1234, 0);
  header.writeUInt16BE((shape.flags ?? FLAG.RD) | ((shape.opcode ?? 0) << 11), 2);
  header.writeUInt16BE(1, 4);
  header.writeUInt16BE(shape.opts?.length ?? 0, 10);
  const tail = Buffer.alloc(4);
  tail.writeUInt16BE(parseRecordType(shape.type), 0);
  tail.writeUInt16BE(shape.class ?? 1, 2);
  const opts = (shape.opts ?? []).map((opt) => {
    const options = Buffer.from(opt.options ?? "", "hex");
    const fixed = Buffer.alloc(11);
    fixed.writeUInt16BE(TYPE.OPT, 1);
    fixed.writeUInt16BE(opt.size, 3);
    fixed[6] = opt.version ?? 0;
    fixed[7] = opt.dnssecOk === true ? 0x80 : 0;
    fixed.writeUInt16BE(options.length, 9);
    return Buffer.concat([fixed, options]);
  });
  return Buffer.concat([header, encodeWireName(shape.name), tail, ...opts]);
}

type Record = dnsPacket.Answer;

/** Formats a record as a line of a zone file: `NAME TTL IN TYPE DATA`. */
function formatRecord(record: Record): string {
  const name = `${record.name === "." ? "" : record.name}.`;
  switch (record.type) {
    case "A":
    case "AAAA":
      return `${name} ${record.ttl} IN ${record.type} ${record.data}`;
    case "NS":
      return `${name} ${record.ttl} IN NS ${record.data}.`;
    case "MX":
      return `${name} ${record.ttl} IN MX ${record.data.preference} ${record.data.exchange}`;
    case "SRV": {
      const { priority, weight, port, target } = record.data;
      return `${name} ${record.ttl} IN SRV ${priority} ${weight} ${port} ${target}.`;
    }
    case "TXT": {
      const strings = [record.data].flat().map((text) => `"${text.toString()}"`);
      return `${name} ${record.ttl} IN TXT ${strings.join(" ")}`;
    }
    case "SOA": {
      const { mname, rname, serial, refresh, retry, expire, minimum } = record.data;
      return `${name} ${record.ttl} IN SOA ${mname}. ${rname}. ${serial} ${refresh} ${retry} ${expire} ${minimum}`;
    }
    default:
      throw new Error(`quorate sends no ${record.type}`);
  }
}

/** Formats a whole reply: its status, flags and question, and the records of each section. */
export function formatReply(reply: Uint8Array | undefined): string {
  if (reply === undefined) return "(no answer)";
  const buffer = Buffer.from(reply);
  const flags = buffer.readUInt16BE(2);
  const message = dnsPacket.decode(buffer);
  const opts = message.additionals?.filter((record) => record.type === "OPT") ?? [];
  const extended = opts[0]?.type === "OPT" ? opts[0].extendedRcode : 0;
  const status = extended === 1 && (flags & 15) === 0 ? "BADVERS" : RCODES[flags & 15];
  const words = [
    status,
    flags & FLAG.QR ? "qr" : "QUERY?",
    ...(flags & FLAG.AA ? ["aa"] : []),
    ...(flags & FLAG.TC ? ["tc"] : []),
    ...(flags & FLAG.RD ? ["rd"] : []),
    ...(flags & 0x00f0 ? ["UNEXPECTED-BITS"] : []),
    ...(flags & 0x7800 ? [`opcode=${(flags >> 11) & 15}`] : []),
    ...opts.map((opt) =>
      opt.type === "OPT"
        ? `edns=${opt.udpPayloadSize}${opt.ednsVersion ? ` version=${opt.ednsVersion}` : ""}${opt.flag_do ? " do" : ""}`
        : "",
    ),
  ];
  const sections = [
    ["", message.answers],
    ["authority", message.authorities],
    ["additional", message.additionals?.filter((record) => record.type !== "OPT")],
  ] as const;
  return [
    words.join(" "),
    ...(message.questions ?? []).map((question) => `;${question.name}. ${question.type}`),
    ...sections.flatMap(([title, records]) => [
      ...(title !== "" && records !== undefined && records.length > 0 ? [`;; ${title}`] : []),
      ...(records ?? []).map(formatRecord),
    ]),
  ].join("\n");
}

/** Formats one of quorate's record sets as lines of a zone file. */
export function formatRecordSet(set: RRset): string[] {
  if (set.type === "MX") return set.data.map((exchange) => `${set.name}. ${set.ttl} IN MX 0 ${exchange}.`);
  return set.data.map((data) =>
    formatRecord({ name: set.name, type: set.type, ttl: set.ttl, data } as Record),
  );
}
