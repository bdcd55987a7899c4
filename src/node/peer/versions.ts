/** Checks the version headers of peer requests (etcd `rafthttp/util.go`). Pure. */

import { ETCD_VERSION, MIN_CLUSTER_VERSION } from "#etcd-api/proto/etcd-version.ts";
import { compareMinors, parseVersion, type Version } from "#etcd-core/cluster/version.ts";
import { must } from "#lib/assert.ts";

/** The version assumed for members that send no version headers. */
const OLDEST = "2.0.0";

const mustParseVersion = (text: string): Version =>
  must(parseVersion(text), () => `${text} is not a valid version`);
const LOCAL = mustParseVersion(ETCD_VERSION);
const LOCAL_MINIMUM = mustParseVersion(MIN_CLUSTER_VERSION);
const FIRST_WITH_STREAMS = mustParseVersion("2.1.0");

/** Whether we can work with a peer, given its `X-Server-Version` and `X-Min-Cluster-Version` headers. */
export function isCompatible(server: string | undefined, minimum: string | undefined): boolean {
  const remote = parseVersion(server ?? OLDEST);
  const remoteMinimum = parseVersion(minimum ?? OLDEST);
  if (remote === undefined || remoteMinimum === undefined) return false;
  return compareMinors(remote, LOCAL_MINIMUM) >= 0 && compareMinors(remoteMinimum, LOCAL) <= 0;
}

/** Whether a peer supports streams, given the `X-Server-Version` of its response to a stream request. */
export function hasStreams(server: string | undefined): boolean {
  const remote = parseVersion(server ?? OLDEST);
  return remote !== undefined && compareMinors(remote, FIRST_WITH_STREAMS) >= 0;
}
