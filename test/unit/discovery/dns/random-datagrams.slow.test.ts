/** The whole DNS server under random and damaged queries. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeQuery, readRcode } from "./support/ask.ts";
import { addressesIn, start, udp } from "./support/running-server.ts";

test("the server keeps answering after random datagrams", async () => {
  const { at } = await start();
  const client = udp(at);
  const valid = encodeQuery("infra0.example.com", "A", 0xbeef);
  const mutated = fc
    .tuple(
      fc.constantFrom(valid, encodeQuery("example.com", "SOA"), encodeQuery("x.discovery.internal", "TXT")),
      fc.array(fc.tuple(fc.nat(60), fc.nat(255)), { maxLength: 6 }),
      fc.nat(60),
    )
    .map(([base, changes, length]) => {
      const message = Buffer.concat([base, Buffer.alloc(20)]).subarray(0, Math.max(length, 8));
      for (const [place, byte] of changes) if (place < message.length) message[place] = byte;
      return message;
    });
  const datagrams = fc.oneof(mutated, fc.uint8Array({ maxLength: 600 }));
  const rounds = fc.array(datagrams, { minLength: 100, maxLength: 100 });
  let sent = 0;
  for (const round of await fc.sample(rounds, { numRuns: 300 })) {
    for (const datagram of round) {
      await client.send(datagram);
      sent++;
    }
    await client.send(valid);
    // Wait for the reply with our ID, because the mutated queries may also get replies.
    for (
      let answer = await client.next();
      answer.readUInt16BE(0) !== 0xbeef || readRcode(answer) !== 0 || addressesIn(answer)[0] !== "10.0.1.10";
    )
      answer = await client.next();
  }
  expect(sent).toBe(30_000);
});
