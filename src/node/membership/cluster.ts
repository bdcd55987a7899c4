/**
 * Who is in the cluster, as the log has it so far. It lives in the v2 store, under `/0`, and goes with its snapshots; it
 * changes only by what the log brings, on every member alike. Pure.
 * Source: etcd `server/etcdserver/api/membership/{cluster,store}.go`, `server/etcdserver/{server,apply_v2}.go`.
 */
import { assert } from "../../lib/assert.ts";
import { RefusedError } from "../../lib/errors.ts";
import type { Request } from "../../wire/proto/request.ts";
import type { ConfChangeV1 } from "../raft/conf.ts";
import type { Event, NodeView } from "../state/v2store/event.ts";
import type { Nanoseconds, TtlOptions, V2Store } from "../state/v2store/store.ts";
import { V2Error } from "../state/v2store/v2-error.ts";
import type { Attributes, Member } from "./member.ts";
import {
  compareMembers,
  decodeContext,
  parseAttributes,
  parseRaftAttributes,
  renderAttributes,
  renderRaftAttributes,
} from "./member-json.ts";
import type { ChangeRefusal } from "./refusal.ts";
import {
  attributesKey,
  attributesOwner,
  MEMBERS_KEY,
  memberKey,
  parseId,
  REMOVED_KEY,
  raftAttributesKey,
  removedKey,
  VERSION_KEY,
} from "./store-keys.ts";
import { formatVersion, parseVersion } from "./version.ts";

/** Learners that a cluster has at most. */
const LEARNERS_MAX = 1;

const FOR_EVER: TtlOptions = { expiration: undefined, refresh: false };

/** What became of a committed membership change. A refused one still goes to raft, with 0 as the member. */
export type ChangeOutcome =
  | { readonly type: "added" | "promoted" | "updated"; readonly member: Member }
  /** `member`: as it was; undefined where it was not known. */
  | { readonly type: "removed"; readonly id: bigint; readonly member: Member | undefined }
  | { readonly type: "refused"; readonly reason: ChangeRefusal };

/** What became of a write to one of the cluster's own keys. */
export type OwnKeyOutcome =
  | { readonly type: "attributes"; readonly member: Member }
  | { readonly type: "version"; readonly from: string | undefined; readonly to: string }
  /** Of a member that was removed, or nothing that can be read: left alone. */
  | { readonly type: "ignored"; readonly why: string };

interface Kept {
  readonly members: Map<bigint, Member>;
  readonly removed: Set<bigint>;
}

export class Cluster {
  readonly id: bigint;
  readonly #store: V2Store;
  #members: Map<bigint, Member>;
  #removed = new Set<bigint>();
  #version: string | undefined;

  /**
   * @param initial Members that are known before the log says so: those of a new cluster, or of the running one that
   * this member joins.
   */
  constructor(id: bigint, store: V2Store, initial: readonly Member[] = []) {
    this.id = id;
    this.#store = store;
    this.#members = new Map(initial.map((member) => [member.id, member]));
  }

  /** By id. */
  get members(): readonly Member[] {
    return [...this.#members.values()].toSorted(compareMembers);
  }

  /** Ids that never come back. */
  get removedIds(): readonly bigint[] {
    return [...this.#removed];
  }

  /** `3.5.0`; undefined until the cluster has agreed on one. */
  get version(): string | undefined {
    return this.#version;
  }

  member(id: bigint): Member | undefined {
    return this.#members.get(id);
  }

  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  /**
   * Takes everything from the store, which was recovered from a snapshot.
   * @throws RefusedError v2_snapshot where what it says of the members cannot be read.
   */
  recover(): void {
    const version = this.#read(VERSION_KEY, 0n)?.node.value;
    const { members, removed } = this.#kept(0n);
    if (version !== undefined && parseVersion(version) === undefined) {
      throw unreadable(VERSION_KEY, version);
    }
    this.#version = version;
    this.#members = members;
    this.#removed = removed;
  }

  /** What speaks against a change, as of now; undefined: nothing does. */
  check(change: ConfChangeV1, now: Nanoseconds): ChangeRefusal | undefined {
    const { members, removed } = this.#kept(now);
    const { type, nodeId: id } = change;
    if (removed.has(id)) return "idRemoved";
    const known = members.get(id);
    if (type === "removeNode") return known === undefined ? "idNotFound" : undefined;
    if (type === "updateNode" && known === undefined) return "idNotFound";
    const context = decodeContext(change.context);
    if (context === undefined || context.member.id !== id) return "malformed";
    const { member, isPromote } = context;
    if (type !== "updateNode") {
      if (isPromote) {
        if (known === undefined) return "idNotFound";
        return known.isLearner ? undefined : "notLearner";
      }
      if (known !== undefined) return "idExists";
    }
    const others = [...members.values()].filter((other) => other.id !== id);
    const used = new Set(others.flatMap(({ peerUrls }) => peerUrls));
    if (member.peerUrls.some((url) => used.has(url))) return "peerUrlExists";
    const learners = others.filter(({ isLearner }) => isLearner).length;
    const isNewLearner = type !== "updateNode" && member.isLearner;
    return isNewLearner && learners >= LEARNERS_MAX ? "tooManyLearners" : undefined;
  }

  /** Does a committed change, or finds that it must not be done. */
  apply(change: ConfChangeV1, now: Nanoseconds): ChangeOutcome {
    const reason = this.check(change, now);
    return reason === undefined ? this.applyChecked(change, now) : { type: "refused", reason };
  }

  /** Does a committed change that nothing speaks against. Checking it twice would show in the store's statistics. */
  applyChecked(change: ConfChangeV1, now: Nanoseconds): Exclude<ChangeOutcome, { type: "refused" }> {
    const { type, nodeId: id } = change;
    const known = this.#members.get(id);
    if (type === "removeNode") {
      this.#must(this.#store.delete(memberKey(id), true, true, now));
      this.#must(this.#store.create(removedKey(id), false, "", false, FOR_EVER, now));
      this.#members.delete(id);
      this.#removed.add(id);
      return { type: "removed", id, member: known };
    }
    const context = decodeContext(change.context);
    assert(context !== undefined, () => `the change of member ${id} was checked and cannot be read`);
    const { member, isPromote } = context;
    if (known !== undefined && (isPromote || type === "updateNode")) {
      // An update is of the URLs alone. Up to 3.5.30 an etcd takes a learner for a voter where it does not say "isLearner".
      const changed = isPromote ? { ...known, isLearner: false } : { ...known, peerUrls: member.peerUrls };
      this.#members.set(id, changed);
      this.#must(this.#store.update(raftAttributesKey(id), renderRaftAttributes(changed), FOR_EVER, now));
      return { type: isPromote ? "promoted" : "updated", member: changed };
    }
    this.#must(
      this.#store.create(raftAttributesKey(id), false, renderRaftAttributes(member), false, FOR_EVER, now),
    );
    this.#members.set(id, member);
    return { type: "added", member };
  }

  /**
   * Does a committed write if it is one to the cluster's own keys: a member says who it is, or the version is set.
   * Undefined: it is not; the store applies it like any other (`applyRequest` in `src/node/state/v2store/apply.ts`).
   */
  applyRequest(request: Request, now: Nanoseconds): OwnKeyOutcome | undefined {
    const { method, path, val, prevExist, prevIndex, prevValue } = request;
    if (method !== "PUT" || prevExist !== undefined || prevIndex > 0 || prevValue !== "") return undefined;
    if (path === VERSION_KEY) return this.#setVersion(val, now);
    const owner = attributesOwner(path);
    return owner === undefined ? undefined : this.#setAttributes(owner, val, now);
  }

  #setVersion(text: string, now: Nanoseconds): OwnKeyOutcome {
    const version = parseVersion(text);
    if (version === undefined) return { type: "ignored", why: `${JSON.stringify(text)} is no version` };
    const from = this.#version;
    const to = formatVersion(version);
    this.#version = to;
    this.#must(this.#store.set(VERSION_KEY, false, to, FOR_EVER, now));
    return { type: "version", from, to };
  }

  #setAttributes(id: bigint, text: string, now: Nanoseconds): OwnKeyOutcome {
    const attributes: Attributes | undefined = parseAttributes(text);
    const known = this.#members.get(id);
    if (attributes === undefined)
      return { type: "ignored", why: `${JSON.stringify(text)} are no attributes` };
    if (known === undefined) {
      const what = this.#removed.has(id) ? "was removed" : "is not known";
      return { type: "ignored", why: `member ${id.toString(16)} ${what}` };
    }
    const member = { ...known, name: attributes.name, clientUrls: attributes.clientUrls };
    this.#members.set(id, member);
    this.#must(this.#store.set(attributesKey(id), false, renderAttributes(member), FOR_EVER, now));
    return { type: "attributes", member };
  }

  /** What the store says. Before the log has been applied it may know less than this object (`initial`). */
  #kept(now: Nanoseconds): Kept {
    const members = new Map<bigint, Member>();
    const removed = new Set<bigint>();
    const listed = this.#read(MEMBERS_KEY, now);
    // Without members etcd does not look for removed ones: the reads are counted in the store's statistics.
    if (listed === undefined) return { members, removed };
    for (const node of listed.node.nodes ?? []) {
      const member = memberOf(node);
      members.set(member.id, member);
    }
    for (const { key } of this.#read(REMOVED_KEY, now)?.node.nodes ?? []) {
      removed.add(idIn(key));
    }
    return { members, removed };
  }

  #read(key: string, now: Nanoseconds): Event | undefined {
    const event = this.#store.get(key, key !== VERSION_KEY, key !== VERSION_KEY, now);
    return event instanceof V2Error ? undefined : event;
  }

  /** A write that was checked cannot be refused by the store. */
  #must(result: Event | V2Error): void {
    assert(!(result instanceof V2Error), () => {
      const { name, cause } = result as V2Error;
      return `the store refuses what was checked: ${name} ${cause}`;
    });
  }
}

function memberOf({ key, nodes = [] }: NodeView): Member {
  const id = idIn(key);
  const valueAt = (name: string): string | undefined =>
    nodes.find((node) => node.key === `${key}/${name}`)?.value;
  const raftText = valueAt("raftAttributes");
  const raft = raftText === undefined ? undefined : parseRaftAttributes(raftText);
  if (raft === undefined) throw unreadable(`${key}/raftAttributes`, raftText);
  const text = valueAt("attributes");
  const attributes = text === undefined ? { name: "", clientUrls: [] } : parseAttributes(text);
  if (attributes === undefined) throw unreadable(`${key}/attributes`, text);
  return {
    id,
    peerUrls: raft.peerUrls,
    isLearner: raft.isLearner,
    name: attributes.name,
    clientUrls: attributes.clientUrls,
  };
}

function idIn(key: string): bigint {
  const id = parseId(key.slice(key.lastIndexOf("/") + 1));
  if (id === undefined) throw unreadable(key, undefined);
  return id;
}

function unreadable(key: string, value: string | undefined): RefusedError {
  const what = value === undefined ? "is not as it has to be" : `has the value ${JSON.stringify(value)}`;
  return new RefusedError(
    "v2_snapshot",
    `the members of the cluster cannot be read: ${key} ${what}; the snapshot is damaged: start from another one, ` +
      "or remove this member and add it again with an empty data directory",
  );
}
