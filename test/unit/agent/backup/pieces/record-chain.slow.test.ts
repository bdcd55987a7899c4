/** The recorder against a scripted member. test/e2e/agent/recovery/histories.test.ts uses real ones. */

import { setTimeout as sleep } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { readRecords } from "#agent/backup/pieces/piece-format.ts";
import { ChainRecorder } from "#agent/backup/pieces/record-chain.ts";
import type { ChainProgress } from "#agent/rules/backups/pieces.ts";
import { createAbortableClock } from "#agent/system/abort.ts";
import { BackupError } from "#backup/backup-error.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { LeaseSchema } from "#etcd-api/proto/gen/lease_pb.ts";
import { Lease, type WatchRequest, WatchResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, messageTooLarge, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { collectBytes } from "#test/unit/backup/memory-destination.ts";
import { encodeEvents, putEvent, START } from "./stored-chain.ts";

const COMPACTED = encodeMessage(WatchResponseSchema, { canceled: true, compactRevision: 99n });

/** A response to send, an error with which the stream breaks, or something to wait for. */
type Step = Uint8Array | RpcError | (() => Promise<unknown>);

/** Starts a chain at revision 10. The script must end it. */
function record(script: Step[], beforeStoring: () => Promise<unknown> = () => Promise.resolve()) {
  const seen = {
    watchedFrom: [] as bigint[],
    pieces: [] as string[],
    progress: [] as ChainProgress[],
    head: 10n,
    ttls: [] as bigint[],
    failingLookups: 0,
  };
  async function* respond(): AsyncGenerator<Uint8Array> {
    for (let step = script.shift(); step !== undefined; step = script.shift()) {
      if (step instanceof RpcError) throw step;
      if (typeof step === "function") await step();
      else yield step;
    }
  }
  const write = ({ requestUnion }: WatchRequest): void => {
    if (requestUnion.case === "createRequest") seen.watchedFrom.push(requestUnion.value.startRevision);
  };
  const member = {
    call: (method: unknown) =>
      method === Lease.method.leaseTimeToLive && seen.failingLookups-- > 0
        ? Promise.reject(new RpcError(Code.unavailable, "no leader"))
        : Promise.resolve({
            header: { revision: seen.head, raftTerm: 2n },
            raftAppliedIndex: 5n,
            grantedTTL: 30n,
          }),
    stream: () => Promise.resolve({ write, readEncoded: respond }),
    close: () => undefined,
  } as unknown as MemberConnection;
  const recorder = new ChainRecorder(
    {
      connect: () => Promise.resolve(member),
      clock: createAbortableClock(new AbortController().signal),
      onProgress: (progress) => seen.progress.push(progress),
      store: {
        async add(_chain, { firstRevision, revision }, content) {
          await beforeStoring();
          const records = [...readRecords(await collectBytes(content))];
          const types = records.map(({ type }) => type);
          for (const { type, body } of records)
            if (type === "lease") seen.ttls.push(decodeMessage(LeaseSchema, body).TTL);
          seen.pieces.push(`${firstRevision}-${revision}: ${[...new Set(types)].join(" ")}`);
        },
      },
    },
    { clusterId: "c1", time: START, revision: 10, lastEntry: { term: 2, index: 0 }, intervalMs: 20 },
  );
  return { seen, ended: recorder.run() };
}

test("an idle cluster gets no piece, but its backup is known to be complete", async () => {
  const { seen, ended } = record([
    () => vi.waitUntil(() => (seen.progress.at(-1)?.completeAt ?? 0) > START, 10_000),
    COMPACTED,
  ]);
  await expect(ended).rejects.toThrow("the changes after revision 10 have been compacted");
  expect(seen.pieces).toEqual([]);
  expect(seen.progress.at(-1)?.completeAt).toBeGreaterThan(START);
});

test("a silent watch does not count as complete while the cluster has a later revision", async () => {
  const { seen, ended } = record([() => sleep(1500), COMPACTED]);
  seen.head = 11n;
  await expect(ended).rejects.toThrow("compacted");
  expect(seen.progress.at(-1)?.completeAt).toBe(START);
});

test("a broken watch goes on at its last revision, and a failed piece is stored again", async () => {
  const failOnce = vi
    .fn<() => Promise<void>>()
    .mockRejectedValueOnce(new BackupError("store a piece", "denied"));
  const { seen, ended } = record(
    [
      encodeEvents(putEvent("a", 10), putEvent("a", 11, { lease: 1n })),
      new RpcError(Code.unavailable, "the connection is closed"),
      encodeEvents(putEvent("a", 11), putEvent("a", 12), putEvent("b", 12)),
      COMPACTED,
    ],
    failOnce,
  );
  await expect(ended).rejects.toThrow("compacted");
  expect(seen).toMatchObject({ watchedFrom: [10n, 11n], pieces: ["11-11: events lease", "12-12: events"] });
  expect(seen.progress).toContainEqual(expect.objectContaining({ problem: "cannot store a piece: denied" }));
});

test.for([
  ["a gap", encodeEvents(putEvent("a", 12), putEvent("a", 14)), "has sent revision 14 after 12"],
  [
    "the highest 64-bit revision",
    encodeMessage(WatchResponseSchema, { events: [{ kv: { modRevision: 2n ** 63n - 1n } }] }),
    `has sent revision ${Number.MAX_SAFE_INTEGER} after 11`,
  ],
  ["a huge revision", messageTooLarge(2, 1), "the changes after revision 11 are too large"],
  [
    "a denial",
    encodeMessage(WatchResponseSchema, { canceled: true, cancelReason: "denied" }),
    "watch: denied",
  ],
] as const)("%s ends the chain, but everything before it is stored", async ([, step, reason]) => {
  const { seen, ended } = record([encodeEvents(putEvent("a", 11)), step]);
  await expect(ended).rejects.toThrow(reason);
  expect(seen.pieces).toEqual(["11-11: events"]);
});

test("a destination that hangs ends the chain instead of filling the memory", async () => {
  const value = new Uint8Array(9_000_000);
  const responses = Array.from({ length: 12 }, (_, at) => encodeEvents(putEvent("a", 11 + at, { value })));
  const script: Step[] = [...responses];
  const { seen, ended } = record(script, () => vi.waitUntil(() => script.length < responses.length));
  await expect(ended).rejects.toThrow("the cluster changes faster than the destination stores the pieces");
  expect(seen.pieces).toEqual(["11-18: events"]);
});

test("a lease's lookup is repeated after a change of the leader", async () => {
  const { seen, ended } = record([
    encodeEvents(putEvent("a", 11, { lease: 1n })),
    () => vi.waitUntil(() => seen.pieces.length > 0, 10_000),
    COMPACTED,
  ]);
  seen.failingLookups = 1;
  await expect(ended).rejects.toThrow("compacted");
  expect(seen.ttls).toEqual([30n]);
});
