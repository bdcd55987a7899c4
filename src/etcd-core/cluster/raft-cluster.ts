/**
 * The applied membership. It lives in the v2 store under `/0` and is part of its snapshots. Only the log changes it, so
 * all members agree. Pure. Source: etcd `server/etcdserver/api/membership/{cluster,store}.go`,
 * `server/etcdserver/{server,apply_v2}.go`.
 */

import type { Attributes, Member } from "#etcd-api/peers/member.ts";
import {
  compareMembers,
  decodeContext,
  parseAttributes,
  parseRaftAttributes,
  renderAttributes,
  renderRaftAttributes,
} from "#etcd-api/peers/member-json.ts";
import type { Request } from "#etcd-api/proto/request.ts";
import { assert } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import type { ConfChangeV1 } from "#raft/conf.ts";
import type { Event, NodeView } from "../state/v2store/event.ts";
import type { Nanoseconds, TreeStore, TtlOptions } from "../state/v2store/tree-store.ts";
import { V2Error } from "../state/v2store/v2-error.ts";
import type { ChangeRejection } from "./rejection.ts";
import {
  attributesKey,
  MEMBERS_KEY,
  memberKey,
  parseAttributesKey,
  parseHexId,
  REMOVED_KEY,
  raftAttributesKey,
  removedKey,
  VERSION_KEY,
} from "./store-keys.ts";
import { formatVersion, parseVersion } from "./version.ts";

const NO_TTL: TtlOptions = { expiration: undefined, refresh: false };

/** The result of a committed membership change. A rejected change still goes to Raft, with member id 0. */
export type ChangeOutcome =
  | { readonly type: "added" | "promoted" | "updated"; readonly member: Member }
  /** `member` is undefined if the member was unknown. */
  | { readonly type: "removed"; readonly id: bigint; readonly member: Member | undefined }
  | { readonly type: "rejected"; readonly reason: ChangeRejection };

/** The result of a write to one of the cluster's own keys. */
export type OwnKeyOutcome =
  | { readonly type: "attributes"; readonly member: Member }
  | { readonly type: "version"; readonly from: string | undefined; readonly to: string }
  /** The value is unreadable, or its member is removed or unknown. */
  | { readonly type: "ignored"; readonly why: string };

interface StoredMembership {
  readonly members: Map<bigint, Member>;
  readonly removed: Set<bigint>;
}

export class RaftCluster {
  readonly id: bigint;
  readonly #store: TreeStore;
  #members: Map<bigint, Member>;
  #removed = new Set<bigint>();
  #version: string | undefined;

  /** @param initial The members known from bootstrap, before the log lists them. */
  constructor(id: bigint, store: TreeStore, initial: readonly Member[] = []) {
    this.id = id;
    this.#store = store;
    this.#members = new Map(initial.map((member) => [member.id, member]));
  }

  /** Sorted by id. */
  get members(): readonly Member[] {
    return [...this.#members.values()].toSorted(compareMembers);
  }

  get memberCount(): number {
    return this.#members.size;
  }

  /** A removed id can never be added again. */
  get removedIds(): readonly bigint[] {
    return [...this.#removed];
  }

  /** For example `3.5.0`. Undefined until the cluster has agreed on a version. */
  get version(): string | undefined {
    return this.#version;
  }

  member(id: bigint): Member | undefined {
    return this.#members.get(id);
  }

  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  /** Reloads from a store that was restored from a snapshot. @throws RefusedError v2_snapshot if unreadable. */
  recover(): void {
    const version = this.#read(VERSION_KEY, 0n)?.node.value;
    const { members, removed } = this.#load(0n);
    if (version !== undefined && parseVersion(version) === undefined) {
      throw unreadableKeyError(VERSION_KEY, version);
    }
    this.#version = version;
    this.#members = members;
    this.#removed = removed;
  }

  /** Returns the reason to reject a change, if any. All members must use the same `learnersMax`. */
  check(change: ConfChangeV1, now: Nanoseconds, learnersMax = 1): ChangeRejection | undefined {
    const { members, removed } = this.#load(now);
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
    return isNewLearner && learners >= learnersMax ? "tooManyLearners" : undefined;
  }

  /** Applies a committed change, unless `check` rejects it. */
  apply(change: ConfChangeV1, now: Nanoseconds): ChangeOutcome {
    const reason = this.check(change, now);
    return reason === undefined ? this.applyChecked(change, now) : { type: "rejected", reason };
  }

  /**
   * Applies a change that has already passed `check`. It does not check again, because the extra reads would show up in
   * the store's statistics.
   */
  applyChecked(change: ConfChangeV1, now: Nanoseconds): Exclude<ChangeOutcome, { type: "rejected" }> {
    const { type, nodeId: id } = change;
    const known = this.#members.get(id);
    if (type === "removeNode") {
      this.#assertWritten(this.#store.delete(memberKey(id), true, true, now));
      this.#assertWritten(this.#store.create(removedKey(id), false, "", false, NO_TTL, now));
      this.#members.delete(id);
      this.#removed.add(id);
      return { type: "removed", id, member: known };
    }
    const context = decodeContext(change.context);
    assert(context !== undefined, () => `the change of member ${id} passed validation but cannot be parsed`);
    const { member, isPromote } = context;
    if (known !== undefined && (isPromote || type === "updateNode")) {
      // An update changes only the URLs. etcd up to 3.5.30 also makes a learner a voter if "isLearner" is absent.
      const changed = isPromote ? { ...known, isLearner: false } : { ...known, peerUrls: member.peerUrls };
      this.#members.set(id, changed);
      this.#assertWritten(
        this.#store.update(raftAttributesKey(id), renderRaftAttributes(changed), NO_TTL, now),
      );
      return { type: isPromote ? "promoted" : "updated", member: changed };
    }
    this.#assertWritten(
      this.#store.create(raftAttributesKey(id), false, renderRaftAttributes(member), false, NO_TTL, now),
    );
    this.#members.set(id, member);
    return { type: "added", member };
  }

  /**
   * Applies a committed write to a member's attributes or the cluster version. Returns undefined for any other request,
   * which belongs to `applyRequest` in `src/etcd-core/state/v2store/apply.ts`.
   */
  applyRequest(request: Request, now: Nanoseconds): OwnKeyOutcome | undefined {
    const { method, path, val, prevExist, prevIndex, prevValue } = request;
    if (method !== "PUT" || prevExist !== undefined || prevIndex > 0 || prevValue !== "") return undefined;
    if (path === VERSION_KEY) return this.#setVersion(val, now);
    const owner = parseAttributesKey(path);
    return owner === undefined ? undefined : this.#setAttributes(owner, val, now);
  }

  #setVersion(text: string, now: Nanoseconds): OwnKeyOutcome {
    const version = parseVersion(text);
    if (version === undefined)
      return { type: "ignored", why: `${JSON.stringify(text)} is not a valid version` };
    const from = this.#version;
    const to = formatVersion(version);
    this.#version = to;
    this.#assertWritten(this.#store.set(VERSION_KEY, false, to, NO_TTL, now));
    return { type: "version", from, to };
  }

  #setAttributes(id: bigint, text: string, now: Nanoseconds): OwnKeyOutcome {
    const attributes: Attributes | undefined = parseAttributes(text);
    const known = this.#members.get(id);
    if (attributes === undefined)
      return { type: "ignored", why: `${JSON.stringify(text)} is not a valid set of member attributes` };
    if (known === undefined) {
      const what = this.#removed.has(id) ? "was removed" : "is not known";
      return { type: "ignored", why: `member ${id.toString(16)} ${what}` };
    }
    const member = { ...known, name: attributes.name, clientUrls: attributes.clientUrls };
    this.#members.set(id, member);
    this.#assertWritten(this.#store.set(attributesKey(id), false, renderAttributes(member), NO_TTL, now));
    return { type: "attributes", member };
  }

  /** Reads the membership from the store, which lacks the initial members until the log is applied. */
  #load(now: Nanoseconds): StoredMembership {
    const members = new Map<bigint, Member>();
    const removed = new Set<bigint>();
    const listed = this.#read(MEMBERS_KEY, now);
    // etcd skips the second read in this case. We do the same, because reads are counted in the store's statistics.
    if (listed === undefined) return { members, removed };
    for (const node of listed.node.nodes ?? []) {
      const member = parseMemberNode(node);
      members.set(member.id, member);
    }
    for (const { key } of this.#read(REMOVED_KEY, now)?.node.nodes ?? []) {
      removed.add(parseIdFromKey(key));
    }
    return { members, removed };
  }

  #read(key: string, now: Nanoseconds): Event | undefined {
    const event = this.#store.get(key, key !== VERSION_KEY, key !== VERSION_KEY, now);
    return event instanceof V2Error ? undefined : event;
  }

  /** Asserts that a write succeeded. The change was validated first, so the store has no reason to reject it. */
  #assertWritten(result: Event | V2Error): void {
    assert(!(result instanceof V2Error), () => {
      const { name, cause } = result as V2Error;
      return `the store rejected a validated change: ${name} ${cause}`;
    });
  }
}

function parseMemberNode({ key, nodes = [] }: NodeView): Member {
  const id = parseIdFromKey(key);
  const getChildValue = (name: string): string | undefined =>
    nodes.find((node) => node.key === `${key}/${name}`)?.value;
  const raftText = getChildValue("raftAttributes");
  const raft = raftText === undefined ? undefined : parseRaftAttributes(raftText);
  if (raft === undefined) throw unreadableKeyError(`${key}/raftAttributes`, raftText);
  const text = getChildValue("attributes");
  const attributes = text === undefined ? { name: "", clientUrls: [] } : parseAttributes(text);
  if (attributes === undefined) throw unreadableKeyError(`${key}/attributes`, text);
  return {
    id,
    peerUrls: raft.peerUrls,
    isLearner: raft.isLearner,
    name: attributes.name,
    clientUrls: attributes.clientUrls,
  };
}

function parseIdFromKey(key: string): bigint {
  const id = parseHexId(key.slice(key.lastIndexOf("/") + 1));
  if (id === undefined) throw unreadableKeyError(key, undefined);
  return id;
}

function unreadableKeyError(key: string, value: string | undefined): RefusedError {
  const what = value === undefined ? "is malformed" : `has the value ${JSON.stringify(value)}`;
  return new RefusedError("v2_snapshot", `the members of the cluster cannot be read: ${key} ${what}`, {
    advice:
      "the snapshot is damaged: start from another one, " +
      "or remove this member and add it again with an empty data directory",
  });
}
