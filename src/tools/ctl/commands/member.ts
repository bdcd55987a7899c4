/** `member …`: manages the cluster's members. Source: etcd `etcdctl/ctlv3/command/member_command.go`. */

import { getErrorMessage } from "#lib/errors.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { parseUrls } from "#lib/flags/go-url.ts";
import { lacksQuorum } from "#node/membership/reconfig-check.ts";
import { Cluster, type Member } from "#wire/proto/gen/rpc.ts";
import { formatId } from "#wire/proto/member-id.ts";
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
      ? await session.call(Cluster.MemberList, { linearizable: false })
      : await fetchMemberList(session);
    session.print(MEMBERS, response);
  },
});

export const memberAdd = command({
  usage: "add <memberName> [options]",
  more: "Prints the environment variables to start the new member with. In a cluster of one, writes stop until the new member runs, unless you use --learner.",
  flags: {
    "peer-urls": PEER_URLS,
    learner: boolean("add a learner, which does not vote until 'member promote'"),
  },
  async run(session, args, flags) {
    const [name, ...more] = args;
    if (name === undefined) rejectArguments("member name not provided");
    if (more.length > 0) {
      const urls = args.filter((arg) => /^http/i.test(arg)).map((url) => `, did you mean --peer-urls=${url}`);
      rejectArguments(`too many arguments${urls.join("")}`);
    }
    const request = { peerUrls: parsePeerUrls(flags.peerUrls), isLearner: flags.learner };
    const { members } = await session.call(Cluster.MemberList, { linearizable: true });
    checkNameIsFree(name, members);
    const response = await session.callAndPrint(
      Cluster.MemberAdd,
      request,
      addedFormats(name, flags.peerUrls),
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
      Cluster.MemberRemove,
      { id },
      changedFormats(Cluster.MemberRemove, id, "removed from"),
    );
  },
});

export const memberUpdate = command({
  usage: "update <ID or name> [options]",
  flags: { "peer-urls": PEER_URLS },
  async run(session, args, flags) {
    const id = await resolveMemberId(session, getMemberArgument(args));
    const request = { id, peerUrls: parsePeerUrls(flags.peerUrls) };
    await session.callAndPrint(
      Cluster.MemberUpdate,
      request,
      changedFormats(Cluster.MemberUpdate, id, "updated in"),
    );
  },
});

export const memberPromote = command({
  usage: "promote <ID or name>",
  more: "The learner must have caught up with the leader.",
  async run(session, args) {
    const id = await resolveMemberId(session, getMemberArgument(args));
    await session.callAndPrint(
      Cluster.MemberPromote,
      { id },
      changedFormats(Cluster.MemberPromote, id, "promoted in"),
    );
  },
});

/** Returns the only argument, which is a member's ID or name. @throws CtlError */
function getMemberArgument(args: readonly string[]): string {
  return getSingleArgument(args, "member ID is not provided", "'member list' shows the member IDs");
}

/** Validates and splits the value of `--peer-urls`. @throws CtlError */
function parsePeerUrls(given: string): readonly string[] {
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
  const id = formatId(holder.id);
  throw new CtlError(
    ExitCode.error,
    `member ${id} is already named ${JSON.stringify(name)}; choose another name, or check with 'endpoint health --cluster' whether that member needs replacing`,
  );
}
