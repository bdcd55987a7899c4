/** The members that a command asks one by one. Source: etcd `etcdctl/ctlv3/command/ep_command.go` (endpointsFromCluster). */
import { ExitCode, failingWith } from "../exit.ts";
import { listMembers } from "./list-members.ts";
import type { Session } from "./session.ts";

/** Those that were named, or all of the cluster. */
export async function endpointsOf(session: Session, isCluster: boolean): Promise<readonly string[]> {
  const cluster = await session.cluster();
  if (!isCluster) return cluster.endpoints;
  // From 3.5.28 on an etcd tells its members only to users.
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
