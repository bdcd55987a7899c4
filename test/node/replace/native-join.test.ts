import { afterEach, expect, test, vi } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import { credentialsIn } from "#node/replace/cluster-access.ts";
import { finishJoin, Joiner } from "#node/replace/joiner.ts";
import { finishNativeJoin } from "#node/replace/native-join.ts";
import { nodeConfig } from "#test/support/node-config.ts";
import { NO_TLS } from "#wire/pki/tls.ts";

const config = nodeConfig("--discovery=http://127.0.0.1:1/token");
const { signal } = new AbortController();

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
  const options = {
    config,
    credentials: credentialsIn({}),
    serviceTls: NO_TLS,
    markDir: "",
    listens: true,
    logger: silentLogger,
    signal,
  };
  await expect(finishJoin(options, "")).resolves.toBeUndefined();
});
