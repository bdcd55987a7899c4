/** The collaborators that the parts of a replica share. Pure. */

import type { ReplicatedState } from "#etcd-core/cluster/replicated-state.ts";
import type { RawNode } from "#raft/raw-node.ts";
import type { EffectQueue } from "./effect-queue.ts";
import type { MemberVersions } from "./member-versions.ts";
import type { PendingRequests } from "./pending-requests.ts";
import type { ReplicaLog } from "./replica-log.ts";
import type { ReplicaSettings } from "./replica-options.ts";
import type { RequestIds } from "./request-ids.ts";
import type { Requests } from "./requests.ts";

export interface ReplicaContext {
  readonly settings: ReplicaSettings;
  readonly core: RawNode;
  readonly log: ReplicaLog;
  readonly state: ReplicatedState;
  readonly versions: MemberVersions;
  readonly requests: Requests;
  readonly pending: PendingRequests;
  readonly ids: RequestIds;
  readonly effects: EffectQueue;
}
