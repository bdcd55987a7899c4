/** Sequential read access to a backend, for hashes and bbolt files. Pure. */
import type { Backend, StoredRevision, ValueLifetime } from "./backend.ts";

export interface BackendContents extends Pick<Backend, "entries"> {
  /** Iterates in order, by default from the first revision. */
  revisions(fromMain?: number, lifetime?: ValueLifetime): Iterable<StoredRevision>;
  /** Like `revisions`, but faster because it reads only the lengths of the values. */
  revisionSizes(): Iterable<RevisionSize>;
}

export interface RevisionSize extends Pick<StoredRevision, "main" | "sub" | "isTombstone"> {
  readonly valueBytes: number;
}
