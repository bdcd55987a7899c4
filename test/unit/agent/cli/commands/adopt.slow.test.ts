/** `quorate adopt`, with a real discovery service and a real agent's port. */

import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { create } from "@bufbuild/protobuf";
import { getRequestListener } from "@hono/node-server";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { describeSecret } from "#agent/rules/machine-status.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { openDestination } from "#backup/backup-store.ts";
import { openSignedToken } from "#cli/support/open-signed-token.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { abbreviateToken } from "#discovery-api/messages/protocol.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { MemberConnection } from "#etcd-api/client/member-connection.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { KEY, OTHER_KEY } from "#test/unit/agent/api/test-port.ts";
import { StoredChains } from "#test/unit/agent/backup/pieces/stored-chain.ts";
import { serveHttp } from "#test/unit/cli/support/command.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { openHarness } from "#test/unit/discovery/http/harness.ts";
import { openAgent } from "../support/open-agent.ts";

// The endpoint http://c1:1 is the only member of cluster c1, and likewise for c2. One response fits all calls.
beforeEach(() => {
  vi.spyOn(MemberConnection.prototype, "call").mockImplementation(function (this: MemberConnection) {
    const header = { clusterId: BigInt(`0x${new URL(this.endpoint).hostname}`), memberId: 0xa1n };
    const member = create(rpc.MemberSchema, { ID: 0xa1n, name: "infra1", peerURLs: ["http://127.0.0.1:1"] });
    return Promise.resolve({ ...create(rpc.StatusResponseSchema), header, members: [member], alarms: [] });
  });
});

const adopt = (line: string) => runHere(["adopt", ...line.split(" ")]);

async function readReport(joinUrl: string) {
  const noTls = { discoveryCacert: "", discoveryCert: "", discoveryKey: "" };
  return (await openSignedToken(joinUrl.trim(), noTls, "").read()).report;
}

/** Starts a service at which the key's token follows cluster c1. */
async function openService(key: TokenKey) {
  const { app, clock } = await openHarness();
  const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false });
  const seen = { accessKey: false };
  const { url, close } = await serveHttp((request, response) => {
    clock.now = Date.now();
    seen.accessKey ||= request.headers.authorization !== undefined;
    void listener(request, response);
  });
  onTestFinished(close);
  const joinUrl = formatJoinUrl(url, key);
  expect(await adopt(`--join-url=${joinUrl} --endpoints=c1:1 --label=old`)).toMatchObject({ code: 0 });
  return { url, joinUrl, seen };
}

function createKeyFlag(): string {
  const file = join(createTemporaryFolder(), "key");
  writeFileSync(file, "k".repeat(32));
  return `--access-key-file=${file}`;
}

test("adopt only moves a token to another cluster with --yes, and if all endpoints belong to that cluster", async () => {
  const { joinUrl } = await openService(KEY);
  const move = (flags: string) => adopt(`--join-url=${joinUrl} ${flags}`);
  expect((await move("--endpoints=c2:1")).stderr).toContain("add --yes");
  expect((await move("--endpoints=c2:1,c1:1 --yes")).stderr).toContain("different clusters");
  expect(await readReport(joinUrl)).toMatchObject({ clusterId: "c1", generation: 1 });
  await move("--endpoints=c2:1 --yes");
  expect(await readReport(joinUrl)).toMatchObject({ clusterId: "c2", generation: 2 });
});

test("a new token only inherits settings from its own cluster's report, and never with --machine", async () => {
  vi.stubEnv("QUORATE_JOIN_URL", (await openService(KEY)).joinUrl);
  const { address, dataDir } = await openAgent({ secrets: [describeSecret(KEY.token, undefined)] });
  const succeeds = abbreviateToken(KEY.token);
  for (const [flags, ...expected] of [
    [`--data-dir=${dataDir}`, "old", succeeds],
    [`--machine=${address}`, undefined, succeeds],
    ["--endpoints=c1:1 --label=new", "new", succeeds],
    ["--endpoints=c2:1", undefined, undefined],
    ["--endpoints=c2:1 --label=new", "new", undefined],
  ] as const) {
    const report = await readReport((await adopt(flags)).stdout);
    expect([report?.label, report?.succeeds], `adopt ${flags}`).toEqual(expected);
  }
});

test("adopt only sends the access key to the new token's service", async () => {
  const old = await openService(OTHER_KEY);
  const next = await openService(KEY);
  vi.stubEnv("QUORATE_JOIN_URL", old.joinUrl);
  await adopt(`--endpoints=c1:1 --server=${next.url} ${createKeyFlag()}`);
  expect([old.seen.accessKey, next.seen.accessKey]).toEqual([false, true]);
});

test("adopt --finish deletes the old token, backups and pieces, but only once every machine has replaced that secret", async () => {
  const old = await openService(OTHER_KEY);
  const next = await openService(KEY);
  vi.stubEnv("QUORATE_JOIN_URL", next.joinUrl);
  vi.stubEnv("QUORATE_PREVIOUS_JOIN_URL", old.joinUrl);
  const folder = createTemporaryFolder();
  const listFiles = () => readdirSync(folder, { recursive: true });
  const addChain = async (key: TokenKey) => {
    const stored = new StoredChains(await openDestination(folder), deriveBackupKeys(key));
    await stored.addPiece(await stored.addBackup(1), 2, 3);
    return listFiles();
  };
  const newFiles = await addChain(KEY);
  const allFiles = await addChain(OTHER_KEY);
  const older = describeSecret(OTHER_KEY.token, undefined);
  const newer = describeSecret(KEY.token, { succeeds: older.id });
  const finish = async (...secrets: (typeof older)[]) => {
    const { address } = await openAgent({ secrets });
    return adopt(`--finish --machine=${address} --delete-backups=${folder} ${createKeyFlag()}`);
  };

  expect((await finish(newer, older)).stderr).toContain("may still use the secret");
  expect((await finish(describeSecret(KEY.token, undefined))).stderr).toContain("not known to replace");
  expect(listFiles()).toEqual(allFiles);
  expect(await readReport(old.joinUrl)).toBeDefined();

  expect(await finish(newer)).toMatchObject({ code: 0, stderr: "" });
  expect(listFiles()).toEqual(newFiles);
  await expect(readReport(old.joinUrl)).rejects.toMatchObject({ code: "token_deleted" });
  expect(await readReport(next.joinUrl)).toBeDefined();
  expect(old.seen.accessKey).toBe(false);
});
