import { expect, test, vi } from "vitest";
import { connectStore } from "#discovery/registry/etcd/connect-store.ts";
import { createLogger } from "#lib/log/logger.ts";
import { systemResolver } from "#lib/resolver.ts";
import { makeAuthority } from "#test/support/certificates.ts";

test.for(["--store-cacert", "--store-cert"])(
  "with only %s, a forged DNS answer cannot lead to a store without TLS",
  async (flag) => {
    const { caFile, issue } = makeAuthority();
    vi.spyOn(systemResolver, "services").mockImplementation((owner) =>
      Promise.resolve(owner.includes("-ssl.") ? [] : [{ target: "127.0.0.1", port: 1, priority: 0 }]),
    );
    // The first failure is logged. Skip the 15 seconds of retries that would follow.
    const now = performance.now.bind(performance);
    const logger = createLogger("warn", () =>
      vi.spyOn(performance, "now").mockImplementation(() => now() + 60_000),
    );
    const options = {
      endpoints: [],
      srvDomain: "store.test",
      prefix: "/quorate/",
      caFile: flag === "--store-cacert" ? caFile : undefined,
      keyPair: flag === "--store-cert" ? issue("service") : undefined,
      user: undefined,
    };
    await expect(connectStore(options, logger, "read")).rejects.toThrow(
      "_etcd-client-ssl._tcp.store.test has no SRV records",
    );
  },
);
