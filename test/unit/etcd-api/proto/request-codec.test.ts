import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { decodeMetadata, encodeMetadata } from "#etcd-api/proto/metadata.ts";
import { decodeRequest, encodeRequest } from "#etcd-api/proto/request-codec.ts";
import { RefusedError } from "#lib/errors.ts";
import { anyRequest, request } from "./support/requests.ts";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text.replaceAll(" ", ""), "hex"));

describe("the v2 request codec", () => {
  test("writes every field, except prevExist and refresh when they are unset", () => {
    const put = request({ id: 5n, method: "PUT", path: "/1/a", val: "b" });
    const written =
      "0805 1203505554 1a042f312f61 220162 2800 3200 3800 4800 5000 5800 6000 6800 7000 7800 800100";
    expect(hex(encodeRequest(put))).toBe(written.replaceAll(" ", ""));
    const update = { ...put, prevExist: false, refresh: true };
    const more =
      "0805 1203505554 1a042f312f61 220162 2800 3200 3800 4000 4800 5000 5800 6000 6800 7000 7800 800100 880101";
    expect(hex(encodeRequest(update))).toBe(more.replaceAll(" ", ""));
  });

  test("round-trips any request", async () => {
    await fc.assert(
      fc.property(anyRequest, (given) => {
        expect(decodeRequest(encodeRequest(given))).toEqual(given);
      }),
    );
  });

  test("defaults absent fields to zero and skips unknown fields", () => {
    expect(decodeRequest(bytes("120453594e43 a20602abcd"))).toEqual(request({ method: "SYNC" }));
  });

  test("replaces invalid UTF-8, and keeps a byte order mark", () => {
    const { path, val, prevValue } = decodeRequest(bytes("1203505554 1a02ff61 2203e28261 3203efbbbf"));
    expect([path, val, prevValue]).toEqual(["\ufffda", "\ufffda", "\ufeff"]);
  });

  test("wraps times to 64 bits, and clamps indexes to the safe integers", () => {
    const late = request({ method: "PUT", expiration: 2n ** 63n, time: 2n ** 64n + 1n });
    expect(decodeRequest(encodeRequest(late))).toMatchObject({ expiration: -(2n ** 63n), time: 1n });
    expect(decodeRequest(bytes("1203505554 38ffffffffffffffffff01")).prevIndex).toBe(Number.MAX_SAFE_INTEGER);
  });

  test("rejects an unknown or missing method", () => {
    expect(() => decodeRequest(bytes("1204464c4950"))).toThrow('unknown method "FLIP"');
    expect(() => decodeRequest(bytes(""))).toThrow(RefusedError);
  });
});

describe("the WAL metadata codec", () => {
  test("always writes both IDs", () => {
    expect(hex(encodeMetadata({ nodeId: 0n, clusterId: 0n }))).toBe("08001000");
    const ids = { nodeId: 11_284_524_104_395_314_301n, clusterId: 1n };
    expect(decodeMetadata(encodeMetadata(ids))).toEqual(ids);
  });

  test("skips unknown fields", () => {
    expect(decodeMetadata(bytes("1a0101 0807"))).toEqual({ nodeId: 7n, clusterId: 0n });
  });
});
