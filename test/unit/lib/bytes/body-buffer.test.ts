import * as fc from "fast-check";
import { expect, test } from "vitest";
import { BodyBuffer } from "#lib/bytes/body-buffer.ts";

test("the content is the concatenation of the chunks, and taking it empties the buffer", async () => {
  const body = new BodyBuffer();
  const lengths = fc.array(fc.constantFrom(0, 1, 7, 16_384), { maxLength: 300, size: "max" });
  await fc.assert(
    fc.property(lengths, (list) => {
      const chunks = list.map((length, at) => Buffer.alloc(length, at));
      const whole = Buffer.concat(chunks);
      for (const chunk of chunks) body.push(chunk);
      expect([body.length, body.take().equals(whole)]).toEqual([whole.length, true]);
    }),
  );
});

test("tiny chunks are not retained", () => {
  const body = new BodyBuffer();
  const chunk = Buffer.of(1);
  for (let at = 0; at < 1000; at++) body.push(chunk);
  chunk[0] = 2;
  expect(body.take().filter((byte) => byte === 2).length).toBeLessThan(64);
});
