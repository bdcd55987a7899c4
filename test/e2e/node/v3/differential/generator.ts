/** Generates valid and invalid v3 requests from a seed and the reference server's responses. */

import { type MessageInitShape } from "@bufbuild/protobuf";
import { type Permission_Type } from "#etcd-api/proto/gen/auth_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { createSeededRandom, type Random } from "#test/support/random.ts";
import { buildCall, type RpcCall } from "./rpcs.ts";

const bytes = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "latin1"));

/** A small set makes requests collide. It includes both ends of the key order. */
const KEYS = ["a", "a0", "a1", "b", "b/1", "b/2", "b/3", "c", "\x00", "\xff", "\xff\xff", "a\x00", "k\x80"];
const ENDS = [...KEYS, "\x00", "b0", "z", "b/4"];
const VALUES = ["", "1", "2", "x", "\x00\xff", "a longer value, of some words"];
const LEASES = [1n, 2n, 3n, 4n, 77n, 0x7fff_ffff_ffff_ffffn];
const USERS = ["ann", "bob", "cyd"];
const ROLES = ["reader", "writer", "boss"];
const PASSWORDS = ["p", "q"];
/** These TTLs do not expire during a test. */
const TTLS = [1000n, 5000n, 100_000n];

export type Step =
  | { readonly type: "ask"; readonly ask: RpcCall }
  | { readonly type: "logIn"; readonly user: string; readonly password: string }
  | {
      readonly type: "watch";
      readonly create: MessageInitShape<typeof rpc.WatchCreateRequestSchema>;
      readonly user: string | undefined;
    }
  /** Precedes any step that could keep a watch from reading its history. */
  | { readonly type: "endWatches" }
  /** Restarts the server under test alone, which must not change any response. */
  | { readonly type: "restart"; readonly afterMs: number; readonly signal: "SIGKILL" | "SIGTERM" };

export class Generator {
  readonly #random: Random;
  #revision = 1;
  #compacted = 0;
  #planned: Step[] = [];
  /** Auth is enabled, so requests carry a user. */
  #isAuthEnabled = false;
  /**
   * Whether the current transaction may have a put that keeps the old value or lease. Combined with an unbounded
   * delete, that crashes a real etcd.
   */
  #mayKeep = true;
  #inTxn = false;
  /** The steps left until auth is enabled or disabled. */
  #stepsUntilAuthToggle: number;
  readonly #hasKeysOnly: boolean;

  constructor(seed: number, hasKeysOnly = true) {
    this.#hasKeysOnly = hasKeysOnly;
    this.#random = createSeededRandom(seed);
    this.#stepsUntilAuthToggle = 150 + this.#random.below(150);
  }

  /** Records the reference server's revision. */
  observe(revision: number): void {
    this.#revision = Math.max(this.#revision, revision);
  }

  next(): Step {
    const planned = this.#planned.shift();
    if (planned !== undefined) return planned;
    if (this.#stepsUntilAuthToggle-- <= 0) {
      this.#stepsUntilAuthToggle = 100 + this.#random.below(150);
      this.#planned = this.#isAuthEnabled ? this.#disableAuthSteps() : this.#enableAuthSteps();
      this.#isAuthEnabled = !this.#isAuthEnabled;
      return this.#planned.shift() ?? { type: "endWatches" };
    }
    const kind = this.#random.below(100);
    if (kind < 26) return this.#put();
    if (kind < 50) return this.#toStep(buildCall("range", this.#range(), this.#user()));
    if (kind < 58) return this.#toStep(buildCall("deleteRange", this.#delete(), this.#user()));
    if (kind < 76) return this.#wholeTxn();
    if (kind < 86) return this.#lease();
    if (kind < 89) return this.#watch();
    if (kind < 91) return this.#compaction();
    if (kind < 93)
      return this.#toStep(buildCall("hashKV", { revision: BigInt(this.#pickHashRevision()) }, this.#user()));
    if (kind < 94) return this.#alarm();
    return this.#auth();
  }

  #toStep(one: RpcCall): Step {
    return { type: "ask", ask: one };
  }

  #pick<T>(list: readonly T[]): T {
    const one = list[this.#random.below(list.length)];
    if (one === undefined) throw new Error("nothing to pick from");
    return one;
  }

  /** With auth enabled, this picks root most often so that requests succeed, and sometimes no user. */
  #user(): string | undefined {
    if (!this.#isAuthEnabled) return undefined;
    if (this.#random.chance(0.5)) return "root";
    return this.#random.chance(0.05) ? undefined : this.#pick(USERS);
  }

  /** The user for calls that needed no permission up to etcd 3.5.27. */
  #root(): string | undefined {
    return this.#isAuthEnabled ? "root" : undefined;
  }

  #key(): Uint8Array {
    return bytes(this.#random.chance(0.02) ? "" : this.#pick(KEYS));
  }

  /** Picks a range end. */
  #end(): Uint8Array {
    return bytes(this.#random.chance(0.4) ? "" : this.#pick(ENDS));
  }

  /** Picks the current revision most often, otherwise a past, compacted or future one. */
  #pickRevision(): number {
    if (this.#random.chance(0.6)) return 0;
    if (this.#random.chance(0.05)) return this.#revision + 1 + this.#random.below(3);
    if (this.#random.chance(0.05)) return -1;
    const since = Math.max(0, this.#compacted - 2);
    return since + this.#random.below(this.#revision - since + 1);
  }

  /** Picks a revision to hash. The hash at a compaction's revision is retained. */
  #pickHashRevision(): number {
    return this.#random.chance(0.3) ? this.#compacted : this.#pickRevision();
  }

  #bound(): bigint {
    return this.#random.chance(0.85) ? 0n : BigInt(this.#random.below(this.#revision + 2));
  }

  #range(): MessageInitShape<typeof rpc.RangeRequestSchema> {
    const chance = (): boolean => this.#random.chance(0.1);
    const key = this.#key();
    return {
      key,
      rangeEnd: this.#end(),
      limit: this.#random.chance(0.7) ? 0n : BigInt(this.#random.below(5) - 1),
      revision: BigInt(this.#pickRevision()),
      // An unknown sort order means unsorted, but an unknown sort target would crash a real etcd.
      sortOrder: this.#random.chance(0.6) ? 0 : (this.#random.below(4) as rpc.RangeRequest_SortOrder),
      sortTarget: this.#random.chance(0.6) ? 0 : (this.#random.below(5) as rpc.RangeRequest_SortTarget),
      serializable: chance(),
      keysOnly: chance() && this.#hasKeysOnly,
      countOnly: chance(),
      minModRevision: this.#bound(),
      maxModRevision: this.#bound(),
      minCreateRevision: this.#bound(),
      maxCreateRevision: this.#bound(),
    };
  }

  /** In transactions, a real etcd does not check permissions for the previous value or for the lease's keys. */
  #putRequest(): MessageInitShape<typeof rpc.PutRequestSchema> {
    const isUnchecked = this.#inTxn && this.#isAuthEnabled;
    const ignoreValue = this.#mayKeep && this.#random.chance(0.05);
    const ignoreLease = this.#mayKeep && this.#random.chance(0.05);
    return {
      key: this.#key(),
      value: bytes(ignoreValue && this.#random.chance(0.9) ? "" : this.#pick(VALUES)),
      lease:
        isUnchecked || this.#random.chance(0.8) || (ignoreLease && this.#random.chance(0.9))
          ? 0n
          : this.#pick(LEASES),
      prevKv: !isUnchecked && this.#random.chance(0.3),
      ignoreValue,
      ignoreLease,
    };
  }

  #put(): Step {
    return this.#toStep(buildCall("put", this.#putRequest(), this.#user()));
  }

  #delete(): MessageInitShape<typeof rpc.DeleteRangeRequestSchema> {
    const key = this.#key();
    const end = this.#end();
    const rangeEnd =
      this.#random.chance(0.4) || (this.#inTxn && this.#mayKeep && end[0] === 0) ? bytes("") : end;
    return { key, rangeEnd, prevKv: this.#random.chance(0.3) };
  }

  #compare(): MessageInitShape<typeof rpc.CompareSchema> {
    const number = this.#random.chance(0.3) ? 0n : BigInt(this.#random.below(this.#revision + 1));
    const value = this.#random.below(6);
    const key = this.#key();
    return {
      result: this.#random.below(4) as rpc.Compare_CompareResult,
      target: (value < 5 ? value : this.#random.below(5)) as rpc.Compare_CompareTarget,
      key,
      rangeEnd: this.#random.chance(0.8) ? bytes("") : this.#end(),
      ...(value === 0 && { targetUnion: { case: "version", value: BigInt(this.#random.below(4)) } }),
      ...(value === 1 && { targetUnion: { case: "createRevision", value: number } }),
      ...(value === 2 && { targetUnion: { case: "modRevision", value: number } }),
      ...(value === 3 && { targetUnion: { case: "value", value: bytes(this.#pick(VALUES)) } }),
      ...(value === 4 && {
        targetUnion: { case: "lease", value: this.#random.chance(0.5) ? 0n : this.#pick(LEASES) },
      }),
    };
  }

  #op(depth: number): MessageInitShape<typeof rpc.RequestOpSchema> {
    const kind = this.#random.below(20);
    if (kind < 8) return { request: { case: "requestPut", value: this.#putRequest() } };
    if (kind < 13) return { request: { case: "requestRange", value: this.#range() } };
    if (kind < 16) return { request: { case: "requestDeleteRange", value: this.#delete() } };
    // A real etcd does not check permissions in nested transactions.
    if (kind < 19 && depth > 0 && !this.#isAuthEnabled)
      return { request: { case: "requestTxn", value: this.#txn(depth - 1) } };
    return this.#random.chance(0.1) ? {} : { request: { case: "requestPut", value: this.#putRequest() } };
  }

  #wholeTxn(): Step {
    this.#inTxn = true;
    this.#mayKeep = this.#random.chance(0.5);
    const txn = this.#txn(2);
    this.#inTxn = false;
    this.#mayKeep = true;
    return this.#toStep(buildCall("txn", txn, this.#user()));
  }

  #txn(depth: number): MessageInitShape<typeof rpc.TxnRequestSchema> {
    const some = <T>(most: number, make: () => T): T[] =>
      Array.from({ length: this.#random.below(most + 1) }, make);
    return {
      compare: some(2, () => this.#compare()),
      success: some(4, () => this.#op(depth)),
      failure: some(3, () => this.#op(depth)),
    };
  }

  #lease(): Step {
    const id = this.#pick(LEASES);
    const user = this.#root();
    const kind = this.#random.below(10);
    if (kind < 4) {
      const ttl = this.#random.chance(0.05) ? 9_000_000_001n : this.#pick(TTLS);
      return this.#toStep(buildCall("leaseGrant", { ID: id, TTL: ttl }, user));
    }
    if (kind < 6) return this.#toStep(buildCall("leaseRevoke", { ID: id }, user));
    if (kind < 9) {
      const keys = this.#random.chance(0.7);
      return this.#toStep(buildCall("leaseTimeToLive", { ID: id, keys }, user));
    }
    return this.#toStep(buildCall("leaseLeases", {}, user));
  }

  #watch(): Step {
    const startRevision = this.#random.chance(0.5) ? 0 : Math.max(0, this.#pickRevision());
    const filters = this.#random.chance(0.8)
      ? []
      : [this.#pick([rpc.WatchCreateRequest_FilterType.NOPUT, rpc.WatchCreateRequest_FilterType.NODELETE])];
    const key = this.#key();
    const create = {
      key,
      rangeEnd: this.#end(),
      startRevision: BigInt(startRevision),
      filters,
      prevKv: this.#random.chance(0.4),
      fragment: this.#random.chance(0.2),
    };
    const user = this.#user();
    // For a watch without an end, etcd up to 3.5.32 checks only the permission for the first key.
    const isOpenEnded = create.rangeEnd.length === 1 && create.rangeEnd[0] === 0;
    return { type: "watch", create, user: isOpenEnded ? this.#root() : user };
  }

  #compaction(): Step {
    const revision = this.#random.chance(0.2)
      ? this.#pickRevision()
      : Math.max(this.#compacted, this.#revision - this.#random.below(this.#random.chance(0.7) ? 5 : 60));
    if (revision <= this.#revision) this.#compacted = Math.max(this.#compacted, revision);
    const physical = this.#random.chance(0.3);
    const request = this.#toStep(
      buildCall("compact", { revision: BigInt(revision), physical }, this.#root()),
    );
    this.#planned.push(request);
    // A restart would log the users out.
    if (!physical && !this.#isAuthEnabled) this.#planned.push(...this.#restartSteps());
    return { type: "endWatches" };
  }

  /** Interrupts a compaction that may still be running, and then compares all keys and their hash. */
  #restartSteps(): Step[] {
    const everything = { key: bytes("\0"), rangeEnd: bytes("\0") };
    return [
      {
        type: "restart",
        afterMs: this.#random.below(100),
        signal: this.#pick(["SIGKILL", "SIGTERM"] as const),
      },
      this.#toStep(buildCall("range", everything)),
      this.#toStep(buildCall("hashKV", { revision: BigInt(this.#revision) })),
    ];
  }

  /** Alarms are not used with auth, because an alarm disables auth in a real etcd. */
  #alarm(): Step {
    const one = (action: rpc.AlarmRequest_AlarmAction): Step =>
      this.#toStep(buildCall("alarm", { action, memberID: 7n, alarm: rpc.AlarmType.NOSPACE }, this.#root()));
    if (this.#isAuthEnabled || this.#random.chance(0.3)) return one(rpc.AlarmRequest_AlarmAction.GET);
    this.#stepsUntilAuthToggle = Math.max(this.#stepsUntilAuthToggle, 20);
    // A full cluster rejects writes until the alarm is disarmed.
    this.#planned.push(one(rpc.AlarmRequest_AlarmAction.GET));
    for (let left = this.#random.below(8); left > 0; left--) this.#planned.push(this.#put());
    this.#planned.push(
      one(rpc.AlarmRequest_AlarmAction.DEACTIVATE),
      one(rpc.AlarmRequest_AlarmAction.DEACTIVATE),
    );
    return one(rpc.AlarmRequest_AlarmAction.ACTIVATE);
  }

  #enableAuthSteps(): Step[] {
    const steps: Step[] = [
      this.#toStep(buildCall("authEnable", {})),
      this.#toStep(buildCall("userAdd", { name: "root", password: "p" })),
      this.#toStep(buildCall("authEnable", {})),
      this.#toStep(buildCall("roleAdd", { name: "root" })),
      this.#toStep(buildCall("userGrantRole", { user: "root", role: "root" })),
    ];
    for (const name of USERS) steps.push(this.#toStep(buildCall("userAdd", { name, password: "p" })));
    for (const name of ROLES) {
      steps.push(this.#toStep(buildCall("roleAdd", { name })));
      steps.push(this.#grant(name), this.#grant(name));
    }
    for (const [at, user] of USERS.entries())
      steps.push(this.#toStep(buildCall("userGrantRole", { user, role: ROLES[at] ?? "" })));
    steps.push(this.#toStep(buildCall("authEnable", {})));
    for (const user of ["root", ...USERS]) steps.push({ type: "logIn", user, password: "p" });
    return [{ type: "endWatches" }, ...steps];
  }

  #disableAuthSteps(): Step[] {
    return [
      { type: "endWatches" },
      this.#toStep(buildCall("authStatus", {}, "root")),
      { type: "logIn", user: "root", password: "p" },
      this.#toStep(buildCall("authDisable", {}, "root")),
    ];
  }

  #grant(name: string, user?: string): Step {
    const key = bytes(this.#pick(["a", "b", "b/", "\x00"]));
    const perm = { permType: this.#random.below(3) as Permission_Type, key, rangeEnd: this.#end() };
    return this.#toStep(buildCall("roleGrantPermission", { name, perm }, user));
  }

  #auth(): Step {
    const user = this.#pick([...USERS, "nobody"]);
    const role = this.#pick(ROLES);
    const caller = this.#user();
    const password = this.#pick(PASSWORDS);
    switch (this.#random.below(15)) {
      case 0:
        return { type: "logIn", user, password };
      case 1: {
        const options = this.#random.chance(0.2) ? { noPassword: true } : undefined;
        const request = {
          name: user,
          password: options === undefined ? password : "",
          options,
        };
        return this.#toStep(buildCall("userAdd", request, caller));
      }
      case 2:
        return this.#toStep(buildCall("userGet", { name: user }, caller));
      case 3:
        return this.#toStep(buildCall("userList", {}, caller));
      case 4:
        return this.#toStep(buildCall("userDelete", { name: user }, caller));
      case 5: {
        const request = { name: user, password };
        return this.#toStep(buildCall("userChangePassword", request, caller));
      }
      case 6:
        return this.#toStep(buildCall("userGrantRole", { user, role }, caller));
      case 7:
        return this.#toStep(buildCall("userRevokeRole", { name: user, role }, caller));
      case 8:
        return this.#toStep(buildCall("roleAdd", { name: role }, caller));
      case 9:
        return this.#toStep(buildCall("roleGet", { role }, caller));
      case 10:
        return this.#toStep(buildCall("roleList", {}, caller));
      case 11:
        return this.#grant(role, caller);
      case 12: {
        const key = bytes(this.#pick(["a", "b", "b/"]));
        const request = { role, key, rangeEnd: this.#end() };
        return this.#toStep(buildCall("roleRevokePermission", request, caller));
      }
      case 13:
        return this.#toStep(buildCall("authStatus", {}, caller));
      default:
        return this.#toStep(buildCall("memberList", { linearizable: true }, caller));
    }
  }
}
