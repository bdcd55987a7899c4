/** `del`: removes a key, or a range of keys. Source: etcd `etcdctl/ctlv3/command/del_command.go`. */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { type DeleteRangeRequestSchema, KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { boolean, type FlagValues } from "#lib/flags/flags.ts";
import { command } from "../command.ts";
import { rejectArguments } from "../exit.ts";
import { parseKeyRange } from "../key-range.ts";
import { DEL } from "../printers/keys.ts";

export const DEL_FLAGS = {
  prefix: boolean("match all keys with this prefix"),
  "prev-kv": boolean("print the deleted keys and values"),
  "from-key": boolean("match this key and all later keys, in byte order"),
  range: boolean("confirm that the second argument is the end of a range"),
};

export const del = command({
  usage: "del [options] <key> [range_end]",
  more: "Two arguments delete the whole range from key up to, but not including, range_end.",
  flags: DEL_FLAGS,
  async run(session, args, flags) {
    await session.callAndPrint(KV.method.deleteRange, buildDelRequest(args, flags), DEL);
  },
});

/** Builds the request from the arguments and flags. @throws CtlError */
export function buildDelRequest(
  args: readonly string[],
  flags: FlagValues<typeof DEL_FLAGS>,
): MessageInitShape<typeof DeleteRangeRequestSchema> {
  if (args.length === 0 || args.length > 2)
    rejectArguments("del command needs one argument as key and an optional argument as range_end");
  return { ...parseKeyRange(args, flags), prevKv: flags.prevKv };
}
