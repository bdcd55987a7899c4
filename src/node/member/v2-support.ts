/**
 * Rejects v2 proposals while a member runs etcd 3.6 or later. A v2 request in the log crashes such a member on every
 * start. Source: etcd `server/etcdserver/apply_v2.go@release-3.6`.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { crashesOnV2 } from "#etcd-core/cluster/presented-version.ts";
import { ApiError } from "../replica/api-error.ts";
import type { MemberVersions } from "../replica/member-versions.ts";
import type { FetchVersions } from "./fetch-versions.ts";

/** How often versions are fetched while v2 proposals arrive. */
const REFRESH_MS = 5_000;

export interface V2SupportOptions {
  readonly others: () => readonly Member[];
  readonly fetchVersions: FetchVersions;
  /** Monotonic milliseconds. */
  readonly now: () => number;
}

export class V2Support {
  readonly #options: V2SupportOptions;
  /** The last known version of each member. Undefined until the first fetch completes. */
  #versions: ReadonlyMap<bigint, string> | undefined;
  #refreshedAt = Number.NEGATIVE_INFINITY;
  #refreshing: Promise<void> = Promise.resolve();
  #incompatible: readonly [id: bigint, version: string] | undefined = undefined;

  constructor(options: V2SupportOptions) {
    this.#options = options;
  }

  /**
   * Checks that no member would crash on a v2 proposal. Call before each proposal. Only the first fetch delays
   * proposals.
   * @returns Undefined if the proposal can proceed now, or else a promise that may reject with ApiError endsMembers.
   */
  check(): Promise<void> | undefined {
    const now = this.#options.now();
    if (now - this.#refreshedAt >= REFRESH_MS) {
      this.#refreshedAt = now;
      this.#refreshing = this.#refresh();
    }
    if (this.#versions === undefined) return this.#refreshing.then(() => this.#rejectIfIncompatible());
    return this.#incompatible === undefined ? undefined : this.#rejectIfIncompatible();
  }

  async #refresh(): Promise<void> {
    const others = this.#options.others();
    const fetched =
      others.length === 0 ? new Map<bigint, string>() : await this.#options.fetchVersions(others);
    this.#versions = new Map(
      others.flatMap(({ id }) => {
        const version = fetched.get(id) ?? this.#versions?.get(id);
        return version === undefined ? [] : [[id, version] as const];
      }),
    );
    this.#incompatible = [...this.#versions].find(([, version]) => isVersionAtLeast(version, "3.6"));
  }

  #rejectIfIncompatible(): Promise<void> {
    if (this.#incompatible === undefined) return Promise.resolve();
    return Promise.reject(memberWouldCrashError(...this.#incompatible));
  }
}

/** Explains why `versions` does not allow v2 proposals. */
export function v2UnsupportedError({ peers, forClients }: MemberVersions): ApiError {
  const peer = [...peers].find(([, version]) => crashesOnV2(version));
  if (peer !== undefined) return memberWouldCrashError(...peer);
  const newer = [forClients, ...peers.values()].find((version) => isVersionAtLeast(version, "3.6"));
  return new ApiError(
    "endsMembers",
    `a member is running as etcd ${newer}, which does not support v2 writes or quorum reads; use the v3 API, or downgrade the` +
      " cluster to 3.5",
  );
}

function memberWouldCrashError(id: bigint, version: string): ApiError {
  return new ApiError(
    "endsMembers",
    `member ${formatId(id)} runs etcd ${version}, which crashes permanently on a v2 write or quorum read; use the v3` +
      " API, and start all members without --enable-v2",
  );
}
