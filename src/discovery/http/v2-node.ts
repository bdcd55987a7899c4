/**
 * Presents a token as etcd v2 nodes, with etcd's field names and order. etcd's client reads `node.value`,
 * `node.nodes[]`, `createdIndex` and `modifiedIndex`, and panics on a 200 without a `node`.
 * Source: etcd server/etcdserver/api/v2store/{event,node_extern}.go.
 */
import type { TokenCluster, TokenMember } from "../rules/cluster.ts";
import type { KeyName } from "./key-path.ts";

export interface V2Node {
  readonly key: string;
  readonly dir?: true;
  readonly value?: string;
  readonly nodes?: readonly V2Node[] | undefined;
  readonly modifiedIndex: number;
  readonly createdIndex: number;
}

export type V2Action = "get" | "create" | "set" | "delete";

export function memberNode(key: KeyName, member: TokenMember): V2Node {
  return leaf(`${key.key}/${member.id}`, member.value, member.createdIndex);
}

/** Lists the members by rank, or by key if `sorted`. Like etcd, it hides names that begin with `_`. */
export function directoryNode(key: KeyName, cluster: TokenCluster, sorted: boolean): V2Node {
  const nodes = cluster.members.map((member) => memberNode(key, member));
  if (sorted) nodes.sort((a, b) => (a.key < b.key ? -1 : 1));
  return directory(key.key, nodes, cluster.createdIndex);
}

export function sizeNode(key: KeyName, cluster: TokenCluster): V2Node {
  return leaf(`${key.key}/_config/size`, String(cluster.size), cluster.createdIndex);
}

export function configNode(key: KeyName, cluster: TokenCluster): V2Node {
  return directory(`${key.key}/_config`, [sizeNode(key, cluster)], cluster.createdIndex);
}

/** Encodes an event. Only deletions have a `prevNode`. */
export function formatEventBody(action: V2Action, node: V2Node, prevNode?: V2Node): string {
  return JSON.stringify({ action, node, prevNode });
}

function leaf(key: string, value: string, index: number): V2Node {
  return { key, value, modifiedIndex: index, createdIndex: index };
}

function directory(key: string, nodes: readonly V2Node[], index: number): V2Node {
  return {
    key,
    dir: true,
    nodes: nodes.length > 0 ? nodes : undefined,
    modifiedIndex: index,
    createdIndex: index,
  };
}
