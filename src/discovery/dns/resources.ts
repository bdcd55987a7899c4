/** Converts our record sets to dns2's records. */
import { Packet, type Resource } from "dns2";
import ipaddr from "ipaddr.js";
import { unreachable } from "#lib/assert.ts";
import type { RRset } from "../rules/dns-records.ts";

/** message.ts writes SOA and SRV records itself. */
export type EncodableSet = Exclude<RRset, { type: "SOA" | "SRV" }>;

const TXT_STRING_BYTES_MAX = 255;

/**
 * Converts a record set to one dns2 record per value.
 * @param name The owner name.
 */
export function toDns2Resources(set: EncodableSet, name = set.name): Resource[] {
  const common = { name, type: Packet.TYPE[set.type], class: Packet.CLASS.IN, ttl: set.ttl };
  return toDns2Fields(set).map((fields) => new Packet.Resource({ ...common, ...fields }));
}

function toDns2Fields(set: EncodableSet): readonly Partial<Resource>[] {
  switch (set.type) {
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
