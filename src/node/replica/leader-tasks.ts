/**
 * What a leader does of its own accord: expires keys, and watches over the version of the cluster. Pure. Sources: etcd
 * `server/etcdserver/server.go` (sync, monitorVersions).
 */

import { EMPTY_REQUEST, type Request } from "../../wire/proto/request.ts";
import type { Member } from "../membership/member.ts";
import { VERSION_KEY } from "../membership/store-keys.ts";
import { decideVersion } from "../membership/version.ts";
import type { NodeId } from "../raft/message.ts";
import type { Outbox } from "./effect-queue.ts";
import type { Now, ReplicaSettings } from "./replica-options.ts";
import type { Machine } from "./replicated-state.ts";

/** Between two expirations; the length of a tick may make it longer. */
const SYNC_MS = 500;

/** Between two looks at the members' versions. */
const VERSIONS_MS = 4_000;

/** A request without its number. */
type Unnumbered = Omit<Request, "id">;

export class Chores {
  readonly #options: ReplicaSettings;
  readonly #machine: Machine;
  #syncedAt = Number.NEGATIVE_INFINITY;
  #versionsAskedAt = Number.NEGATIVE_INFINITY;

  constructor(options: ReplicaSettings, machine: Machine) {
    this.#options = options;
    this.#machine = machine;
  }

  /** This member leads, and knows all that is committed: the first look at versions need not wait. */
  began(): void {
    this.#versionsAskedAt = Number.NEGATIVE_INFINITY;
  }

  /** Of a leader. Undefined: nothing is to be expired now. */
  expiration({ monotonicMs, wall }: Now): Unnumbered | undefined {
    if (!this.#machine.store.hasTtlKeys || monotonicMs - this.#syncedAt < SYNC_MS) return undefined;
    this.#syncedAt = monotonicMs;
    return { ...EMPTY_PUT, method: "SYNC", time: wall };
  }

  /** Of a leader. */
  fetchVersions({ monotonicMs }: Now, outbox: Outbox): void {
    if (monotonicMs - this.#versionsAskedAt < VERSIONS_MS) return;
    this.#versionsAskedAt = monotonicMs;
    outbox.add({ type: "fetchVersions", members: this.#othersAmong(this.#machine.cluster.members) });
  }

  /** What a leader proposes after it has seen what the others run. Undefined: the version of the cluster is right. */
  version(seen: ReadonlyMap<NodeId, string | undefined>): Unnumbered | undefined {
    const { cluster } = this.#machine;
    const others = this.#othersAmong(cluster.members).map(({ id }) => seen.get(id));
    const next = decideVersion(cluster.version, [this.#options.version, ...others]);
    return next === undefined ? undefined : { ...EMPTY_PUT, path: VERSION_KEY, val: next };
  }

  #othersAmong(members: readonly Member[]): readonly Member[] {
    return members.filter(({ id }) => id !== this.#options.memberId);
  }
}

const EMPTY_PUT: Unnumbered = { ...EMPTY_REQUEST, method: "PUT", path: "" };
