import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Member } from "#etcd-api/peers/member.ts";
import {
  decodeContext,
  encodeMemberContext,
  encodePromoteContext,
  parseMembers,
  renderMembers,
} from "#etcd-api/peers/member-json.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { webUrl } from "#test/support/web-url.ts";

const member: fc.Arbitrary<Member> = fc.record({
  id: fc.bigInt(0n, 0xffff_ffff_ffff_ffffn),
  peerUrls: fc.array(webUrl, { minLength: 1 }),
  isLearner: fc.boolean(),
  name: fc.string({ unit: "grapheme" }),
  clientUrls: fc.array(webUrl),
});

test("member contexts are encoded byte for byte as in Go", () => {
  const founding = {
    id: 0xdead_beef_dead_beefn,
    peerUrls: ["http://a:1", "http://b:1"],
    isLearner: false,
    name: "n&m",
    clientUrls: [],
  };
  expect(utf8Decode(encodeMemberContext(founding))).toBe(
    String.raw`{"id":16045690984833335023,"peerURLs":["http://a:1","http://b:1"],"name":"n\u0026m"}`,
  );
  expect(
    utf8Decode(encodeMemberContext({ ...founding, isLearner: true, name: "", clientUrls: ["http://c:1"] })),
  ).toBe(
    '{"id":16045690984833335023,"peerURLs":["http://a:1","http://b:1"],"isLearner":true,"clientURLs":["http://c:1"]}',
  );
  expect(utf8Decode(encodePromoteContext(7n))).toBe('{"id":7,"peerURLs":null,"isPromote":true}');
});

test("a member context round-trips, including ids beyond 2^53", async () => {
  await fc.assert(
    fc.property(member, (each) => {
      expect(decodeContext(encodeMemberContext(each))).toEqual({ member: each, isPromote: false });
    }),
  );
});

test("decoding a context accepts any field order, treats null as absent and skips unknown fields", () => {
  const text =
    '{"isPromote":false,"clientURLs":null,"more":{"id":1},"peerURLs":["u"], "name":"n","isLearner":true,"id":3}';
  expect(decodeContext(utf8Encode(text))).toEqual({
    member: { id: 3n, peerUrls: ["u"], isLearner: true, name: "n", clientUrls: [] },
    isPromote: false,
  });
  expect(decodeContext(encodePromoteContext(7n))).toMatchObject({ isPromote: true, member: { id: 7n } });
});

test.each(["", "[]", "1", '{"id":"1"}', '{"id":-1}', '{"id":1.5}', '{"peerURLs":[1]}', '{"id":1}x'])(
  "%j is rejected as a member context",
  (text) => {
    expect(decodeContext(utf8Encode(text))).toBeUndefined();
  },
);

test("a member list round-trips, sorted numerically by id", async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(member, { selector: ({ id }) => id }), (members) => {
      const listed = parseMembers(renderMembers(members));
      expect(listed).toEqual(members.toSorted((a, b) => (a.id < b.id ? -1 : 1)));
    }),
  );
});

test("the member list from etcd's peer port is parsed, and malformed lists are rejected", () => {
  const text =
    '[{"id":1863852384219654303,"peerURLs":["http://127.0.0.1:2380"],"name":"m1","clientURLs":["http://127.0.0.1:2379"]},' +
    '{"id":18374686479671623680,"peerURLs":["http://127.0.0.1:2480"],"isLearner":true}]\n';
  expect(parseMembers(text)).toMatchObject([
    { id: 1_863_852_384_219_654_303n, name: "m1", isLearner: false },
    { id: 18_374_686_479_671_623_680n, name: "", isLearner: true, clientUrls: [] },
  ]);
  for (const bad of ["", "{}", "404 page not found", "[{}", "[1]"]) expect(parseMembers(bad)).toBeUndefined();
});

test("an ID beyond 64 bits and endless nesting are rejected", () => {
  expect(parseMembers('[{"id":18446744073709551616}]')).toBeUndefined();
  expect(parseMembers(`[{"more":${"[".repeat(100_000)}${"]".repeat(100_000)}}]`)).toBeUndefined();
});
