/** `member …`: manages the cluster's members. Source: etcd `etcdctl/ctlv3/command/member_command.go`. */

import { messageOf } from "#lib/errors.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { parseUrls } from "#lib/flags/go-url.ts";
import { Cluster, type Member } from "#wire/proto/gen/rpc.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { command } from "../command.ts";
import { CONSISTENCY, isSerializable } from "../consistency.ts";
import { ExitCode, Failure, refuse, singleArgument } from "../exit.ts";
import { parseMemberId } from "../hex-ids.ts";
import { listMembers } from "../list-members.ts";
import { warnOfLostQuorum } from "../quorum-advice.ts";

const PEER_URLS = text("comma-separated peer URLs of the member");

export const memberList = command({
  usage: "list",
  more: "Columns: ID, status, name, peer URLs, client URLs, is learner.",
  flags: { consistency: CONSISTENCY },
  async run(session, _args, { consistency }) {
    const { client, show } = await session.connect();
    const response = isSerializable(consistency)
      ? await client.call(Cluster.MemberList, { linearizable: false }, session)
      : await listMembers(client, session);
    show("memberList", { response });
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
    const peerUrls = urlsOf(flags.peerUrls);
    const { client, show } = await session.connect();
    const request = { peerUrls: checked(peerUrls), isLearner: flags.learner };
    const { members } = await client.call(Cluster.MemberList, { linearizable: true }, session);
    refuseTakenName(name, members);
    const response = await client.call(Cluster.MemberAdd, request, session);
    show("memberAdd", { response, name, peerUrls: flags.peerUrls });
    warnOfLostQuorum(
      name,
      response.members.filter(({ isLearner }) => !isLearner),
    );
  },
});

export const memberRemove = command({
  usage: "remove <memberID>",
  async run(session, args) {
    const id = onlyId(args);
    const { client, show } = await session.connect();
    show("memberRemove", { response: await client.call(Cluster.MemberRemove, { id }, session), id });
  },
});

export const memberUpdate = command({
  usage: "update <memberID> [options]",
  flags: { "peer-urls": PEER_URLS },
  async run(session, args, flags) {
    const id = onlyId(args);
    const peerUrls = urlsOf(flags.peerUrls);
    const { client, show } = await session.connect();
    const request = { id, peerUrls: checked(peerUrls) };
    show("memberUpdate", { response: await client.call(Cluster.MemberUpdate, request, session), id });
  },
});

export const memberPromote = command({
  usage: "promote <memberID>",
  more: "The learner must have caught up with the leader.",
  async run(session, args) {
    const id = onlyId(args);
    const { client, show } = await session.connect();
    show("memberPromote", { response: await client.call(Cluster.MemberPromote, { id }, session), id });
  },
});

/** @throws Failure */
function onlyId(args: readonly string[]): bigint {
  const id = singleArgument(args, "member ID is not provided", "'member list' shows the member IDs");
  return parseMemberId(id);
}

/** @throws Failure */
function urlsOf(given: string): readonly string[] {
  if (given === "") refuse("member peer urls not provided", "--peer-urls=http://HOST:2380");
  return given.split(",");
}

/** @throws Failure with etcd's message. */
function checked(urls: readonly string[]): readonly string[] {
  try {
    parseUrls(urls.join(","));
    return urls;
  } catch (error) {
    throw new Failure(ExitCode.error, messageOf(error));
  }
}

/**
 * etcd's member API does not take a name, so etcd cannot refuse a duplicate. The new member would fail to start.
 * @throws Failure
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
