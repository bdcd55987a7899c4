import { expect, test } from "vitest";
import { HpackDecoder } from "#etcd-api/server/http2/hpack-decoder.ts";
import { ConnectionError } from "#etcd-api/server/http2/http2.ts";

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");
const decoder = (listBytesMax = 65_536): HpackDecoder => new HpackDecoder(listBytesMax);

/** RFC 7541 Appendix C.3 and C.4: the same requests, plain and with Huffman. */
test.each([
  [
    "plain",
    [
      "8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d",
      "8286 84be 5808 6e6f 2d63 6163 6865",
      "8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65",
    ],
  ],
  [
    "with Huffman",
    [
      "8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff",
      "8286 84be 5886 a8eb 1064 9cbf",
      "8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf",
    ],
  ],
])("HpackDecoder decodes the example requests of RFC 7541 (%s)", (_how, blocks) => {
  const heads = decoder();
  const target = [":method", "GET", ":scheme"];
  const host = [":authority", "www.example.com"];
  expect(heads.decode(hex(blocks[0] ?? ""))).toEqual([...target, "http", ":path", "/", ...host]);
  const cached = [...target, "http", ":path", "/", ...host, "cache-control", "no-cache"];
  expect(heads.decode(hex(blocks[1] ?? ""))).toEqual(cached);
  const custom = [...target, "https", ":path", "/index.html", ...host, "custom-key", "custom-value"];
  expect(heads.decode(hex(blocks[2] ?? ""))).toEqual(custom);
});

test("HpackDecoder returns unindexed and never-indexed headers without adding them to the table", () => {
  const block = hex("040c 2f73 616d 706c 652f 7061 7468 1008 7061 7373 776f 7264 0673 6563 7265 74");
  const heads = decoder();
  expect(heads.decode(block)).toEqual([":path", "/sample/path", "password", "secret"]);
  expect(() => heads.decode(hex("be"))).toThrow("invalid header index 62");
});

test("HpackDecoder evicts the oldest entries when the table shrinks", () => {
  const heads = decoder();
  heads.decode(hex("4001 6101 31 4001 6201 32"));
  expect(heads.decode(hex("be bf"))).toEqual(["b", "2", "a", "1"]);
  expect(heads.decode(hex("3f 03 be"))).toEqual(["b", "2"]);
  expect(() => heads.decode(hex("bf"))).toThrow(ConnectionError);
});

test("HpackDecoder's generation increases whenever the table changes", () => {
  const heads = decoder();
  const { generation } = heads;
  heads.decode(hex("82"));
  expect(heads.generation).toBe(generation);
  heads.decode(hex("4001 6101 31"));
  expect(heads.generation).toBeGreaterThan(generation);
  const before = heads.generation;
  heads.decode(hex("20 82"));
  expect(heads.generation).toBeGreaterThan(before);
});

test.each([
  ["ff ff ff ff ff 0f", "a number in a header block is too large"],
  ["ff 80 80 80 80 80 80 80 80 80 80 01", "a number in a header block is too large"],
  ["ff 80", "a header block ends within a number"],
  ["80", "invalid header index 0"],
  ["c0", "invalid header index 64"],
  ["00", "a header block ends before a string"],
  ["00 05 61", "a header block ends within a string"],
  ["00 81 00 00", "a string in a header block has invalid Huffman coding"],
  ["82 20", "a table size update follows a header"],
  ["3f e2 1f", "a table of 4097 bytes exceeds the advertised limit"],
])("HpackDecoder rejects %s: %s", (block, message) => {
  expect(() => decoder().decode(hex(block))).toThrow(message);
});

test("HpackDecoder drops an oversized header list, but keeps its table in sync", () => {
  const heads = decoder(200);
  // One long header enters the table, and each reference to it takes one byte.
  const bomb = Buffer.concat([hex("40 01 61 7f 01"), Buffer.alloc(128, "x"), Buffer.alloc(16_000, 0xbe)]);
  expect(heads.decode(bomb)).toBeUndefined();
  expect(heads.decode(hex("be"))).toEqual(["a", "x".repeat(128)]);
});
