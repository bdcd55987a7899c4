/** Asks a discovery service for its health and a token's refused registrations. Other services may offer neither. */

import { send, type TokenService } from "#client/http/token-service.ts";
import { requestStatus } from "#client/http/token-status.ts";
import { UnreachableError } from "#wire/client/http-client.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import type { StatusRefusal } from "#wire/discovery/token-status.ts";
import { formatId, memberId } from "#wire/proto/member-id.ts";
import { listAt, textAt, textsAt } from "../files/yaml-values.ts";
import type { ServiceFacts } from "../judge/service.ts";
import { expectedFailure } from "../node-messages.ts";

/** A longer text, such as a proxy's error page, is cut. */
const REASON_LENGTH_MAX = 300;

/** @param spelling The token exactly as the member has it, which is hashed into every member ID. */
export async function askService(token: TokenService, spelling: string): Promise<ServiceFacts> {
  const healthUrl = token.url.origin + token.url.pathname.replace(/\/v2\/keys\/.*|\/[^/]*\/*$/, "/health");
  try {
    const [health, parsed] = await Promise.all([
      send({ ...token, url: new ZonedUrl(healthUrl, token.url) }, { method: "GET" }),
      requestStatus(token).catch((failure: unknown) => {
        if (expectedFailure(failure) instanceof UnreachableError) throw failure;
        return undefined;
      }),
    ]);
    const isOurs = parsed !== undefined;
    const reason = `${health.status} ${health.body.trim().slice(0, REASON_LENGTH_MAX)}`;
    const state = health.status >= 500 ? "failing" : isOurs && health.status !== 200 ? "unknown" : "ok";
    // A declared member that has not started yet has no `from`, and its ID is provisional.
    const otherSpelling = listAt(parsed, "members")
      .filter(
        (each) =>
          textAt(each, "from") !== "" &&
          textAt(each, "id") !== formatId(memberId(textsAt(each, "peer_urls"), spelling)),
      )
      .map((each) => textAt(each, "name"));
    return {
      healthUrl,
      state,
      reason,
      fullness: health.headers["x-quorate-warning"]?.slice(0, REASON_LENGTH_MAX),
      label: textAt(parsed, "label"),
      founders:
        textAt(parsed, "cluster_id") === ""
          ? undefined
          : {
              clusterId: textAt(parsed, "cluster_id"),
              members: listAt(parsed, "members")
                .filter((each) => textAt(each, "role") === "member")
                .map((each) => ({
                  id: textAt(each, "id"),
                  name: textAt(each, "name"),
                  peerUrls: textsAt(each, "peer_urls"),
                })),
            },
      refusals: openRefusals(parsed),
      otherSpelling,
    };
  } catch (failure) {
    if (!(failure instanceof UnreachableError)) throw failure;
    return { healthUrl, state: "unknown", reason: failure.message, refusals: [], otherSpelling: [] };
  }
}

/** Leaves out a refusal if the same name has registered since, or the cluster has completed or reported since. */
function openRefusals(status: unknown): readonly StatusRefusal[] {
  const members = listAt(status, "members");
  const lastVoter = members.findLast((member) => textAt(member, "role") === "member");
  const completedAt = textAt(status, "state") === "complete" ? textAt(lastVoter, "registered_at") : "";
  return listAt(status, "refusals")
    .map((each) => ({
      time: textAt(each, "time"),
      name: textAt(each, "name"),
      address: textAt(each, "address"),
      reason: textAt(each, "reason"),
    }))
    .filter(
      ({ time, name }) =>
        time >= (textAt(status, "signed", "reported_at") || completedAt) &&
        !members.some((member) => textAt(member, "name") === name && textAt(member, "registered_at") > time),
    );
}
