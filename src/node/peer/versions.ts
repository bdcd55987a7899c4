/** Whether two members can work together, by what their requests say of their versions (etcd `rafthttp/util.go`). Pure. */
import { must } from "../../lib/assert.ts";
import { ETCD_VERSION, MIN_CLUSTER_VERSION } from "../../wire/proto/etcd-version.ts";
import { parseVersion, type Version } from "../membership/version.ts";

/** What members older than the headers are taken for. */
const OLDEST = "2.0.0";

/** Below, at or above 0. What comes after major and minor plays no part. */
function compareMinors(a: Version, b: Version): number {
  return a.major - b.major || a.minor - b.minor;
}

const known = (text: string): Version => must(parseVersion(text), () => `${text} is no version`);
const LOCAL = known(ETCD_VERSION);
const LOCAL_MINIMUM = known(MIN_CLUSTER_VERSION);
const FIRST_WITH_STREAMS = known("2.1.0");

/** @param server, minimum `X-Server-Version` and `X-Min-Cluster-Version`; undefined where they are absent. */
export function isCompatible(server: string | undefined, minimum: string | undefined): boolean {
  const remote = parseVersion(server ?? OLDEST);
  const remoteMinimum = parseVersion(minimum ?? OLDEST);
  if (remote === undefined || remoteMinimum === undefined) return false;
  return compareMinors(remote, LOCAL_MINIMUM) >= 0 && compareMinors(remoteMinimum, LOCAL) <= 0;
}

/** @param server `X-Server-Version` of the answer to the request for a stream. */
export function hasStreams(server: string | undefined): boolean {
  const remote = parseVersion(server ?? OLDEST);
  return remote !== undefined && compareMinors(remote, FIRST_WITH_STREAMS) >= 0;
}
