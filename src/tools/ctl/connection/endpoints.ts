/** The endpoints for per-member commands. Source: etcd `etcdctl/ctlv3/command/ep_command.go` (endpointsFromCluster). */
import { ExitCode, failingWith } from "../exit.ts";
import { listMembers } from "../list-members.ts";
import type { Session } from "../session.ts";

/** Returns the configured endpoints, or with `--cluster` the client URLs of all members. */
export async function endpointsOf(session: Session, isCluster: boolean): Promise<readonly string[]> {
  const cluster = await session.cluster();
  if (!isCluster) return cluster.endpoints;
  // Since 3.5.28, etcd lists its members only for authenticated users.
  const { client } = await session.connect();
  const { members } = await failingWith(
    {
      exitCode: ExitCode.error,
      message: (why) => `failed to fetch endpoints from etcd cluster member list: ${why}`,
    },
    listMembers(client, session),
  );
  return members.flatMap(({ clientUrls }) => clientUrls);
}
