import { expect, test } from "vitest";
import { parseMessage, toReportedText } from "#discovery-api/signed/parse-message.ts";
import {
  announcement,
  descriptor,
  health,
  member,
  registration,
  report,
} from "#test/unit/discovery/support/signed-messages.ts";

const token = "0".repeat(48);
const MALFORMED: Error = expect.objectContaining({ code: "value_malformed" });

const parse = (message: object) => parseMessage(JSON.stringify({ token, ...message }));
const withPeerUrls = (peerUrls: unknown) => ({ ...registration(1, 1), peerUrls });
const listUrls = (length: number) => Array.from({ length }, (_, at) => `http://host:${at + 1}`);

test.for<[string, object]>([
  ["the lowest numbers", descriptor(0, { size: 1, clientPort: 1 })],
  ["the highest numbers", descriptor(8.64e15, { foundUntil: 0, clientPort: 65_535 })],
  ["the longest text", descriptor(1, { label: "x".repeat(300) })],
  ["the most peer URLs", withPeerUrls(listUrls(16))],
  ["a learner beside a voter", report(1, 1, { members: [member(1), member(2, { isLearner: true })] })],
  ["a recipient", { ...announcement(1, 1), to: { origin: "https://a", challenge: "" } }],
  ["a founder's agent port", registration(1, 1, { agentPort: 1 })],
  ["a member's agent port", report(1, 1, { members: [member(1, { agentPort: 65_535 })] })],
])("a message with %s is parsed unchanged", ([, message]) => {
  expect(parse(message)).toStrictEqual({ token, ...message });
});

test.for<[string, object]>([
  ["an unknown purpose", { purpose: "constructor", time: 1 }],
  ["an open token", { ...descriptor(1), token: "0".repeat(32) }],
  ["no time", { purpose: "deletion" }],
  ["a time that no Date can hold", descriptor(8.64e15 + 1, { foundUntil: 0 })],
  ["a size of zero", descriptor(1, { size: 0 })],
  ["a fractional size", descriptor(1, { size: 1.5 })],
  ["a size in a string", { ...descriptor(1), size: "3" }],
  ["a port above 65535", descriptor(1, { clientPort: 65_536 })],
  ["too long a text", descriptor(1, { label: "x".repeat(301) })],
  ["a text in a list", { ...descriptor(1), label: ["x"] }],
  ["a name that would add a member to --initial-cluster", registration(1, 1, { name: "a=http://evil:1,b" })],
  ["a URL that would add a member to --initial-cluster", withPeerUrls(["http://a:1,b=http://evil:1"])],
  ["no peer URL", withPeerUrls([])],
  ["too many peer URLs", withPeerUrls(listUrls(17))],
  ["a string for a list", withPeerUrls("http://a:1")],
  ["a short nonce", registration(1, 1, { nonce: "0" })],
  ["one member ID twice", report(1, 1, { members: [member(1), member(2, { id: "a1" })] })],
  ["only learners", report(1, 1, { members: [member(1, { isLearner: true })] })],
  ["null for an object", { ...announcement(1, 1), to: null }],
])("a message with %s is rejected", ([, message]) => {
  expect(() => parse(message)).toThrow(MALFORMED);
});

test.for(["", "[]", "null"])("the text %j is not a message", (text) => {
  expect(() => parseMessage(text)).toThrow(MALFORMED);
});

test("fields from a later version are dropped, at any depth", () => {
  const later = { ...report(1, 1), more: 1, members: [{ ...member(1), more: 1 }] };
  expect(parse(later)).toStrictEqual({ token, ...report(1, 1) });
});

test("a rejection names the field's path, and stays short however large the value is", () => {
  const nested = `${"[".repeat(20_000)}${"]".repeat(20_000)}`;
  const template = JSON.stringify({ token, ...report(1, 1, { health: health(1, { by: "VALUE" }) }) });
  for (const value of [nested, `{"a":${nested}}`, `"${"x".repeat(1000)}"`])
    expect(() => parseMessage(template.replace('"VALUE"', value))).toThrow(/^.{0,20} health\.by .{0,150}$/);
});

test.for(["a\r\nb", "x".repeat(1000), "😀".repeat(200), "a\ud800b"])(
  "any error text can become a reason in a report (%#)",
  (text) => {
    const found = { backupFault: toReportedText(text) };
    expect(parse(report(1, 1, { health: health(1, found) }))).toMatchObject({ health: found });
  },
);

test("a reason keeps its words apart when it loses its line breaks", () => {
  expect(toReportedText("disk\r\nfull")).toBe("disk full");
});

test.for<[object, string]>([
  [{ purpose: "deletion" }, "time is missing"],
  [{ ...announcement(1, 1), to: null }, "to is null: expected an object"],
  [withPeerUrls([]), "peerUrls is a list of 0: expected a list of 1 to 16"],
  [withPeerUrls(["a"]), 'peerUrls.0 is "a": expected a URL such as http://10.0.1.10:2380'],
  [descriptor(1, { clientPort: 0 }), "clientPort is 0: expected a whole number from 1 to 65535"],
])("a rejection gives the field, its value and what was expected (%#)", ([message, text]) => {
  expect(() => parse(message)).toThrow(`the message's ${text}`);
});
