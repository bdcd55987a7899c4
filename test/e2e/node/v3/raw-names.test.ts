/** Names and passwords that are not UTF-8: Go keeps the bytes, and so must every member that stores them. */
import { Client, credentials } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { type EtcdBinaries, etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";

/** `u\xff`, a character cut off before a whole one, U+FFFD itself, half a surrogate pair. */
const NAMES = ["75ff", "e282c3a9", "efbfbd", "edb280"].map((hex) => Buffer.from(hex, "hex"));

const prefixNames = (first: string): Buffer[] =>
  NAMES.map((name) => Buffer.concat([Buffer.from(first, "hex"), name]));

const field = (number: number, bytes: Uint8Array): Buffer =>
  Buffer.concat([Uint8Array.of(number * 8 + 2, bytes.length), bytes]);

/** Returns the response after its header in hexadecimal, or the error code. */
async function callAuth(client: Client, method: string, ...fields: readonly Buffer[]): Promise<string> {
  const same = (bytes: Buffer): Buffer => bytes;
  return new Promise((resolve) => {
    const path = `/etcdserverpb.Auth/${method}`;
    client.makeUnaryRequest(path, same, same, Buffer.concat(fields), (error, answer) => {
      if (answer === undefined) resolve(`refused: ${error?.code}`);
      else resolve(answer.subarray(2 + (answer[1] ?? 0)).toString("hex"));
    });
  });
}

async function addAll(client: Client, first: string): Promise<void> {
  for (const name of prefixNames(first)) {
    expect(await callAuth(client, "UserAdd", field(1, name), field(2, Buffer.from("pw")))).toBe("");
    expect(await callAuth(client, "RoleAdd", field(1, name))).toBe("");
    expect(await callAuth(client, "UserGrantRole", field(1, name), field(2, name))).toBe("");
  }
  // A different invalid byte makes a different name.
  expect(await callAuth(client, "UserGet", field(1, Buffer.from("75fe", "hex")))).toBe("refused: 9");
}

async function describeUsersAndRoles(client: Client): Promise<readonly string[]> {
  return [
    await callAuth(client, "UserList"),
    await callAuth(client, "RoleList"),
    ...(await Promise.all(
      [...prefixNames("61"), ...prefixNames("62")].map(async (name) =>
        callAuth(client, "UserGet", field(1, name)),
      ),
    )),
  ];
}

async function foundCluster(lab: Lab, kinds: readonly EtcdBinaries[]): Promise<readonly Client[]> {
  const cluster = await Cluster.found(lab, kinds);
  return cluster.members.map(({ clientPort }) => {
    const client = new Client(`127.0.0.1:${clientPort}`, credentials.createInsecure());
    lab.onClose(() => client.close());
    return client;
  });
}

test("user and role names that are not UTF-8 are stored identically by etcd and quorate", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const [theirs, ours] = await foundCluster(lab, [etcd, node]);
  if (theirs === undefined || ours === undefined) throw new Error("two members were founded");
  await addAll(theirs, "61");
  await addAll(ours, "62");
  const all = await describeUsersAndRoles(theirs);
  expect(all[0]).toContain("12036175ff");
  expect(
    await eventually("the node has applied all", async () =>
      (await describeUsersAndRoles(ours))[0] === all[0] ? describeUsersAndRoles(ours) : undefined,
    ),
  ).toEqual(all);
});

test("a password that is not UTF-8 is compared byte for byte on every member", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const clients = await foundCluster(lab, [etcd, node]);
  const root = Buffer.from("root");
  const [theirs, ours] = clients;
  if (theirs === undefined || ours === undefined) throw new Error("two members were founded");
  const right = Buffer.from("70ff", "hex");
  const wrong = Buffer.from("70fe", "hex");
  const users = [root, Buffer.from("b")];
  for (const [at, client] of clients.entries())
    expect(await callAuth(client, "UserAdd", field(1, users[at] ?? root), field(2, right))).toBe("");
  expect(await callAuth(ours, "RoleAdd", field(1, root))).toBe("");
  expect(await callAuth(ours, "UserGrantRole", field(1, root), field(2, root))).toBe("");
  expect(await callAuth(ours, "AuthEnable")).toBe("");
  for (const client of clients) {
    for (const user of users) {
      // The first login is cached.
      expect(await callAuth(client, "Authenticate", field(1, user), field(2, right))).not.toContain(
        "refused",
      );
      expect(await callAuth(client, "Authenticate", field(1, user), field(2, wrong))).toBe("refused: 3");
    }
  }
});
