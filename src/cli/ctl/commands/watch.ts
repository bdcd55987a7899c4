/** `watch`: prints changes to keys as they happen. Source: etcd `etcdctl/ctlv3/command/watch_command.go`. */

import type { GrpcClient } from "#etcd-api/client/grpc-client.ts";
import type { WatchResponse } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { boolean, type FlagValues, withShort } from "#lib/flags/flags.ts";
import { goDecimal } from "#lib/flags/go-values.ts";
import { resolveFlagValues } from "#lib/flags/parse.ts";
import { goQuote } from "#lib/go/quote.ts";
import { command } from "../command.ts";
import { FlagError, readFlags } from "../command-line/etcdctl-dialect.ts";
import { CtlError, ExitCode, rejectArguments } from "../exit.ts";
import { readInputLines } from "../input.ts";
import { parseKeyRange } from "../key-range.ts";
import { write } from "../output.ts";
import { getEventName, WATCH } from "../printers/keys.ts";
import { getCancelReason, ResumingWatch } from "../resuming-watch.ts";
import { runProgram } from "../run-program.ts";
import type { CtlSession } from "../session.ts";
import { splitWords } from "../split-words.ts";

const FLAGS = {
  interactive: withShort("i", boolean("read 'watch KEY' and 'progress' commands from standard input")),
  prefix: boolean("match all keys with this prefix"),
  rev: goDecimal("revision to start from; 0 watches only new changes"),
  "prev-kv": boolean("also print the previous key and value"),
  "progress-notify": boolean("print periodic progress notifications"),
};
type Values = FlagValues<typeof FLAGS>;

const BAD_ARGUMENT_COUNT = "bad number of arguments";

export const watch = command({
  usage: "watch [options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
  more: `The command after -- runs for each event. It receives ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE,
  ETCD_WATCH_KEY and ETCD_WATCH_VALUE.
  You can also set the range with ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END.`,
  flags: FLAGS,
  async run(session, args, flags, afterDashes) {
    if (flags.interactive) return runInteractive(session);
    const [keys, program] = splitArguments(session, args, afterDashes);
    await follow(session, createWatcher(await session.client(), keys, flags), program);
    throw new CtlError(ExitCode.interrupted, "watch is canceled by the server");
  },
});

type Split = readonly [keys: readonly string[], program: readonly string[]];

/** Separates the key range from the program to run. The range may also come from variables. @throws CtlError */
function splitArguments(
  { environment }: CtlSession,
  args: readonly string[],
  program: readonly string[] | undefined,
): Split {
  const { ETCDCTL_WATCH_KEY: key = "", ETCDCTL_WATCH_RANGE_END: end = "" } = environment;
  if (key === "" && end !== "")
    rejectArguments(`ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${goQuote(end)}`);
  if (program?.length === 0) rejectArguments(`${BAD_ARGUMENT_COUNT} (found separator --, but no commands)`);
  const named = args.slice(0, args.length - (program?.length ?? 0));
  if (key !== "" && named.length > 0)
    rejectArguments(`${BAD_ARGUMENT_COUNT} (found conflicting environment key)`, "unset ETCDCTL_WATCH_KEY");
  const keys = key === "" ? named : [key, ...(end === "" ? [] : [end])];
  if (keys.length === 0)
    rejectArguments(BAD_ARGUMENT_COUNT, "give a key, or watch all keys: watch '' --prefix");
  return [keys, program ?? []];
}

/** Creates a watch on the key or range. @throws CtlError */
function createWatcher(client: GrpcClient, keys: readonly string[], flags: Values): ResumingWatch {
  if (keys.length > 1 && flags.prefix) rejectArguments("`range_end` and `--prefix` are mutually exclusive");
  const { key, rangeEnd } = parseKeyRange(keys, { prefix: flags.prefix, fromKey: false });
  return new ResumingWatch(client, {
    // etcd has no empty key. The smallest key is a zero byte.
    key: key.length === 0 ? Uint8Array.of(0) : key,
    rangeEnd,
    startRevision: BigInt(flags.rev),
    prevKv: flags.prevKv,
    progressNotify: flags.progressNotify,
  });
}

async function follow(
  session: CtlSession,
  watcher: ResumingWatch,
  program: readonly string[],
): Promise<void> {
  for await (const response of watcher.responses()) {
    const { canceled, events, header } = response;
    if (canceled) process.stderr.write(`watch was canceled (${getCancelReason(response)})\n`);
    else if (events.length === 0) write(`progress notify: ${header?.revision ?? 0}\n`);
    session.print(WATCH, response);
    if (program.length > 0) await runForEach(session, response, program);
  }
}

/** Runs the program once for each event. @throws CtlError as soon as a run fails. */
async function runForEach(
  { environment }: CtlSession,
  { header, events }: WatchResponse,
  program: readonly string[],
): Promise<void> {
  for (const { type, kv } of events) {
    const { key, value } = kv ?? { key: new Uint8Array(), value: new Uint8Array() };
    const failed = await runProgram(program, {
      ...environment,
      ETCD_WATCH_REVISION: String(header?.revision ?? 0),
      ETCD_WATCH_EVENT_TYPE: goQuote(getEventName(type)),
      ETCD_WATCH_KEY: goQuote(decodeRawText(key)),
      ETCD_WATCH_VALUE: goQuote(decodeRawText(value)),
    });
    if (failed === undefined) continue;
    const words = `[${program.map(goQuote).join(" ")}]`;
    process.stderr.write(`command ${words} error (${failed.message})\n`);
    throw new CtlError(ExitCode.error, "");
  }
}

/** Starts a concurrent watch for each input line, until the input ends. */
async function runInteractive(session: CtlSession): Promise<never> {
  const client = await session.client();
  const watchers: ResumingWatch[] = [];
  const printInvalid = (line: string, why: string): void => {
    process.stderr.write(`Invalid command ${line} (${why})\n`);
  };
  const failure = Promise.withResolvers<never>();
  const reading = (async (): Promise<never> => {
    for await (const line of readInputLines()) {
      const [verb, ...argv] = splitWords(line);
      if (verb === undefined)
        process.stderr.write(`Invalid command: ${line} (watch and progress supported)\n`);
      else if (verb === "progress") for (const each of watchers) each.requestProgress();
      else if (verb !== "watch") printInvalid(line, "only support watch");
      else if (argv.length === 0 && session.environment["ETCDCTL_WATCH_KEY"] === undefined)
        printInvalid(line, "command type or key is not provided");
      else {
        const [keys, program, flags] = readWatch(session, argv);
        try {
          const watcher = createWatcher(client, keys, flags);
          watchers.push(watcher);
          follow(session, watcher, program).catch(failure.reject);
        } catch (error) {
          printInvalid(line, getErrorMessage(error));
        }
      }
    }
    throw new CtlError(ExitCode.invalidInput, "error reading watch request line: EOF");
  })();
  try {
    return await Promise.race([reading, failure.promise]);
  } finally {
    // An open standard input would keep the process running after a failure.
    process.stdin.destroy();
  }
}

/** Parses the arguments of an interactive `watch` line. @throws CtlError */
function readWatch(session: CtlSession, argv: readonly string[]): readonly [...Split, Values] {
  try {
    const { args, given, afterDashes } = readFlags(FLAGS, argv);
    return [...splitArguments(session, args, afterDashes), resolveFlagValues(FLAGS, given)];
  } catch (error) {
    if (error instanceof FlagError) rejectArguments(error.message);
    throw error;
  }
}
