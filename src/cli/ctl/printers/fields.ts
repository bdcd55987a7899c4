/** One field per line: `"Name" : value`. Source: etcd `etcdctl/ctlv3/command/printer_fields.go`. Pure. */

import type { ResponseHeader } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { goQuote } from "#lib/go/quote.ts";
import { type OutputStyle, printsAs36 } from "./output-style.ts";

/** Finished text, or a function for text that depends on the style. */
export type FieldLine = string | ((style: OutputStyle) => string);

export interface HeaderResponse {
  readonly header?: ResponseHeader | undefined;
}

export const field = (name: string, value: string | number | bigint | boolean): string =>
  `"${name}" : ${value}\n`;
export const bytesField = (name: string, value: Uint8Array): string =>
  field(name, goQuote(decodeRawText(value)));
export const END_OF_ITEM = "\n";

/**
 * A line with an ID, which is hexadecimal with `--hex`. etcdctl 3.5 ignores `--hex` in this format.
 * @param digits The minimum number of hexadecimal digits.
 */
export function idField(name: string, value: bigint, digits = 0): FieldLine {
  return (style) =>
    field(name, style.hex && printsAs36(style) ? value.toString(16).padStart(digits, "0") : value);
}

/** The lines that begin a response. etcdctl 3.6 leaves out a revision of 0. */
export function headerFields({ header: given }: HeaderResponse): FieldLine[] {
  if (given === undefined) return [];
  return [
    idField("ClusterID", given.clusterId),
    idField("MemberID", given.memberId),
    (style) => (given.revision === 0n && printsAs36(style) ? "" : field("Revision", given.revision)),
    field("RaftTerm", given.raftTerm),
  ];
}
