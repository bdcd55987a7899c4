/** `watch` and `exec-watch`. Source: etcd `etcdctl/ctlv2/command/{watch,exec_watch}_command.go@v3.4.23`. */

import { boolean, withShort } from "#lib/flags/flags.ts";
import { goDecimal } from "#lib/flags/go-values.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import { onInterrupt } from "#tools/ctl/interruption.ts";
import { write } from "#tools/ctl/output.ts";
import { runProgram } from "#tools/ctl/run-program.ts";
import { refuse, refusePlainly } from "../failures.ts";
import { type KeysResponse, watchKey } from "../keys.ts";
import { printResponse } from "../print.ts";
import type { V2Session } from "../session.ts";

const FLAGS = {
  "after-index": goDecimal("start after this index, which may be in the past"),
  recursive: withShort("r", boolean("also watch all keys in the directory")),
};

export const watch: Command<V2Session> = command({
  usage: "watch [options] <key>",
  flags: { ...FLAGS, forever: withShort("f", boolean("keep watching after the first change")) },
  async run(session, [key], flags) {
    if (key === undefined) refuse("key required");
    for await (const response of changes(session, key, flags)) {
      if (response.node.dir === true) continue;
      if (flags.recursive) write(`[${response.action}] ${response.node.key}\n`);
      printResponse(response, session.values.output);
      if (!flags.forever) return;
    }
  },
});

export const execWatch: Command<V2Session> = command({
  usage: "exec-watch [options] <key> -- <command> [args...]",
  more: `The command receives each change in ETCD_WATCH_ACTION, ETCD_WATCH_KEY, ETCD_WATCH_VALUE
  and ETCD_WATCH_MODIFIED_INDEX.`,
  flags: FLAGS,
  async run(session, args, flags, afterDashes = []) {
    if (args.length < 2) refuse("key and command to exec required");
    // If all arguments follow `--`, etcdctl uses the last one as the key.
    const at = afterDashes.length === args.length ? args.length - 1 : 0;
    const key = args[at] ?? "";
    const program = args.toSpliced(at, 1);
    const stopping = new AbortController();
    let failure = "";
    const handle = async ({ action, node }: KeysResponse): Promise<void> => {
      const failed = await runProgram(program, {
        ...session.environment,
        ETCD_WATCH_ACTION: action,
        ETCD_WATCH_MODIFIED_INDEX: String(node.modifiedIndex),
        ETCD_WATCH_KEY: node.key,
        ETCD_WATCH_VALUE: node.value ?? "",
      });
      if (failed?.isMissing !== true) return;
      failure = failed.message;
      stopping.abort();
    };
    for await (const response of changes(session, key, flags, stopping.signal)) {
      if (response.node.dir === true) process.stderr.write(`Ignored dir ${response.node.key} change\n`);
      // The next change does not wait for the program.
      else void handle(response);
    }
    if (failure !== "") refusePlainly(failure);
  },
});

/** Yields changes until the process is interrupted or `stopped` aborts. */
async function* changes(
  session: V2Session,
  key: string,
  { afterIndex, recursive }: { readonly afterIndex: number; readonly recursive: boolean },
  stopped: AbortSignal = new AbortController().signal,
): AsyncGenerator<KeysResponse, void, void> {
  const client = await session.connect();
  const signal = AbortSignal.any([onInterrupt().signal, stopped]);
  try {
    yield* watchKey(client, key, { after: afterIndex, isRecursive: recursive, signal });
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}
