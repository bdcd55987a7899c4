/** Checks those fields of the admin API's responses that quorate reads. Pure. */
import { isJsonObject } from "#lib/json-object.ts";
import type { TokenDetails, TokenList } from "#wire/discovery/admin-api.ts";

type Check = (value: unknown) => boolean;

const text: Check = (value) => typeof value === "string";
const optionalText: Check = (value) => value === undefined || text(value);
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
const objectWith =
  (fields: Readonly<Record<string, Check>>): Check =>
  (value) =>
    isJsonObject(value) && Object.entries(fields).every(([name, check]) => check(value[name]));

const SUMMARY = {
  hash: text,
  token: text,
  state: text,
  size: Number.isInteger,
  registered: Number.isInteger,
  created_at: text,
  label: optionalText,
  created_by: optionalText,
  expires_at: optionalText,
  reported_at: optionalText,
  problem: optionalText,
};

const LIST = objectWith({ tokens: listOf(objectWith(SUMMARY)), next: optionalText });

const DETAILS = objectWith({
  ...SUMMARY,
  url: text,
  summary: text,
  domain: optionalText,
  warnings: listOf(text),
  members: listOf(
    objectWith({ name: text, id: text, role: text, from: optionalText, peer_urls: listOf(text) }),
  ),
  refusals: listOf(objectWith({ name: optionalText, address: optionalText, time: text, reason: text })),
});

export const isTokenList = (json: unknown): json is TokenList => LIST(json);
export const isTokenDetails = (json: unknown): json is TokenDetails => DETAILS(json);
