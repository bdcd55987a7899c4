/** The SQL of the tables that hold tokens, and the conversion between their rows and a token's state. */
import type Database from "better-sqlite3";
import type {
  MemberId,
  Protocol,
  RefusedRegistration,
  RemovedMember,
  SignedMessages,
  Token,
  TokenCluster,
  TokenMember,
  Tombstone,
} from "#discovery/rules/cluster.ts";
import { tokenToKey } from "#discovery/rules/dns-label.ts";

/** A page of clusters ends once it has this many members. */
const PAGE_MEMBERS = 2000;
/** For the size of a page, this many characters of signed messages count as one member. */
const MEMBER_LENGTH = 200;

/** A cluster, or a tombstone if `gone_at` is set. Each `*_at` is in milliseconds since 1970. `migrations/` has the schema. */
export interface ClusterRow {
  readonly created_index: number;
  readonly token: Token;
  /** A signed token is `custom` and has `signed` set. */
  readonly kind: "minted" | "custom";
  readonly size: number;
  readonly created_at: number;
  readonly expires_at: number | null;
  readonly domain_path: string | null;
  readonly sealed_index: number | null;
  readonly gone_reason: "expired" | "deleted" | null;
  readonly gone_at: number | null;
  readonly forget_at: number | null;
  readonly is_evicted: 1 | null;
  readonly client_port: number | null;
  readonly srv_name: string | null;
  readonly label: string | null;
  readonly created_by: string | null;
  readonly created_from: string | null;
  readonly owner_key_hash: string | null;
  readonly idempotency_hash: string | null;
  readonly parameters_hash: string | null;
  readonly refusals: string | null;
  readonly signed: string | null;
}

export interface MemberRow {
  /** The `created_index` of the cluster's row. */
  readonly cluster: number;
  readonly created_index: number;
  readonly member_id: string;
  readonly value: string;
  readonly name: string;
  /** A JSON array of strings. */
  readonly peer_urls: string;
  /** Milliseconds since 1970. */
  readonly registered_at: number;
  readonly client: string;
  readonly discovery_url: string | null;
  readonly answered: 0 | 1;
  readonly protocol: Protocol;
  readonly connection: string | null;
}

export interface RemovedRow {
  /** The `created_index` of the cluster's row. */
  readonly cluster: number;
  readonly removed_index: number;
  readonly client: string | null;
  readonly member_id: string;
  readonly created_index: number;
}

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
    clusterByKey: prepare<[string], ClusterRow>("SELECT * FROM clusters WHERE token_key = ?"),
    tokenByKey: prepare<[string], { token: Token }>("SELECT token FROM clusters WHERE token_key = ?"),
    tokenByIdempotencyHash: prepare<[string], { token: Token }>(
      "SELECT token FROM clusters WHERE idempotency_hash = ?",
    ),
    tokenByDomain: prepare<[string], { token: Token }>("SELECT token FROM clusters WHERE domain_path = ?"),
    domainBetween: prepare<[string, string]>(
      "SELECT 1 FROM clusters WHERE domain_path > ? AND domain_path < ? LIMIT 1",
    ),
    expired: prepare<[number, number], ClusterRow>(
      "SELECT * FROM clusters WHERE expires_at <= ? AND gone_at IS NULL ORDER BY expires_at LIMIT ?",
    ),
    insertCluster: prepare<Values>(
      `INSERT INTO clusters (created_index, token, token_key, kind, size, created_at, expires_at, domain_path,
         sealed_index, client_port, label, created_by, owner_key_hash, srv_name, created_from, idempotency_hash,
         parameters_hash)
       VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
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

// ---- writing

/** Writes a new or changed cluster. */
export function saveCluster(sql: Statements, before: TokenCluster | undefined, after: TokenCluster): void {
  if (before === undefined) {
    sql.insertCluster.run(
      after.createdIndex,
      after.token,
      tokenToKey(after.token),
      after.kind === "minted" ? "minted" : "custom",
      after.size,
      after.createdAt,
      after.expiresAt ?? null,
      after.domain === undefined ? null : reverseLabels(after.domain),
      after.sealedIndex ?? null,
      after.clientPort ?? null,
      after.label ?? null,
      after.createdBy ?? null,
      after.ownerKeyHash ?? null,
      after.srvName ?? null,
      after.createdFrom ?? null,
      after.idempotencyHash ?? null,
      after.parametersHash ?? null,
    );
  } else if (before.sealedIndex !== after.sealedIndex) {
    sql.seal.run(after.sealedIndex ?? null, after.createdIndex);
  }
  if (before !== undefined && before.size !== after.size) sql.setSize.run(after.size, after.createdIndex);
  if (before !== undefined && before.expiresAt !== after.expiresAt)
    sql.setExpiry.run(after.expiresAt ?? null, after.createdIndex);
  if (before !== undefined && after.domain !== undefined && before.domain !== after.domain)
    sql.setDomain.run(reverseLabels(after.domain), after.createdIndex);
  if (before?.refusals !== after.refusals)
    sql.setRefusals.run(JSON.stringify(after.refusals ?? []), after.createdIndex);
  if (before?.signed !== after.signed) sql.setSigned.run(JSON.stringify(after.signed), after.createdIndex);
  saveMembers(sql, after.createdIndex, before?.members ?? [], after.members);
  for (const removed of after.removed.slice(before?.removed.length ?? 0))
    sql.insertRemoved.run(
      removed.removedIndex,
      after.createdIndex,
      removed.id,
      removed.createdIndex,
      removed.from ?? null,
    );
}

/** Turns the row into a tombstone in place. */
export function saveTombstone(
  sql: Statements,
  cluster: TokenCluster,
  { reason, at, forgetAt, isEvicted }: Tombstone,
): void {
  sql.deleteMembers.run(cluster.createdIndex);
  sql.deleteRemoved.run(cluster.createdIndex);
  sql.setTombstone.run(reason, at, forgetAt, isEvicted ? 1 : null, cluster.createdIndex);
}

/** Writes only the differences. Members are immutable, so an unchanged member is the same object. */
function saveMembers(
  sql: Statements,
  cluster: number,
  before: readonly TokenMember[],
  after: readonly TokenMember[],
): void {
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

// ---- reading

/** Loads clusters until the page has PAGE_MEMBERS members. A query for each cluster would take ten times as long. */
export function loadPage(sql: Statements, rows: readonly ClusterRow[]): readonly TokenCluster[] {
  const toIndexList = (some: readonly ClusterRow[]): string =>
    JSON.stringify(some.map((it) => it.created_index));
  const memberRows: MemberRow[] = [];
  for (const row of sql.members.iterate(toIndexList(rows))) {
    if (memberRows.length >= PAGE_MEMBERS && row.cluster !== memberRows.at(-1)?.cluster) break;
    memberRows.push(row);
  }
  const members = Map.groupBy(memberRows, (it) => it.cluster);
  let count = 0;
  const page = rows.filter(({ created_index: index, signed }) => {
    const fits = count < PAGE_MEMBERS;
    count += (members.get(index)?.length ?? 0) + (signed?.length ?? 0) / MEMBER_LENGTH;
    return fits;
  });
  const removed = Map.groupBy(sql.removed.all(toIndexList(page)), (it) => it.cluster);
  return page.map((row) =>
    toCluster(
      row,
      (members.get(row.created_index) ?? [])
        .map(toMember)
        .toSorted((a, b) => a.createdIndex - b.createdIndex),
      (removed.get(row.created_index) ?? [])
        .map(toRemovedMember)
        .toSorted((a, b) => a.removedIndex - b.removedIndex),
    ),
  );
}

/** Like `loadPage`, but it also converts tombstones, and maps each state to its creation index. */
export function loadStates(
  sql: Statements,
  rows: readonly ClusterRow[],
): Map<TokenCluster | Tombstone, number> {
  const tombstones = rows.map(toTombstone);
  return new Map(loadPage(sql, rows).map((cluster, at) => [tombstones[at] ?? cluster, cluster.createdIndex]));
}

function toCluster(
  row: ClusterRow,
  members: readonly TokenMember[],
  removed: readonly RemovedMember[],
): TokenCluster {
  return {
    token: row.token,
    kind: row.signed === null ? row.kind : "signed",
    size: row.size,
    createdIndex: row.created_index,
    createdAt: row.created_at,
    expiresAt: row.expires_at ?? undefined,
    domain: row.domain_path === null ? undefined : reverseLabels(row.domain_path),
    clientPort: row.client_port ?? undefined,
    label: row.label ?? undefined,
    createdBy: row.created_by ?? undefined,
    createdFrom: row.created_from ?? undefined,
    ownerKeyHash: row.owner_key_hash ?? undefined,
    refusals: row.refusals === null ? undefined : (JSON.parse(row.refusals) as RefusedRegistration[]),
    signed: row.signed === null ? undefined : (JSON.parse(row.signed) as SignedMessages),
    members,
    removed,
    sealedIndex: row.sealed_index ?? undefined,
    ...(row.srv_name !== null && { srvName: row.srv_name }),
    ...(row.idempotency_hash !== null && {
      idempotencyHash: row.idempotency_hash,
      parametersHash: row.parameters_hash ?? undefined,
    }),
  };
}

function toMember(row: MemberRow): TokenMember {
  return {
    id: row.member_id as MemberId,
    protocol: row.protocol,
    value: row.value,
    name: row.name,
    peerUrls: JSON.parse(row.peer_urls) as string[],
    createdIndex: row.created_index,
    registeredAt: row.registered_at,
    from: row.client,
    discoveryUrl: row.discovery_url ?? undefined,
    answered: row.answered === 1,
    connection: row.connection ?? undefined,
  };
}

function toRemovedMember(row: RemovedRow): RemovedMember {
  return {
    id: row.member_id as MemberId,
    createdIndex: row.created_index,
    removedIndex: row.removed_index,
    from: row.client ?? undefined,
  };
}

/** Converts a row to a tombstone. Returns undefined for the row of a live cluster. */
export function toTombstone(row: ClusterRow): Tombstone | undefined {
  const { gone_reason: reason, gone_at: at, forget_at: forgetAt } = row;
  if (reason === null || at === null || forgetAt === null) return undefined;
  return {
    token: row.token,
    reason,
    at,
    forgetAt,
    ...(row.is_evicted === 1 && { isEvicted: true }),
    ...(row.created_by !== null && { createdBy: row.created_by }),
    createdFrom: row.created_from ?? undefined,
    ...(row.idempotency_hash !== null && { idempotencyHash: row.idempotency_hash }),
  };
}

/** Turns `infra.example.com` into `com.example.infra` and back. Reversed subdomains form one index range. */
export function reverseLabels(domain: string): string {
  return domain.split(".").toReversed().join(".");
}
