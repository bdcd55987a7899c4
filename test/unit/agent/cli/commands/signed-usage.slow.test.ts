/** The time limit of the commands that remove members. */

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { quorate, serveHttp } from "#test/unit/cli/support/command.ts";

const KEY = new TokenKey();

test("--timeout ends a shrink whose members do not answer", async () => {
  const silent = await serveHttp(() => {});
  onTestFinished(silent.close);
  const urls = { peerUrls: [silent.url], clientUrls: [silent.url] };
  const members = ["a", "b"].map((id) => ({ id, name: id, ...urls, isLearner: false }));
  const facts = { time: Date.now(), size: 2, clusterId: "c", generation: 1, sequence: 1, members };
  const state = JSON.stringify({ registrations: [], report: KEY.sign({ purpose: "report", ...facts }) });
  const service = await serveHttp((_request, response) => response.end(state));
  onTestFinished(service.close);
  const joinUrl = formatJoinUrl(service.url, KEY);
  expect(await quorate(["resize", "1", "--join-url", joinUrl, "--timeout=1s"])).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/not finished after 1s: .*127\.0\.0\.1:\d+/),
  });
});

test("leave names the agents that it was waiting for at its timeout", async () => {
  const silent = createServer().listen(0, "127.0.0.1");
  await once(silent, "listening");
  onTestFinished(() => void silent.close());
  const machine = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const joinUrl = formatJoinUrl("http://127.0.0.1:1", KEY);
  const flags = [`--join-url=${joinUrl}`, `--machine=${machine}`, "--name=a", "--timeout=1s"];
  expect(await quorate(["leave", ...flags])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`not finished after 1s: still waiting for the agents at ${machine}`),
  });
});
