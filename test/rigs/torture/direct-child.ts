/** The service without HTTP, as a helper program. */

import { flushCompileCache } from "node:module";
import type { MemberId, Token } from "#discovery/rules/cluster.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { RefusedError } from "#lib/errors.ts";
import { serveCalls } from "#test/support/lab/rig/helper.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import type { ServiceUnderTest } from "./service-under-test.ts";

export interface DirectService extends ServiceUnderTest {
  ping(): void;
}

const discovery = await createDiscovery({
  registry: await openTestRegistry(process.argv[2] ?? ""),
});

// This program is killed, so it would otherwise strip its types again at every start.
flushCompileCache();

serveCalls<DirectService>({
  ping: () => undefined,
  create: async (size) => (await discovery.create({ size })).token,
  async register(token, id, value) {
    try {
      const { member } = await discovery.register({
        token: token as Token,
        protocol: "v2",
        id: id as MemberId,
        value,
        from: "127.0.0.1",
        discoveryUrls: [],
      });
      return member.createdIndex;
    } catch (error) {
      if (error instanceof RefusedError) return undefined;
      throw error;
    }
  },
  async list(token) {
    const found = await discovery.tokens.find(token as Token);
    if (found.type !== "live") return undefined;
    const { size, members } = requireOpen(found.cluster);
    return {
      size,
      index: found.index,
      members: members.map(({ id, createdIndex }) => ({ id, createdIndex })),
    };
  },
  async wait(token, waitIndex) {
    const outcome = await discovery.wait({
      token: token as Token,
      id: undefined,
      waitIndex,
      timeoutMs: 60_000,
      signal: new AbortController().signal,
    });
    if (outcome.type !== "event") return undefined;
    return { id: outcome.member.id, createdIndex: outcome.member.createdIndex };
  },
});
