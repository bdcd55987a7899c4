/** One member's state machines, and what they leave in their backend. */

import { create } from "@bufbuild/protobuf";
import { type InternalRaftRequest, InternalRaftRequestSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import type { V3Kind, V3RequestInits, V3Responses } from "#etcd-api/proto/v3-requests.ts";
import type { AuthCaller } from "#etcd-core/state/auth/caller.ts";
import { SimpleTokens } from "#etcd-core/state/auth/simple-tokens.ts";
import { type AppliedEntry, V3Machine, type V3Options, type V3Outcome } from "#etcd-core/state/v3-machine.ts";
import { type Backend, BUCKETS } from "#etcd-core/storage/backend.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";

export const OPTIONS: V3Options = {
  leases: { minTtl: 2, retryMs: 7000, checkpointMs: undefined, isCheckpointKept: true },
  auth: { tokens: new SimpleTokens(300_000), hashPassword: (password) => `hash of ${password}` },
  quotaBytes: Number.POSITIVE_INFINITY,
};

const NOBODY: AuthCaller = { username: "", authRevision: 0 };

export class Member {
  readonly backend = new MemoryBackend();
  readonly options: V3Options;
  machine: V3Machine;
  #index = 0;

  constructor(options: Partial<V3Options> = {}) {
    this.options = { ...OPTIONS, auth: { ...OPTIONS.auth, tokens: new SimpleTokens(300_000) }, ...options };
    this.machine = runToEnd(V3Machine.openInSteps(this.backend, this.options));
  }

  restart(): void {
    this.machine = runToEnd(V3Machine.openInSteps(this.backend, this.options));
  }

  /** Applies a request as the serving member. */
  serve<K extends V3Kind>(kind: K, request: V3RequestInits[K], caller: AuthCaller = NOBODY): V3Outcome {
    return this.apply(buildRaftRequest(kind, request, caller), { isServing: true });
  }

  apply(request: InternalRaftRequest, entry: Partial<AppliedEntry>): V3Outcome {
    this.#index += 1;
    return this.machine.apply(request, { index: this.#index, now: 0, isServing: false, ...entry });
  }

  /** Like `serve`, but returns the response. @throws RpcError if the request is rejected. */
  mustServe<K extends V3Kind>(kind: K, request: V3RequestInits[K], caller?: AuthCaller): V3Responses[K] {
    const outcome = this.serve(kind, request, caller);
    if (outcome.type === "rejected") throw outcome.error;
    if (outcome.type !== "responded") throw new Error(`${kind} was ${outcome.type}`);
    return outcome.response as V3Responses[K];
  }

  as(username: string): AuthCaller {
    return this.machine.auth.createCaller(username);
  }

  get contents(): readonly string[] {
    return dumpBackend(this.backend);
  }
}

export function buildRaftRequest<K extends V3Kind>(
  kind: K,
  request: V3RequestInits[K],
  caller: AuthCaller = NOBODY,
): InternalRaftRequest {
  return create(InternalRaftRequestSchema, {
    header: { ID: 1n, username: caller.username, authRevision: BigInt(caller.authRevision) },
    [kind]: request,
  });
}

/** Formats all buckets, with one line for each item. */
export function dumpBackend(backend: Backend): readonly string[] {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
  const keys = [...backend.revisions(0)].map(
    ({ main, sub, isTombstone, value }) => `key ${main}_${sub}${isTombstone ? "t" : ""} ${hex(value)}`,
  );
  return [
    ...BUCKETS.flatMap((bucket) =>
      backend.entries(bucket).map(([key, value]) => `${bucket} ${JSON.stringify(key)} ${hex(value)}`),
    ),
    ...keys,
  ];
}

export const bytes = (text: string): Uint8Array => encodeLatin1(text);
