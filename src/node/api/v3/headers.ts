/** What stands at the head of answers. Source: etcd `server/etcdserver/api/v3rpc/header.go`. */
import type { ResponseHeader } from "../../../wire/proto/gen/rpc.ts";
import type { V3NodePort } from "./node-port.ts";

export class Headers {
  readonly #node: V3NodePort;

  constructor(node: V3NodePort) {
    this.#node = node;
  }

  /** For what reads or changes the keyspace. @param given What the state machine said: its revision counts, if it has one. */
  filled(given?: ResponseHeader): ResponseHeader {
    const revision = given?.revision ?? 0;
    return this.at(revision === 0 ? this.#node.machine.kv.revision : revision);
  }

  /** @param revision 0 where the answer has nothing to do with the keyspace. */
  at(revision: number): ResponseHeader {
    const { clusterId, memberId, term } = this.#node;
    return { clusterId, memberId, revision, raftTerm: term };
  }
}
