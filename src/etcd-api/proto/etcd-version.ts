/** The etcd versions that a node presents. Source: etcd `api/version/version.go`. */

export type MinorVersion = "3.4" | "3.5" | "3.6" | "3.7";

/** The release that a node presents for each minor version. */
export const ETCD_RELEASES: Readonly<Record<MinorVersion, string>> = {
  "3.4": "3.4.23",
  "3.5": "3.5.16",
  "3.6": "3.6.14",
  "3.7": "3.7.1",
};

/** The version that a node presents unless its cluster or `--cluster-version` needs another. */
export const ETCD_VERSION = ETCD_RELEASES["3.5"];

/** The oldest etcd version that may share a cluster with a node. It is sent to peers. */
export const MIN_CLUSTER_VERSION = "3.0.0";

/** Whether `version`, such as `3.6.14`, is `least` or newer. An unknown or unreadable version is treated as old. */
export function isVersionAtLeast(version: string | undefined, least: MinorVersion): boolean {
  if (version === undefined) return false;
  // This runs for every entry and request, so it builds no arrays.
  if (!version.startsWith("3.")) return Number.parseInt(version, 10) > 3;
  return Number.parseInt(version.slice(2), 10) >= Number(least.slice(2));
}
