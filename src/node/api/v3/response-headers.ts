/** Builds response headers. Source: etcd `server/etcdserver/api/v3rpc/header.go`. */

import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { type ResponseHeader, WatchResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import type { V3Node } from "./v3-node.ts";

export class ResponseHeaders {
  readonly #node: V3Node;
  #encoded: { readonly revision: number; readonly term: number; readonly field: Uint8Array } | undefined;

  constructor(node: V3Node) {
    this.#node = node;
  }

  /** Returns a header with the revision of `partial` if it has one, and with the current revision otherwise. */
  fill(partial?: ResponseHeader): ResponseHeader {
    const revision = partial?.revision ?? 0n;
    return this.at(revision === 0n ? this.#node.machine.kv.revision : revision);
  }

  /** @param revision 0 for a response that does not concern the keyspace. */
  at(revision: number | bigint): ResponseHeader {
    const { clusterId, memberId, term } = this.#node;
    return {
      $typeName: "etcdserverpb.ResponseHeader",
      clusterId,
      memberId,
      revision: BigInt(revision),
      raftTerm: BigInt(term),
    };
  }

  /** Returns the header field of a watch response. It is encoded once for all the watchers of an event. */
  encodeForWatch(revision: number): Uint8Array {
    const { term } = this.#node;
    if (this.#encoded?.revision !== revision || this.#encoded.term !== term)
      this.#encoded = {
        revision,
        term,
        field: encodeMessage(WatchResponseSchema, { header: this.at(revision) }),
      };
    return this.#encoded.field;
  }
}
