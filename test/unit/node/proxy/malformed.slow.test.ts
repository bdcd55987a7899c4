/** Random bytes at a complete proxy. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { exchange } from "./support.ts";
import { openCluster, start, text } from "./whole-proxy.ts";

test("malformed requests neither stop the proxy nor mark a member as failed", async () => {
  const member = await openCluster();
  const proxy = await start([member.url]);
  const port = Number(new URL(proxy.clientUrls[0] ?? "").port);
  const piece = fc.oneof(
    fc.constantFrom(
      "GET ",
      "PUT ",
      "HEAD ",
      "/v2/keys/a",
      "http://\xff/",
      " HTTP/1.1\r\n",
      "Host: q\r\n",
      "\r\n",
    ),
    fc.constantFrom(
      "Content-Length: 3\r\n",
      "Transfer-Encoding: chunked\r\n",
      "3\r\nabc\r\n0\r\n\r\n",
      "abc",
    ),
    fc.constantFrom(
      "Connection: close, x-a\r\n",
      "X-Forwarded-For: \xe9\r\n",
      "x-a: \t\x80\r\n",
      "Expect: x\r\n",
    ),
    fc.string({ maxLength: 8, unit: "binary-ascii" }),
  );
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 12 }), async (pieces) => {
      await exchange(
        port,
        `${pieces.join("")}\r\n\r\nGET / HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n\x00`,
      );
    }),
    { numRuns: 300, plugins: [fc.interruptAfterTimeLimit(20_000)] },
  );
  expect(await text(proxy)).toBe("got");
  expect(proxy.lines.join("")).not.toContain("marked endpoint unavailable");
});
