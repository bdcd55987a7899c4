/**
 * A script that provokes every error of a single member, run against two servers in turn. Each line of the transcript
 * has a request and its response.
 */
import { type Message, maskFields, type RawClient } from "./client.ts";

const KV = "etcdserverpb.KV";
const LEASE = "etcdserverpb.Lease";
const AUTH = "etcdserverpb.Auth";
const CLUSTER = "etcdserverpb.Cluster";
const MAINTENANCE = "etcdserverpb.Maintenance";
const LOCK = "v3lockpb.Lock";
const ELECTION = "v3electionpb.Election";
const WATCH = "etcdserverpb.Watch/Watch";

const b64 = (text: string): string => Buffer.from(text, "latin1").toString("base64");
const key = (text: string): Message => ({ key: b64(text) });
const range = (from: string, end = "", more: Message = {}): Message => ({
  ...key(from),
  rangeEnd: b64(end),
  ...more,
});
const put = (text: string, value = "", more: Message = {}): Message => ({
  ...key(text),
  value: b64(value),
  ...more,
});
const opRange = (...args: Parameters<typeof range>): Message => ({ requestRange: range(...args) });
const opPut = (...args: Parameters<typeof put>): Message => ({ requestPut: put(...args) });
const opDelete = (...args: Parameters<typeof range>): Message => ({ requestDeleteRange: range(...args) });
const opTxn = (success: readonly Message[], failure: readonly Message[] = []): Message => ({
  requestTxn: { success, failure },
});
const many = (count: number): readonly Message[] =>
  Array.from({ length: count }, (_, at) => opPut(`many${at}`));
const perm = (from: string, end = "", permType = 2): Message => ({
  permType,
  key: b64(from),
  rangeEnd: b64(end),
});

/** One server under test and its transcript. */
export class Session {
  readonly lines: string[] = [];
  readonly #client: RawClient;
  readonly #tokens = new Map<string, string>();
  readonly #usesGateway: boolean;

  /** @param usesGateway Whether each rejected request is repeated as JSON. */
  constructor(client: RawClient, usesGateway: boolean) {
    this.#client = client;
    this.#usesGateway = usesGateway;
  }

  async call(name: string, message: Message = {}, user = ""): Promise<Record<string, unknown>> {
    const metadata = this.#metadata(user);
    const { line, message: answer } = await this.#client.call(name, message, metadata);
    const lines = [line];
    if (answer === undefined && this.#usesGateway)
      lines.push(await this.#client.callGateway(name, message, metadata));
    this.#note(`${user}> ${name} ${JSON.stringify(maskFields(message)).slice(0, 160)}`, lines);
    return answer ?? {};
  }

  async callBidiStream(
    name: string,
    steps: readonly (readonly [Message, number])[],
    user = "",
  ): Promise<void> {
    const lines = await this.#client.callBidiStream(name, steps, this.#metadata(user));
    this.#note(`${user}> ${name} ${JSON.stringify(steps)}`, lines);
  }

  async callServerStream(name: string, message: Message, user = ""): Promise<void> {
    const lines = await this.#client.callServerStream(name, message, this.#metadata(user));
    // Only the end of a long response is recorded, because sizes are server-specific.
    this.#note(`${user}> ${name}`, lines.at(-1) === "end" ? ["end"] : lines);
  }

  async callUnrecorded(name: string, message: Message): Promise<void> {
    await this.#client.call(name, message, this.#metadata(""));
  }

  async callUnknown(path: string): Promise<void> {
    this.#note(`> ${path}`, [(await this.#client.callUnknown(path)).line]);
  }

  async logIn(user: string, password: string): Promise<void> {
    const { token } = await this.call(`${AUTH}/Authenticate`, { name: user, password });
    if (typeof token === "string") this.#tokens.set(user, token);
  }

  #metadata(user: string): Readonly<Record<string, string>> {
    return user === "" ? {} : { token: this.#tokens.get(user) ?? user };
  }

  #note(request: string, lines: readonly string[]): void {
    this.lines.push(`${request}\n  ${lines.join("\n  ")}`);
  }
}

export async function exerciseKeys(s: Session): Promise<void> {
  await s.call(`${KV}/Range`);
  await s.call(`${KV}/Put`);
  await s.call(`${KV}/DeleteRange`);
  await s.call(`${KV}/Range`, range("a", "", { revision: 5 }));
  await s.call(`${KV}/Range`, range("a", "", { revision: -5 }));
  await s.call(`${KV}/Put`, put("a", "1", { ignoreValue: true }));
  await s.call(`${KV}/Put`, put("a", "", { lease: "7", ignoreLease: true }));
  await s.call(`${KV}/Put`, put("a", "", { ignoreValue: true }));
  await s.call(`${KV}/Put`, put("a", "1", { ignoreLease: true }));
  await s.call(`${KV}/Put`, put("a", "1", { lease: "7" }));
  await s.call(`${KV}/Put`, put("a", "1"));
  await s.call(`${KV}/Put`, put("a", "2", { prevKv: true }));
  await s.call(`${KV}/Put`, put("b", "1"));
  await s.call(`${KV}/Range`, range("\0", "\0", { limit: 1 }));
  await s.call(`${KV}/Range`, range("b", "a"));
  await s.call(`${KV}/Range`, range("a", "z", { sortOrder: 9, sortTarget: 3 }));
  await s.call(`${KV}/Range`, range("a", "z", { sortTarget: 2, countOnly: true }));
  await s.call(`${KV}/Range`, range("a", "z", { keysOnly: true, sortTarget: 4, sortOrder: 2 }));
  await s.call(`${KV}/Range`, range("b", "\0", { limit: 1, countOnly: true }));
  await s.call(`${KV}/Range`, range("a", "", { serializable: true, revision: 1000 }));
  await s.call(`${KV}/Put`, put("large", "x".repeat(1_600_000)));
  await s.call(`${KV}/Put`, put("large", "x".repeat(3_000_000)));
  await s.call(`${KV}/Compact`, { revision: 100 });
  await s.call(`${KV}/Compact`, { revision: 0 });
  await s.call(`${KV}/Compact`, { revision: 0 });
  await s.call(`${KV}/Compact`, { revision: -1 });
  await s.call(`${KV}/Compact`, { revision: 3, physical: true });
  await s.call(`${KV}/Compact`, { revision: 3 });
  await s.call(`${KV}/Range`, range("a", "", { revision: 2 }));
  await s.call(`${KV}/Range`, range("a", "", { revision: 3 }));
  await s.call(`${KV}/DeleteRange`, range("a", "b", { prevKv: true }));
  await s.call(`${KV}/DeleteRange`, range("none"));
  await s.callUnknown("/etcdserverpb.KV/None");
  await s.callUnknown("/etcdserverpb.None/Put");
  await s.callUnknown("/none");
}

export async function exerciseTransactions(s: Session): Promise<void> {
  const txn = async (message: Message): Promise<unknown> => s.call(`${KV}/Txn`, message);
  await txn({});
  await txn({ success: [{}] });
  await txn({ compare: [{}], success: [opPut("a")] });
  await txn({ success: [opRange("")] });
  await txn({ success: [opPut("")] });
  await txn({ failure: [opDelete("")] });
  await txn({ success: [opTxn([opPut("")])] });
  await txn({ success: [opPut("a", "1", { ignoreValue: true })] });
  await txn({ success: [opPut("a", "", { lease: "7", ignoreLease: true })] });
  await txn({ success: many(129) });
  await txn({ success: [...many(127), opTxn(many(2))] });
  await txn({ success: [...many(127), opTxn([opPut("other")])] });
  await txn({ success: [opPut("a"), opPut("a")] });
  await txn({ success: [opPut("b"), opDelete("a", "c")] });
  await txn({ success: [opDelete("a", "c"), opPut("c")] });
  await txn({ success: [opDelete("a", "\0"), opPut("c")] });
  await txn({ success: [opDelete("a"), opDelete("a")] });
  await txn({ success: [opPut("a"), opTxn([opPut("a")])] });
  await txn({ success: [opTxn([opPut("a")], [opPut("a")])] });
  await txn({ success: [opTxn([opDelete("a", "c")]), opPut("b")] });
  await txn({ success: [opTxn([opPut("a")]), opTxn([opPut("a")])] });
  await txn({ success: [opPut("n", "", { ignoreValue: true })] });
  await txn({ success: [opPut("n", "", { lease: "7" })] });
  await txn({ success: [opPut("n"), opRange("a", "", { revision: 1000 })] });
  await txn({ success: [opPut("n"), opRange("a", "", { revision: 1 })] });
  await txn({ success: [opRange("a", "", { revision: 1000 })] });
  await txn({ success: [opRange("a", "", { revision: 1 })] });
  await txn({ compare: [{ ...key("none"), target: 3, value: b64("") }], success: [opRange("a")] });
  await txn({ compare: [{ ...key("none"), target: 0, result: 3 }], success: [opRange("a")] });
  await txn({ compare: [{ ...key("none"), result: 9 }], success: [opRange("a")] });
  await txn({ success: [opPut("t", "1"), opRange("t"), opDelete("t"), opTxn([opPut("u"), opRange("t")])] });
}

export async function exerciseLeases(s: Session): Promise<void> {
  await s.call(`${LEASE}/LeaseGrant`, { TTL: "9000000001" });
  await s.call(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "5" });
  await s.call(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "5" });
  await s.call(`${LEASE}/LeaseGrant`, { TTL: "0", ID: "6" });
  await s.call(`${LEASE}/LeaseGrant`, { TTL: "-5", ID: "-6" });
  // These two leases last two seconds, so nothing later may depend on them.
  for (const ID of ["6", "-6"]) await s.callUnrecorded(`${LEASE}/LeaseRevoke`, { ID });
  await s.call(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "66" });
  await s.call(`${LEASE}/LeaseRevoke`, { ID: "7" });
  await s.call(`${LEASE}/LeaseRevoke`);
  await s.call(`${LEASE}/LeaseTimeToLive`, { ID: "7", keys: true });
  await s.call(`${KV}/Put`, put("leased", "1", { lease: "5" }));
  await s.call(`${LEASE}/LeaseTimeToLive`, { ID: "5" });
  await s.callBidiStream(`${LEASE}/LeaseKeepAlive`, [
    [{ ID: "7" }, 1],
    [{ ID: "5" }, 1],
  ]);
  await s.call(`${KV}/Put`, put("leased", "1", { lease: "66", prevKv: true }));
  await s.call(`${LEASE}/LeaseTimeToLive`, { ID: "5", keys: true });
  await s.call(`${KV}/Put`, put("leased", "2", { ignoreLease: true, prevKv: true }));
  await s.call(`${KV}/Put`, put("leased"));
  const { header } = await s.call(`${KV}/Range`, range("leased"));
  for (const name of ["lz", "ly", "lx"]) await s.call(`${KV}/Put`, put(name, "", { lease: "5" }));
  await s.call(`${LEASE}/LeaseRevoke`, { ID: "5" });
  await s.call(`${KV}/Range`, range("l", "m"));
  const startRevision = Number((header as { revision: string }).revision) + 4;
  await s.callBidiStream(WATCH, [[{ createRequest: { ...range("l", "m"), startRevision } }, 2]]);
}

export async function exerciseWatches(s: Session): Promise<void> {
  const create = (more: Message): Message => ({ createRequest: more });
  await s.callBidiStream(WATCH, [
    [create({ ...key("w") }), 1],
    [create({ ...key("w"), watchId: 5 }), 1],
    [create({ ...key("w"), watchId: 5 }), 1],
    [create({ ...key("w"), watchId: -3 }), 1],
    [create(range("b", "a")), 1],
    [create(range("b", "b")), 1],
    [create({}), 1],
    [{ cancelRequest: { watchId: 77 } }, 0],
    [{ cancelRequest: { watchId: 5 } }, 1],
    [{ progressRequest: {} }, 1],
    [{}, 0],
    [create({ ...key("w"), startRevision: 1 }), 2],
    [{ progressRequest: {} }, 0],
    [create({ ...key("w") }), 1],
  ]);
  // A compacted watch keeps its ID and blocks progress notifications until it is cancelled.
  await s.callBidiStream(WATCH, [
    [create({ ...key("w"), startRevision: 1 }), 2],
    [{ progressRequest: {} }, 0],
    [{ cancelRequest: { watchId: 0 } }, 1],
    [create({ ...key("w") }), 1],
    [{ progressRequest: {} }, 1],
    [create({ ...key("w"), watchId: 1 }), 1],
    [{ cancelRequest: { watchId: 1 } }, 1],
    [create({ ...key("w"), watchId: 1 }), 1],
  ]);
  await s.call(`${KV}/Put`, put("w", "1"));
  await s.call(`${KV}/Put`, put("w", "2"));
  const { header } = await s.call(`${KV}/DeleteRange`, range("w"));
  const from = Number((header as { revision: string }).revision) - 2;
  await s.callBidiStream(WATCH, [[create({ ...key("w"), startRevision: from, prevKv: true }), 2]]);
  await s.callBidiStream(WATCH, [[create({ ...key("w"), startRevision: from, filters: [0] }), 2]]);
  await s.callBidiStream(WATCH, [
    [create({ ...range("\0", "\0"), startRevision: from, filters: [1, 9] }), 2],
  ]);
}

export async function exerciseMembers(s: Session): Promise<void> {
  for (const peerURLs of [
    [],
    ["x"],
    ["http://"],
    ["http://127.0.0.1"],
    ["http://127.0.0.1:1/x"],
    ["ftp://127.0.0.1:1"],
  ])
    await s.call(`${CLUSTER}/MemberAdd`, { peerURLs });
  await s.call(`${CLUSTER}/MemberRemove`, { ID: "7" });
  await s.call(`${CLUSTER}/MemberUpdate`, { ID: "7", peerURLs: ["http://127.0.0.1:1"] });
  await s.call(`${CLUSTER}/MemberPromote`, { ID: "7" });
  const { members: all } = await s.call(`${CLUSTER}/MemberList`, { linearizable: true });
  const [own] = all as { ID: string; peerURLs: string[] }[];
  await s.call(`${CLUSTER}/MemberAdd`, { peerURLs: own?.peerURLs });
  await s.call(`${CLUSTER}/MemberPromote`, { ID: own?.ID });
  await s.call(`${CLUSTER}/MemberAdd`, { peerURLs: ["http://127.0.0.1:1"], isLearner: true });
  await s.call(`${CLUSTER}/MemberAdd`, { peerURLs: ["http://127.0.0.1:2"], isLearner: true });
  const { members: now } = await s.call(`${CLUSTER}/MemberList`);
  const learner = (now as { ID: string; isLearner?: boolean }[]).find(({ isLearner }) => isLearner === true);
  await s.call(`${CLUSTER}/MemberPromote`, { ID: learner?.ID });
  await s.call(`${MAINTENANCE}/MoveLeader`, { targetID: learner?.ID });
  await s.call(`${CLUSTER}/MemberRemove`, { ID: learner?.ID });
  await s.call(`${CLUSTER}/MemberRemove`, { ID: learner?.ID });
  await s.call(`${CLUSTER}/MemberUpdate`, { ID: learner?.ID, peerURLs: ["http://127.0.0.1:3"] });
}

export async function exerciseMaintenance(s: Session): Promise<void> {
  await s.call(`${MAINTENANCE}/Status`);
  await s.call(`${MAINTENANCE}/Defragment`);
  await s.call(`${MAINTENANCE}/HashKV`, { revision: 100_000 });
  await s.call(`${MAINTENANCE}/HashKV`, { revision: 1 });
  await s.call(`${MAINTENANCE}/HashKV`);
  await s.call(`${MAINTENANCE}/MoveLeader`, { targetID: "7" });
  await s.call(`${MAINTENANCE}/MoveLeader`);
  for (const version of ["", "x", "3.5", "3.5.0", "3.4", "3.4.0", "3.4.1", "3.3.0", "4.0.0", "3.4.0-rc.1"])
    await s.call(`${MAINTENANCE}/Downgrade`, { action: 0, version });
  await s.call(`${MAINTENANCE}/Downgrade`, { action: 2 });
  await s.call(`${MAINTENANCE}/Downgrade`, { action: 7 });
  await s.call(`${MAINTENANCE}/Downgrade`, { action: 1, version: "3.9.0" });
  await s.callServerStream(`${MAINTENANCE}/Snapshot`, {});
}

export async function exerciseAlarms(s: Session): Promise<void> {
  const alarm = async (action: number, type: number, memberID = "7"): Promise<unknown> =>
    s.call(`${MAINTENANCE}/Alarm`, { action, memberID, alarm: type });
  const all = async (): Promise<void> => {
    await s.call(`${KV}/Put`, put("a", "1"));
    await s.call(`${KV}/Range`, range("a"));
    await s.call(`${KV}/Range`, range("a", "", { serializable: true }));
    await s.call(`${KV}/Txn`, { success: [opPut("a")] });
    await s.call(`${KV}/Txn`, { success: [opDelete("a")] });
    await s.call(`${KV}/Txn`, { success: [opRange("a")] });
    await s.call(`${KV}/DeleteRange`, range("a"));
    await s.call(`${KV}/Compact`, { revision: 1 });
    await s.call(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "9" });
    await s.call(`${LEASE}/LeaseRevoke`, { ID: "9" });
    await s.call(`${MAINTENANCE}/Status`);
    await s.call(`${AUTH}/UserAdd`, { name: "", password: "" });
  };
  await alarm(0, 0);
  await alarm(1, 0);
  await alarm(2, 1);
  await alarm(1, 1);
  await alarm(1, 1);
  await alarm(0, 0);
  await alarm(0, 2);
  await all();
  await alarm(2, 1, "8");
  await alarm(2, 1);
  await alarm(1, 2);
  await alarm(2, 0, "0");
  await all();
  await alarm(2, 2);
  await s.call(`${KV}/Put`, put("a", "1"));
}

export async function exerciseConcurrency(s: Session): Promise<void> {
  await s.call(`${LOCK}/Lock`, { name: b64("l"), lease: "77" });
  await s.call(`${LOCK}/Unlock`);
  await s.call(`${LOCK}/Unlock`, key("none"));
  await s.call(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "11" });
  await s.call(`${LOCK}/Lock`, { name: b64("l"), lease: "11" });
  await s.call(`${LOCK}/Lock`, { name: b64("l"), lease: "11" });
  await s.call(`${LOCK}/Unlock`, key("l/b"));
  await s.call(`${ELECTION}/Leader`, { name: b64("e") });
  await s.call(`${ELECTION}/Campaign`, { name: b64("e"), lease: "77" });
  await s.call(`${ELECTION}/Campaign`, { name: b64("e"), lease: "11", value: b64("1") });
  await s.call(`${ELECTION}/Campaign`, { name: b64("e"), lease: "11", value: b64("2") });
  const { kv } = await s.call(`${ELECTION}/Leader`, { name: b64("e") });
  const { createRevision: rev } = kv as { createRevision: string };
  const leader = { ...key("e/b"), name: b64("e"), rev, lease: "11" };
  await s.call(`${ELECTION}/Proclaim`);
  await s.call(`${ELECTION}/Proclaim`, { leader: { ...leader, rev: "1" }, value: b64("3") });
  await s.call(`${ELECTION}/Proclaim`, { leader: { ...leader, lease: "78" }, value: b64("3") });
  await s.call(`${ELECTION}/Proclaim`, { leader: { ...leader, key: "" }, value: b64("3") });
  await s.call(`${ELECTION}/Proclaim`, { leader, value: b64("3") });
  await s.call(`${ELECTION}/Resign`);
  await s.call(`${ELECTION}/Resign`, { leader: { ...leader, rev: "1" } });
  await s.call(`${ELECTION}/Resign`, { leader });
  await s.call(`${ELECTION}/Leader`, { name: b64("e") });
}

export async function exerciseUsers(s: Session): Promise<void> {
  await s.call(`${AUTH}/Authenticate`, { name: "root", password: "r" });
  await s.call(`${AUTH}/AuthEnable`);
  await s.call(`${AUTH}/AuthDisable`);
  await s.call(`${AUTH}/AuthStatus`);
  await s.call(`${AUTH}/UserAdd`, { password: "r" });
  await s.call(`${AUTH}/UserAdd`, { name: "root", password: "r" });
  await s.call(`${AUTH}/UserAdd`, { name: "root", password: "r" });
  await s.call(`${AUTH}/UserAdd`, { name: "long", password: "x".repeat(73) });
  await s.call(`${AUTH}/UserAdd`, { name: "empty" });
  await s.call(`${AUTH}/UserAdd`, { name: "none", password: "x", options: { noPassword: true } });
  await s.call(`${AUTH}/UserAdd`, { name: "bad", hashedPassword: "%", options: { noPassword: true } });
  await s.call(`${AUTH}/AuthEnable`);
  await s.call(`${AUTH}/UserGet`, { name: "nobody" });
  await s.call(`${AUTH}/UserDelete`, { name: "nobody" });
  await s.call(`${AUTH}/UserChangePassword`, { name: "nobody", password: "x" });
  await s.call(`${AUTH}/UserChangePassword`, { name: "empty", password: "x".repeat(73) });
  await s.call(`${AUTH}/UserChangePassword`, { name: "empty" });
  await s.call(`${AUTH}/UserGrantRole`, { user: "nobody", role: "root" });
  await s.call(`${AUTH}/UserGrantRole`, { user: "root", role: "nothing" });
  await s.call(`${AUTH}/UserRevokeRole`, { name: "nobody", role: "root" });
  await s.call(`${AUTH}/UserRevokeRole`, { name: "root", role: "nothing" });
  await s.call(`${AUTH}/RoleAdd`);
  await s.call(`${AUTH}/RoleAdd`, { name: "ofA" });
  await s.call(`${AUTH}/RoleAdd`, { name: "ofA" });
  await s.call(`${AUTH}/RoleGet`, { role: "nothing" });
  await s.call(`${AUTH}/RoleDelete`, { role: "nothing" });
  await s.call(`${AUTH}/RoleGrantPermission`, { name: "ofA" });
  await s.call(`${AUTH}/RoleGrantPermission`, { name: "nothing", perm: perm("a") });
  await s.call(`${AUTH}/RoleGrantPermission`, { name: "ofA", perm: perm("b", "a") });
  await s.call(`${AUTH}/RoleGrantPermission`, { name: "ofA", perm: perm("") });
  await s.call(`${AUTH}/RoleGrantPermission`, { name: "ofA", perm: perm("a", "b") });
  await s.call(`${AUTH}/RoleGrantPermission`, { name: "ofA", perm: perm("c", "\0", 9) });
  await s.call(`${AUTH}/RoleRevokePermission`, { role: "ofA", ...range("a") });
  await s.call(`${AUTH}/RoleRevokePermission`, { role: "nothing", ...range("a") });
  await s.call(`${AUTH}/UserAdd`, { name: "alice", password: "a" });
  await s.call(`${AUTH}/UserGrantRole`, { user: "alice", role: "ofA" });
  await s.call(`${AUTH}/UserGrantRole`, { user: "alice", role: "ofA" });
  await s.call(`${AUTH}/RoleAdd`, { name: "root" });
  await s.call(`${AUTH}/UserGrantRole`, { user: "root", role: "root" });
  await s.call(`${AUTH}/UserGet`, { name: "alice" });
  await s.call(`${AUTH}/RoleGet`, { role: "ofA" });
  await s.call(`${AUTH}/UserList`);
  await s.call(`${AUTH}/RoleList`);
  await s.call(`${KV}/Put`, put("z", "1"));
  await s.call(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "21" });
  await s.call(`${KV}/Put`, put("zl", "1", { lease: "21" }));
  await s.call(`${AUTH}/AuthEnable`);
}

/** Calls that etcd allowed up to 3.5.27 or 3.5.29, most of them without permission and with auth enabled. */
export async function exerciseNewerChecks(s: Session): Promise<void> {
  await s.logIn("alice", "a");
  await s.callBidiStream(WATCH, [[{ createRequest: { ...key("a"), startRevision: -5 } }, 1]], "alice");
  for (const user of ["", "bad", "alice"]) {
    await s.call(`${KV}/Compact`, { revision: 1 }, user);
    await s.call(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "22" }, user);
    await s.call(`${LEASE}/LeaseTimeToLive`, { ID: "21" }, user);
    await s.call(`${LEASE}/LeaseLeases`, {}, user);
    await s.callBidiStream(`${LEASE}/LeaseKeepAlive`, [[{ ID: "22" }, 1]], user);
    await s.callBidiStream(`${LEASE}/LeaseKeepAlive`, [[{ ID: "21" }, 1]], user);
    await s.call(`${LEASE}/LeaseRevoke`, { ID: "22" }, user);
    await s.call(`${MAINTENANCE}/Alarm`, { action: 2, memberID: "7", alarm: 1 }, user);
    await s.call(`${MAINTENANCE}/MoveLeader`, { targetID: "7" }, user);
    await s.call(`${MAINTENANCE}/Downgrade`, { action: 0, version: "3.4" }, user);
    await s.call(`${KV}/Txn`, { success: [opTxn([opPut("z")])] }, user);
    await s.call(`${KV}/Txn`, { success: [opPut("a", "", { lease: "21" })] }, user);
  }
}

/** Calls made with auth enabled. */
export async function exerciseAuth(s: Session): Promise<void> {
  await s.call(`${AUTH}/Authenticate`, { name: "root", password: "wrong" });
  await s.call(`${AUTH}/Authenticate`, { name: "nobody", password: "a" });
  await s.call(`${AUTH}/Authenticate`, { name: "none", password: "" });
  await s.call(`${AUTH}/Authenticate`, { name: "empty", password: "x" });
  await s.call(`${AUTH}/Authenticate`, { name: "empty" });
  await s.call(`${AUTH}/Authenticate`);
  await s.logIn("root", "r");
  await s.logIn("alice", "a");
  for (const user of ["", "bad", "bad.1", "alice"]) {
    await s.call(`${KV}/Range`, range("z"), user);
    await s.call(`${KV}/Put`, put("z"), user);
    await s.call(`${KV}/Put`, put("a", "", { lease: "21" }), user);
    await s.call(`${KV}/DeleteRange`, range("a", "z"), user);
    await s.call(`${KV}/Txn`, { success: [opPut("z")] }, user);
    await s.call(`${KV}/Txn`, { success: [opRange("z")] }, user);
    await s.call(`${KV}/Txn`, { compare: [{ ...key("z") }], success: [opPut("a")] }, user);
    await s.callBidiStream(WATCH, [[{ createRequest: key("z") }, 1]], user);
    await s.call(`${LEASE}/LeaseRevoke`, { ID: "21" }, user);
    await s.call(`${LEASE}/LeaseTimeToLive`, { ID: "21", keys: true }, user);
    await s.call(`${CLUSTER}/MemberAdd`, { peerURLs: ["http://127.0.0.1:1"] }, user);
    await s.call(`${CLUSTER}/MemberRemove`, { ID: "7" }, user);
    await s.call(`${CLUSTER}/MemberUpdate`, { ID: "7", peerURLs: ["http://127.0.0.1:1"] }, user);
    await s.call(`${CLUSTER}/MemberPromote`, { ID: "7" }, user);
    await s.call(`${MAINTENANCE}/Hash`, {}, user);
    await s.call(`${MAINTENANCE}/HashKV`, {}, user);
    await s.call(`${MAINTENANCE}/Defragment`, {}, user);
    await s.callServerStream(`${MAINTENANCE}/Snapshot`, {}, user);
    await s.call(`${AUTH}/AuthStatus`, {}, user);
    await s.call(`${AUTH}/UserAdd`, { name: "x" }, user);
    await s.call(`${AUTH}/UserGet`, { name: "alice" }, user);
    await s.call(`${AUTH}/UserGet`, { name: "root" }, user);
    await s.call(`${AUTH}/UserList`, {}, user);
    await s.call(`${AUTH}/RoleGet`, { role: "ofA" }, user);
    await s.call(`${AUTH}/RoleGet`, { role: "root" }, user);
    await s.call(`${AUTH}/AuthDisable`, {}, user);
    await s.call(`${LOCK}/Lock`, { name: b64("z"), lease: "21" }, user);
  }
  await s.call(`${CLUSTER}/MemberList`, {}, "alice");
  await s.call(`${MAINTENANCE}/Alarm`, {}, "alice");
  await s.call(`${MAINTENANCE}/Status`, {}, "root");
  await s.call(`${AUTH}/UserDelete`, { name: "root" }, "root");
  await s.call(`${AUTH}/UserRevokeRole`, { name: "root", role: "root" }, "root");
  await s.call(`${AUTH}/RoleDelete`, { role: "root" }, "root");
  await s.call(`${AUTH}/AuthStatus`, {}, "root");
  await s.call(`${AUTH}/AuthEnable`, {}, "root");
  await s.call(`${AUTH}/RoleDelete`, { role: "ofA" }, "root");
  await s.call(`${AUTH}/UserGet`, { name: "alice" }, "root");
  await s.call(`${KV}/Range`, range("a"), "alice");
  await s.call(`${AUTH}/UserChangePassword`, { name: "alice", password: "b" }, "root");
  await s.call(`${KV}/Range`, range("a"), "alice");
  await s.call(`${AUTH}/UserDelete`, { name: "alice" }, "root");
  await s.call(`${KV}/Put`, put("a"), "alice");
  await s.call(`${AUTH}/AuthDisable`, {}, "root");
  await s.call(`${KV}/Range`, range("z"), "root");
  // An alarm stays active, so that its metric can be compared.
  await s.call(`${MAINTENANCE}/Alarm`, { action: 1, memberID: "7", alarm: 1 });
}
