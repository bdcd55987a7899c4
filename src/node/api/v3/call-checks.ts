/**
 * The checks that run before every call: cluster version, learner status and the client's demand for a leader. Source:
 * etcd `server/etcdserver/api/v3rpc/interceptor.go`, `server/etcdserver/api/capability.go`.
 */

import { isUtf8 } from "node:buffer";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { adaptErrorToRelease, RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import { isBelowCluster } from "#etcd-core/cluster/version.ts";
import type { GrpcMetrics } from "./grpc-metrics.ts";
import type { V3Node } from "./v3-node.ts";

export class CallChecks {
  readonly #node: V3Node;
  readonly #metrics: GrpcMetrics;
  /** The last cluster version that passed the check. */
  #checkedVersion: string | undefined = undefined;

  constructor(node: V3Node, metrics: GrpcMetrics) {
    this.#node = node;
    this.#metrics = metrics;
  }

  /**
   * Checks that this member may serve a call, and counts the request.
   * @param isForLearners Whether a learner may serve the call.
   * @throws RpcError notCapable, learnerUnsupported, invalidClientApiVersion, noLeader
   */
  check(call: ServerCall, type: "unary" | "stream", isForLearners: boolean): void {
    const { clusterVersion, isLearner } = this.#node;
    if (clusterVersion !== this.#checkedVersion) this.#checkVersion(clusterVersion);
    if (isLearner && !isForLearners)
      throw adaptErrorToRelease(this.#node.serverVersion, RPC_ERRORS.learnerUnsupported);
    const apiVersion = call.metadata("client-api-version");
    if (isMalformed(apiVersion) && isVersionAtLeast(this.#node.serverVersion, "3.6"))
      throw RPC_ERRORS.invalidClientApiVersion;
    this.#metrics.countRequest(type, apiVersion);
    if (needsLeader(call) && this.#node.leader === 0n) throw RPC_ERRORS.noLeader;
  }

  /**
   * Checks that this member's version can serve in the cluster.
   * @param version Undefined until the cluster has agreed on a version.
   * @throws RpcError notCapable
   */
  #checkVersion(version: string | undefined): void {
    if (
      version !== undefined &&
      (!version.startsWith("3.") || isBelowCluster(this.#node.serverVersion, version))
    )
      throw adaptErrorToRelease(this.#node.serverVersion, RPC_ERRORS.notCapable);
    this.#checkedVersion = version;
  }
}

/** Whether a header is invalid UTF-8. @param header A latin1 string, with one character for each byte. */
function isMalformed(header = ""): boolean {
  return /[\x80-\xff]/.test(header) && !isUtf8(Buffer.from(header, "latin1"));
}

/** Whether the client wants an error from a member without a leader (etcd's `WithRequireLeader`). */
export function needsLeader(call: ServerCall): boolean {
  return call.metadata("hasleader") === "true";
}
