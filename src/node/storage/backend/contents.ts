/**
 * What a backend holds, to be read from its beginning to its end: for hashes and bbolt files. Pure.
 */
import type { Backend, StoredRevision } from "./backend.ts";

export interface Contents extends Pick<Backend, "entries"> {
  /** In order. @param fromMain All by default. */
  revisions(fromMain?: number): Iterable<StoredRevision>;
  /** The same revisions, with nothing of their values but the length: reading those takes time. */
  revisionSizes(): Iterable<RevisionSize>;
}

export interface RevisionSize extends Pick<StoredRevision, "main" | "sub" | "isTombstone"> {
  readonly valueBytes: number;
}
