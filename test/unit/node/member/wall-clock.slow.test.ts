/** A real member under a system clock that jumps. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { create } from "@bufbuild/protobuf";
import { expect, onTestFinished, test, vi } from "vitest";
import { LeaseGrantRequestSchema, PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { JwtTokens } from "#etcd-core/state/auth/jwt-tokens.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { createOneMemberNode } from "#test/support/one-member-node.ts";
import { serveApi } from "#test/unit/node/api/v2/support/serve.ts";
import { Lab, newCluster, read, waitUntil } from "./running.ts";

const TEN_DAYS_MS = 10 * 86_400_000;
const TTL_SECONDS = 3600;

test("a clock jump expires v2 keys and JWTs only if it persists, and never leases or history", async () => {
  const clock = { skipped: 0, jump: 0 };
  const systemNow = Date.now;
  const monotonicNow = performance.now.bind(performance);
  vi.spyOn(Date, "now").mockImplementation(() => systemNow() + clock.skipped + clock.jump);
  vi.spyOn(performance, "now").mockImplementation(() => monotonicNow() + clock.skipped);
  const lab = new Lab();
  onTestFinished(() => lab.end().finally(() => vi.restoreAllMocks()));
  const place = await lab.reserveSlot("a");
  const node = await lab.start(place, newCluster([place]), ["--auto-compaction-retention=1h"]);
  await node.ready;
  const { url } = await serveApi(
    {},
    { ...createOneMemberNode(), propose: (request) => node.v2.propose(request) },
  );
  const privateKeyFile = join(lab.dir, "secret");
  writeFileSync(privateKeyFile, "a secret");
  const tokens = new JwtTokens({
    type: "jwt",
    signMethod: "HS256",
    ttlMs: TTL_SECONDS * 1000,
    unknown: [],
    publicKeyFile: "",
    privateKeyFile,
  });

  /** Writes a v2 key, and returns a token of the same name and lifetime. */
  const write = async (name: string): Promise<string> => {
    await fetch(`${url}/v2/keys/${name}?value=v&ttl=${TTL_SECONDS}`, { method: "PUT" });
    return tokens.sign(name, 1);
  };
  const expiry = vi.spyOn(node.v2.store, "deleteExpired");
  const expectAliveAfterJump = async (jump: number, name: string, token: string): Promise<void> => {
    clock.jump = jump;
    expiry.mockClear();
    // The first round may have been proposed before the jump.
    await waitUntil(() => expiry.mock.calls.length >= 2 || read(node, name) === undefined);
    expect(read(node, name)).toBe("v");
    expect(await tokens.resolveToken(token)).toMatchObject({ username: name });
  };

  await node.v3.node.propose(
    "leaseGrant",
    create(LeaseGrantRequestSchema, { ID: 1n, TTL: BigInt(TTL_SECONDS) }),
  );
  await node.v3.node.propose("put", create(PutRequestSchema, { key: Uint8Array.of(1), lease: 1n }));
  const token = await write("before");
  clock.jump = -TEN_DAYS_MS;
  await expectAliveAfterJump(0, "behind", await write("behind"));
  await expectAliveAfterJump(TEN_DAYS_MS, "before", token);

  clock.skipped += 61_000;
  await waitUntil(() => read(node, "before") === undefined);
  await expect(tokens.resolveToken(token)).rejects.toBe(RPC_ERRORS.invalidAuthToken);
  expect(runToEnd(node.v3.node.machine.lessor.list())).toEqual([1n]);
  expect(node.v3.node.machine.kv.compactRevision).toBe(-1);
});
