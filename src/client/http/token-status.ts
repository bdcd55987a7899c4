/** A token's `?status`, `?report` and `?resize`, which only quorate serves. Each answers with the token's status. */
import type { ErrorCode } from "#lib/error-codes.ts";
import { RefusedError } from "#lib/errors.ts";
import { isJsonObject, type JsonObject, parseJsonObject } from "#lib/json-object.ts";
import type { ReportedMember } from "#wire/report/report.ts";
import { isTemporary, refusalOf, type ServiceRequest, send, type TokenService } from "./token-service.ts";

export interface TokenView {
  readonly isComplete: boolean;
  /** The wanted number of voting members, which `quorate token resize` changes. */
  readonly size: number;
  /** Lower-case hex. Undefined until all founders have registered or the cluster has reported. */
  readonly clusterId: string | undefined;
  /** The members of the last report, or else the founders, which have no client URLs. Proxies are left out. */
  readonly members: readonly ReportedMember[];
  /** The founders' `NAME=URL` values. Undefined before the first report, when the discovery protocols still list them. */
  readonly founders: readonly string[] | undefined;
  /** The probable client port of a member without client URLs. */
  readonly clientPort: number;
  /** The value that the next report must quote. */
  readonly challenge: string | undefined;
  /** The key that signed the last report. Undefined before the first one. */
  readonly publicKey: string | undefined;
  /** Whether the service wants a report even if nothing has changed. */
  readonly isReportDue: boolean;
}

const REFUSALS: Readonly<Record<number, ErrorCode>> = { 404: "token_unknown", 409: "report_stale" };
const STATUS: ServiceRequest = { method: "GET", query: "status" };

/**
 * @throws RefusedError token_unknown, report_stale, refused_by_service, or no_status for another kind of service.
 * @throws EnvironmentError if a retry may help.
 */
export async function requestStatus(
  service: TokenService,
  request: ServiceRequest = STATUS,
): Promise<JsonObject> {
  const response = await send(service, request);
  const json = parseJsonObject(response.body);
  if (response.status === 200 && Array.isArray(json?.["members"])) return json;
  const cause = textOf(json?.["cause"])?.replaceAll(/\p{C}/gu, "\uFFFD");
  if (isTemporary(response))
    throw refusalOf(response, `${service.url.origin} is unavailable: ${cause ?? `HTTP ${response.status}`}`);
  throw cause === undefined ? noStatus(service.url) : refusalOf(response, cause, REFUSALS[response.status]);
}

export function noStatus(url: URL): RefusedError {
  return new RefusedError(
    "no_status",
    `${url.origin} does not accept reports from clusters; use a token from a current \`quorate serve\``,
  );
}

/** @throws the errors of `requestStatus`. */
export async function requestView(
  service: TokenService,
  request: ServiceRequest = STATUS,
): Promise<TokenView> {
  const status = await requestStatus(service, request);
  const { size, client_port: clientPort } = status;
  if (typeof size !== "number" || typeof clientPort !== "number") throw noStatus(service.url);
  const report = isJsonObject(status["report"]) ? status["report"] : {};
  return {
    isComplete: status["state"] === "complete",
    size,
    clusterId: textOf(status["cluster_id"]),
    members: listOf(status["members"])
      .filter(isJsonObject)
      .filter((member) => member["role"] !== "proxy")
      .map(memberOf),
    founders: report["founders"] === undefined ? undefined : textsOf(report["founders"]),
    clientPort,
    challenge: textOf(report["challenge"]),
    publicKey: textOf(report["public_key"]),
    isReportDue: report["due"] !== false,
  };
}

function memberOf(member: JsonObject): ReportedMember {
  return {
    id: textOf(member["id"]) ?? "",
    name: textOf(member["name"]) ?? "",
    peerUrls: textsOf(member["peer_urls"]),
    clientUrls: textsOf(member["client_urls"]),
    isLearner: member["role"] === "learner",
  };
}

function textOf(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

function textsOf(value: unknown): string[] {
  return listOf(value).filter((item) => typeof item === "string");
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
