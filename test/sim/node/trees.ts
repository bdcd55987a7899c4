/** Checks that members at the same index have equal trees, histories, memberships, leases and permissions. */

import { renderMembers } from "#etcd-api/peers/member-json.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import type { Replica } from "#node/replica/replica.ts";
import { Violation } from "../violation.ts";

/** Entries between comparisons, because serializing a tree is slow. */
const COMPARED_EVERY = 24;

/** How many characters an error shows on each side of the first difference. */
const SHOWN = 300;

/** The state of the first member to reach each index. */
type Texts = Map<number, { readonly text: string; readonly by: bigint }>;

export class Trees {
  compared = 0;
  readonly #trees: Texts = new Map();
  readonly #machines: Texts = new Map();
  readonly #observedAt = new WeakMap<Replica, number>();

  /** Call after each turn of a member. @param isDue Forces a comparison. */
  observe(id: bigint, replica: Replica, isDue: boolean): void {
    const { applied, v3 } = replica;
    // Most turns apply nothing.
    if (!isDue && this.#observedAt.get(replica) === applied) return;
    this.#observedAt.set(replica, applied);
    if (isDue || applied % COMPARED_EVERY === 0)
      this.#compare(this.#trees, id, applied, serializeReplica(replica));
    // After a restart, the backend may be more recent than the tree.
    const { consistentIndex } = v3.backend;
    if (isDue || consistentIndex % COMPARED_EVERY === 0)
      this.#compare(this.#machines, id, consistentIndex, serializeLeasesAndUsers(v3));
  }

  #compare(seen: Texts, id: bigint, applied: number, text: string): void {
    const known = seen.get(applied);
    if (known === undefined) {
      seen.set(applied, { text, by: id });
      return;
    }
    this.compared++;
    if (known.text === text) return;
    let at = 0;
    while (text[at] === known.text[at]) at++;
    const excerpt = (whole: string): string => whole.slice(Math.max(0, at - SHOWN), at + SHOWN);
    throw new Violation(
      "equal-trees",
      `after ${applied} entries ${id} has\n…${excerpt(text)}…\nand ${known.by} has\n…${excerpt(known.text)}…`,
    );
  }
}

function serializeReplica({ store, cluster, applied }: Replica): string {
  // The statistics are local to each member.
  const saved = new TextDecoder().decode(store.save()).replace(/"Stats":\{[^}]*\},/, "");
  // TTLs in the event history depend on the member's own clock.
  const tree = saved.replaceAll(/"ttl":-?\d+,?/g, "");
  // Until it applies entries, a new member has only the membership from bootstrap.
  if (applied === 0) return tree;
  // Founders' names come from the log, but a snapshot holds only published names.
  const members = renderMembers(cluster.members.map((member) => ({ ...member, name: "", clientUrls: [] })));
  const removed = cluster.removedIds.map(formatId).toSorted().join(" ");
  return `${tree}\n${members}\nremoved ${removed}, version ${cluster.version}`;
}

function serializeLeasesAndUsers({ lessor, backend }: V3Machine): string {
  const leases = runToEnd(lessor.list()).map((id) => `${id}: ${lessor.listKeys(id)?.toSorted()?.join(" ")}`);
  const buckets = (["lease", "auth", "authUsers", "authRoles"] as const).flatMap((bucket) =>
    [...backend.entries(bucket)].map(
      ([key, value]) => `${bucket} ${Buffer.from(key).toString("hex")} ${Buffer.from(value).toString("hex")}`,
    ),
  );
  return [...leases.toSorted(), ...buckets].join("\n");
}
