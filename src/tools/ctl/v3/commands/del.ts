/** `del`: removes a key, or a range of keys. Source: etcd `etcdctl/ctlv3/command/del_command.go`. */
import { type DeleteRangeRequest, newDeleteRangeRequest } from "../../../../wire/proto/gen/rpc.ts";
import { type Command, command } from "../../command.ts";
import { refuse } from "../../exit.ts";
import { type CtlValues, readFlags, toggle, valuesOf } from "../../flags.ts";
import { keyRange } from "../key-range.ts";
import * as rpc from "../rpc.ts";
import type { Session } from "../session.ts";

const FLAGS = {
  prefix: toggle("all keys that begin so"),
  "prev-kv": toggle("print what was deleted"),
  "from-key": toggle("this key and all behind it, in the order of their bytes"),
  range: toggle("says that the second argument is meant: the end of a range"),
};

export const del: Command<Session> = command({
  usage: "del [options] <key> [range_end]",
  more: "With two arguments all keys from the first up to the second are deleted, not two keys.",
  flags: FLAGS,
  async run(session, args, flags) {
    const request = delRequest(args, flags);
    const { client, show } = await session.connect();
    show("del", { response: await client.call(rpc.deleteRange, request, session) });
  },
});

/** Parses a `del` line of a transaction. @throws Failure, FlagError */
export function readDel(argv: readonly string[]): DeleteRangeRequest {
  const { args, given } = readFlags(FLAGS, argv);
  return delRequest(args, valuesOf(FLAGS, given));
}

/** @throws Failure */
function delRequest(args: readonly string[], flags: CtlValues<typeof FLAGS>): DeleteRangeRequest {
  if (args.length === 0 || args.length > 2)
    refuse("del command needs one argument as key and an optional argument as range_end");
  return newDeleteRangeRequest({ ...keyRange(args, flags), prevKv: flags.prevKv });
}
