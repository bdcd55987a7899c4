/** Bugs of a real etcd that quorate must not share, with the behaviour of both. */
import { expect, test } from "vitest";
import { type EtcdBinaries, etcd35, hasPatch, quorateNode } from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { type Message, RawClient } from "./errors/client.ts";
import { fetchHashes } from "./errors/hashes.ts";

const b64 = (text: string): string => Buffer.from(text, "latin1").toString("base64");
const put = (key: string): Message => ({ requestPut: { key: b64(key) } });
const AUTH = "etcdserverpb.Auth";
const TXN = "etcdserverpb.KV/Txn";

function connect(lab: Lab, port: number): RawClient {
  const client = new RawClient(`127.0.0.1:${port}`);
  lab.onClose(() => client.close());
  return client;
}

interface SingleMember {
  readonly client: RawClient;
  readonly program: Program;
}

async function startAndConnect(lab: Lab, server: EtcdBinaries, name: string): Promise<SingleMember> {
  const { clientPort, program } = await startSingleMember(lab, server, name);
  return { client: connect(lab, clientPort), program };
}

/** Enables auth and lets Alice read and write only `a`. @returns her token. */
async function enableAuth(client: RawClient): Promise<string> {
  for (const [method, message] of [
    ["UserAdd", { name: "root", password: "r" }],
    ["RoleAdd", { name: "root" }],
    ["UserGrantRole", { user: "root", role: "root" }],
    ["UserAdd", { name: "alice", password: "a" }],
    ["RoleAdd", { name: "ofA" }],
    ["RoleGrantPermission", { name: "ofA", perm: { permType: 2, key: b64("a") } }],
    ["UserGrantRole", { user: "alice", role: "ofA" }],
    ["AuthEnable", {}],
  ] as const)
    expect((await client.call(`${AUTH}/${method}`, message)).line).toMatch(/^OK/);
  const { message } = await client.call(`${AUTH}/Authenticate`, { name: "alice", password: "a" });
  return String(message?.["token"]);
}

test("a transaction whose read fails makes etcd's members diverge, but not when sent to quorate", async (context) => {
  const [etcdLab, etcd] = openLab(context, etcd35);
  const [otherLab, quorate] = openLab(context, quorateNode);
  const failing = { success: [put("b"), { requestRange: { key: b64("a"), revision: 1000 } }] };
  const sendFailingTxn = async (lab: Lab, kinds: readonly EtcdBinaries[]): Promise<readonly unknown[]> => {
    const { members } = await Cluster.found(lab, kinds);
    const clients = members.map(({ clientPort }) => connect(lab, clientPort));
    for (const client of clients)
      expect((await client.call("etcdserverpb.KV/Put", { key: b64("a") })).line).toMatch(/^OK/);
    const { line } = (await clients[0]?.call(TXN, failing)) ?? { line: "" };
    expect(line).toBe("11 etcdserver: mvcc: required revision is a future revision");
    return fetchHashes(clients);
  };
  const pending = [sendFailingTxn(etcdLab, [etcd, etcd]), sendFailingTxn(otherLab, [quorate, etcd])];
  const [theirs = [], ours = []] = await Promise.all(pending);
  expect(theirs[0]).not.toBe(theirs[1]);
  expect([ours.length, ours[0]]).toEqual([2, ours[1]]);
});

test("quorate rejects requests that bypass etcd's permission checks or crash it", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const [, quorate] = openLab(context, quorateNode);
  const [theirs, ours] = await Promise.all([
    startAndConnect(lab, etcd, "etcd"),
    startAndConnect(lab, quorate, "quorate"),
  ]);
  const both = [theirs.client, ours.client];
  const lines = async (
    name: string,
    message: Message,
    tokens: readonly string[] = [],
  ): Promise<readonly string[]> => {
    const metadata = (at: number): Readonly<Record<string, string>> =>
      tokens[at] === undefined ? {} : { token: tokens[at] };
    const pending = both.map(async (client, at) => (await client.call(name, message, metadata(at))).line);
    return (await Promise.all(pending)).map((line) => line.replace(/^OK .*/, "OK"));
  };
  const tokens = await Promise.all(both.map(enableAuth));
  const denied = "7 etcdserver: permission denied";
  /** Picks the expected result, depending on whether this etcd has the fix. */
  const pickByPatch = (patch: number, buggy: string, fixed: string): string =>
    hasPatch(etcd, patch) ? fixed : buggy;

  // etcd does not check permissions in a nested transaction.
  expect(await lines(TXN, { success: [put("z")] }, tokens)).toEqual([denied, denied]);
  const nested = { success: [{ requestTxn: { success: [put("z")] } }] };
  expect(await lines(TXN, nested, tokens)).toEqual([pickByPatch(28, "OK", denied), denied]);

  // In etcd, permission to watch one key extends to all keys after it.
  const behind = { createRequest: { key: b64("a"), rangeEnd: b64("\0") } };
  const watched = both.map(async (client, at) =>
    client.callBidiStream("etcdserverpb.Watch/Watch", [[behind, 1]], { token: tokens[at] ?? "" }),
  );
  const [seen, refused] = await Promise.all(watched);
  expect(seen?.[0]?.includes("permission denied")).toBe(hasPatch(etcd, 33));
  expect(refused?.[0]).toContain("permission denied");

  // In etcd, any client may raise an alarm, which disables permission checks.
  const alarm = { action: 1, memberID: "7", alarm: 1 };
  const nobody = "3 etcdserver: user name is empty";
  const anonymousResult = pickByPatch(28, "OK", nobody);
  expect(await lines("etcdserverpb.Maintenance/Alarm", alarm)).toEqual([anonymousResult, nobody]);
  expect(await lines(`${AUTH}/AuthDisable`, {})).toEqual([anonymousResult, nobody]);

  // An unknown sort target.
  const range = "etcdserverpb.KV/Range";
  const [, sorted] = await lines(range, { key: b64("a"), sortTarget: 5 }, tokens);
  expect(sorted).toBe("3 etcdserver: invalid sort option");
  expect((await theirs.program.waitForExit()).code).not.toBe(0);
  expect((await ours.client.call(range, { key: b64("a") }, { token: tokens[1] ?? "" })).line).toMatch(/^OK/);
});
