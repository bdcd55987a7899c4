/**
 * The schemas of the service's JSON responses. Pure.
 * Generated from src/wire/discovery by `npm run generate`. Do not edit.
 */
import * as v from "valibot";
import { defineObject, type Schema } from "#lib/schema.ts";
import type * as adminApi from "#wire/discovery/admin-api.ts";
import type * as tokenStatus from "#wire/discovery/token-status.ts";

const TEXT = v.string();
const INTEGER = v.pipe(v.number(), v.integer());
/** Stands in for any union of strings, because a newer service may send a value that this version does not know. */
const ANY_CHOICE = TEXT as Schema<string> as Schema<never>;

const STATUS_MEMBER = defineObject<tokenStatus.StatusMember>({
  id: TEXT,
  name: TEXT,
  peer_urls: v.array(TEXT),
  published_url: v.optional(TEXT),
  client_urls: v.optional(v.array(TEXT)),
  rank: INTEGER,
  role: ANY_CHOICE,
  registered_at: v.optional(TEXT),
  from: v.optional(TEXT),
  unconfirmed: v.optional(v.boolean()),
  condition: v.optional(ANY_CHOICE),
  error: v.optional(TEXT),
  version: v.optional(TEXT),
  db_bytes: v.optional(INTEGER),
  alarms: v.optional(v.array(TEXT)),
  certificate_expires_at: v.optional(TEXT),
});

const WAITING_MEMBER = defineObject<tokenStatus.WaitingMember>({
  name: TEXT,
  since: TEXT,
});

const STATUS_REFUSAL = defineObject<tokenStatus.StatusRefusal>({
  time: TEXT,
  name: TEXT,
  address: TEXT,
  reason: TEXT,
});

const STATUS_ANNOUNCEMENT = defineObject<tokenStatus.StatusAnnouncement>({
  name: TEXT,
  peer_urls: v.array(TEXT),
  agent_port: v.optional(INTEGER),
  kind: TEXT,
  reason: TEXT,
  time: TEXT,
});

const STATUS_SIGNED = defineObject<tokenStatus.StatusSigned>({
  found_until: v.optional(TEXT),
  generation: v.optional(INTEGER),
  sequence: v.optional(INTEGER),
  reported_at: v.optional(TEXT),
});

export const MEMBER_CHANGE = defineObject<tokenStatus.MemberChange>({
  change: ANY_CHOICE,
  name: TEXT,
  published_url: TEXT,
  steps: v.array(TEXT),
});

export const TOKEN_STATUS = defineObject<tokenStatus.TokenStatus>({
  kind: v.optional(ANY_CHOICE),
  state: ANY_CHOICE,
  label: v.optional(TEXT),
  size: INTEGER,
  registered: INTEGER,
  proxy_count: v.optional(INTEGER),
  created_at: TEXT,
  expires_at: v.optional(TEXT),
  health: v.optional(ANY_CHOICE),
  checked_at: v.optional(TEXT),
  summary: TEXT,
  missing: INTEGER,
  members: v.array(STATUS_MEMBER),
  waiting: v.array(WAITING_MEMBER),
  warnings: v.array(TEXT),
  refusals: v.array(STATUS_REFUSAL),
  initial_cluster: v.optional(TEXT),
  domain: v.optional(TEXT),
  client_port: INTEGER,
  permanent: v.boolean(),
  lifetime: TEXT,
  cluster_id: v.optional(TEXT),
  problems: v.optional(v.array(TEXT)),
  last_backup_at: v.optional(TEXT),
  announcements: v.optional(v.array(STATUS_ANNOUNCEMENT)),
  signed: v.optional(STATUS_SIGNED),
});

const TOKEN_SUMMARY = defineObject<adminApi.TokenSummary>({
  kind: v.optional(ANY_CHOICE),
  state: ANY_CHOICE,
  label: v.optional(TEXT),
  size: INTEGER,
  registered: INTEGER,
  proxy_count: v.optional(INTEGER),
  created_at: TEXT,
  expires_at: v.optional(TEXT),
  health: v.optional(ANY_CHOICE),
  checked_at: v.optional(TEXT),
  hash: TEXT,
  token: TEXT,
  created_by: v.optional(TEXT),
  reported_at: v.optional(TEXT),
  problem: v.optional(TEXT),
  advice: v.optional(TEXT),
});

export const TOKEN_LIST = defineObject<adminApi.TokenList>({
  tokens: v.array(TOKEN_SUMMARY),
  next: v.optional(TEXT),
});

export const TOKEN_DETAILS = defineObject<adminApi.TokenDetails>({
  kind: v.optional(ANY_CHOICE),
  state: ANY_CHOICE,
  label: v.optional(TEXT),
  size: INTEGER,
  registered: INTEGER,
  proxy_count: v.optional(INTEGER),
  created_at: TEXT,
  expires_at: v.optional(TEXT),
  health: v.optional(ANY_CHOICE),
  checked_at: v.optional(TEXT),
  hash: TEXT,
  token: TEXT,
  created_by: v.optional(TEXT),
  reported_at: v.optional(TEXT),
  problem: v.optional(TEXT),
  advice: v.optional(TEXT),
  summary: TEXT,
  missing: INTEGER,
  members: v.array(STATUS_MEMBER),
  waiting: v.array(WAITING_MEMBER),
  warnings: v.array(TEXT),
  refusals: v.array(STATUS_REFUSAL),
  initial_cluster: v.optional(TEXT),
  domain: v.optional(TEXT),
  client_port: INTEGER,
  permanent: v.boolean(),
  lifetime: TEXT,
  cluster_id: v.optional(TEXT),
  problems: v.optional(v.array(TEXT)),
  last_backup_at: v.optional(TEXT),
  announcements: v.optional(v.array(STATUS_ANNOUNCEMENT)),
  signed: v.optional(STATUS_SIGNED),
  url: TEXT,
});

const NETWORK_USE = defineObject<adminApi.NetworkUse>({
  network: TEXT,
  bytes: INTEGER,
  rejections: INTEGER,
});

export const STORAGE_USE = defineObject<adminApi.StorageUse>({
  limit_bytes: INTEGER,
  free_bytes: INTEGER,
  counting: v.optional(v.boolean()),
  networks: v.array(NETWORK_USE),
});

const PURGE_COUNT = defineObject<adminApi.PurgeCount>({
  network: TEXT,
  tokens: INTEGER,
  permanent: INTEGER,
  tombstones: INTEGER,
  protected: INTEGER,
  bytes: INTEGER,
});

export const PURGE_RESULT = defineObject<adminApi.PurgeResult>({
  networks: v.array(PURGE_COUNT),
  next: v.optional(TEXT),
});
