/** The registry's row types and their conversion to domain values. */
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

/** A cluster, or a tombstone if `gone_at` is set. Each `*_at` is in milliseconds since 1970. `migrations/` has the schema. */
export interface ClusterRow {
  readonly created_index: number;
  readonly token: string;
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

export function toCluster(
  row: ClusterRow,
  members: readonly TokenMember[],
  removed: readonly RemovedMember[],
): TokenCluster {
  return {
    token: row.token as Token,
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

export function toMember(row: MemberRow): TokenMember {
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

export function toRemovedMember(row: RemovedRow): RemovedMember {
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
    token: row.token as Token,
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
