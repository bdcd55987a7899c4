import { type Cluster, type Member } from "../cluster.ts";
import { refuse } from "../refusal.ts";
import { listingOf, reportOfFounder } from "./current-members.ts";

const ADVICE =
  "start this machine with `quorate join` (see `quorate docs cluster/replace`), or add it with `etcdctl member add`";

/**
 * Refuses a registration that could found a reported cluster again. etcd never bootstraps without registering.
 * @param existing The earlier registration or declaration with the same ID.
 * @throws RefusedError sealed, member_exists.
 */
export function refuseRefounding(cluster: Cluster, existing: Member | undefined): void {
  if (cluster.report === undefined) return;
  const reported = existing && reportOfFounder(cluster, existing);
  if (reported !== undefined && reported.clientUrls.length > 0)
    refuse(
      "member_exists",
      `member ${JSON.stringify(reported.name)} (id ${reported.id}) has already run in this cluster; if it lost its data, ${ADVICE} after \`member remove\``,
    );
  if (listingOf(cluster) !== cluster)
    refuse(
      "sealed",
      `cluster ${cluster.report.clusterId} is already running, and its members have changed; ${ADVICE}`,
    );
}
