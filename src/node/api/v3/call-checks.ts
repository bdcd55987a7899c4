/**
 * What every call passes before its service sees it: whether this member can serve it at all, and has the leader that
 * the client wants. Source: etcd `server/etcdserver/api/v3rpc/interceptor.go`, `server/etcdserver/api/capability.go`.
 */
import type { Call } from "../../../wire/grpc/service.ts";
import { RPC_ERRORS } from "../../../wire/proto/rpc-error.ts";
import type { V3NodePort } from "./node-port.ts";

/** Cluster versions for which etcd 3.5 serves the v3 API. */
const CAPABLE = /^3\.[0-5]\./;

export interface ClientRequests {
  /** @param version That the client says it is of; undefined: it says nothing. */
  countRequest(type: "unary" | "stream", version: string | undefined): void;
}

export class Gate {
  readonly #node: V3NodePort;
  readonly #metrics: ClientRequests;
  /** For which it was looked at last, and found capable. */
  #capable: string | undefined = undefined;

  constructor(node: V3NodePort, metrics: ClientRequests) {
    this.#node = node;
    this.#metrics = metrics;
  }

  /** @param isForLearners A member that does not vote serves it, too. @throws RpcError notCapable, learnerUnsupported, noLeader */
  enter(call: Call, type: "unary" | "stream", isForLearners: boolean): void {
    const { clusterVersion, isLearner } = this.#node;
    if (clusterVersion !== this.#capable) this.#checkVersion(clusterVersion);
    if (isLearner && !isForLearners) throw RPC_ERRORS.learnerUnsupported;
    this.#metrics.countRequest(type, call.metadata("client-api-version"));
    if (needsLeader(call) && this.#node.leader === 0n) throw RPC_ERRORS.noLeader;
  }

  /** @param version Undefined: none is agreed on yet. @throws RpcError notCapable */
  #checkVersion(version: string | undefined): void {
    if (version !== undefined && !CAPABLE.test(version)) throw RPC_ERRORS.notCapable;
    this.#capable = version;
  }
}

export function needsLeader(call: Call): boolean {
  return call.metadata("hasleader") === "true";
}
