import { afterEach, expect, test, vi } from "vitest";
import { RefusedError } from "#lib/errors.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { credentialsIn } from "#node/replace/cluster-access.ts";
import { finishJoin, Joiner } from "#node/replace/joiner.ts";
import { finishNativeJoin } from "#node/replace/native-join.ts";
import { PeerProbe } from "#node/replace/peer-probe.ts";
import { Replacement } from "#node/replace/replacement.ts";
import { nodeConfig } from "#test/support/node-config.ts";
import { NO_TLS } from "#wire/pki/tls.ts";

const config = nodeConfig("--discovery=http://127.0.0.1:1/token");
const { signal } = new AbortController();
const options = {
  config,
  credentials: credentialsIn({}),
  serviceTls: NO_TLS,
  markDir: "",
  listens: true,
  logger: silentLogger,
  signal,
};

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

test("a malformed etcdctl variable does not stop a running member", async () => {
  vi.stubEnv("ETCDCTL_INSECURE_TRANSPORT", "maybe");
  await expect(finishNativeJoin(config, 1n, silentLogger, signal)).resolves.toBeUndefined();
});

test("a bug in the promotion or the report does not stop a running member", async () => {
  vi.spyOn(Joiner.prototype, "finish").mockRejectedValue(new TypeError("planted"));
  await expect(finishJoin(options, "")).resolves.toBeUndefined();
});

test.each([
  ["finish", "failed to promote this member"],
  ["tryFinish", "failed to report the members"],
] as const)("a failure of a learner's step %s is logged as %j", async (step, message) => {
  const own = { id: 1n, name: "a", peerUrls: config.advertisePeerUrls, clientUrls: [], isLearner: true };
  vi.spyOn(PeerProbe.prototype, "views").mockResolvedValue([{ clusterId: 1n, members: [own] }]);
  vi.spyOn(Replacement.prototype, "finish").mockResolvedValue();
  vi.spyOn(Replacement.prototype, step).mockRejectedValue(new RefusedError("join_denied", "planted"));
  const lines: string[] = [];
  await finishJoin({ ...options, logger: createLogger("info", (line) => lines.push(line)) }, "");
  expect(lines).toEqual([expect.stringContaining(message)]);
});

test("a name with a comma is rejected before a join asks or changes anything", async () => {
  const joiner = new Joiner({ ...options, config: { ...config, name: "a,b" } });
  await expect(joiner.prepare()).rejects.toThrow('--name "a,b" contains a comma');
});
