/** The schemas of the service's JSON responses. Pure. */
import * as v from "valibot";
import { defineObject, type Schema } from "#lib/schema.ts";
import type {
  NetworkUse,
  PurgeCount,
  PurgeResult,
  StorageUse,
  TokenDetails,
  TokenList,
  TokenSummary,
} from "#wire/discovery/admin-api.ts";
import type { StatusMember, StatusRefusal, StatusSigned, TokenStatus } from "#wire/discovery/token-status.ts";

const TEXT = v.string();
const OPTIONAL_TEXT = v.optional(TEXT);
const INTEGER = v.pipe(v.number(), v.integer());
/** Stands in for any union of strings, because a newer service may send a value that this version does not know. */
const ANY_CHOICE = TEXT as Schema<string> as Schema<never>;

const SHARED = {
  state: ANY_CHOICE,
  size: INTEGER,
  registered: INTEGER,
  created_at: TEXT,
  label: OPTIONAL_TEXT,
  expires_at: OPTIONAL_TEXT,
  health: v.optional(ANY_CHOICE),
  checked_at: OPTIONAL_TEXT,
};

const SUMMARY = {
  ...SHARED,
  hash: TEXT,
  token: TEXT,
  created_by: OPTIONAL_TEXT,
  reported_at: OPTIONAL_TEXT,
  problem: OPTIONAL_TEXT,
  advice: OPTIONAL_TEXT,
};

const MEMBER = defineObject<StatusMember>({
  id: TEXT,
  name: TEXT,
  peer_urls: v.array(TEXT),
  rank: INTEGER,
  role: ANY_CHOICE,
  client_urls: v.optional(v.array(TEXT)),
  registered_at: OPTIONAL_TEXT,
  from: OPTIONAL_TEXT,
  unconfirmed: v.optional(v.boolean()),
  condition: v.optional(ANY_CHOICE),
  error: v.optional(TEXT),
  version: OPTIONAL_TEXT,
  db_bytes: v.optional(INTEGER),
  alarms: v.optional(v.array(TEXT)),
  certificate_expires_at: OPTIONAL_TEXT,
});

const SIGNED = defineObject<StatusSigned>({
  found_until: OPTIONAL_TEXT,
  generation: v.optional(INTEGER),
  sequence: v.optional(INTEGER),
  reported_at: OPTIONAL_TEXT,
});

const STATUS_FIELDS = {
  ...SHARED,
  summary: TEXT,
  missing: INTEGER,
  members: v.array(MEMBER),
  waiting: v.array(v.object({ name: TEXT, since: TEXT })),
  warnings: v.array(TEXT),
  refusals: v.array(defineObject<StatusRefusal>({ name: TEXT, address: TEXT, time: TEXT, reason: TEXT })),
  initial_cluster: OPTIONAL_TEXT,
  domain: OPTIONAL_TEXT,
  client_port: INTEGER,
  permanent: v.optional(v.boolean()),
  lifetime: OPTIONAL_TEXT,
  cluster_id: OPTIONAL_TEXT,
  problems: v.optional(v.array(TEXT)),
  last_backup_at: OPTIONAL_TEXT,
  announcements: v.optional(
    v.array(
      v.object({
        name: TEXT,
        peer_urls: v.array(TEXT),
        agent_port: v.optional(INTEGER),
        kind: TEXT,
        reason: TEXT,
        time: TEXT,
      }),
    ),
  ),
  signed: v.optional(SIGNED),
};

export const TOKEN_STATUS = defineObject<TokenStatus>(STATUS_FIELDS);
export const TOKEN_DETAILS = defineObject<TokenDetails>({ ...SUMMARY, ...STATUS_FIELDS, url: TEXT });
export const TOKEN_LIST = defineObject<TokenList>({
  tokens: v.array(defineObject<TokenSummary>(SUMMARY)),
  next: OPTIONAL_TEXT,
});
export const STORAGE_USE = defineObject<StorageUse>({
  limit_bytes: INTEGER,
  free_bytes: INTEGER,
  counting: v.optional(v.boolean()),
  networks: v.array(defineObject<NetworkUse>({ network: TEXT, bytes: INTEGER, rejections: INTEGER })),
});
export const PURGE_RESULT = defineObject<PurgeResult>({
  networks: v.array(
    defineObject<PurgeCount>({
      network: TEXT,
      tokens: INTEGER,
      permanent: v.optional(INTEGER),
      tombstones: INTEGER,
      protected: INTEGER,
      bytes: INTEGER,
    }),
  ),
  next: OPTIONAL_TEXT,
});
