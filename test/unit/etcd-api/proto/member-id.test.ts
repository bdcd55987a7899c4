/** Ids against values that real etcd members computed, and against a second SHA-1. */
import { createHash } from "node:crypto";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { computeClusterId, computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";

const token = "http://127.0.0.1:31000/v2/keys/discovery/tok1";

describe("with a discovery URL as the token", () => {
  test("member IDs equal those that real etcd computed", () => {
    expect(formatId(computeMemberId(["http://127.0.0.1:31111"], token))).toBe("8221479552246d7b");
    expect(formatId(computeMemberId(["http://127.0.0.1:31112"], token))).toBe("507b662c76f3659f");
  });

  test("the cluster ID equals real etcd's, in any member order", () => {
    const ids = [0x8221479552246d7bn, 0x507b662c76f3659fn];
    expect(formatId(computeClusterId(ids))).toBe("12fc8c18038f5ca4");
    expect(formatId(computeClusterId(ids.toReversed()))).toBe("12fc8c18038f5ca4");
  });
});

test("a member ID ignores the order of URLs, but depends on the token's spelling", () => {
  const urls = ["http://b:2380", "http://a:2380"];
  expect(computeMemberId(urls, token)).toBe(computeMemberId(urls.toReversed(), token));
  expect(computeMemberId(urls, token)).not.toBe(computeMemberId(urls, `${token}/`));
});

test("the ID of a member added at run time depends on the time", () => {
  expect(computeMemberId(["http://a:1"], "", 1700000000)).toBe(computeMemberId(["http://a:1"], "1700000000"));
  expect(computeMemberId(["http://a:1"], "", 1700000000)).not.toBe(
    computeMemberId(["http://a:1"], "", 1700000001),
  );
});

test("a member ID is the start of node:crypto's SHA-1, for any text", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "grapheme" }), (text) => {
      const expected = createHash("sha1").update(text).digest().readBigUInt64BE();
      expect(computeMemberId([text], "")).toBe(expected);
    }),
  );
});

test("formatId omits leading zeros", () => {
  expect(formatId(0xabn)).toBe("ab");
});
