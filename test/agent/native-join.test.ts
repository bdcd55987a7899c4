import { afterEach, expect, test, vi } from "vitest";
import { credentialsIn } from "#agent/member/cluster-access.ts";
import { PeerProbe } from "#agent/member/peer-probe.ts";
import { Joiner } from "#agent/membership/joiner.ts";
import { Replacement } from "#agent/membership/replacement.ts";
import { accompanyNode, guardNode } from "#agent/native-join.ts";
import { RefusedError } from "#lib/errors.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { nodeConfig } from "../support/node-config.ts";

const key = new TokenKey();
const config = nodeConfig(`--discovery=http://127.0.0.1:1/${key.token}#${key.reveal()}`);

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

/** Stops the work beside the member at its first log line, and returns that line. */
async function firstLine(settings = config, isLearner = true): Promise<string | undefined> {
  const { advertisePeerUrls: peerUrls, advertiseClientUrls: clientUrls } = config;
  const own = { id: 1n, name: "a", peerUrls, clientUrls, isLearner };
  vi.spyOn(PeerProbe.prototype, "views").mockResolvedValue([{ clusterId: 1n, members: [own] }]);
  const [lines, stop] = [[] as string[], new AbortController()];
  const logger = createLogger("info", (line) => {
    lines.push(line);
    stop.abort();
  });
  await accompanyNode(settings, logger, stop.signal);
  return lines[0];
}

test("a malformed etcdctl variable does not stop a running member", async () => {
  vi.stubEnv("ETCDCTL_INSECURE_TRANSPORT", "maybe");
  expect(await firstLine()).toContain("the member keeps running");
});

test.each([
  [new TypeError("planted"), "please report it"],
  [new RefusedError("join_denied", "planted"), "failed to promote this member"],
])("%s in a promotion is logged, and does not stop a running member", async (error, message) => {
  vi.spyOn(Replacement.prototype, "finish").mockRejectedValue(error);
  expect(await firstLine()).toContain(message);
});

test("a wrong secret prevents only the reports of a running member, not its promotion", async () => {
  const finish = vi.spyOn(Replacement.prototype, "finish").mockResolvedValue();
  const line = await firstLine({ ...config, discoverySecret: new TokenKey().reveal() });
  expect(line).toMatch(/failed to report the members.*the secret does not belong/);
  expect(finish).toHaveBeenCalled();
});

test("a machine with a wrong secret does not log that its member keeps running before it has one", async () => {
  const [lines, stop] = [[] as string[], new AbortController()];
  const logger = createLogger("info", (line) => void lines.push(line));
  const watching = guardNode(
    { ...config, discoverySecret: new TokenKey().reveal() },
    logger,
    stop.signal,
  ).watch();
  await new Promise(setImmediate);
  stop.abort();
  expect([await watching, lines]).toEqual([false, []]);
});

test("a name with a comma is rejected before a join asks or changes anything", () => {
  const options = {
    config: { ...config, name: "a,b" },
    credentials: credentialsIn({}),
    markDir: "",
    listens: true,
    logger: silentLogger,
    signal: new AbortController().signal,
  };
  expect(() => new Joiner(options)).toThrow('--name "a,b" contains a comma');
});
