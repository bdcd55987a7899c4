/** `compaction`: discards the history before a revision. Source: etcd `etcdctl/ctlv3/command/compaction_command.go`. */

import { KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { boolean } from "#lib/flags/flags.ts";
import { parseGoDecimal } from "#lib/flags/go-values.ts";
import { command } from "../command.ts";
import { CtlError, ExitCode, getSingleArgument } from "../exit.ts";
import { write } from "../output.ts";

export const compaction = command({
  usage: "compaction [options] <revision>",
  more: "The given revision and all later ones stay readable.",
  flags: { physical: boolean("wait until the old revisions are removed from the database") },
  async run(session, args, { physical }) {
    const revision = parseRevision(getSingleArgument(args, "compaction command needs 1 argument"));
    await session.call(KV.method.compact, { revision, physical });
    write(`compacted revision ${revision}\n`);
  },
});

function parseRevision(text: string): bigint {
  try {
    return BigInt(parseGoDecimal(text));
  } catch (error) {
    throw new CtlError(ExitCode.error, getErrorMessage(error));
  }
}
