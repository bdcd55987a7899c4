import dnsPacket, { type Answer } from "dns-packet";
import { expect, test } from "vitest";
import { readQueryHead } from "#discovery/dns/query.ts";
import { buildReply } from "#discovery/dns/reply.ts";
import { must } from "#lib/assert.ts";

const questions = [{ name: "a.test", type: "SRV" as const }];
const answers: Answer[] = [{ name: "a.test", type: "SRV", data: { target: "b.test", port: 2380 } }];
const additionals: Answer[] = [{ name: "b.test", type: "A", data: "192.0.2.1" }];
const wire = dnsPacket.encode({ type: "response", questions, answers, additionals });
const additionalAt = dnsPacket.encodingLength({ questions, answers });

test.for([
  ["without EDNS", [], 0],
  ["with EDNS", [{ name: ".", type: "OPT" }], 11],
] as const)("a reply %s keeps each section that fits exactly", ([, opt, optBytes]) => {
  const message = dnsPacket.encode({ type: "query", questions, additionals: [...opt] as Answer[] });
  const query = must(readQueryHead(message), () => "the query is invalid");
  const describeReply = (bytesMax: number): string => {
    const reply = dnsPacket.decode(
      buildReply({ wire, additionalAt, serialAt: 0 }, query, message, bytesMax + optBytes, 1),
    );
    if (reply.flag_tc) return "truncated";
    return reply.additionals?.some(({ type }) => type === "A") ? "whole" : "only the answer";
  };
  expect(describeReply(wire.length)).toBe("whole");
  expect(describeReply(wire.length - 1)).toBe("only the answer");
  expect(describeReply(additionalAt)).toBe("only the answer");
  expect(describeReply(additionalAt - 1)).toBe("truncated");
});
