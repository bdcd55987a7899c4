/** The schemas of sync.ts. Their limits bound the work that one request can cause. Pure. */
import * as v from "valibot";
import { defineObject, type Schema } from "#lib/schema.ts";
import { BOOLEAN, describe, describeOptional, INTEGER, TOKEN_STATUS } from "./response-schemas.ts";
import type { SyncAnswer, SyncMember, SyncMemory, SyncRequest, SyncResult, SyncView } from "./sync.ts";

/** The command leaves out further lists, which are those of other clusters. */
export const SYNC_VIEWS_MAX = 4;

const ID = v.pipe(v.string(), v.regex(/^(?:0|[1-9a-f][0-9a-f]{0,15})$/));
const TEXT = v.pipe(v.string(), v.maxLength(300));

function defineList<T>(item: Schema<T>, max: number): Schema<readonly T[]> {
  return v.pipe(v.array(item), v.maxLength(max));
}

export const SYNC_MEMBER = defineObject<SyncMember>({
  id: describe(ID, "etcd's member ID in hex"),
  name: describe(TEXT, "the member's name"),
  peer_urls: describe(defineList(TEXT, 16), "URLs for other members"),
  client_urls: describe(defineList(TEXT, 16), "URLs for clients"),
  is_learner: describe(BOOLEAN, "true for a learner"),
});

export const SYNC_ANSWER = defineObject<SyncAnswer>({
  url: describe(TEXT, "the client URL that was asked"),
  member_id: describe(ID, "the member that has answered there"),
  version: describeOptional(v.pipe(v.string(), v.regex(/^\d[\w.+-]{0,31}$/)), "its version of etcd"),
});

export const SYNC_VIEW = defineObject<SyncView>({
  cluster_id: describe(ID, "etcd's cluster ID in hex"),
  members: describe(defineList(SYNC_MEMBER, 32), "the cluster's members, at most 32"),
  answers: describe(defineList(SYNC_ANSWER, 64), "the members that have given this list"),
});

export const SYNC_SILENCE = v.object({
  address: describe(TEXT, "a peer URL of a member that does not answer"),
  since: describe(INTEGER, "since when, in milliseconds since 1970"),
});

export const SYNC_MEMORY = defineObject<SyncMemory>({
  silent: describe(defineList(SYNC_SILENCE, 128), "the members that may only be restarting"),
  lost_since: describeOptional(INTEGER, "since when no majority has answered, in milliseconds since 1970"),
});

export const SYNC_REQUEST = defineObject<SyncRequest>({
  views: describe(defineList(SYNC_VIEW, SYNC_VIEWS_MAX), "the member lists; with none, nothing changes"),
  switch_to: describeOptional(ID, "the ID of another cluster, which the token stands for from now on"),
  memory: describeOptional(SYNC_MEMORY, "the `memory` of the previous response, if that was seconds ago"),
});

export const SYNC_RESULT = defineObject<SyncResult>({
  outcome: describe(
    v.picklist(["seen", "silent", "other-cluster", "overruled"]),
    "whether a majority has answered. `overruled` means that the service sees the cluster itself, and has ignored the request",
  ),
  memory: describeOptional(SYNC_MEMORY, "set while a silence may be a restart; ask again, and send it back"),
  status: describe(TOKEN_STATUS, "the token after the request"),
});
