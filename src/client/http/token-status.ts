/** Reads a token's current members from its status. */
import { isJsonObject, type JsonObject } from "#lib/json-object.ts";
import type { ReportedMember } from "#wire/report/report.ts";
import { askToken, noStatus, type TokenService } from "./token-service.ts";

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

/** @throws the errors of `askToken`. */
export async function readToken(service: TokenService): Promise<TokenView> {
  return viewOf(await askToken(service, "status", { method: "GET" }), service.url);
}

export function viewOf(status: JsonObject, url: URL): TokenView {
  const { size, client_port: clientPort } = status;
  if (typeof size !== "number" || typeof clientPort !== "number") throw noStatus(url);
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
