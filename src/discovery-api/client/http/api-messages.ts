/** Builds the parameters of `DiscoveryClient`'s requests, and checks the responses before they are believed. */
import {
  IDEMPOTENCY_HEADER,
  IDEMPOTENCY_KEY,
  IDEMPOTENCY_KEY_FORM,
} from "#discovery-api/messages/protocol.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { getSettingName } from "#lib/flags/setting-name.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { matchesSchema, type Schema } from "#lib/schema.ts";
import type { HttpResponse } from "#net/client/http-client.ts";
import type { MemberList, NewToken } from "../client-types.ts";
import { excerpt } from "./excerpt.ts";
import { type ServiceQuery, type ServiceRequest, toServiceError } from "./token-service.ts";

/** The text goes into somebody's zone, so it must have no directive such as `$INCLUDE`, and no other type of record. */
const ZONE_FILE_LINE = /^[\w.-]+\. \d+ IN (?:SRV \d+ \d+ \d+ [\w.-]+\.|A [\d.]+|AAAA [\da-f:.]+)$/;

export const getServerSettingName = (): string => getSettingName("--server", "the server's URL");

/** Returns the members and the settings as the parameters of `/new`. */
export function toTokenQuery(token: Omit<NewToken, "size">): ServiceQuery {
  return {
    member: token.members,
    label: token.label,
    domain: token.domain,
    "client-port": token.clientPort === 0 ? "" : token.clientPort,
    "client-scheme": token.clientScheme,
    "client-host": token.clientHost,
    "srv-name": token.srvName,
    follow: token.follow,
    "owner-key": token.ownerKey || undefined,
  };
}

export function toDurationParameter(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : `${ms}ms`;
}

/** Sends a list in the body, which may be longer than a URL. */
export function buildListRequest(list: MemberList): ServiceRequest {
  const form = new URLSearchParams();
  for (const [name, values] of Object.entries(toTokenQuery(list)))
    for (const value of [values ?? []].flat()) form.append(name, String(value));
  return {
    method: "PUT",
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: String(form),
  };
}

/** @throws UsageError for an option that only the other kinds of token take. */
export function checkSignedOptions(token: NewToken): void {
  const { members = [], clientScheme, clientHost, follow, ownerKey } = token;
  if (members.length > 0)
    throw new UsageError(
      "a signed token cannot list members in advance, because each machine signs its own registration",
      { advice: "leave them out, or create a DNS token, which is not signed" },
    );
  const reject = (problem: string): never => {
    throw new UsageError(`a signed token ${problem}`, { advice: "leave it out" });
  };
  if (clientScheme !== undefined)
    reject("takes no client scheme, because its cluster reports its client URLs");
  if (clientHost !== undefined) reject("takes no client host, because its cluster reports its client URLs");
  if (follow !== undefined) reject("takes no follow setting, because the service never looks at its cluster");
  if (ownerKey === true) reject("has no owner key, because its secret does that job");
}

export function buildIdempotencyHeader({ idempotencyKey: key, signed }: NewToken): Record<string, string> {
  if (key === undefined) return {};
  if (signed)
    throw new UsageError(
      "a signed token takes no idempotency key, because the service cannot repeat its secret",
      { advice: "save the join URL instead" },
    );
  if (!IDEMPOTENCY_KEY.test(key))
    throw new UsageError(`the idempotency key has ${key.length} characters`, {
      advice: `expected ${IDEMPOTENCY_KEY_FORM}`,
    });
  return { [IDEMPOTENCY_HEADER]: key };
}

/** @param code Replaces the code of the error for a rejection. */
export function parseAdminResponse<T>(
  server: string,
  response: HttpResponse,
  schema: Schema<T>,
  code?: ErrorCode,
): T {
  const { status, headers, body } = response;
  const result = parseJsonObject(body);
  if (status < 300 && matchesSchema(schema, result)) return result;
  if (status >= 300 && status < 400)
    throw new RefusedError(
      "not_a_service",
      `${server} responds with a redirect${excerpt(headers["location"] ?? "")}`,
      {
        advice: `redirects are not followed with an admin key, so set ${getServerSettingName()} to the service's own URL`,
      },
    );
  if (status >= 500 || (status >= 400 && headers["content-type"]?.startsWith("text/plain")))
    throw toServiceError(response, undefined, code);
  throw new RefusedError("not_a_service", `${server} has no admin API (status ${status})`, {
    advice: `check ${getServerSettingName()} and the service's version`,
  });
}

export function parseEditResponse<T>(
  server: string,
  response: HttpResponse,
  schema: Schema<T>,
  hasKey: boolean,
): T {
  const { status, body } = response;
  const result = parseJsonObject(body);
  if (status < 300 && matchesSchema(schema, result)) return result;
  if (status === 401 && !hasKey)
    throw new RefusedError(
      "key_required",
      "this edit needs the owner key that came with the token, or an admin key",
      {
        advice: `pass it with ${getSettingName("--access-key-file", "the option key")}; if you have neither, ask the operator to run \`quorate token issue-key\``,
      },
    );
  if (status >= 500 || (status >= 400 && result === undefined)) throw toServiceError(response);
  throw new RefusedError("not_a_service", `${server} cannot edit this token (status ${status})`, {
    advice: "check the token's URL, and that the service is quorate and no older than this program",
  });
}

export function parseZoneFile(response: HttpResponse): string {
  const { status, body } = response;
  if (
    status === 200 &&
    body
      .replace(/\n$/, "")
      .split("\n")
      .every((line) => ZONE_FILE_LINE.test(line))
  )
    return body;
  // Another discovery service ignores the parameter, and responds with etcd's JSON.
  if (status >= 500 || (status >= 400 && parseJsonObject(body) === undefined))
    throw toServiceError(response, undefined, status === 404 ? "token_unknown" : undefined);
  throw new RefusedError("not_a_service", `the service sent no DNS records (status ${status})`, {
    advice: "check the URL, and that the service is quorate",
  });
}
