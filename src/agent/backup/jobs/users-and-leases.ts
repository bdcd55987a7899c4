/** Reads the users and leases of a database, and compares a backup's with the present ones. */

import type { BboltDatabase } from "#etcd-core/bbolt/database.ts";
import { readBbolt } from "#etcd-core/bbolt/reader.ts";
import type { BboltItem } from "#etcd-core/bbolt/writer.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { findLeasedKeys } from "../pieces/apply-pieces.ts";

export interface UsersAndLeases {
  readonly hasUsers: boolean;
  readonly userBuckets: Readonly<Record<"auth" | "authUsers" | "authRoles", readonly BboltItem[]>>;
  readonly leases: readonly BboltItem[];
  /** By key, in Latin-1. */
  readonly leasedKeys: ReadonlyMap<string, { readonly lease: bigint }>;
}

/** @param path A bbolt file. @throws RefusedError bbolt_damaged, or a system error. */
export function readUsersAndLeases(path: string): UsersAndLeases {
  return readBbolt(path, (database) => ({
    hasUsers: database.get("auth", encodeLatin1("authEnabled"))?.[0] === 1,
    userBuckets: {
      auth: copyItems(database, "auth"),
      authUsers: copyItems(database, "authUsers"),
      authRoles: copyItems(database, "authRoles"),
    },
    leases: copyItems(database, "lease"),
    leasedKeys: findLeasedKeys(database.items("key")),
  }));
}

function copyItems(database: BboltDatabase, bucket: string): BboltItem[] {
  return Array.from(database.items(bucket), ({ key, value }) => ({
    key: Uint8Array.from(key),
    value: Uint8Array.from(value),
  }));
}

/** Returns the backup's keys, in Latin-1, that have lost their lease since. */
export function listReleasedKeys(backup: UsersAndLeases, present: UsersAndLeases): string[] {
  return [...backup.leasedKeys]
    .filter(([key, { lease }]) => present.leasedKeys.get(key)?.lease !== lease)
    .map(([key]) => key);
}

/**
 * Returns the leases that both sides have. The former holder of any other lease must not be able to renew it. The items
 * are the present ones, because the backup may only have a guess of the TTL.
 */
export function listLastingLeases(backup: UsersAndLeases, present: UsersAndLeases): BboltItem[] {
  const ids = new Set(backup.leases.map(({ key }) => decodeLatin1(key)));
  return present.leases.filter(({ key }) => ids.has(decodeLatin1(key)));
}

/** Names the users and roles that were added, changed or deleted, in Latin-1. */
export function listChangedUsers(backup: UsersAndLeases, present: UsersAndLeases): string[] {
  const index = ({ userBuckets: { authUsers, authRoles } }: UsersAndLeases): Map<string, string> =>
    new Map(
      Object.entries({ user: authUsers, role: authRoles }).flatMap(([kind, items]) =>
        items.map(({ key, value }) => [`${kind} ${decodeLatin1(key)}`, decodeLatin1(value)] as const),
      ),
    );
  const [before, now] = [index(backup), index(present)];
  return [...new Set([...before.keys(), ...now.keys()])].filter((name) => before.get(name) !== now.get(name));
}
