/**
 * A script that provokes every error of a single member, run against two servers in turn. Each line of the transcript
 * has a request and its response.
 */
import { type Message, masked, type RawClient } from "./client.ts";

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

  async ask(name: string, message: Message = {}, user = ""): Promise<Record<string, unknown>> {
    const metadata = this.#metadata(user);
    const { line, message: answer } = await this.#client.ask(name, message, metadata);
    const lines = [line];
    if (answer === undefined && this.#usesGateway)
      lines.push(await this.#client.askGateway(name, message, metadata));
    this.#note(`${user}> ${name} ${JSON.stringify(masked(message)).slice(0, 160)}`, lines);
    return answer ?? {};
  }

  async talk(name: string, steps: readonly (readonly [Message, number])[], user = ""): Promise<void> {
    const lines = await this.#client.talk(name, steps, this.#metadata(user));
    this.#note(`${user}> ${name} ${JSON.stringify(steps)}`, lines);
  }

  async listen(name: string, message: Message, user = ""): Promise<void> {
    const lines = await this.#client.listen(name, message, this.#metadata(user));
    // Only the end of a long response is recorded, because sizes are server-specific.
    this.#note(`${user}> ${name}`, lines.at(-1) === "end" ? ["end"] : lines);
  }

  async askUnrecorded(name: string, message: Message): Promise<void> {
    await this.#client.ask(name, message, this.#metadata(""));
  }

  async askUnknown(path: string): Promise<void> {
    this.#note(`> ${path}`, [(await this.#client.askUnknown(path)).line]);
  }

  async logIn(user: string, password: string): Promise<void> {
    const { token } = await this.ask(`${AUTH}/Authenticate`, { name: user, password });
    if (typeof token === "string") this.#tokens.set(user, token);
  }

  #metadata(user: string): Readonly<Record<string, string>> {
    return user === "" ? {} : { token: this.#tokens.get(user) ?? user };
  }

  #note(asked: string, lines: readonly string[]): void {
    this.lines.push(`${asked}\n  ${lines.join("\n  ")}`);
  }
}

export async function keys(s: Session): Promise<void> {
  await s.ask(`${KV}/Range`);
  await s.ask(`${KV}/Put`);
  await s.ask(`${KV}/DeleteRange`);
  await s.ask(`${KV}/Range`, range("a", "", { revision: 5 }));
  await s.ask(`${KV}/Range`, range("a", "", { revision: -5 }));
  await s.ask(`${KV}/Put`, put("a", "1", { ignoreValue: true }));
  await s.ask(`${KV}/Put`, put("a", "", { lease: "7", ignoreLease: true }));
  await s.ask(`${KV}/Put`, put("a", "", { ignoreValue: true }));
  await s.ask(`${KV}/Put`, put("a", "1", { ignoreLease: true }));
  await s.ask(`${KV}/Put`, put("a", "1", { lease: "7" }));
  await s.ask(`${KV}/Put`, put("a", "1"));
  await s.ask(`${KV}/Put`, put("a", "2", { prevKv: true }));
  await s.ask(`${KV}/Put`, put("b", "1"));
  await s.ask(`${KV}/Range`, range("\0", "\0", { limit: 1 }));
  await s.ask(`${KV}/Range`, range("b", "a"));
  await s.ask(`${KV}/Range`, range("a", "z", { sortOrder: 9, sortTarget: 3 }));
  await s.ask(`${KV}/Range`, range("a", "z", { sortTarget: 2, countOnly: true }));
  await s.ask(`${KV}/Range`, range("a", "z", { keysOnly: true, sortTarget: 4, sortOrder: 2 }));
  await s.ask(`${KV}/Range`, range("b", "\0", { limit: 1, countOnly: true }));
  await s.ask(`${KV}/Range`, range("a", "", { serializable: true, revision: 1000 }));
  await s.ask(`${KV}/Put`, put("large", "x".repeat(1_600_000)));
  await s.ask(`${KV}/Put`, put("large", "x".repeat(3_000_000)));
  await s.ask(`${KV}/Compact`, { revision: 100 });
  await s.ask(`${KV}/Compact`, { revision: 0 });
  await s.ask(`${KV}/Compact`, { revision: 0 });
  await s.ask(`${KV}/Compact`, { revision: -1 });
  await s.ask(`${KV}/Compact`, { revision: 3, physical: true });
  await s.ask(`${KV}/Compact`, { revision: 3 });
  await s.ask(`${KV}/Range`, range("a", "", { revision: 2 }));
  await s.ask(`${KV}/Range`, range("a", "", { revision: 3 }));
  await s.ask(`${KV}/DeleteRange`, range("a", "b", { prevKv: true }));
  await s.ask(`${KV}/DeleteRange`, range("none"));
  await s.askUnknown("/etcdserverpb.KV/None");
  await s.askUnknown("/etcdserverpb.None/Put");
  await s.askUnknown("/none");
}

export async function transactions(s: Session): Promise<void> {
  const txn = async (message: Message): Promise<unknown> => s.ask(`${KV}/Txn`, message);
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

export async function leases(s: Session): Promise<void> {
  await s.ask(`${LEASE}/LeaseGrant`, { TTL: "9000000001" });
  await s.ask(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "5" });
  await s.ask(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "5" });
  await s.ask(`${LEASE}/LeaseGrant`, { TTL: "0", ID: "6" });
  await s.ask(`${LEASE}/LeaseGrant`, { TTL: "-5", ID: "-6" });
  // These two leases last two seconds, so nothing later may depend on them.
  for (const ID of ["6", "-6"]) await s.askUnrecorded(`${LEASE}/LeaseRevoke`, { ID });
  await s.ask(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "66" });
  await s.ask(`${LEASE}/LeaseRevoke`, { ID: "7" });
  await s.ask(`${LEASE}/LeaseRevoke`);
  await s.ask(`${LEASE}/LeaseTimeToLive`, { ID: "7", keys: true });
  await s.ask(`${KV}/Put`, put("leased", "1", { lease: "5" }));
  await s.ask(`${LEASE}/LeaseTimeToLive`, { ID: "5" });
  await s.talk(`${LEASE}/LeaseKeepAlive`, [
    [{ ID: "7" }, 1],
    [{ ID: "5" }, 1],
  ]);
  await s.ask(`${KV}/Put`, put("leased", "1", { lease: "66", prevKv: true }));
  await s.ask(`${LEASE}/LeaseTimeToLive`, { ID: "5", keys: true });
  await s.ask(`${KV}/Put`, put("leased", "2", { ignoreLease: true, prevKv: true }));
  await s.ask(`${KV}/Put`, put("leased"));
  const { header } = await s.ask(`${KV}/Range`, range("leased"));
  for (const name of ["lz", "ly", "lx"]) await s.ask(`${KV}/Put`, put(name, "", { lease: "5" }));
  await s.ask(`${LEASE}/LeaseRevoke`, { ID: "5" });
  await s.ask(`${KV}/Range`, range("l", "m"));
  const startRevision = Number((header as { revision: string }).revision) + 4;
  await s.talk(WATCH, [[{ createRequest: { ...range("l", "m"), startRevision } }, 2]]);
}

export async function watches(s: Session): Promise<void> {
  const create = (more: Message): Message => ({ createRequest: more });
  await s.talk(WATCH, [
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
  await s.talk(WATCH, [
    [create({ ...key("w"), startRevision: 1 }), 2],
    [{ progressRequest: {} }, 0],
    [{ cancelRequest: { watchId: 0 } }, 1],
    [create({ ...key("w") }), 1],
    [{ progressRequest: {} }, 1],
    [create({ ...key("w"), watchId: 1 }), 1],
    [{ cancelRequest: { watchId: 1 } }, 1],
    [create({ ...key("w"), watchId: 1 }), 1],
  ]);
  await s.ask(`${KV}/Put`, put("w", "1"));
  await s.ask(`${KV}/Put`, put("w", "2"));
  const { header } = await s.ask(`${KV}/DeleteRange`, range("w"));
  const from = Number((header as { revision: string }).revision) - 2;
  await s.talk(WATCH, [[create({ ...key("w"), startRevision: from, prevKv: true }), 2]]);
  await s.talk(WATCH, [[create({ ...key("w"), startRevision: from, filters: [0] }), 2]]);
  await s.talk(WATCH, [[create({ ...range("\0", "\0"), startRevision: from, filters: [1, 9] }), 2]]);
}

export async function members(s: Session): Promise<void> {
  for (const peerURLs of [
    [],
    ["x"],
    ["http://"],
    ["http://127.0.0.1"],
    ["http://127.0.0.1:1/x"],
    ["ftp://127.0.0.1:1"],
  ])
    await s.ask(`${CLUSTER}/MemberAdd`, { peerURLs });
  await s.ask(`${CLUSTER}/MemberRemove`, { ID: "7" });
  await s.ask(`${CLUSTER}/MemberUpdate`, { ID: "7", peerURLs: ["http://127.0.0.1:1"] });
  await s.ask(`${CLUSTER}/MemberPromote`, { ID: "7" });
  const { members: all } = await s.ask(`${CLUSTER}/MemberList`, { linearizable: true });
  const [own] = all as { ID: string; peerURLs: string[] }[];
  await s.ask(`${CLUSTER}/MemberAdd`, { peerURLs: own?.peerURLs });
  await s.ask(`${CLUSTER}/MemberPromote`, { ID: own?.ID });
  await s.ask(`${CLUSTER}/MemberAdd`, { peerURLs: ["http://127.0.0.1:1"], isLearner: true });
  await s.ask(`${CLUSTER}/MemberAdd`, { peerURLs: ["http://127.0.0.1:2"], isLearner: true });
  const { members: now } = await s.ask(`${CLUSTER}/MemberList`);
  const learner = (now as { ID: string; isLearner?: boolean }[]).find(({ isLearner }) => isLearner === true);
  await s.ask(`${CLUSTER}/MemberPromote`, { ID: learner?.ID });
  await s.ask(`${MAINTENANCE}/MoveLeader`, { targetID: learner?.ID });
  await s.ask(`${CLUSTER}/MemberRemove`, { ID: learner?.ID });
  await s.ask(`${CLUSTER}/MemberRemove`, { ID: learner?.ID });
  await s.ask(`${CLUSTER}/MemberUpdate`, { ID: learner?.ID, peerURLs: ["http://127.0.0.1:3"] });
}

export async function maintenance(s: Session): Promise<void> {
  await s.ask(`${MAINTENANCE}/Status`);
  await s.ask(`${MAINTENANCE}/Defragment`);
  await s.ask(`${MAINTENANCE}/HashKV`, { revision: 100_000 });
  await s.ask(`${MAINTENANCE}/HashKV`, { revision: 1 });
  await s.ask(`${MAINTENANCE}/HashKV`);
  await s.ask(`${MAINTENANCE}/MoveLeader`, { targetID: "7" });
  await s.ask(`${MAINTENANCE}/MoveLeader`);
  for (const version of ["", "x", "3.5", "3.5.0", "3.4", "3.4.0", "3.4.1", "3.3.0", "4.0.0", "3.4.0-rc.1"])
    await s.ask(`${MAINTENANCE}/Downgrade`, { action: 0, version });
  await s.ask(`${MAINTENANCE}/Downgrade`, { action: 2 });
  await s.ask(`${MAINTENANCE}/Downgrade`, { action: 7 });
  await s.ask(`${MAINTENANCE}/Downgrade`, { action: 1, version: "3.9.0" });
  await s.listen(`${MAINTENANCE}/Snapshot`, {});
}

export async function alarms(s: Session): Promise<void> {
  const alarm = async (action: number, type: number, memberID = "7"): Promise<unknown> =>
    s.ask(`${MAINTENANCE}/Alarm`, { action, memberID, alarm: type });
  const all = async (): Promise<void> => {
    await s.ask(`${KV}/Put`, put("a", "1"));
    await s.ask(`${KV}/Range`, range("a"));
    await s.ask(`${KV}/Range`, range("a", "", { serializable: true }));
    await s.ask(`${KV}/Txn`, { success: [opPut("a")] });
    await s.ask(`${KV}/Txn`, { success: [opDelete("a")] });
    await s.ask(`${KV}/Txn`, { success: [opRange("a")] });
    await s.ask(`${KV}/DeleteRange`, range("a"));
    await s.ask(`${KV}/Compact`, { revision: 1 });
    await s.ask(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "9" });
    await s.ask(`${LEASE}/LeaseRevoke`, { ID: "9" });
    await s.ask(`${MAINTENANCE}/Status`);
    await s.ask(`${AUTH}/UserAdd`, { name: "", password: "" });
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
  await s.ask(`${KV}/Put`, put("a", "1"));
}

export async function concurrency(s: Session): Promise<void> {
  await s.ask(`${LOCK}/Lock`, { name: b64("l"), lease: "77" });
  await s.ask(`${LOCK}/Unlock`);
  await s.ask(`${LOCK}/Unlock`, key("none"));
  await s.ask(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "11" });
  await s.ask(`${LOCK}/Lock`, { name: b64("l"), lease: "11" });
  await s.ask(`${LOCK}/Lock`, { name: b64("l"), lease: "11" });
  await s.ask(`${LOCK}/Unlock`, key("l/b"));
  await s.ask(`${ELECTION}/Leader`, { name: b64("e") });
  await s.ask(`${ELECTION}/Campaign`, { name: b64("e"), lease: "77" });
  await s.ask(`${ELECTION}/Campaign`, { name: b64("e"), lease: "11", value: b64("1") });
  await s.ask(`${ELECTION}/Campaign`, { name: b64("e"), lease: "11", value: b64("2") });
  const { kv } = await s.ask(`${ELECTION}/Leader`, { name: b64("e") });
  const { createRevision: rev } = kv as { createRevision: string };
  const leader = { ...key("e/b"), name: b64("e"), rev, lease: "11" };
  await s.ask(`${ELECTION}/Proclaim`);
  await s.ask(`${ELECTION}/Proclaim`, { leader: { ...leader, rev: "1" }, value: b64("3") });
  await s.ask(`${ELECTION}/Proclaim`, { leader: { ...leader, lease: "78" }, value: b64("3") });
  await s.ask(`${ELECTION}/Proclaim`, { leader: { ...leader, key: "" }, value: b64("3") });
  await s.ask(`${ELECTION}/Proclaim`, { leader, value: b64("3") });
  await s.ask(`${ELECTION}/Resign`);
  await s.ask(`${ELECTION}/Resign`, { leader: { ...leader, rev: "1" } });
  await s.ask(`${ELECTION}/Resign`, { leader });
  await s.ask(`${ELECTION}/Leader`, { name: b64("e") });
}

export async function users(s: Session): Promise<void> {
  await s.ask(`${AUTH}/Authenticate`, { name: "root", password: "r" });
  await s.ask(`${AUTH}/AuthEnable`);
  await s.ask(`${AUTH}/AuthDisable`);
  await s.ask(`${AUTH}/AuthStatus`);
  await s.ask(`${AUTH}/UserAdd`, { password: "r" });
  await s.ask(`${AUTH}/UserAdd`, { name: "root", password: "r" });
  await s.ask(`${AUTH}/UserAdd`, { name: "root", password: "r" });
  await s.ask(`${AUTH}/UserAdd`, { name: "long", password: "x".repeat(73) });
  await s.ask(`${AUTH}/UserAdd`, { name: "empty" });
  await s.ask(`${AUTH}/UserAdd`, { name: "none", password: "x", options: { noPassword: true } });
  await s.ask(`${AUTH}/UserAdd`, { name: "bad", hashedPassword: "%", options: { noPassword: true } });
  await s.ask(`${AUTH}/AuthEnable`);
  await s.ask(`${AUTH}/UserGet`, { name: "nobody" });
  await s.ask(`${AUTH}/UserDelete`, { name: "nobody" });
  await s.ask(`${AUTH}/UserChangePassword`, { name: "nobody", password: "x" });
  await s.ask(`${AUTH}/UserChangePassword`, { name: "empty", password: "x".repeat(73) });
  await s.ask(`${AUTH}/UserChangePassword`, { name: "empty" });
  await s.ask(`${AUTH}/UserGrantRole`, { user: "nobody", role: "root" });
  await s.ask(`${AUTH}/UserGrantRole`, { user: "root", role: "nothing" });
  await s.ask(`${AUTH}/UserRevokeRole`, { name: "nobody", role: "root" });
  await s.ask(`${AUTH}/UserRevokeRole`, { name: "root", role: "nothing" });
  await s.ask(`${AUTH}/RoleAdd`);
  await s.ask(`${AUTH}/RoleAdd`, { name: "ofA" });
  await s.ask(`${AUTH}/RoleAdd`, { name: "ofA" });
  await s.ask(`${AUTH}/RoleGet`, { role: "nothing" });
  await s.ask(`${AUTH}/RoleDelete`, { role: "nothing" });
  await s.ask(`${AUTH}/RoleGrantPermission`, { name: "ofA" });
  await s.ask(`${AUTH}/RoleGrantPermission`, { name: "nothing", perm: perm("a") });
  await s.ask(`${AUTH}/RoleGrantPermission`, { name: "ofA", perm: perm("b", "a") });
  await s.ask(`${AUTH}/RoleGrantPermission`, { name: "ofA", perm: perm("") });
  await s.ask(`${AUTH}/RoleGrantPermission`, { name: "ofA", perm: perm("a", "b") });
  await s.ask(`${AUTH}/RoleGrantPermission`, { name: "ofA", perm: perm("c", "\0", 9) });
  await s.ask(`${AUTH}/RoleRevokePermission`, { role: "ofA", ...range("a") });
  await s.ask(`${AUTH}/RoleRevokePermission`, { role: "nothing", ...range("a") });
  await s.ask(`${AUTH}/UserAdd`, { name: "alice", password: "a" });
  await s.ask(`${AUTH}/UserGrantRole`, { user: "alice", role: "ofA" });
  await s.ask(`${AUTH}/UserGrantRole`, { user: "alice", role: "ofA" });
  await s.ask(`${AUTH}/RoleAdd`, { name: "root" });
  await s.ask(`${AUTH}/UserGrantRole`, { user: "root", role: "root" });
  await s.ask(`${AUTH}/UserGet`, { name: "alice" });
  await s.ask(`${AUTH}/RoleGet`, { role: "ofA" });
  await s.ask(`${AUTH}/UserList`);
  await s.ask(`${AUTH}/RoleList`);
  await s.ask(`${KV}/Put`, put("z", "1"));
  await s.ask(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "21" });
  await s.ask(`${KV}/Put`, put("zl", "1", { lease: "21" }));
  await s.ask(`${AUTH}/AuthEnable`);
}

/** Calls that etcd allowed up to 3.5.27 or 3.5.29, most of them without permission and with auth enabled. */
export async function strangers(s: Session): Promise<void> {
  await s.logIn("alice", "a");
  await s.talk(WATCH, [[{ createRequest: { ...key("a"), startRevision: -5 } }, 1]], "alice");
  for (const user of ["", "bad", "alice"]) {
    await s.ask(`${KV}/Compact`, { revision: 1 }, user);
    await s.ask(`${LEASE}/LeaseGrant`, { TTL: "100", ID: "22" }, user);
    await s.ask(`${LEASE}/LeaseTimeToLive`, { ID: "21" }, user);
    await s.ask(`${LEASE}/LeaseLeases`, {}, user);
    await s.talk(`${LEASE}/LeaseKeepAlive`, [[{ ID: "22" }, 1]], user);
    await s.talk(`${LEASE}/LeaseKeepAlive`, [[{ ID: "21" }, 1]], user);
    await s.ask(`${LEASE}/LeaseRevoke`, { ID: "22" }, user);
    await s.ask(`${MAINTENANCE}/Alarm`, { action: 2, memberID: "7", alarm: 1 }, user);
    await s.ask(`${MAINTENANCE}/MoveLeader`, { targetID: "7" }, user);
    await s.ask(`${MAINTENANCE}/Downgrade`, { action: 0, version: "3.4" }, user);
    await s.ask(`${KV}/Txn`, { success: [opTxn([opPut("z")])] }, user);
    await s.ask(`${KV}/Txn`, { success: [opPut("a", "", { lease: "21" })] }, user);
  }
}

/** Calls made with auth enabled. */
export async function callers(s: Session): Promise<void> {
  await s.ask(`${AUTH}/Authenticate`, { name: "root", password: "wrong" });
  await s.ask(`${AUTH}/Authenticate`, { name: "nobody", password: "a" });
  await s.ask(`${AUTH}/Authenticate`, { name: "none", password: "" });
  await s.ask(`${AUTH}/Authenticate`, { name: "empty", password: "x" });
  await s.ask(`${AUTH}/Authenticate`, { name: "empty" });
  await s.ask(`${AUTH}/Authenticate`);
  await s.logIn("root", "r");
  await s.logIn("alice", "a");
  for (const user of ["", "bad", "bad.1", "alice"]) {
    await s.ask(`${KV}/Range`, range("z"), user);
    await s.ask(`${KV}/Put`, put("z"), user);
    await s.ask(`${KV}/Put`, put("a", "", { lease: "21" }), user);
    await s.ask(`${KV}/DeleteRange`, range("a", "z"), user);
    await s.ask(`${KV}/Txn`, { success: [opPut("z")] }, user);
    await s.ask(`${KV}/Txn`, { success: [opRange("z")] }, user);
    await s.ask(`${KV}/Txn`, { compare: [{ ...key("z") }], success: [opPut("a")] }, user);
    await s.talk(WATCH, [[{ createRequest: key("z") }, 1]], user);
    await s.ask(`${LEASE}/LeaseRevoke`, { ID: "21" }, user);
    await s.ask(`${LEASE}/LeaseTimeToLive`, { ID: "21", keys: true }, user);
    await s.ask(`${CLUSTER}/MemberAdd`, { peerURLs: ["http://127.0.0.1:1"] }, user);
    await s.ask(`${CLUSTER}/MemberRemove`, { ID: "7" }, user);
    await s.ask(`${CLUSTER}/MemberUpdate`, { ID: "7", peerURLs: ["http://127.0.0.1:1"] }, user);
    await s.ask(`${CLUSTER}/MemberPromote`, { ID: "7" }, user);
    await s.ask(`${MAINTENANCE}/Hash`, {}, user);
    await s.ask(`${MAINTENANCE}/HashKV`, {}, user);
    await s.ask(`${MAINTENANCE}/Defragment`, {}, user);
    await s.listen(`${MAINTENANCE}/Snapshot`, {}, user);
    await s.ask(`${AUTH}/AuthStatus`, {}, user);
    await s.ask(`${AUTH}/UserAdd`, { name: "x" }, user);
    await s.ask(`${AUTH}/UserGet`, { name: "alice" }, user);
    await s.ask(`${AUTH}/UserGet`, { name: "root" }, user);
    await s.ask(`${AUTH}/UserList`, {}, user);
    await s.ask(`${AUTH}/RoleGet`, { role: "ofA" }, user);
    await s.ask(`${AUTH}/RoleGet`, { role: "root" }, user);
    await s.ask(`${AUTH}/AuthDisable`, {}, user);
    await s.ask(`${LOCK}/Lock`, { name: b64("z"), lease: "21" }, user);
  }
  await s.ask(`${CLUSTER}/MemberList`, {}, "alice");
  await s.ask(`${MAINTENANCE}/Alarm`, {}, "alice");
  await s.ask(`${MAINTENANCE}/Status`, {}, "root");
  await s.ask(`${AUTH}/UserDelete`, { name: "root" }, "root");
  await s.ask(`${AUTH}/UserRevokeRole`, { name: "root", role: "root" }, "root");
  await s.ask(`${AUTH}/RoleDelete`, { role: "root" }, "root");
  await s.ask(`${AUTH}/AuthStatus`, {}, "root");
  await s.ask(`${AUTH}/AuthEnable`, {}, "root");
  await s.ask(`${AUTH}/RoleDelete`, { role: "ofA" }, "root");
  await s.ask(`${AUTH}/UserGet`, { name: "alice" }, "root");
  await s.ask(`${KV}/Range`, range("a"), "alice");
  await s.ask(`${AUTH}/UserChangePassword`, { name: "alice", password: "b" }, "root");
  await s.ask(`${KV}/Range`, range("a"), "alice");
  await s.ask(`${AUTH}/UserDelete`, { name: "alice" }, "root");
  await s.ask(`${KV}/Put`, put("a"), "alice");
  await s.ask(`${AUTH}/AuthDisable`, {}, "root");
  await s.ask(`${KV}/Range`, range("z"), "root");
  // An alarm stays active, so that its metric can be compared.
  await s.ask(`${MAINTENANCE}/Alarm`, { action: 1, memberID: "7", alarm: 1 });
}
