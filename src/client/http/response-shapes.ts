/** Checks the service's JSON against the public types. Pure. */
import { isText, listWith, objectWith, optionalField } from "#lib/json-shape.ts";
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

const optionalText = optionalField(isText);

const SHARED = {
  state: isText,
  size: Number.isInteger,
  registered: Number.isInteger,
  created_at: isText,
  label: optionalText,
  expires_at: optionalText,
  health: optionalText,
  checked_at: optionalText,
};

const SUMMARY = {
  ...SHARED,
  hash: isText,
  token: isText,
  created_by: optionalText,
  reported_at: optionalText,
  problem: optionalText,
  advice: optionalText,
};

const MEMBER = objectWith<StatusMember>({
  id: isText,
  name: isText,
  peer_urls: listWith(isText),
  rank: Number.isInteger,
  role: isText,
  client_urls: optionalField(listWith(isText)),
  registered_at: optionalText,
  from: optionalText,
  condition: optionalText,
  version: optionalText,
  db_bytes: optionalField(Number.isInteger),
  alarms: optionalField(listWith(isText)),
  certificate_expires_at: optionalText,
});

const SIGNED = objectWith<StatusSigned>({
  found_until: optionalText,
  generation: optionalField(Number.isInteger),
  sequence: optionalField(Number.isInteger),
  reported_at: optionalText,
});

const STATUS = {
  ...SHARED,
  summary: isText,
  missing: Number.isInteger,
  members: listWith(MEMBER),
  waiting: listWith(objectWith({ name: isText, since: isText })),
  warnings: listWith(isText),
  refusals: listWith(
    objectWith<StatusRefusal>({ name: isText, address: isText, time: isText, reason: isText }),
  ),
  initial_cluster: optionalText,
  domain: optionalText,
  client_port: Number.isInteger,
  cluster_id: optionalText,
  problems: optionalField(listWith(isText)),
  last_backup_at: optionalText,
  announcements: optionalField(
    listWith(
      objectWith({
        name: isText,
        peer_urls: listWith(isText),
        agent_port: optionalField(Number.isSafeInteger),
        kind: isText,
        reason: isText,
        time: isText,
      }),
    ),
  ),
  signed: optionalField(SIGNED),
};

export const isTokenStatus = objectWith<TokenStatus>(STATUS);
export const isTokenDetails = objectWith<TokenDetails>({ ...SUMMARY, ...STATUS, url: isText });
export const isTokenList = objectWith<TokenList>({
  tokens: listWith(objectWith<TokenSummary>(SUMMARY)),
  next: optionalText,
});
export const isStorageUse = objectWith<StorageUse>({
  limit_bytes: Number.isInteger,
  free_bytes: Number.isInteger,
  networks: listWith(
    objectWith<NetworkUse>({ network: isText, bytes: Number.isInteger, rejections: Number.isInteger }),
  ),
});
export const isPurgeResult = objectWith<PurgeResult>({
  networks: listWith(
    objectWith<PurgeCount>({
      network: isText,
      tokens: Number.isInteger,
      tombstones: Number.isInteger,
      protected: Number.isInteger,
      bytes: Number.isInteger,
    }),
  ),
  next: optionalText,
});
