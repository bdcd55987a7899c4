/** `quorate ctl`: the operator's commands, which live in `src/tools/ctl`. */
import { runCtl } from "#tools/ctl/ctl.ts";
import type { Command } from "../support/command.ts";

export const ctl: Command = { flags: {}, run: async (argv) => runCtl(argv, process.env) };
