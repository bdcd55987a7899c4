/** The endpoints for per-member commands. Source: etcd `etcdctl/ctlv3/command/ep_command.go` (endpointsFromCluster). */
import { ExitCode, failWith } from "../exit.ts";
import { listMembers } from "../list-members.ts";
import type { Session } from "../session.ts";

/** Returns the configured endpoints, or with `--cluster` the client URLs of all members. */
export async function endpointsOf(session: Session, isCluster: boolean): Promise<readonly string[]> {
  if (!isCluster) return (await session.clientOptions()).endpoints;
  const { members } = await listMembers(session).catch(
    failWith(ExitCode.error, (why) => `failed to fetch endpoints from etcd cluster member list: ${why}`),
  );
  return members.flatMap(({ clientUrls }) => clientUrls);
}
