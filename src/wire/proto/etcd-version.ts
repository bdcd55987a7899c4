/**
 * The version of etcd whose place a node takes: what it says in `/version` and to its peers, which compute the
 * version of the cluster from it and refuse what they cannot work with. Source: etcd `api/version/version.go`.
 */
export const ETCD_VERSION = "3.5.16";

/** The oldest version of etcd that a node shares a cluster with, as its peers are told. */
export const MIN_CLUSTER_VERSION = "3.0.0";
