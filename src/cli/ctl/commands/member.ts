/** `member …`: manages the cluster's members. Source: etcd `etcdctl/ctlv3/command/member_command.go`. */

import { Cluster, type Member } from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { lacksQuorum } from "#etcd-core/cluster/reconfig-check.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { parseUrls } from "#lib/flags/go-url.ts";
import { command } from "../command.ts";
import { CONSISTENCY, isSerializable } from "../consistency.ts";
import { CtlError, ExitCode, getSingleArgument, rejectArguments } from "../exit.ts";
import { fetchMemberList } from "../fetch-member-list.ts";
import { addedFormats, changedFormats, MEMBERS } from "../printers/members.ts";
import { resolveMemberId } from "../resolve-member.ts";

const PEER_URLS = text("comma-separated peer URLs of the member");

export const memberList = command({
  usage: "list",
  more: "Columns: ID, status, name, peer URLs, client URLs, is learner.",
  flags: { consistency: CONSISTENCY },
  async run(session, _args, { consistency }) {
    const response = isSerializable(consistency)
      ? await session.call(Cluster.method.memberList, { linearizable: false })
      : await fetchMemberList(session);
    session.print(MEMBERS, response);
  },
});

export const memberAdd = command({
  usage: "add <memberName> [peer URLs] [options]",
  more: "Prints the environment variables to start the new member with. In a cluster of one, writes stop until the new member runs, unless you use --learner.",
  flags: {
    "peer-urls": PEER_URLS,
    learner: boolean("add a learner, which does not vote until 'member promote'"),
  },
  async run(session, args, flags) {
    const [name, ...more] = args;
    if (name === undefined) rejectArguments("member name not provided");
    const peerUrls = readPeerUrls(flags.peerUrls, more);
    const request = { peerURLs: peerUrls, isLearner: flags.learner };
    const { members } = await session.call(Cluster.method.memberList, { linearizable: true });
    checkNameIsFree(name, members);
    const response = await session.callAndPrint(
      Cluster.method.memberAdd,
      request,
      addedFormats(name, peerUrls.join(",")),
    );
    // This advice names only commands that work without a quorum.
    if (lacksQuorum(response.members.filter(({ isLearner }) => !isLearner)))
      process.stderr.write(
        `warning: the cluster has no quorum until ${name} starts, so writes and 'member remove' will fail. ` +
          "If it cannot start, restart one existing member once with --force-new-cluster. " +
          "To keep writes going, use 'member add --learner', and then 'member promote'\n",
      );
  },
});

export const memberRemove = command({
  usage: "remove <ID or name>",
  async run(session, args) {
    const id = await resolveMemberId(session, getMemberArgument(args));
    await session.callAndPrint(
      Cluster.method.memberRemove,
      { ID: id },
      changedFormats(Cluster.method.memberRemove, id, "removed from"),
    );
  },
});

export const memberUpdate = command({
  usage: "update <ID or name> [peer URLs] [options]",
  flags: { "peer-urls": PEER_URLS },
  async run(session, args, flags) {
    const id = await resolveMemberId(session, getMemberArgument(args.slice(0, 1)));
    const request = { ID: id, peerURLs: readPeerUrls(flags.peerUrls, args.slice(1)) };
    await session.callAndPrint(
      Cluster.method.memberUpdate,
      request,
      changedFormats(Cluster.method.memberUpdate, id, "updated in"),
    );
  },
});

export const memberPromote = command({
  usage: "promote <ID or name>",
  more: "The learner must have caught up with the leader.",
  async run(session, args) {
    const id = await resolveMemberId(session, getMemberArgument(args));
    await session.callAndPrint(
      Cluster.method.memberPromote,
      { ID: id },
      changedFormats(Cluster.method.memberPromote, id, "promoted in"),
    );
  },
});

/** Returns the only argument, which is a member's ID or name. @throws CtlError */
function getMemberArgument(args: readonly string[]): string {
  return getSingleArgument(args, "member ID is not provided", "'member list' shows the member IDs");
}

/**
 * Validates and splits the peer URLs. They are in `--peer-urls`, or follow the member as in etcdctl 2.
 * @param more The arguments after the member.
 * @throws CtlError
 */
function readPeerUrls(flag: string, more: readonly string[]): string[] {
  const [argument, ...extra] = more;
  if (argument !== undefined && (flag !== "" || extra.length > 0))
    rejectArguments(
      "too many arguments",
      "give the peer URLs once, separated by commas: --peer-urls=URL,URL",
    );
  const given = argument ?? flag;
  if (given === "") rejectArguments("member peer urls not provided", "--peer-urls=http://HOST:2380");
  try {
    parseUrls(given);
    return given.split(",");
  } catch (error) {
    throw new CtlError(ExitCode.error, getErrorMessage(error));
  }
}

/**
 * Checks that no member has this name. etcd's member API does not take a name, so etcd cannot reject a duplicate, and
 * the new member would fail to start.
 * @throws CtlError
 */
function checkNameIsFree(name: string, members: readonly Member[]): void {
  const holder = members.find((member) => member.name === name && name !== "");
  if (holder === undefined) return;
  const id = formatId(holder.ID);
  throw new CtlError(
    ExitCode.error,
    `member ${id} is already named ${JSON.stringify(name)}; choose another name, or check with 'endpoint health --cluster' whether that member needs replacing`,
  );
}
