/**
 * Permissions for ranges that end before they begin. etcd's decision depends on the shape of a tree and is made when
 * the entry is applied, so a member that decides differently diverges.
 */
import { expect, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster, STEADY } from "#test/support/lab/cluster.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { createSeededRandom, type Random } from "#test/support/random.ts";
import { type Message, RawClient } from "./errors/client.ts";
import { fetchHashes } from "./errors/hashes.ts";

const KV = "etcdserverpb.KV";
const AUTH = "etcdserverpb.Auth";
const KEYS = Array.from("bdfhjlnprt");
const NO_END = "\0";
const USERS = 5;
const WRITE = 1;

const b64 = (text: string): string => Buffer.from(text, "latin1").toString("base64");

/** A key that every user may put. */
const OWN: Message = { key: b64("own") };

async function mustCall(client: RawClient, name: string, message: Message): Promise<Message> {
  const { line, message: response } = await client.call(name, message);
  if (response === undefined) throw new Error(`${name}: ${line}`);
  return response;
}

/** Generates a permission on a key or a range. */
function permission(random: Random): Message {
  const from = random.below(KEYS.length);
  const to = random.below(KEYS.length);
  const [key = "", end = ""] = [KEYS[Math.min(from, to)], KEYS[Math.max(from, to)]];
  const rangeEnd = random.below(20) === 0 ? NO_END : end;
  return { permType: random.below(3), key: b64(key), rangeEnd: b64(key === end ? "" : rangeEnd) };
}

/** Adds users with increasing permissions and enables auth. @returns their tokens. */
async function addUsers(client: RawClient, random: Random): Promise<readonly string[]> {
  const names = Array.from({ length: USERS }, (_, at) => `user${at}`);
  for (const [at, name] of ["root", ...names].entries()) {
    await mustCall(client, `${AUTH}/UserAdd`, { name, password: "p" });
    await mustCall(client, `${AUTH}/RoleAdd`, { name });
    await mustCall(client, `${AUTH}/UserGrantRole`, { user: name, role: name });
    await mustCall(client, `${AUTH}/RoleGrantPermission`, { name, perm: { ...OWN, permType: WRITE } });
    for (let granted = 0; granted < at * 8; granted += 1)
      await mustCall(client, `${AUTH}/RoleGrantPermission`, { name, perm: permission(random) });
  }
  await mustCall(client, `${AUTH}/AuthEnable`, {});
  const answers = names.map(async (name) =>
    mustCall(client, `${AUTH}/Authenticate`, { name, password: "p" }),
  );
  return (await Promise.all(answers)).map(({ token }) => String(token));
}

test("etcd and quorate make the same permission decisions for ranges that end before they begin", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  const { members } = await Cluster.found(lab, [etcd, quorate], { flags: [...STEADY, "--bcrypt-cost=4"] });
  const clients = members.map(({ clientPort }) => new RawClient(`127.0.0.1:${clientPort}`));
  lab.onClose(() => clients.forEach((client) => client.close()));
  const [theirs, ours] = clients;
  if (theirs === undefined || ours === undefined) throw new Error("too few members");
  const tokens = await addUsers(theirs, createSeededRandom(1));

  const answers = new Set<string>();
  for (const [at, token] of tokens.entries()) {
    const call = async (client: RawClient, name: string, message: Message): Promise<string> =>
      (await client.call(name, message, { token })).line.replace(/^OK {"header":{[^}]*}/, "OK");
    const role = { role: `user${at}` };
    expect(await call(ours, `${AUTH}/RoleGet`, role)).toBe(await call(theirs, `${AUTH}/RoleGet`, role));
    for (const key of KEYS) {
      const ends = KEYS.filter((end) => end <= key);
      const pending = ends.map(async (end) => {
        const range = { key: b64(key), rangeEnd: b64(end) };
        // The delete removes nothing, but if it is denied, no member may apply the put.
        await call(theirs, `${KV}/Txn`, { success: [{ requestDeleteRange: range }, { requestPut: OWN }] });
        return Promise.all([theirs, ours].map(async (client) => call(client, `${KV}/Range`, range)));
      });
      const results = await Promise.all(pending);
      expect([key, results.map(([, our]) => our)]).toEqual([key, results.map(([their]) => their)]);
      for (const [their = ""] of results) answers.add(their);
    }
  }
  expect(answers.size).toBe(2);
  const { token: root } = await mustCall(theirs, `${AUTH}/Authenticate`, { name: "root", password: "p" });
  const [their, our] = await fetchHashes(clients, String(root));
  expect(their).toBeDefined();
  expect(our).toBe(their);
});
