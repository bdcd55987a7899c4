/**
 * Rejects a message that was signed for another service, or before its token was created again. Nothing here depends on
 * the Host header, because an attacker who replays a message can choose it. See "Replays" in
 * docs/reference/protocol.md. Pure.
 */
import { createHash } from "node:crypto";
import { RefusedError } from "#lib/errors.ts";
import type { TokenCluster, TokenRecord } from "../cluster.ts";
import type { SignedRequest } from "../requests.ts";
import { isCluster } from "../token-state.ts";
import { getStoredDescriptor, getStoredReport } from "./stored-messages.ts";

/**
 * Returns the challenge that a message must repeat. It is public, and all front ends of a registry agree on it.
 * @param cluster Undefined if the token does not exist. The challenge then depends only on `--public-url`, because
 * founders must be able to send the descriptor again after the registry was lost.
 */
export function getChallenge(cluster: TokenCluster | undefined, publicUrl = ""): string {
  if (cluster !== undefined) return `${Math.floor(cluster.createdAt)}-${cluster.createdIndex}`;
  return `new-${createHash("sha256").update(publicUrl).digest("hex").slice(0, 16)}`;
}

/**
 * Checks that a message is addressed to this service and this token.
 * @param state The token's state, with expiry applied.
 * @throws RefusedError report_stale if the signer should read the token again, bad_signature for a deletion, or
 * value_malformed if the message has no recipient.
 */
export function checkRecipient(state: TokenRecord | undefined, { message, publicUrl }: SignedRequest): void {
  const { purpose, to } = message;
  if (to === undefined)
    throw new RefusedError(
      "value_malformed",
      `the ${purpose} names no recipient, so anybody could replay it`,
      {
        advice: "add `to`, see `quorate docs reference/protocol replays`",
      },
    );
  const cluster = state?.kind === "signed" ? state : undefined;
  const isDeleted = !isCluster(state) && state?.reason === "deleted";
  const mayCreate = purpose === "descriptor" || (purpose === "report" && !isDeleted);
  // Leave a message that cannot change anything to `acceptMessage`, which gives a more helpful response.
  if (cluster === undefined ? !mayCreate : purpose === "descriptor") return;
  if (to.challenge !== getChallenge(cluster, publicUrl))
    throw new RefusedError(
      "report_stale",
      `the ${purpose} was signed for another service, or before the token was lost or created again`,
      { advice: "read the token, and sign the message again" },
    );
  if (cluster !== undefined && purpose === "deletion") checkOrigin(cluster, to.origin, publicUrl);
}

/**
 * Checks the URL to which a deletion was sent. Suppose that a cluster has moved here, and its operator deletes the token at the
 * old service. That service could hand out our challenge as its own, and forward the signed deletion to us. But the signature
 * also covers the URL that the operator typed, so we can tell.
 */
function checkOrigin(cluster: TokenCluster, origin: string, publicUrl: string | undefined): void {
  const used = (getStoredReport(cluster) ?? getStoredDescriptor(cluster))?.to?.origin ?? origin;
  if (origin === used || `${publicUrl}/`.startsWith(`${origin}/`)) return;
  throw new RefusedError(
    "bad_signature",
    `the deletion was sent to ${origin}, but the token is used at ${used}`,
    {
      advice: `put ${publicUrl ?? used} into the join URL, or delete the token with an admin key`,
    },
  );
}
