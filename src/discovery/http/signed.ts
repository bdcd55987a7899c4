/** Serves `GET /TOKEN?signed` and `POST /TOKEN?signed`. */
import { hasCode, RefusedError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { CHALLENGE_HEADER, isLive, type SignedState } from "#wire/signed/messages.ts";
import { verifyMessage } from "#wire/signed/verify-message.ts";
import type { Cluster, Token } from "../rules/cluster.ts";
import { refuseGone } from "../rules/cluster-rules.ts";
import { refuse, TokenGoneError } from "../rules/refusal.ts";
import type { Caller } from "../rules/requests.ts";
import { isSignedCluster } from "../rules/signed/accept-message.ts";
import { getChallenge } from "../rules/signed/check-recipient.ts";
import { messageIn } from "../rules/signed/stored-messages.ts";
import { type HttpContext, requestLane } from "./context.ts";
import { credentialsOf } from "./credentials.ts";
import { keyNamesOf } from "./key-path.ts";
import { bodyText, queryOf } from "./parameters.ts";
import type { HttpServices } from "./services.ts";
import { V2Refusal, v2Response } from "./v2-error.ts";

export function wantsSigned(c: HttpContext): boolean {
  return c.req.url.includes("signed") && queryOf(c).has("signed");
}

export async function serveSigned(services: HttpServices, c: HttpContext): Promise<Response> {
  const [key] = keyNamesOf(c.req.path) ?? [];
  if (key?.kind !== "signed" || key.node.type !== "directory")
    throw new V2Refusal("invalidField", "?signed needs the URL of a signed token, which has 48 hex digits");
  // Clients of signed tokens never wait from an error's index, so an error response need not read the token.
  c.set("readIndex", services.discovery.baseIndex);
  const serve = c.req.method === "POST" ? post : read;
  const { cluster, index } = await serve(services, c, key.token).catch((error: unknown) =>
    rethrow(services, error),
  );
  const state = cluster === undefined ? { registrations: [] } : toSignedState(services, cluster);
  return v2Response(200, JSON.stringify(state), index, toChallengeHeader(services, cluster));
}

function toSignedState({ discovery }: HttpServices, cluster: Cluster): SignedState {
  const { descriptor, registrations = [], report, announcements = [] } = cluster.signed ?? {};
  const live = announcements.filter((each) => isLive(messageIn("announcement", each), discovery.systemNow()));
  return {
    descriptor,
    registrations,
    report,
    announcements: live.length > 0 ? live : undefined,
    reportDue: discovery.isReportDue(cluster) || undefined,
  };
}

function toChallengeHeader({ urls }: HttpServices, cluster: Cluster | undefined): Record<string, string> {
  return { [CHALLENGE_HEADER]: getChallenge(cluster, urls.publicUrl) };
}

interface Answer {
  /** Undefined after a deletion. */
  readonly cluster: Cluster | undefined;
  readonly index: number;
}

async function read({ discovery }: HttpServices, c: HttpContext, token: Token): Promise<Answer> {
  const found = await discovery.find(token);
  if (found.type !== "live") return refuseGone(found.tombstone);
  if (!isSignedCluster(found.cluster)) return refuseGone(undefined);
  await requestLane(c).nextTurn();
  return found;
}

async function post(services: HttpServices, c: HttpContext, token: Token): Promise<Answer> {
  const { access, discovery, metrics, rateLimit } = services;
  const credentials = credentialsOf(services, c);
  const { from } = credentials;
  const body =
    parseJsonObject(await bodyText(c)) ??
    refuse("value_malformed", "the body is not a JSON object", {
      advice: "expected key, message and signature",
    });
  const verified = verifyMessage(token, body);
  let caller: Caller | undefined;
  // Count only a message that creates its token against the rate limit, so that another client at the same address
  // cannot block a cluster's reports.
  const creator = (): Caller => {
    if (caller === undefined) rateLimit.admit(from, access.isStrongCreator(credentials.key));
    caller ??= access.creator(credentials, "pass it with --access-key-file");
    return caller;
  };
  const { result, index } = await discovery.accept(token, {
    ...verified,
    from,
    creator,
    publicUrl: services.urls.publicUrl,
  });
  const { after: cluster, plan } = result;
  if (plan !== undefined) metrics.registered(plan.role, plan.created);
  return { cluster, index };
}

/**
 * Adjusts the status codes for signed tokens. Here 404 means that the token may come back, and 409 means only that the
 * signer must read the token again.
 */
function rethrow(services: HttpServices, error: unknown): never {
  if (error instanceof TokenGoneError)
    throw new V2Refusal(
      error.code === "token_retired" ? "deleted" : "keyNotFound",
      error.messageWithAdvice("", true),
      toChallengeHeader(services, undefined),
    );
  if (error instanceof RefusedError && (hasCode(error, "domain_taken") || hasCode(error, "member_exists")))
    throw new V2Refusal("readOnly", error.message);
  throw error;
}
