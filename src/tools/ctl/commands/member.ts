/** `member …`: manages the cluster's members. Source: etcd `etcdctl/ctlv3/command/member_command.go`. */

import { messageOf } from "#lib/errors.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { parseUrls } from "#lib/flags/go-url.ts";
import { lacksQuorum } from "#node/membership/reconfig-check.ts";
import { Cluster, type Member } from "#wire/proto/gen/rpc.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { command } from "../command.ts";
import { CONSISTENCY, isSerializable } from "../consistency.ts";
import { ExitCode, Failure, refuse, singleArgument } from "../exit.ts";
import { parseMemberId } from "../hex-ids.ts";
import { listMembers } from "../list-members.ts";
import { addedFormats, changedFormats, MEMBERS } from "../printers/members.ts";

const PEER_URLS = text("comma-separated peer URLs of the member");

export const memberList = command({
  usage: "list",
  more: "Columns: ID, status, name, peer URLs, client URLs, is learner.",
  flags: { consistency: CONSISTENCY },
  async run(session, _args, { consistency }) {
    const response = isSerializable(consistency)
      ? await session.call(Cluster.MemberList, { linearizable: false })
      : await listMembers(session);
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
    if (name === undefined) refuse("member name not provided");
    if (more.length > 0) {
      const urls = args.filter((arg) => /^http/i.test(arg)).map((url) => `, did you mean --peer-urls=${url}`);
      refuse(`too many arguments${urls.join("")}`);
    }
    const request = { peerUrls: urlsOf(flags.peerUrls), isLearner: flags.learner };
    const { members } = await session.call(Cluster.MemberList, { linearizable: true });
    refuseTakenName(name, members);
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
  usage: "remove <memberID>",
  async run(session, args) {
    const id = onlyId(args);
    await session.callAndPrint(
      Cluster.MemberRemove,
      { id },
      changedFormats(Cluster.MemberRemove, id, "removed from"),
    );
  },
});

export const memberUpdate = command({
  usage: "update <memberID> [options]",
  flags: { "peer-urls": PEER_URLS },
  async run(session, args, flags) {
    const id = onlyId(args);
    const request = { id, peerUrls: urlsOf(flags.peerUrls) };
    await session.callAndPrint(
      Cluster.MemberUpdate,
      request,
      changedFormats(Cluster.MemberUpdate, id, "updated in"),
    );
  },
});

export const memberPromote = command({
  usage: "promote <memberID>",
  more: "The learner must have caught up with the leader.",
  async run(session, args) {
    const id = onlyId(args);
    await session.callAndPrint(
      Cluster.MemberPromote,
      { id },
      changedFormats(Cluster.MemberPromote, id, "promoted in"),
    );
  },
});

/** Parses the only argument as a member ID. @throws CtlError */
function onlyId(args: readonly string[]): bigint {
  const id = singleArgument(args, "member ID is not provided", "'member list' shows the member IDs");
  return parseMemberId(id);
}

/** Validates and splits the value of `--peer-urls`. @throws CtlError */
function urlsOf(given: string): readonly string[] {
  if (given === "") refuse("member peer urls not provided", "--peer-urls=http://HOST:2380");
  try {
    parseUrls(given);
    return given.split(",");
  } catch (error) {
    throw new Failure(ExitCode.error, messageOf(error));
  }
}

/**
 * Checks that no member has this name. etcd's member API does not take a name, so etcd cannot reject a duplicate, and
 * the new member would fail to start.
 * @throws CtlError
 */
function refuseTakenName(name: string, members: readonly Member[]): void {
  const holder = members.find((member) => member.name === name && name !== "");
  if (holder === undefined) return;
  const id = formatId(holder.id);
  throw new Failure(
    ExitCode.error,
    `member ${id} is already named ${JSON.stringify(name)}; choose another name, or check with 'endpoint health --cluster' whether that member needs replacing`,
  );
}
