import * as fc from "fast-check";
import { expect, test } from "vitest";
import { FrameReader } from "#etcd-api/server/http2/frame-reader.ts";
import { ConnectionError, PREFACE } from "#etcd-api/server/http2/http2.ts";
import { frame } from "../support/frames.ts";

/** Records frames as text, and joins the pieces of each DATA frame. */
function recorder(): { readonly seen: string[]; readonly reader: FrameReader } {
  const seen: string[] = [];
  let data = "";
  const hex = (bytes: Uint8Array, from: number, to: number): string =>
    Buffer.from(bytes.subarray(from, to)).toString("hex");
  const reader = new FrameReader({
    onDataStart(streamId, length) {
      data = `data ${streamId} ${length} `;
    },
    onData(bytes, from, to) {
      data += hex(bytes, from, to);
    },
    onDataEnd: (isLast) => seen.push(data + (isLast ? " last" : "")),
    onFrame: (type, flags, streamId, payload) =>
      seen.push(`${type} ${flags} ${streamId} ${hex(payload, 0, payload.length)}`),
  });
  return { seen, reader };
}

const stream = Buffer.concat([
  Buffer.from(PREFACE),
  frame(4, 0, 0, ""),
  frame(1, 5, 1, "8283"),
  frame(0, 0, 1, "010203"),
  frame(0, 9, 0x7fff_ffff, "02aabbcc0000"),
  frame(0, 8, 1, "0200 00"),
  frame(0, 1, 1, ""),
  frame(200, 255, 7, "00"),
]);
const expected = [
  "4 0 0 ",
  "1 5 1 8283",
  "data 1 3 010203",
  "data 2147483647 6 aabbcc last",
  "data 1 3 ",
  "data 1 0  last",
  "200 255 7 00",
];

test("FrameReader yields the same frames however the input is chunked", async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 0, max: stream.length }), { maxLength: 20 }), (cuts) => {
      const { seen, reader } = recorder();
      let from = 0;
      for (const to of [...cuts.toSorted((one, other) => one - other), stream.length]) {
        reader.read(stream.subarray(from, to));
        from = to;
      }
      expect(seen).toEqual(expected);
    }),
  );
});

test.each([
  ["another protocol", Buffer.from("GET / HTTP/1.1\r\n\r\n"), "invalid HTTP/2 connection preface"],
  ["a frame that is too long", Buffer.from("004001000000000001", "hex"), "a frame of 16385 bytes"],
  ["more padding than payload", frame(0, 8, 1, "0300 00"), "padding exceeds the frame"],
  ["padding without its length", frame(0, 8, 1, ""), "a padded DATA frame is empty"],
])("FrameReader rejects %s", (_what, bytes, message) => {
  const { reader } = recorder();
  const isFrame = bytes[0] !== 0x47;
  if (isFrame) reader.read(Buffer.from(PREFACE));
  expect(() => reader.read(bytes)).toThrow(message);
  expect(new ConnectionError(1, "x").name).toBe("ConnectionError");
});
