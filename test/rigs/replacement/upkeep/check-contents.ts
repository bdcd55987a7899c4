/** Compares the keys of a member or a backup with the writes that were acknowledged. */
import type { Write } from "#test/support/lab/fleet/write-recorder.ts";

/** The arguments of etcdctl that print all keys. */
export const DUMP = ["get", "--prefix", "", "--write-out=json"];

interface Dump {
  readonly header: { readonly revision: number };
  readonly kvs?: readonly { readonly key: string; readonly value?: string; readonly mod_revision: number }[];
}

/**
 * Checks that a copy of the data has every acknowledged write. Each write overwrites a large value, and creates a small
 * key of its own in the same transaction. That key outlives every compaction, so it proves the write long after the
 * value is gone.
 * @param output The output of etcdctl with `DUMP`.
 * @param revision The copy must have every write up to this revision.
 * @returns how many writes it has checked.
 * @throws Error if one is missing.
 */
export function checkContents(
  what: string,
  output: string,
  writes: readonly Write[],
  revision: number,
): number {
  const { header, kvs = [] } = JSON.parse(/^\{"header".*/m.exec(output)?.[0] ?? output) as Dump;
  if (header.revision < revision)
    throw new Error(`${what} ends at revision ${header.revision}, before ${revision}`);
  const stored = new Map(kvs.map((each) => [atob(each.key), each]));
  const due = writes.filter((write) => write.revision <= header.revision);
  const lost = due.filter((write) => {
    const overwritten = stored.get(write.overwrites ?? "");
    if (stored.get(write.key)?.mod_revision !== write.revision || overwritten === undefined) return true;
    if (overwritten.mod_revision !== write.revision) return overwritten.mod_revision < write.revision;
    return atob(overwritten.value ?? "") !== "".padEnd(write.bytes, write.key);
  });
  if (lost.length === 0) return due.length;
  throw new Error(`${what} lacks ${lost.length} of ${due.length} acknowledged writes`, {
    cause: lost.slice(0, 10),
  });
}
