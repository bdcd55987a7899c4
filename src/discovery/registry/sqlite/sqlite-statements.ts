/** The prepared statements of the SQLite store. */
import type Database from "better-sqlite3";
import type { Token, TokenMember } from "#discovery/rules/cluster.ts";
import type { ClusterRow, MemberRow, RemovedRow } from "./sqlite-rows.ts";

type Values = (string | number | null)[];

/** The library's own type cannot be named in a declaration file. */
interface Statement<Parameters extends unknown[], Row> {
  run(...values: Parameters): void;
  get(...values: Parameters): Row | undefined;
  all(...values: Parameters): Row[];
  iterate(...values: Parameters): Iterable<Row>;
}

export type Statements = ReturnType<typeof prepareStatements>;

export function prepareStatements(db: Database.Database) {
  const prepare = <P extends unknown[] = [], Row = unknown>(sql: string): Statement<P, Row> =>
    db.prepare<unknown[], Row>(sql);
  return {
    begin: prepare("BEGIN IMMEDIATE"),
    commit: prepare("COMMIT"),
    rollback: prepare("ROLLBACK"),
    setLastIndex: prepare<[number]>("UPDATE registry SET last_index = ?"),
    savedTime: prepare<[], { saved_time: number | null; system_time: number | null }>(
      "SELECT saved_time, system_time FROM registry",
    ),
    saveTime: prepare<[number, number]>("UPDATE registry SET saved_time = ?, system_time = ?"),
    activity: prepare<[string], { value: string }>("SELECT value FROM activity WHERE name = ?"),
    allActivity: prepare<[], { name: string; value: string }>("SELECT name, value FROM activity"),
    setActivity: prepare<[string, string]>("INSERT OR REPLACE INTO activity VALUES (?, ?)"),
    probe: prepare<[number]>("UPDATE probe SET padding = randomblob(?)"),
    cluster: prepare<[number], ClusterRow>("SELECT * FROM clusters WHERE created_index = ?"),
    clustersAfter: prepare<[number, number], ClusterRow>(
      "SELECT * FROM clusters WHERE created_index > ? ORDER BY created_index LIMIT ?",
    ),
    evictable: prepare<[string, number, number, number], ClusterRow>(
      `SELECT c.* FROM footprints AS f CROSS JOIN clusters AS c ON c.created_index = f.cluster
       WHERE f.network = ? AND f.cluster > ? AND f.protected_until <= ? ORDER BY f.cluster LIMIT ?`,
    ),
    token: prepare<[number], { token: Token }>("SELECT token FROM clusters WHERE created_index = ?"),
    tokenByIdempotencyHash: prepare<[string], { token: Token }>(
      "SELECT token FROM clusters WHERE idempotency_hash = ?",
    ),
    clusterByDomain: prepare<[string], ClusterRow>("SELECT * FROM clusters WHERE domain_path = ?"),
    domainBetween: prepare<[string, string]>(
      "SELECT 1 FROM clusters WHERE domain_path > ? AND domain_path < ? LIMIT 1",
    ),
    expired: prepare<[number, number], ClusterRow>(
      "SELECT * FROM clusters WHERE expires_at <= ? AND gone_at IS NULL ORDER BY expires_at LIMIT ?",
    ),
    insertCluster: prepare<Values>(
      `INSERT INTO clusters (created_index, token, kind, size, created_at, expires_at, domain_path, sealed_index,
         client_port, label, created_by, owner_key_hash, srv_name, created_from, idempotency_hash, parameters_hash)
       VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
    ),
    seal: prepare<[number | null, number]>("UPDATE clusters SET sealed_index = ? WHERE created_index = ?"),
    setSize: prepare<[number, number]>("UPDATE clusters SET size = ? WHERE created_index = ?"),
    setExpiry: prepare<[number | null, number]>("UPDATE clusters SET expires_at = ? WHERE created_index = ?"),
    setDomain: prepare<[string, number]>("UPDATE clusters SET domain_path = ? WHERE created_index = ?"),
    setRefusals: prepare<[string, number]>("UPDATE clusters SET refusals = ? WHERE created_index = ?"),
    setSigned: prepare<[string, number]>("UPDATE clusters SET signed = ? WHERE created_index = ?"),
    deleteCluster: prepare<[number]>("DELETE FROM clusters WHERE created_index = ?"),
    /**
     * Reads the members of a JSON list of clusters, in the order of that list. The caller sorts each cluster's rows,
     * which would cost SQLite ten times as much.
     */
    members: prepare<[string], MemberRow>(
      "SELECT m.* FROM json_each(?) AS j CROSS JOIN members AS m ON m.cluster = j.value",
    ),
    insertMember: prepare<Values>("INSERT INTO members VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"),
    updateMember: prepare<Values>(
      "UPDATE members SET value = ?, peer_urls = ?, registered_at = ?, client = ?, answered = ?, connection = ? WHERE cluster = ? AND created_index = ?",
    ),
    deleteMember: prepare<[number, number]>("DELETE FROM members WHERE cluster = ? AND created_index = ?"),
    removed: prepare<[string], RemovedRow>(
      "SELECT r.* FROM json_each(?) AS j CROSS JOIN removed_members AS r ON r.cluster = j.value",
    ),
    insertRemoved: prepare<Values>("INSERT INTO removed_members VALUES (?, ?, ?, ?, ?)"),
    setTombstone: prepare<[string, number, number, 1 | null, number]>(
      "UPDATE clusters SET gone_reason = ?, gone_at = ?, forget_at = ?, is_evicted = ?, domain_path = NULL, refusals = NULL, signed = NULL WHERE created_index = ?",
    ),
    deleteMembers: prepare<[number]>("DELETE FROM members WHERE cluster = ?"),
    deleteRemoved: prepare<[number]>("DELETE FROM removed_members WHERE cluster = ?"),
    expiredTombstones: prepare<[number, number], ClusterRow>(
      "SELECT * FROM clusters WHERE forget_at <= ? ORDER BY forget_at LIMIT ?",
    ),
  };
}

// ---- members

/** Writes only the differences. Members are immutable, so an unchanged member is the same object. */
export function saveMembers(
  sql: Statements,
  cluster: number,
  before: readonly TokenMember[],
  after: readonly TokenMember[],
): void {
  if (before === after || before.length + after.length === 0) return;
  const kept = new Set(after.map((member) => member.createdIndex));
  const old = new Map(before.map((member) => [member.createdIndex, member]));
  for (const member of before)
    if (!kept.has(member.createdIndex)) sql.deleteMember.run(cluster, member.createdIndex);
  for (const member of after) {
    const previous = old.get(member.createdIndex);
    if (previous === member) continue;
    if (previous !== undefined) {
      sql.updateMember.run(
        member.value,
        JSON.stringify(member.peerUrls),
        member.registeredAt,
        member.from,
        member.answered ? 1 : 0,
        member.connection ?? null,
        cluster,
        member.createdIndex,
      );
      continue;
    }
    sql.insertMember.run(
      member.createdIndex,
      cluster,
      member.id,
      member.value,
      member.name,
      JSON.stringify(member.peerUrls),
      member.registeredAt,
      member.from,
      member.discoveryUrl ?? null,
      member.answered ? 1 : 0,
      member.protocol,
      member.connection ?? null,
    );
  }
}
