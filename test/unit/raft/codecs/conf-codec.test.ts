import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { RefusedError } from "#lib/errors.ts";
import { decodeConfChangeV1, decodeConfChangeV2, encodeConfChange } from "#raft/codecs/conf-codec.ts";
import {
  type ConfChangeTransition,
  type ConfChangeType,
  confChangeV1,
  confChangeV2,
  LEAVE_JOINT,
} from "#raft/conf.ts";

const hex = (data: Uint8Array): string => Buffer.from(data).toString("hex");
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text.replaceAll(" ", ""), "hex"));

const type = fc.constantFrom<ConfChangeType>("addNode", "removeNode", "updateNode", "addLearnerNode");
const transition = fc.constantFrom<ConfChangeTransition>("auto", "jointImplicit", "jointExplicit");
const uint64 = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
const context = fc.uint8Array({ maxLength: 300 });
const single = fc.record({ type, nodeId: uint64 });

describe("ConfChange (v1) encoding", () => {
  // proto2 by gogo: `ID`, `type` and `node_id` are written even if they are 0.
  test("always writes the numeric fields, and the context only if there is one", () => {
    expect(hex(encodeConfChange(confChangeV1("addNode", 0n)))).toBe("080010001800");
    expect(hex(encodeConfChange(confChangeV1("addLearnerNode", 300n, bytes("7b7d"))))).toBe(
      "0800100318ac0222027b7d",
    );
  });

  test("an id of 64 bits takes ten bytes", () => {
    const change = confChangeV1("removeNode", 2n ** 64n - 1n);
    expect(hex(encodeConfChange(change))).toBe("0800100118ffffffffffffffffff01");
  });

  test("round-trips any change", async () => {
    await fc.assert(
      fc.property(uint64, type, uint64, context, (id, changeType, nodeId, about) => {
        const change = { ...confChangeV1(changeType, nodeId, about), id };
        expect(decodeConfChangeV1(encodeConfChange(change))).toEqual(change);
      }),
    );
  });

  test("absent fields decode as 0, and unknown fields are skipped", () => {
    expect(decodeConfChangeV1(bytes(""))).toEqual(confChangeV1("addNode", 0n));
    expect(decodeConfChangeV1(bytes("1805 28ff01 3201aa 39 0102030405060708 45 01020304"))).toEqual(
      confChangeV1("addNode", 5n),
    );
  });
});

describe("ConfChangeV2 encoding", () => {
  test("each change is a nested message", () => {
    const change = confChangeV2(
      [
        { type: "addNode", nodeId: 1n },
        { type: "removeNode", nodeId: 2n },
      ],
      "jointExplicit",
      bytes("01"),
    );
    expect(hex(encodeConfChange(change))).toBe("08021204080010011204080110021a0101");
  });

  test("round-trips any change", async () => {
    await fc.assert(
      fc.property(fc.array(single, { maxLength: 5 }), transition, context, (changes, how, about) => {
        const change = confChangeV2(changes, how, about);
        expect(decodeConfChangeV2(encodeConfChange(change))).toEqual(change);
      }),
    );
  });

  test("empty data decodes as leaving the joint configuration", () => {
    expect(decodeConfChangeV2(new Uint8Array(0))).toEqual(LEAVE_JOINT);
    expect(decodeConfChangeV2(encodeConfChange(LEAVE_JOINT))).toEqual(LEAVE_JOINT);
  });
});

function catchError(run: () => unknown): unknown {
  try {
    run();
    return undefined;
  } catch (error) {
    return error;
  }
}

const isCleanResult = (failure: unknown): boolean => failure === undefined || failure instanceof RefusedError;

describe("decoding a malformed configuration change", () => {
  test.each([
    ["a truncated number", "08", "it ends within a number"],
    ["a truncated field", "2205aa", "it ends within a field"],
    ["an oversized field length", "22ffffffffffffffffff01", "it ends within a field"],
    ["an unterminated varint", "08ffffffffffffffffffff", "more than ten bytes"],
    ["an unknown change type", "1004", "unknown value 4"],
    ["an id that is not a number", "1a0105", "field 3 is not a number"],
    ["a context that is not bytes", "2005", "field 4 is not bytes"],
    ["a protobuf group", "0b0c", "unknown wire type 3"],
  ])("rejects %s with the reason", (_, text, reason) => {
    expect(() => decodeConfChangeV1(bytes(text))).toThrow(RefusedError);
    expect(() => decodeConfChangeV1(bytes(text))).toThrow(reason);
  });

  test("either succeeds or throws RefusedError on arbitrary bytes", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (data) => {
        expect(catchError(() => decodeConfChangeV1(data))).toSatisfy(isCleanResult);
        expect(catchError(() => decodeConfChangeV2(data))).toSatisfy(isCleanResult);
      }),
      { numRuns: 2000 },
    );
  });
});
