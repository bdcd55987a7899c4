/**
 * Replaying a real etcd's log with our state machines gives etcd's database, byte for byte in every bucket that they
 * keep. The exception is passwords, which etcd 3.4 hashes on apply with a different salt on each member.
 */

import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { UserSchema } from "#etcd-api/proto/gen/auth_pb.ts";
import { decodePayload } from "#etcd-api/proto/payload.ts";
import { BboltReader } from "#etcd-core/bbolt/reader.ts";
import { isKeyRange } from "#etcd-core/state/auth/key-ranges.ts";
import { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { BUCKETS } from "#etcd-core/storage/backend.ts";
import { decodeRevisionKey } from "#etcd-core/storage/revision-key.ts";
import { readContents } from "#etcd-core/wal/contents.ts";
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { EntryType } from "#raft/message.ts";
import { ETCDS, hasPatch } from "#test/support/lab/binaries.ts";
import { type Member, startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import { dumpBackend, OPTIONS } from "#test/unit/etcd-core/state/support/member.ts";

/** The number of random requests in one run. */
const REQUESTS = 600;

interface GatewayRequest {
  readonly path: string;
  readonly body: object;
}

const base64 = (text: string): string => Buffer.from(text, "latin1").toString("base64");
const latin1 = (encoded: string): string => Buffer.from(encoded, "base64").toString("latin1");

const key = fc.constantFrom("a", "aa", "b", "c", "c\0", "d\xff").map(base64);
const rangeEnd = fc.constantFrom("", "", "b", "c", "d", "\0").map(base64);
const lease = fc.constantFrom("0", "0", "0", "11", "12", "-7");
const value = fc.constantFrom("", "one", "two").map(base64);
const name = fc.constantFrom("alice", "bob", "zoë");
const role = fc.constantFrom("r", "w", "\u{1f600}", "\uff5e");
const flag = fc.boolean();
const rarely = fc.integer({ min: 0, max: 5 }).map((chance) => chance === 0);

const put = fc.record({ key, value, lease, prev_kv: flag });
const keeping = fc.record({ key, ignore_value: fc.constant(true), ignore_lease: flag, prev_kv: flag });
const deletion = fc.record({ key, range_end: rangeEnd, prev_kv: flag });
/**
 * Deletes in a transaction are bounded. etcd misses that an unbounded one overlaps a put, and if that put keeps the old
 * value, every member crashes permanently.
 */
const innerDeletion = fc.record({
  key,
  range_end: fc.constantFrom("", "b", "c", "d").map(base64),
  prev_kv: flag,
});
const compare = fc.oneof(
  fc.record({
    key,
    target: fc.constant("VERSION"),
    result: fc.constantFrom("EQUAL", "GREATER"),
    version: fc.constantFrom("0", "1"),
  }),
  fc.record({ key, target: fc.constant("VALUE"), result: fc.constantFrom("EQUAL", "NOT_EQUAL"), value }),
  fc.record({ key, range_end: rangeEnd, target: fc.constant("LEASE"), result: fc.constant("LESS"), lease }),
);

/**
 * The top level has no ranges. If a range fails a transaction, the etcd that received it skips the transaction, but
 * every replay of the log applies it.
 */
function txnArbitrary(op: fc.Arbitrary<object>): fc.Arbitrary<object> {
  const ops = fc.array(op, { maxLength: 3 });
  return fc.record({ compare: fc.array(compare, { maxLength: 2 }), success: ops, failure: ops });
}
const op = fc.oneof(
  put.map((request_put) => ({ request_put })),
  keeping.map((request_put) => ({ request_put })),
  innerDeletion.map((request_delete_range) => ({ request_delete_range })),
);
const inner = fc.oneof(
  op,
  fc.record({ key, range_end: rangeEnd }).map((request_range) => ({ request_range })),
);
const txn = txnArbitrary(
  fc.oneof(
    op,
    op,
    op,
    txnArbitrary(inner).map((request_txn) => ({ request_txn })),
  ),
);
/** Only non-empty ranges are used. etcd 3.4 accepts others, but 3.5 and quorate reject them. */
const permission = fc
  .record({ permType: fc.constantFrom("READ", "WRITE", "READWRITE"), key, range_end: rangeEnd })
  .filter(({ key: from, range_end: to }) => isKeyRange(latin1(from), latin1(to)));

const weightedRequest = (
  path: string,
  body: fc.Arbitrary<object>,
  weight: number,
): fc.WeightedArbitrary<GatewayRequest> => ({
  arbitrary: body.map((fields) => ({ path, body: fields })),
  weight,
});

const keyRequest: fc.Arbitrary<GatewayRequest> = fc.oneof(
  weightedRequest("kv/put", fc.oneof(put, put, put, keeping), 6),
  weightedRequest("kv/txn", txn, 6),
  weightedRequest("kv/deleterange", deletion, 3),
  weightedRequest(
    "lease/grant",
    fc.record({ ID: lease, TTL: fc.constantFrom("1", "3600", "9000000001") }),
    2,
  ),
  weightedRequest("lease/revoke", fc.record({ ID: lease }), 1),
);
const authRequest: fc.Arbitrary<GatewayRequest> = fc.oneof(
  weightedRequest(
    "auth/user/add",
    fc.record({ name, password: fc.constantFrom("", "x"), options: fc.record({ no_password: rarely }) }),
    2,
  ),
  weightedRequest("auth/user/delete", fc.record({ name }), 1),
  weightedRequest("auth/user/changepw", fc.record({ name, password: fc.constantFrom("", "y") }), 1),
  weightedRequest("auth/user/grant", fc.record({ user: name, role: fc.oneof(role, fc.constant("root")) }), 4),
  weightedRequest("auth/user/revoke", fc.record({ name, role }), 1),
  weightedRequest("auth/role/add", fc.record({ name: role }), 3),
  weightedRequest("auth/role/delete", fc.record({ role }), 1),
  weightedRequest("auth/role/grant", fc.record({ name: role, perm: permission }), 6),
  weightedRequest("auth/role/revoke", fc.record({ role, key, range_end: rangeEnd }), 2),
);

/** Calls etcd's JSON gateway. */
async function post(
  member: Member,
  { path, body }: GatewayRequest,
  token = "",
): Promise<Readonly<Record<string, unknown>>> {
  const answer = await fetch(`${member.clientUrl}/v3/${path}`, {
    method: "POST",
    body: JSON.stringify(body),
    headers: token === "" ? {} : { authorization: token },
  });
  return (await answer.json()) as Readonly<Record<string, unknown>>;
}

/** Like `post`, but requires success. */
async function mustPost(
  member: Member,
  path: string,
  body: object,
  token?: string,
): Promise<Readonly<Record<string, unknown>>> {
  const answer = await post(member, { path, body }, token);
  if ("error" in answer || "message" in answer) throw new Error(`${path}: ${JSON.stringify(answer)}`);
  return answer;
}

async function logIn(member: Member, user: string, password: string): Promise<string> {
  return String((await mustPost(member, "auth/authenticate", { name: user, password }))["token"]);
}

/** Compacts the whole history. The newest revision is a put, because 3.4 and 3.5 compact a deletion differently. */
async function compact(member: Member, token?: string): Promise<void> {
  const { header } = await mustPost(
    member,
    "kv/put",
    { key: base64("compacted"), value: base64("x") },
    token,
  );
  const { revision } = header as { readonly revision: string };
  await mustPost(member, "kv/compaction", { revision, physical: true }, token);
}

/** A lease that expires while etcd stops would be revoked in the log but not in the database. */
async function revokeShortLeases(member: Member): Promise<void> {
  const { leases = [] } = (await mustPost(member, "lease/leases", {})) as { leases?: readonly object[] };
  for (const body of leases) {
    const { grantedTTL } = await mustPost(member, "lease/timetolive", body);
    if (grantedTTL !== "3600") await post(member, { path: "lease/revoke", body });
  }
}

/**
 * Sends random requests.
 * @param looksInside Whether etcd is 3.5.28 or newer. Those versions reject more transactions on apply than we do, so
 * only root sends transactions.
 */
async function makeHistory(member: Member, looksInside: boolean): Promise<void> {
  const requests = await fc.sample(fc.oneof(keyRequest, keyRequest, authRequest), { numRuns: REQUESTS });
  const half = requests.slice(0, REQUESTS / 2);
  for (const request of half) await post(member, request);
  await compact(member);
  await mustPost(member, "auth/user/add", { name: "root", password: "secret" });
  await mustPost(member, "auth/user/grant", { user: "root", role: "root" });
  await mustPost(member, "auth/enable", {});
  // Changing users raises the auth revision, so all users must log in again before etcd checks their permissions.
  let root = await logIn(member, "root", "secret");
  await mustPost(member, "auth/user/add", { name: "eve", password: "pass" }, root);
  await mustPost(member, "auth/role/add", { name: "eve's" }, root);
  for (const [permType, end] of [
    ["WRITE", "c"],
    ["READ", "b"],
  ] as const) {
    const perm = { permType, key: base64("a"), range_end: base64(end) };
    await mustPost(member, "auth/role/grant", { name: "eve's", perm }, root);
  }
  await mustPost(member, "auth/user/grant", { user: "eve", role: "eve's" }, root);
  root = await logIn(member, "root", "secret");
  const eve = await logIn(member, "eve", "pass");
  const rest = requests.slice(REQUESTS / 2);
  for (const [at, request] of rest.entries()) {
    const byRoot = request.path.startsWith("auth/") ? at % 20 === 0 : at % 3 === 0;
    const isUnlike = looksInside && request.path === "kv/txn";
    await post(member, request, byRoot || isUnlike ? root : eve);
  }
  const alarm = { memberID: "7", alarm: "NOSPACE" };
  await mustPost(member, "maintenance/alarm", { action: "ACTIVATE", ...alarm }, root);
  for (const request of half.slice(-60)) await post(member, request, root);
  await mustPost(member, "maintenance/alarm", { action: "DEACTIVATE", ...alarm }, root);
  await mustPost(member, "maintenance/alarm", { action: "ACTIVATE", ...alarm, memberID: "8" }, root);
  await mustPost(member, "auth/disable", {}, await logIn(member, "root", "secret"));
  await mustPost(member, "maintenance/alarm", { action: "DEACTIVATE", ...alarm, memberID: "8" });
  await compact(member);
  for (const request of half.slice(0, 60)) await post(member, request);
  await revokeShortLeases(member);
  await mustPost(member, "maintenance/alarm", { action: "ACTIVATE", ...alarm, memberID: "9" });
}

/**
 * Returns the contents that our state machines keep. etcd 3.4 stores a hash for an empty password, but 3.5 does not.
 */
function toComparable(backend: MemoryBackend, areHashesOwn: boolean): readonly string[] {
  if (areHashesOwn) {
    for (const [user, stored] of backend.entries("authUsers"))
      backend.put(
        "authUsers",
        user,
        encodeMessage(UserSchema, { ...decodeMessage(UserSchema, stored), password: EMPTY_BYTES }),
      );
  }
  return dumpBackend(backend).filter((line) => /^(alarm|auth\w*|key|lease|meta ".*CompactRev") /.test(line));
}

function readDatabase({ dataDir }: Member): MemoryBackend {
  const backend = new MemoryBackend();
  const reader = BboltReader.open(join(dataDir, "member/snap/db"));
  for (const bucket of BUCKETS)
    for (const item of reader.items(bucket)) backend.put(bucket, decodeLatin1(item.key), item.value);
  for (const item of reader.items("key")) {
    const { main, sub, isTombstone } = decodeRevisionKey(item.key);
    backend.putRevision(main, sub, isTombstone, item.value);
  }
  reader.close();
  return backend;
}

/** Applies a member's log with our state machines. */
function replay({ dataDir }: Member): MemoryBackend {
  const backend = new MemoryBackend();
  const machine = runToEnd(V3Machine.openInSteps(backend, OPTIONS));
  for (const { index, type, data } of readContents(join(dataDir, "member/wal"), { index: 0, term: 0 })
    .contents.entries) {
    const payload = type === EntryType.normal ? decodePayload(data) : undefined;
    if (payload?.type !== "v3") continue;
    machine.apply(payload.request, { index, now: 0, isServing: false });
    while (machine.kv.compactSlice());
  }
  return backend;
}

describe.each(ETCDS)("%s", (_, found) => {
  test("has the same database as our state machines get by replaying its log", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const member = await startSingleMember(lab, etcd, "replayed");
    await makeHistory(member, hasPatch(etcd, 28));
    await member.program.stop("SIGTERM");
    const isOld = etcd.version.startsWith("3.4");
    const [theirs, ours] = [readDatabase(member), replay(member)].map((backend) =>
      toComparable(backend, isOld),
    );
    expect(theirs?.length).toBeGreaterThan(20);
    expect(ours).toEqual(theirs);
  });
});
