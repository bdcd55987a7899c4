/** The questions about the keys of a cluster. */
import { deepStrictEqual } from "node:assert/strict";
import { createHash } from "node:crypto";
import type { Answers } from "../fixture.ts";
import type { Site } from "../site.ts";

interface Range {
  readonly header: { readonly revision: number };
  readonly kvs?: readonly {
    key: string;
    value?: string;
    create_revision: number;
    mod_revision: number;
    version: number;
    lease?: number;
  }[];
}

/** Reads the v3 keys under /app/. @param flags For etcdctl. */
export async function askKeys(site: Site, ...flags: readonly string[]): Promise<Answers> {
  const output = await site.etcdctl(...flags, "get", "--prefix", "/app/", "--write-out=json");
  const { header, kvs = [] } = JSON.parse(output) as Range;
  const keys = kvs.map(({ key, value = "", create_revision, mod_revision, version, lease }) => {
    const digest = createHash("sha256").update(value).digest("hex").slice(0, 12);
    return [atob(key), digest, create_revision, mod_revision, version, lease !== undefined].join(" ");
  });
  return { keys, revision: header.revision };
}

/** Asks each member. @returns what they answer. @throws Error if they disagree. */
export async function askAll<T>(
  members: readonly T[],
  ask: (member: T) => Promise<Answers>,
): Promise<Answers> {
  const [first = {}, ...others] = await Promise.all(members.map(ask));
  for (const other of others) deepStrictEqual(other, first);
  return first;
}
