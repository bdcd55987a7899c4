import { expect, onTestFinished, test } from "vitest";
import { probeRead, probeService } from "#local-cluster/probe.ts";
import { serveHttp } from "#test/unit/cli/support/command.ts";

test("a probe that fails says what it saw", async () => {
  const { url, close } = await serveHttp((_request, response) => response.writeHead(503).end("no leader\n"));
  onTestFinished(close);
  const seen: string[] = [];
  expect(await probeRead(url, (text) => seen.push(text))).toBeUndefined();
  expect(await probeService("http://127.0.0.1:1", (text) => seen.push(text))).toBeUndefined();
  expect(seen).toEqual([
    `${url} responded with 503 no leader`,
    expect.stringMatching(/127\.0\.0\.1:1.*refused/i),
  ]);
});
