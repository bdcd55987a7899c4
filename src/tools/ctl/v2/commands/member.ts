/** `member …`: manages the cluster's members. Source: etcd `etcdctl/ctlv2/command/member_commands.go@v3.4.23`. */

import { messageOf } from "#lib/errors.ts";
import { parseUrls } from "#lib/flags/go-url.ts";
import { quoted } from "#lib/go/quote.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import { write } from "#tools/ctl/output.ts";
import { warnOfLostQuorum } from "#tools/ctl/quorum-advice.ts";
import { refuseTakenName } from "#tools/ctl/taken-name.ts";
import { RequestError, refusePlainly } from "../failures.ts";
import { addMember, leaderOf, listMembers, removeMember, updateMember } from "../members.ts";
import type { V2Session } from "../session.ts";

export const memberList: Command<V2Session> = command({
  usage: "list",
  flags: {},
  async run(session, args) {
    if (args.length > 0) refusePlainly("No arguments accepted");
    const client = await session.connect();
    const limits = session.limits();
    const members = await listMembers(client, limits);
    const leader = await leaderOf(client, limits).catch((error: unknown) => {
      if (!(error instanceof RequestError)) throw error;
      process.stderr.write("warning: no member named a leader, so the member list may be out of date\n");
      return undefined;
    });
    for (const { id, name, peerURLs, clientURLs } of members)
      write(
        name === ""
          ? `${id}[unstarted]: peerURLs=${peerURLs.join(",")}\n`
          : `${id}: name=${name} peerURLs=${peerURLs.join(",")} clientURLs=${clientURLs.join(",")} isLeader=${id === leader?.id}\n`,
      );
  },
});

export const memberAdd: Command<V2Session> = command({
  usage: "add <name> <peerURL>",
  more: "Prints the environment variables to start the new member with.",
  flags: {},
  async run(session, args) {
    const [newName = "", url = ""] = args;
    if (args.length !== 2) refusePlainly("Provide a name and a single member peerURL");
    const urls = peerUrls([url]);
    const client = await session.connect();
    const limits = session.limits();
    refuseTakenName(newName, await listMembers(client, limits));
    const { id: newId } = await addMember(client, limits, urls);
    write(`Added member named ${newName} with ID ${newId} to cluster\n`);
    const members = await listMembers(client, limits);
    const cluster = members.flatMap(({ id, name, peerURLs }) =>
      peerURLs.map((each) => `${id === newId ? newName : name}=${each}`),
    );
    write(`
ETCD_NAME=${quoted(newName)}
ETCD_INITIAL_CLUSTER=${quoted(cluster.join(","))}
ETCD_INITIAL_CLUSTER_STATE="existing"
`);
    warnOfLostQuorum(newName, members);
  },
});

export const memberRemove: Command<V2Session> = command({
  usage: "remove <memberID>",
  flags: {},
  async run(session, args) {
    const [given = ""] = args;
    if (args.length !== 1) refusePlainly("Provide a single member ID");
    const client = await session.connect();
    const limits = session.limits();
    const members = await listMembers(client, limits);
    for (const { id, name } of members)
      if (name === given)
        process.stderr.write(
          `Found a member named ${name}; if this is correct, please use its ID, eg:\n\tetcdctl member remove ${id}\n`,
        );
    if (!members.some(({ id }) => id === given))
      refusePlainly(`Couldn't find a member in the cluster with an ID of ${given}.`);
    await removeMember(client, limits, given);
    write(`Removed member ${given} from cluster\n`);
  },
});

export const memberUpdate: Command<V2Session> = command({
  usage: "update <memberID> <peerURLs>",
  flags: {},
  async run(session, args) {
    const [id = "", urls = ""] = args;
    if (args.length !== 2)
      refusePlainly(
        "Provide an ID and a list of comma separated peerURL (0xabcd http://example.com,http://example1.com)",
      );
    const wanted = peerUrls(urls.split(","));
    const client = await session.connect();
    await updateMember(client, session.limits(), id, wanted);
    write(`Updated member with ID ${id} in cluster\n`);
  },
});

/** @throws Failure with etcd's message. */
function peerUrls(given: readonly string[]): readonly string[] {
  try {
    return parseUrls(given.join(",")).map(({ text }) => text);
  } catch (error) {
    return refusePlainly(messageOf(error));
  }
}
