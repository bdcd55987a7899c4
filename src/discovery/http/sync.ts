/** Serves `POST /TOKEN/_config/sync`. ../rules/follow/sync.ts has the rule. */
import * as v from "valibot";
import type { SyncRequest, SyncResult } from "#discovery-api/messages/sync.ts";
import { SYNC_REQUEST } from "#discovery-api/messages/sync-schemas.ts";
import { RefusedError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { requireUnsigned } from "../rules/edit-token.ts";
import { getBodyText } from "./admit.ts";
import type { HttpContext, HttpServices } from "./context.ts";
import { admitEdit, respondToEdit } from "./owner-edits.ts";
import { buildTokenStatus } from "./status.ts";

export async function syncToken(services: HttpServices, c: HttpContext): Promise<Response> {
  const { access, discovery, follower } = services;
  c.set("errorFormat", "text");
  const cluster = requireUnsigned(await admitEdit(services, c));
  // The URL is on every machine of the cluster, and must not be enough to send its clients to other hosts.
  const caller = access.authenticateOwner(c.get("credentials"), cluster, true);
  caller.authorize?.(cluster);
  const isLookedAt = cluster.settings.follow !== false && follower?.mayLookAt(cluster) === true;
  const moment = { now: discovery.systemNow(), isLookedAt };
  const { state, outcome, memory } = await discovery.following.recordSync(
    cluster.token,
    readBody(c),
    moment,
    caller,
  );
  const result: SyncResult = { outcome, memory, status: buildTokenStatus(services, state) };
  return respondToEdit(c, result);
}

function readBody(c: HttpContext): SyncRequest {
  const result = v.safeParse(SYNC_REQUEST, parseJsonObject(getBodyText(c)), { abortEarly: true });
  if (result.success) return result.output;
  throw new RefusedError(
    "bad_parameter",
    `${v.getDotPath(result.issues[0]) ?? "the body"} is missing or invalid`,
    {
      advice: "send the JSON that /openapi.json describes, or use `quorate token sync`",
    },
  );
}
