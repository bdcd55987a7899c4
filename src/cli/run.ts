/**
 * Selects and runs a command. An expected error is printed in one line, with exit code 2 for bad usage and 1 otherwise.
 */

import { EnvironmentError, RefusedError, UsageError } from "#lib/errors.ts";
import { unknownVariables, unknownVariableWarning } from "#lib/flags/unknown-variables.ts";
import { suggestion } from "#lib/suggestion.ts";
import { refuseRemoved } from "#tools/removed-commands.ts";
import { type Command, expandHelp, needsHelp, printHelp, printNote } from "./support/command.ts";

/** Commands are loaded on demand, so `quorate new` does not wait for the service's modules. */
export type CommandLoaders = Readonly<Record<string, CommandEntry>>;

interface CommandEntry {
  /** One line for the list of commands. */
  readonly summary: string;
  readonly load: () => Promise<Command>;
}

export const COMMANDS: CommandLoaders = {
  up: {
    summary: "run a local cluster for development",
    load: async () => (await import("./commands/up.ts")).up,
  },
  serve: {
    summary: "run the discovery service",
    load: async () => (await import("./commands/serve.ts")).serve,
  },
  backup: {
    summary: "back up the discovery service's registry",
    load: async () => (await import("./commands/backup.ts")).backup,
  },
  registry: {
    summary: "move the registry between SQLite and etcd, or restore a backup",
    load: async () => (await import("./commands/registry.ts")).registry,
  },
  node: {
    summary: "run an etcd-compatible cluster member or proxy",
    load: async () => (await import("./commands/node.ts")).node,
  },
  new: {
    summary: "create a discovery token and print its URL",
    load: async () => (await import("./commands/new.ts")).newToken,
  },
  token: {
    summary: "list, inspect, extend and delete discovery tokens",
    load: async () => (await import("./commands/token/token.ts")).token,
  },
  discover: {
    summary: "register a member, wait for its peers and print etcd's settings",
    load: async () => (await import("./commands/discover.ts")).discover,
  },
  join: {
    summary: "run etcd, and replace a dead member if this machine is new",
    load: async () => (await import("./commands/join.ts")).join,
  },
  doctor: {
    summary: "diagnose a cluster that does not form or is unhealthy",
    load: async () => (await import("./commands/doctor.ts")).doctor,
  },
  pki: {
    summary: "create and manage TLS certificates",
    load: async () => (await import("./commands/pki/pki.ts")).pki,
  },
  ctl: {
    summary: "manage keys and clusters with etcdctl's commands",
    load: async () => (await import("./commands/ctl.ts")).ctl,
  },
};

const HELP_HINT = "; `quorate --help` lists the commands";

function help(commands: CommandLoaders): string {
  const list = Object.entries(commands).map(([name, { summary }]) => `  ${name.padEnd(10)} ${summary}`);
  return `quorate: discovery and bootstrap for etcd clusters

Usage: quorate COMMAND [FLAGS]

Commands:
${list.join("\n")}
  version    print the version

Run \`quorate help COMMAND [SUBCOMMAND]\` for a command's flags.
Flags can also be set as environment variables: --max-size is QUORATE_MAX_SIZE.
\`quorate node\` uses the prefix ETCD_, and \`quorate ctl\` uses ETCDCTL_.
`;
}

/** The other commands are loaded only when there is a variable that this one does not know. */
async function warningsFor({ flags }: Command, commands: CommandLoaders): Promise<readonly string[]> {
  if (unknownVariables(process.env, []).length === 0) return [];
  if (unknownVariables(process.env, [flags]).length === 0) return [];
  const all = await Promise.all(Object.values(commands).map(async ({ load }) => (await load()).flags));
  return unknownVariables(process.env, all).map((name) => unknownVariableWarning(name, all));
}

/** @returns the exit code: 0 done, 1 failed, 2 bad usage; a command may add its own. */
export async function runCli(argv: readonly string[], commands: CommandLoaders = COMMANDS): Promise<number> {
  const [name, ...rest] = expandHelp(argv);
  try {
    if (needsHelp(name)) return printHelp(help(commands), name);
    if (["version", "--version", "-version"].includes(name)) {
      const { VERSION } = await import("#lib/version.ts");
      process.stdout.write(`quorate ${VERSION}\n`);
      return 0;
    }
    refuseRemoved(`quorate ${name}`);
    const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
    if (command === undefined)
      throw new UsageError(
        `unknown command ${JSON.stringify(name)}${suggestion("", name, Object.keys(commands)) || HELP_HINT}`,
      );
    const loaded = await command.load();
    return await loaded.run(rest, await warningsFor(loaded, commands));
  } catch (error) {
    if (error instanceof RefusedError || error instanceof EnvironmentError) {
      printNote(error.message);
      return error instanceof UsageError ? 2 : 1;
    }
    throw error;
  }
}
