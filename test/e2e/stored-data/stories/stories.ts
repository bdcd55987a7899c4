/** Every story, by the name that the recorder's `--only` takes. */
import { agent, agentCluster } from "./agent.ts";
import { dnsClustersInEtcd, dnsClustersInSqlite } from "./dns-clusters.ts";
import { followedInEtcd, followedInSqlite } from "./followed.ts";
import { node, nodeCluster } from "./node.ts";
import { registryInEtcd, registryInSqlite } from "./registry.ts";
import type { Story } from "./story.ts";

export const STORIES: Readonly<Record<string, Story>> = {
  "registry-sqlite": registryInSqlite,
  "registry-etcd": registryInEtcd,
  "dns-clusters-sqlite": dnsClustersInSqlite,
  "dns-clusters-etcd": dnsClustersInEtcd,
  "followed-sqlite": followedInSqlite,
  "followed-etcd": followedInEtcd,
  node,
  "node-cluster": nodeCluster,
  agent,
  "agent-cluster": agentCluster,
};

/** The function that opens each kind of fixture. */
export const OPENERS: Story["open"] = Object.fromEntries(
  Object.values(STORIES).flatMap(({ open }) => Object.entries(open)),
);
