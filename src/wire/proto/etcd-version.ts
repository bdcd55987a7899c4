/**
 * The etcd version that a node reports in `/version` and to its peers. Peers derive the cluster version from it and
 * reject incompatible members. Source: etcd `api/version/version.go`.
 */
export const ETCD_VERSION = "3.5.16";

/** The oldest etcd version that may share a cluster with a node. It is sent to peers. */
export const MIN_CLUSTER_VERSION = "3.0.0";
