/** The service without HTTP, which takes one request per IPC message. direct.ts runs it. */

import { flushCompileCache } from "node:module";
import type { MemberId, Token } from "#discovery/rules/cluster.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { RefusedError } from "#lib/errors.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import type { TokenListing } from "./service-under-test.ts";

export type Call =
  | { readonly type: "create"; readonly size: number }
  | { readonly type: "register"; readonly token: string; readonly id: string; readonly value: string }
  | { readonly type: "list"; readonly token: string }
  | { readonly type: "wait"; readonly token: string; readonly waitIndex: number };

export interface ChildRequest {
  readonly number: number;
  readonly call: Call;
}

export interface ChildResponse {
  readonly number: number;
  readonly result: unknown;
}

const discovery = await createDiscovery({
  registry: await openTestRegistry(process.argv[2] ?? ""),
});

// This program is killed, so it would otherwise strip its types again at every start.
flushCompileCache();

process.on("message", ({ number, call }: ChildRequest) => {
  void handleCall(discovery, call).then((result) =>
    process.send?.({ number, result } satisfies ChildResponse),
  );
});
process.send?.({ number: 0, result: "ready" } satisfies ChildResponse);

async function handleCall(service: Discovery, call: Call): Promise<unknown> {
  switch (call.type) {
    case "create":
      return (await service.create({ size: call.size, baseUrl: "http://quorate.example" })).token;
    case "register":
      return register(service, call.token as Token, call.id as MemberId, call.value);
    case "list":
      return list(service, call.token as Token);
    case "wait": {
      const outcome = await service.wait({
        token: call.token as Token,
        id: undefined,
        waitIndex: call.waitIndex,
        timeoutMs: 60_000,
        signal: new AbortController().signal,
      });
      return outcome.type === "event"
        ? { id: outcome.member.id, createdIndex: outcome.member.createdIndex }
        : undefined;
    }
    default:
      throw new Error(`unknown call ${JSON.stringify(call)}`);
  }
}

async function register(
  service: Discovery,
  token: Token,
  id: MemberId,
  value: string,
): Promise<number | undefined> {
  try {
    const { member } = await service.register({
      token,
      protocol: "v2",
      id,
      value,
      from: "127.0.0.1",
      discoveryUrls: [],
    });
    return member.createdIndex;
  } catch (error) {
    if (error instanceof RefusedError) return undefined;
    throw error;
  }
}

async function list(service: Discovery, token: Token): Promise<TokenListing | undefined> {
  const found = await service.find(token);
  if (found.type !== "live") return undefined;
  const { size, members } = found.cluster;
  return { size, index: found.index, members: members.map(({ id, createdIndex }) => ({ id, createdIndex })) };
}
