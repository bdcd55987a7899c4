/**
 * Presents a token as etcd v2 nodes, with etcd's field names and order. etcd's client reads `node.value`,
 * `node.nodes[]`, `createdIndex` and `modifiedIndex`, and panics on a 200 without a `node`.
 * Source: etcd server/etcdserver/api/v2store/{event,node_extern}.go.
 */
import type { OpenCluster, Token, TokenMember } from "../rules/cluster.ts";

export interface V2Node {
  readonly key: string;
  readonly dir?: true;
  readonly value?: string;
  readonly nodes?: readonly V2Node[] | undefined;
  readonly modifiedIndex: number;
  readonly createdIndex: number;
}

export type V2Action = "get" | "create" | "set" | "delete";

export function memberNode(token: Token, member: TokenMember): V2Node {
  return leaf(`/${token}/${member.id}`, member.value, member.createdIndex);
}

/** Lists the members by rank, or by key if `sorted`. Like etcd, it hides names that begin with `_`. */
export function directoryNode(cluster: OpenCluster, sorted = false): V2Node {
  const nodes = cluster.members.map((member) => memberNode(cluster.token, member));
  if (sorted) nodes.sort((a, b) => (a.key < b.key ? -1 : 1));
  return directory(`/${cluster.token}`, nodes, cluster.createdIndex);
}

export function sizeNode(cluster: OpenCluster): V2Node {
  return leaf(`/${cluster.token}/_config/size`, String(cluster.size), cluster.createdIndex);
}

export function configNode(cluster: OpenCluster): V2Node {
  return directory(`/${cluster.token}/_config`, [sizeNode(cluster)], cluster.createdIndex);
}

/** Encodes an event. Only deletions have a `prevNode`. */
export function formatEventBody(action: V2Action, node: V2Node, prevNode?: V2Node): string {
  return JSON.stringify({ action, node, prevNode });
}

function leaf(key: string, value: string, index: number): V2Node {
  return { key, value, modifiedIndex: index, createdIndex: index };
}

export function directory(key: string, nodes: readonly V2Node[], index: number): V2Node {
  return {
    key,
    dir: true,
    nodes: nodes.length > 0 ? nodes : undefined,
    modifiedIndex: index,
    createdIndex: index,
  };
}
