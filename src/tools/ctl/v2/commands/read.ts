/** `get` and `ls`. Source: etcd `etcdctl/ctlv2/command/{get,ls}_command.go@v3.4.23`. */

import { boolean, withShort } from "#lib/flags/flags.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import { write } from "#tools/ctl/output.ts";
import { refuse, refusePlainly } from "../failures.ts";
import { type Node, requestKeys } from "../keys.ts";
import { printResponse } from "../print.ts";
import type { V2Session } from "../session.ts";

const FLAGS = {
  sort: boolean("sort by key"),
  quorum: withShort("q", boolean("use a quorum read, which never returns stale data")),
};

export const get: Command<V2Session> = command({
  usage: "get [options] <key>",
  flags: FLAGS,
  async run(session, [key], { sort, quorum }) {
    if (key === undefined) refuse("key required");
    const client = await session.connect();
    const query = { quorum, recursive: false, sorted: sort };
    const response = await requestKeys(client, key, { method: "GET", query }, session.limits());
    if (response.node.dir === true) refusePlainly(`${response.node.key}: is a directory`);
    printResponse(response, session.values.output);
  },
});

export const ls: Command<V2Session> = command({
  usage: "ls [options] [key]",
  flags: {
    ...FLAGS,
    recursive: withShort("r", boolean("list subdirectories recursively")),
    p: withShort("p", boolean("append a slash to directories")),
  },
  async run(session, [key = "/"], { sort, quorum, recursive, p }) {
    const client = await session.connect();
    const query = { quorum, recursive, sorted: sort };
    const response = await requestKeys(client, key, { method: "GET", query }, session.limits());
    const { node } = response;
    if (session.values.output !== "simple") printResponse(response, session.values.output);
    else if (node.dir === true) write((node.nodes ?? []).map((each) => listed(each, p)).join(""));
    else write(`${node.key}\n`);
  },
});

function listed({ key, dir, nodes = [] }: Node, hasSlash: boolean): string {
  const own = dir === true && hasSlash ? `${key}/` : key;
  return `${own}\n${nodes.map((each) => listed(each, hasSlash)).join("")}`;
}
