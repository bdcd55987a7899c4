/** The endpoints for per-member commands. Source: etcd `etcdctl/ctlv3/command/ep_command.go` (endpointsFromCluster). */
import { ExitCode, failWith } from "../exit.ts";
import { fetchMemberList } from "../fetch-member-list.ts";
import type { CtlSession } from "../session.ts";

/** Returns the configured endpoints, or with `--cluster` the client URLs of all members. */
export async function listEndpoints(session: CtlSession, isCluster: boolean): Promise<readonly string[]> {
  if (!isCluster) return (await session.clientOptions()).endpoints;
  const { members } = await fetchMemberList(session).catch(
    failWith(ExitCode.error, (why) => `failed to fetch endpoints from etcd cluster member list: ${why}`),
  );
  return members.flatMap(({ clientURLs }) => clientURLs);
}
