/** `compaction`: discards the history before a revision. Source: etcd `etcdctl/ctlv3/command/compaction_command.go`. */

import { messageOf } from "#lib/errors.ts";
import { boolean } from "#lib/flags/flags.ts";
import { parseGoDecimal } from "#lib/flags/go-values.ts";
import { KV, newCompactionRequest } from "#wire/proto/gen/rpc.ts";
import { command } from "../command.ts";
import { ExitCode, Failure, refuse } from "../exit.ts";
import { write } from "../output.ts";

export const compaction = command({
  usage: "compaction [options] <revision>",
  more: "The given revision and all later ones stay readable.",
  flags: { physical: boolean("wait until the old revisions are removed from the database") },
  async run(session, args, { physical }) {
    const [given, ...more] = args;
    if (given === undefined || more.length > 0) refuse("compaction command needs 1 argument");
    const revision = revisionOf(given);
    const { client } = await session.connect();
    await client.call(KV.Compact, newCompactionRequest({ revision, physical }), session);
    write(`compacted revision ${revision}\n`);
  },
});

function revisionOf(text: string): number {
  try {
    return parseGoDecimal(text);
  } catch (error) {
    throw new Failure(ExitCode.error, messageOf(error));
  }
}
