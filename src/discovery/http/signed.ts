/** Serves `GET /TOKEN?signed` and `POST /TOKEN?signed`. */

import { CHALLENGE_HEADER, isLive, type SignedState } from "#discovery-api/signed/messages.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { hasCode, RefusedError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import type { SignedCluster, Token, TokenCluster } from "../rules/cluster.ts";
import { rejectRequest, TokenGoneError } from "../rules/rejection.ts";
import type { Caller } from "../rules/requests.ts";
import { getChallenge } from "../rules/signed/check-recipient.ts";
import { isSignedToken } from "../rules/signed/signed-only.ts";
import { readStoredMessage } from "../rules/signed/stored-messages.ts";
import { rejectMissingToken } from "../rules/token-state.ts";
import { getBodyText } from "./admit.ts";
import type { HttpContext, HttpServices } from "./context.ts";
import { V2Rejection, v2Response } from "./responses.ts";

export function readSignedMessages(services: HttpServices, c: HttpContext): Promise<Response> {
  return respond(services, c, (token) => handleRead(c, token));
}

export function acceptSignedMessage(services: HttpServices, c: HttpContext): Promise<Response> {
  return respond(services, c, (token) => handlePost(services, c, token));
}

async function respond(
  services: HttpServices,
  c: HttpContext,
  handle: (token: Token) => Promise<SignedResult>,
): Promise<Response> {
  const token = c.get("token");
  if (!isSignedToken(token))
    throw new V2Rejection("invalidField", "?signed needs the URL of a signed token, which has 48 hex digits");
  // Clients of signed tokens never wait from an error's index, so an error response need not read the token.
  c.set("readIndex", services.discovery.tokens.baseIndex);
  const { cluster, index } = await handle(token).catch((error: unknown) => rethrow(services, error));
  const state = cluster === undefined ? { registrations: [] } : toSignedState(services, cluster);
  return v2Response(200, JSON.stringify(state), index, toChallengeHeader(services, cluster));
}

function toSignedState({ discovery }: HttpServices, cluster: SignedCluster): SignedState {
  const { descriptor, registrations, report, announcements = [] } = cluster.signed;
  const live = announcements.filter((each) =>
    isLive(readStoredMessage("announcement", each), discovery.systemNow()),
  );
  return {
    descriptor,
    registrations,
    report,
    announcements: live.length > 0 ? live : undefined,
    reportDue: discovery.isReportDue(cluster) || undefined,
  };
}

function toChallengeHeader(
  { urls }: HttpServices,
  cluster: TokenCluster | undefined,
): Record<string, string> {
  return { [CHALLENGE_HEADER]: getChallenge(cluster, urls.publicUrl) };
}

interface SignedResult {
  /** Undefined after a deletion. */
  readonly cluster: SignedCluster | undefined;
  readonly index: number;
}

async function handleRead(c: HttpContext, token: Token): Promise<SignedResult> {
  const found = await c.get("findToken")(token);
  if (found.type !== "live") return rejectMissingToken(found.tombstone);
  const { cluster, index } = found;
  return cluster.kind === "signed" ? { cluster, index } : rejectMissingToken(undefined);
}

async function handlePost(services: HttpServices, c: HttpContext, token: Token): Promise<SignedResult> {
  const { access, discovery, metrics, rateLimit } = services;
  const credentials = c.get("credentials");
  const { from } = credentials;
  const verified = verifyBody(c, token);
  let caller: Caller | undefined;
  // Count only a message that creates its token against the rate limit, so that another client at the same address
  // cannot block a cluster's reports.
  const creator = (): Caller => {
    if (caller === undefined) rateLimit.admit(from, access.isStrongCreator(credentials.key));
    caller ??= access.authenticateCreator(credentials, "pass it with --access-key-file");
    return caller;
  };
  const { result, index } = await discovery.accept(token, {
    ...verified,
    from,
    creator,
    publicUrl: services.urls.publicUrl,
  });
  const { state, plan } = result;
  if (plan !== undefined) metrics.countRegistration(plan.role, plan.created);
  return { cluster: state?.kind === "signed" ? state : undefined, index };
}

/** Parsed JSON can be far larger than its text, so the handler only gets the known fields to keep while it waits. */
function verifyBody(c: HttpContext, token: Token): ReturnType<typeof verifyMessage> {
  const body =
    parseJsonObject(getBodyText(c)) ??
    rejectRequest("value_malformed", "the body is not a JSON object", {
      advice: "expected key, message and signature",
    });
  return verifyMessage(token, body);
}

/**
 * Adjusts the status codes for signed tokens. Here 404 means that the token may come back, and 409 means only that the
 * signer must read the token again.
 */
function rethrow(services: HttpServices, error: unknown): never {
  if (error instanceof TokenGoneError)
    throw new V2Rejection(
      error.code === "token_deleted" ? "deleted" : "keyNotFound",
      error.formatWithAdvice("", true),
      toChallengeHeader(services, undefined),
    );
  if (error instanceof RefusedError && (hasCode(error, "domain_taken") || hasCode(error, "member_exists")))
    throw new V2Rejection("readOnly", error.message);
  throw error;
}
