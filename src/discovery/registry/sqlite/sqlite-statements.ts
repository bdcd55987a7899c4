/** The prepared statements of the SQLite store. */
import type Database from "better-sqlite3";
import type { Token } from "#discovery/rules/cluster.ts";
import type { ClusterRow, MemberRow, RemovedRow } from "./sqlite-rows.ts";

export interface Statements {
  readonly begin: Database.Statement<[]>;
  readonly commit: Database.Statement<[]>;
  readonly rollback: Database.Statement<[]>;
  readonly setLastIndex: Database.Statement<[number]>;
  readonly savedTime: Database.Statement<[], { saved_time: number | null; system_time: number | null }>;
  readonly saveTime: Database.Statement<[number, number]>;
  readonly activity: Database.Statement<[string], { value: string }>;
  readonly allActivity: Database.Statement<[], { name: string; value: string }>;
  readonly setActivity: Database.Statement<[string, string]>;
  readonly probe: Database.Statement<[number]>;
  readonly cluster: Database.Statement<[number], ClusterRow>;
  readonly token: Database.Statement<[number], { token: Token }>;
  readonly tokenOfIdempotencyHash: Database.Statement<[string], { token: Token }>;
  readonly setTokenLabel: Database.Statement<[number]>;
  readonly clusterByDomain: Database.Statement<[string], ClusterRow>;
  readonly domainBetween: Database.Statement<[string, string]>;
  readonly expired: Database.Statement<[number, number], ClusterRow>;
  readonly insertCluster: Database.Statement<
    [
      number,
      string,
      string,
      number,
      number,
      number | null,
      string | null,
      number | null,
      number | null,
      string | null,
      string | null,
      string | null,
      string | null,
      string | null,
      string | null,
      string | null,
    ]
  >;
  readonly seal: Database.Statement<[number | null, number]>;
  readonly setExpiry: Database.Statement<[number | null, number]>;
  readonly setRefusals: Database.Statement<[string, number]>;
  readonly setSigned: Database.Statement<[string, number]>;
  readonly deleteCluster: Database.Statement<[number]>;
  /** Takes a JSON list of clusters, and keeps its order. Sorting a cluster's rows would cost SQLite ten times as much. */
  readonly members: Database.Statement<[string], MemberRow>;
  readonly insertMember: Database.Statement<
    [
      number,
      number,
      string,
      string,
      string,
      string,
      number,
      string,
      string | null,
      number,
      string,
      string | null,
    ]
  >;
  readonly updateMember: Database.Statement<
    [string, string, string | null, string, number, string | null, number, number]
  >;
  readonly deleteMember: Database.Statement<[number, number]>;
  readonly removed: Database.Statement<[string], RemovedRow>;
  readonly insertRemoved: Database.Statement<[number, number, string, number, string | null]>;
  readonly setTombstone: Database.Statement<[string, number, number, number]>;
  readonly deleteMembers: Database.Statement<[number]>;
  readonly deleteRemoved: Database.Statement<[number]>;
  readonly expiredTombstones: Database.Statement<[number, number], ClusterRow>;
}

export function prepareStatements(db: Database.Database): Statements {
  return {
    begin: db.prepare("BEGIN IMMEDIATE"),
    commit: db.prepare("COMMIT"),
    rollback: db.prepare("ROLLBACK"),
    setLastIndex: db.prepare("UPDATE registry SET last_index = ?"),
    savedTime: db.prepare("SELECT saved_time, system_time FROM registry"),
    saveTime: db.prepare("UPDATE registry SET saved_time = ?, system_time = ?"),
    activity: db.prepare("SELECT value FROM activity WHERE name = ?"),
    allActivity: db.prepare("SELECT name, value FROM activity"),
    setActivity: db.prepare("INSERT OR REPLACE INTO activity VALUES (?, ?)"),
    probe: db.prepare("UPDATE probe SET padding = randomblob(?)"),
    cluster: db.prepare("SELECT * FROM clusters WHERE created_index = ?"),
    token: db.prepare("SELECT token FROM clusters WHERE created_index = ?"),
    tokenOfIdempotencyHash: db.prepare("SELECT token FROM clusters WHERE idempotency_hash = ?"),
    setTokenLabel: db.prepare("UPDATE clusters SET is_token_label = 1 WHERE created_index = ?"),
    clusterByDomain: db.prepare("SELECT * FROM clusters WHERE domain_path = ?"),
    domainBetween: db.prepare("SELECT 1 FROM clusters WHERE domain_path > ? AND domain_path < ? LIMIT 1"),
    expired: db.prepare(
      "SELECT * FROM clusters WHERE expires_at <= ? AND gone_at IS NULL ORDER BY expires_at LIMIT ?",
    ),
    insertCluster: db.prepare(
      "INSERT INTO clusters VALUES (?, ?, ?, ?, ?, ?, ?, ?, NULL, NULL, NULL, ?, ?, ?, ?, NULL, NULL, NULL, ?, ?, ?, ?)",
    ),
    seal: db.prepare("UPDATE clusters SET sealed_index = ? WHERE created_index = ?"),
    setExpiry: db.prepare("UPDATE clusters SET expires_at = ? WHERE created_index = ?"),
    setRefusals: db.prepare("UPDATE clusters SET refusals = ? WHERE created_index = ?"),
    setSigned: db.prepare("UPDATE clusters SET signed = ? WHERE created_index = ?"),
    deleteCluster: db.prepare("DELETE FROM clusters WHERE created_index = ?"),
    members: db.prepare("SELECT m.* FROM json_each(?) AS j CROSS JOIN members AS m ON m.cluster = j.value"),
    insertMember: db.prepare("INSERT INTO members VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"),
    updateMember: db.prepare(
      "UPDATE members SET member_id = ?, protocol = ?, discovery_url = ?, client = ?, answered = ?, connection = ? WHERE cluster = ? AND created_index = ?",
    ),
    deleteMember: db.prepare("DELETE FROM members WHERE cluster = ? AND created_index = ?"),
    removed: db.prepare(
      "SELECT r.* FROM json_each(?) AS j CROSS JOIN removed_members AS r ON r.cluster = j.value",
    ),
    insertRemoved: db.prepare("INSERT INTO removed_members VALUES (?, ?, ?, ?, ?)"),
    setTombstone: db.prepare(
      "UPDATE clusters SET gone_reason = ?, gone_at = ?, forget_at = ?, domain_path = NULL, refusals = NULL, signed = NULL WHERE created_index = ?",
    ),
    deleteMembers: db.prepare("DELETE FROM members WHERE cluster = ?"),
    deleteRemoved: db.prepare("DELETE FROM removed_members WHERE cluster = ?"),
    expiredTombstones: db.prepare("SELECT * FROM clusters WHERE forget_at <= ? ORDER BY forget_at LIMIT ?"),
  };
}
