/**
 * Members of etcd 3.6 and later, which end at any request of the v2 API in the log, and again whenever they start. While
 * there is one, nothing of that API is proposed. Source: etcd `server/etcdserver/apply_v2.go@release-3.6`.
 */

import { formatId } from "../../wire/proto/member-id.ts";
import type { Member } from "../membership/member.ts";
import { compareVersions, parseVersion } from "../membership/version.ts";
import { ApiError } from "../replica/api-error.ts";

/** Between two looks, while the v2 API is written to. */
const LOOK_MS = 5_000;
const WITHOUT_V2 = { major: 3, minor: 6, patch: 0, preRelease: "", metadata: "" };

export interface MembersWithoutV2Options {
  readonly others: () => readonly Member[];
  /** What each runs; undefined for one that does not answer. Never rejects. */
  readonly askVersions: (members: readonly Member[]) => Promise<ReadonlyMap<bigint, string | undefined>>;
  /** In milliseconds, from any start. */
  readonly now: () => number;
}

export class MembersWithoutV2 {
  private readonly options: MembersWithoutV2Options;
  /** By id; what a member said last counts while it does not answer. */
  private versions: ReadonlyMap<bigint, string> | undefined;
  private lookedAt = Number.NEGATIVE_INFINITY;
  private looking: Promise<void> = Promise.resolve();
  private found: readonly [id: bigint, version: string] | undefined = undefined;

  constructor(options: MembersWithoutV2Options) {
    this.options = options;
  }

  /**
   * For every proposal: it waits for the first look only.
   * @returns undefined: go on at once. Rejects with ApiError endsMembers.
   */
  check(): Promise<void> | undefined {
    const now = this.options.now();
    if (now - this.lookedAt >= LOOK_MS) {
      this.lookedAt = now;
      this.looking = this.look();
    }
    if (this.versions === undefined) return this.looking.then(() => this.refuse());
    return this.found === undefined ? undefined : this.refuse();
  }

  private async look(): Promise<void> {
    const others = this.options.others();
    const answers = others.length === 0 ? new Map<bigint, string>() : await this.options.askVersions(others);
    this.versions = new Map(
      others.flatMap(({ id }) => {
        const version = answers.get(id) ?? this.versions?.get(id);
        return version === undefined ? [] : [[id, version] as const];
      }),
    );
    this.found = [...this.versions].find(([, version]) => isWithoutV2(version));
  }

  private refuse(): Promise<void> {
    if (this.found === undefined) return Promise.resolve();
    const [id, version] = this.found;
    return Promise.reject(
      new ApiError(
        "endsMembers",
        `member ${formatId(id)} runs etcd ${version}, which ends for good at what the v2 API writes or reads by quorum; ` +
          "use the v3 API, and start all members without --enable-v2",
      ),
    );
  }
}

function isWithoutV2(text: string): boolean {
  const version = parseVersion(text);
  return version !== undefined && compareVersions(version, WITHOUT_V2) >= 0;
}
