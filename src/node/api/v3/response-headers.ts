/** Builds response headers. Source: etcd `server/etcdserver/api/v3rpc/header.go`. */
import type { ResponseHeader } from "#wire/proto/gen/rpc.ts";
import type { V3Node } from "./v3-node.ts";

export class ResponseHeaders {
  readonly #node: V3Node;

  constructor(node: V3Node) {
    this.#node = node;
  }

  /** Returns a header with the revision of `partial` if it has one, and with the current revision otherwise. */
  fill(partial?: ResponseHeader): ResponseHeader {
    const revision = partial?.revision ?? 0;
    return this.at(revision === 0 ? this.#node.machine.kv.revision : revision);
  }

  /** @param revision 0 for a response that does not concern the keyspace. */
  at(revision: number): ResponseHeader {
    const { clusterId, memberId, term } = this.#node;
    return { clusterId, memberId, revision, raftTerm: term };
  }
}
