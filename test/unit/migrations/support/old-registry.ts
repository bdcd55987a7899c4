/** Registries as quorate 0.2 stored them, of any size. The real files of every release are opened in test/e2e/stored-data. */
import Database from "better-sqlite3";
import type { Token } from "#discovery/rules/cluster.ts";
import { NOW } from "#test/unit/discovery/support/make.ts";

export function getOldToken(n: number): Token {
  return `a${n.toString(16).padStart(31, "0")}` as Token;
}

/** A member that the token's creator has listed, and that has never registered. */
export function listedMember(n: number, changes: object = {}) {
  const url = `http://10.0.0.${n}:2380`;
  return {
    id: `c${n}`,
    protocol: "v2",
    value: `m${n}=${url}`,
    name: `m${n}`,
    peerUrls: [url],
    createdIndex: 2 + n,
    registeredAt: NOW,
    from: "",
    answered: false,
    ...changes,
  };
}

export function registeredMember(n: number, changes: object = {}) {
  return listedMember(n, { registeredAt: NOW + n, from: `10.0.0.${n}`, answered: true, ...changes });
}

/** A complete token with two listed members, as versions up to 0.6 stored it in etcd. */
export function oldCluster(token: Token, changes: object = {}) {
  const times = { createdIndex: 2, createdAt: NOW, sealedIndex: 4, expiresAt: NOW + 1000 };
  const members = [listedMember(1), listedMember(2)];
  return { token, kind: "minted", size: 2, ...times, members, removed: [], ...changes };
}

/** Returns the key of a token of 0.2, below the prefix, and its value. */
export function oldEntry(n: number): [key: string, value: string] {
  const token = getOldToken(n);
  return [`tokens/${token}`, JSON.stringify({ format: 1, index: 4, writes: [], state: oldCluster(token) })];
}

const FORMAT_8 = `
  PRAGMA application_id = 0x71756f72; PRAGMA user_version = 8;
  CREATE TABLE registry (id INTEGER PRIMARY KEY, last_index INTEGER, indexed_until INTEGER, saved_time INTEGER);
  CREATE TABLE clusters (
    created_index INTEGER PRIMARY KEY, token TEXT, kind TEXT, size INTEGER, created_at INTEGER, expires_at INTEGER,
    domain_path TEXT, sealed_index INTEGER, gone_reason TEXT, gone_at INTEGER, forget_at INTEGER, refusals TEXT);
  CREATE TABLE members (
    created_index INTEGER, cluster INTEGER REFERENCES clusters ON DELETE CASCADE, member_id TEXT, value TEXT, name TEXT,
    peer_urls TEXT, registered_at INTEGER, client TEXT, answered INTEGER);
  CREATE INDEX members_by_cluster ON members (cluster);
  CREATE TABLE removed_members (
    removed_index INTEGER, cluster INTEGER REFERENCES clusters ON DELETE CASCADE, member_id TEXT, created_index INTEGER);
  CREATE INDEX removed_by_cluster ON removed_members (cluster);`;

/** Writes the tokens 1 to `count`, each with two listed members. Token `n` is in row `10 * n`. */
export function writeOldSqlite(path: string, count: number, changes = ""): void {
  const db = new Database(path);
  db.exec(`${FORMAT_8} BEGIN; INSERT INTO registry VALUES (1, ${10 * count + 9}, 0, ${NOW})`);
  const addToken = db.prepare(
    `INSERT INTO clusters (created_index, token, kind, size, created_at, expires_at, sealed_index)
     VALUES (?, ?, 'minted', 2, ${NOW}, ${NOW + 1000}, ?)`,
  );
  const addMember = db.prepare(`INSERT INTO members VALUES (?, ?, ?, ?, ?, ?, ${NOW}, '', 0)`);
  for (let n = 1; n <= count; n++) {
    addToken.run(10 * n, getOldToken(n), 10 * n + 2);
    for (const [at, { id, value, name, peerUrls }] of [listedMember(1), listedMember(2)].entries())
      addMember.run(10 * n + at + 1, 10 * n, id, value, name, JSON.stringify(peerUrls));
  }
  db.exec(`${changes}; COMMIT`).close();
}
