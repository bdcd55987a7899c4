/** Commands of etcd's form `NAME start [FLAGS]`, which serve until a signal stops them. */

import { UsageError } from "#lib/errors.ts";
import { describeFlags, type FlagGroups } from "#lib/flags/flags.ts";
import type { Logger } from "#lib/log/logger.ts";
import { type Command, needsHelp, printHelp } from "./command.ts";
import { endBySignal, logSignal, stopSignal } from "./stop-signal.ts";
import { surviveExceptions } from "./survive-exceptions.ts";
import { SystemdNotifier } from "./systemd-notify.ts";

export interface Started {
  readonly logger: Logger;
  close(): Promise<void>;
}

export interface StartCommandOptions {
  readonly name: string;
  /** A description without a final period. */
  readonly summary: string;
  readonly flags: FlagGroups;
  /** Returns "help" if the flags include `--help`. */
  readonly start: (argv: readonly string[], warnings: readonly string[]) => Promise<Started | "help">;
}

export function startCommand({ name, summary, flags, start }: StartCommandOptions): Command {
  const usage = `quorate ${name}: ${summary}

Usage: quorate ${name} start [FLAGS]
`;
  const help = `${usage}\n${describeFlags(flags)}\n`;
  return {
    help: usage,
    flags,
    async run(argv, warnings) {
      const [first] = argv;
      if (needsHelp(first)) return printHelp(help, first);
      const at = firstWord(argv);
      if (argv[at] !== "start") {
        throw new UsageError(
          `unknown command ${JSON.stringify(`${name} ${argv[at] ?? first}`)}; use \`quorate ${name} start\``,
        );
      }
      const started = await start(argv.toSpliced(at, 1), warnings);
      if (started !== "help") return untilSignal(started);
      process.stdout.write(help);
      return 0;
    },
  };
}

/**
 * Finds the position of `start`, which may follow flags. As in etcd, any flag without `=` is assumed to take the next
 * argument, even a boolean.
 */
function firstWord(argv: readonly string[]): number {
  let at = 0;
  for (let word = argv[at]; word?.startsWith("-"); word = argv[at]) at += word.includes("=") ? 1 : 2;
  return at;
}

async function untilSignal(started: Started): Promise<never> {
  const { logger } = started;
  surviveExceptions(logger);
  const systemd = new SystemdNotifier(process.env, logger.named("etcdmain/main.go"));
  await systemd.notify("READY=1");
  const signal = await stopSignal(endBySignal);
  logSignal(signal, logger);
  await systemd.notify("STOPPING=1");
  await started.close();
  return endBySignal(signal);
}
