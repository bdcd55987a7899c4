/** Checks that HashKV depends only on the revision and the compact revision: not on the member, a restart, or a compaction's progress. */

import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { computeKvHash } from "#etcd-core/storage/hashes.ts";
import { Violation } from "../violation.ts";

export class KeyspaceHashes {
  /** What the first member saw at each pair of revisions. */
  readonly #seen = new Map<string, { readonly state: string; readonly by: string }>();
  /** How far each machine was when it was last hashed. Most turns change nothing. */
  readonly #progress = new WeakMap<V3Machine, string>();

  /**
   * Compares a machine's hash with the first one that was seen at the same revisions. Returns whether there was such an
   * earlier hash.
   * @throws Violation
   */
  observe(member: string, machine: V3Machine): boolean {
    const { revision, compactRevision, compactedCount, keyCount } = machine.kv;
    const revisions = `revision ${revision}, compacted at ${compactRevision}`;
    const progress = `${revisions} ${compactedCount}`;
    if (this.#progress.get(machine) === progress) return false;
    this.#progress.set(machine, progress);

    const state = `${keyCount} keys and the hash ${computeKvHash(machine.backend, revision, compactRevision)}`;
    const first = this.#seen.get(revisions);
    if (first === undefined) {
      this.#seen.set(revisions, { state, by: member });
      return false;
    }
    if (first.state === state) return true;
    throw new Violation(
      "equal-keyspaces",
      `at ${revisions}, ${member} has ${state}, but ${first.by} had ${first.state}`,
    );
  }
}
