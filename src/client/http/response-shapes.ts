/** Checks the service's JSON against the public types. Unknown fields pass, because a newer service may add some. Pure. */
import { isJsonObject } from "#lib/json-object.ts";
import type { TokenDetails, TokenList, TokenSummary } from "#wire/discovery/admin-api.ts";
import type { StatusMember, StatusRefusal, StatusSigned, TokenStatus } from "#wire/discovery/token-status.ts";

type Check = (value: unknown) => boolean;

const text: Check = (value) => typeof value === "string";
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);
const optionalText = optional(text);
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
/** The compiler demands a check for each field of `T`. */
const objectWith =
  <T>(fields: Readonly<Record<keyof T, Check>>) =>
  (value: unknown): value is T =>
    isJsonObject(value) && Object.entries<Check>(fields).every(([name, check]) => check(value[name]));

const SHARED = {
  state: text,
  size: Number.isInteger,
  registered: Number.isInteger,
  created_at: text,
  label: optionalText,
  expires_at: optionalText,
  health: optionalText,
  checked_at: optionalText,
};

const SUMMARY = {
  ...SHARED,
  hash: text,
  token: text,
  created_by: optionalText,
  reported_at: optionalText,
  problem: optionalText,
};

const MEMBER = objectWith<StatusMember>({
  id: text,
  name: text,
  peer_urls: listOf(text),
  rank: Number.isInteger,
  role: text,
  client_urls: optional(listOf(text)),
  registered_at: optionalText,
  from: optionalText,
  condition: optionalText,
  version: optionalText,
  db_bytes: optional(Number.isInteger),
  alarms: optional(listOf(text)),
  certificate_expires_at: optionalText,
});

const SIGNED = objectWith<StatusSigned>({
  found_until: optionalText,
  generation: optional(Number.isInteger),
  sequence: optional(Number.isInteger),
  reported_at: optionalText,
});

const STATUS = {
  ...SHARED,
  summary: text,
  missing: Number.isInteger,
  members: listOf(MEMBER),
  waiting: listOf(objectWith({ name: text, since: text })),
  warnings: listOf(text),
  refusals: listOf(objectWith<StatusRefusal>({ name: text, address: text, time: text, reason: text })),
  initial_cluster: optionalText,
  domain: optionalText,
  client_port: Number.isInteger,
  cluster_id: optionalText,
  problems: optional(listOf(text)),
  last_backup_at: optionalText,
  signed: optional(SIGNED),
};

export const isTokenStatus = objectWith<TokenStatus>(STATUS);
export const isTokenDetails = objectWith<TokenDetails>({ ...SUMMARY, ...STATUS, url: text });
export const isTokenList = objectWith<TokenList>({
  tokens: listOf(objectWith<TokenSummary>(SUMMARY)),
  next: optionalText,
});
