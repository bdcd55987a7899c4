import { once } from "node:events";
import { createServer, get, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { readBody } from "#lib/bytes/body-buffer.ts";

async function fetchChunkedResponse(...pieces: readonly string[]): Promise<IncomingMessage> {
  const server = createServer((_request, response) => {
    for (const piece of pieces) response.write(piece);
    response.end();
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const [answer] = (await once(get({ port, host: "127.0.0.1" }), "response")) as [IncomingMessage];
  return answer;
}

test("readBody joins all chunks of a response, and rejects one beyond the limit", async () => {
  expect(String(await readBody(await fetchChunkedResponse("one ", "two"), 7))).toBe("one two");
  await expect(readBody(await fetchChunkedResponse("one ", "two"), 6)).rejects.toThrow(
    "the response is longer than 6 bytes",
  );
});
