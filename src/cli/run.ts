/**
 * Selects and runs a command. An expected error is printed in one line, with exit code 2 for bad usage and 1 otherwise.
 */

import {
  describeUnknownVariable,
  findUnknownVariables,
  type UnknownVariable,
} from "#cli/support/unknown-variables.ts";
import { EnvironmentError, hasCode, RefusedError, UsageError } from "#lib/errors.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { type Command, expandHelp, needsHelp, printHelp, printNote } from "./support/command.ts";
import { loadAgent } from "./support/load-agent.ts";
import { formatManual, type Manual, type ManualEntry } from "./support/manual.ts";

/** Commands are loaded on demand, so `quorate new` does not wait for the service's modules. */
export type CommandLoaders = Readonly<Record<string, ManualEntry<Command>>>;

export const CLI_COMMANDS: CommandLoaders = {
  up: {
    group: "Start here",
    summary: "run a local cluster for development",
    load: async () => (await import("./commands/up/up.ts")).up,
  },
  serve: {
    group: "Start here",
    summary: "run the discovery service",
    load: async () => (await import("./commands/serve.ts")).serve,
  },
  new: {
    group: "Start here",
    summary: "create a discovery token and print its URL",
    load: async () => (await import("./commands/new.ts")).newToken,
  },
  node: {
    group: "Run a cluster",
    summary: "run an etcd-compatible cluster member or proxy",
    load: async () => (await import("./commands/node.ts")).node,
  },
  join: {
    group: "Run a cluster",
    summary: "run etcd as a member of a secure, self-healing cluster",
    load: async () => (await loadAgent("join")).join,
  },
  restart: {
    group: "Run a cluster",
    summary: "apply a new setting or version, one machine at a time",
    load: async () => (await loadAgent("restart")).restart,
  },
  leave: {
    group: "Run a cluster",
    summary: "remove a member before its machine stops",
    load: async () => (await loadAgent("leave")).leave,
  },
  resize: {
    group: "Run a cluster",
    summary: "grow or shrink a managed cluster",
    load: async () => (await loadAgent("resize")).resize,
  },
  adopt: {
    group: "Run a cluster",
    summary: "create a signed token for a running cluster",
    load: async () => (await loadAgent("adopt")).adopt,
  },
  discover: {
    group: "Run a cluster",
    summary: "register a member, wait for its peers and print etcd's settings",
    load: async () => (await import("./commands/discover.ts")).discover,
  },
  pki: {
    group: "Run a cluster",
    summary: "create and manage TLS certificates",
    load: async () => (await import("./commands/pki/pki.ts")).pki,
  },
  ctl: {
    group: "Use and repair a cluster",
    summary: "manage keys and clusters with etcdctl's commands",
    load: async () => (await import("./commands/ctl.ts")).ctl,
  },
  credentials: {
    group: "Use and repair a cluster",
    summary: "create a client certificate for an application",
    load: async () => (await loadAgent("credentials")).credentials,
  },
  status: {
    group: "Use and repair a cluster",
    summary: "show the health of a cluster and each of its machines",
    load: async () => (await loadAgent("status")).status,
  },
  doctor: {
    group: "Use and repair a cluster",
    summary: "diagnose a cluster that does not form or is unhealthy",
    load: async () => (await import("./commands/doctor.ts")).doctor,
  },
  recover: {
    group: "Use and repair a cluster",
    summary: "recover a cluster that has lost its quorum or its machines",
    load: async () => (await loadAgent("recover")).recover,
  },
  backup: {
    group: "Use and repair a cluster",
    summary: "take, list and fetch a cluster's backups",
    load: async () => (await loadAgent("backup")).backup,
  },
  restore: {
    group: "Use and repair a cluster",
    summary: "bring keys back, or take a cluster back to an earlier moment",
    load: async () => (await loadAgent("restore")).restore,
  },
  token: {
    group: "Operate the discovery service",
    summary: "list, show, edit, extend and delete discovery tokens",
    load: async () => (await import("./commands/token/token.ts")).token,
  },
  registry: {
    group: "Operate the discovery service",
    summary: "back up, restore or move the discovery service's registry",
    load: async () => (await import("./commands/registry/registry.ts")).registry,
  },
  docs: {
    group: "Get help",
    summary: "print a page of the documentation",
    load: async () => (await import("./commands/docs.ts")).docs,
  },
  completion: {
    group: "Get help",
    summary: "print a completion script for a shell",
    load: async () => (await import("./commands/completion.ts")).completion,
  },
};

export const QUORATE: Manual = {
  help: "quorate: discovery and bootstrap for etcd clusters\n\nUsage: quorate COMMAND [FLAGS]",
  examples: [
    "# Watch a cluster form on this machine\nquorate up",
    "# Run the service, and create a token in a second terminal\nquorate serve\nquorate new --size 3",
    "# Learn about a command\nquorate help serve",
  ],
  flags: {},
  subcommands: {
    ...CLI_COMMANDS,
    help: describeBuiltIn("print a command's flags and examples", "quorate help serve"),
    version: describeBuiltIn("print the version", "quorate version"),
  },
};

export const MORE_HELP = `Flags can also be set as environment variables: --max-size is QUORATE_MAX_SIZE.
\`quorate node\` uses the prefix ETCD_, and \`quorate ctl\` uses ETCDCTL_.`;

/** Other names of commands, which help does not show. */
const SYNONYMS: ReadonlyMap<string, string> = new Map([
  ["token create", "new"],
  ["token new", "new"],
  ["ctl completion", "completion"],
]);

/** Describes a command that `runCli` handles itself. */
function describeBuiltIn(summary: string, example: string): ManualEntry {
  const manual = { help: summary, examples: [example], flags: {}, argumentWords: [] };
  return { group: "Get help", summary, load: () => Promise.resolve(manual) };
}

/**
 * Returns the `QUORATE_` variables that no command knows. It only loads the other commands if `command` does
 * not know one of the variables.
 */
async function listUnknownVariables(
  command: Command,
  commands: CommandLoaders,
): Promise<readonly UnknownVariable[]> {
  if (findUnknownVariables(process.env, []).length === 0) return [];
  const getVariableFlags = (each: Command): Manual["flags"] => each.variableFlags ?? each.flags;
  if (findUnknownVariables(process.env, [getVariableFlags(command)]).length === 0) return [];
  const all = await Promise.all(
    Object.values(commands).map(({ load }) => load().then(getVariableFlags, ignoreMissingAgent)),
  );
  return findUnknownVariables(process.env, all).map((name) => ({
    name,
    warning: describeUnknownVariable(name, all),
  }));
}

function ignoreMissingAgent(error: unknown): Manual["flags"] {
  if (hasCode(error, "agent_missing")) return {};
  throw error;
}

/**
 * Runs a command line, and returns the exit code: 0 for success, 1 for failure and 2 for bad usage. A command may add
 * its own.
 */
export async function runCli(
  argv: readonly string[],
  commands: CommandLoaders = CLI_COMMANDS,
): Promise<number> {
  const words = expandHelp(argv);
  const synonym = SYNONYMS.get(words.slice(0, 2).join(" "));
  const [name, ...rest] = synonym === undefined ? words : [synonym, ...words.slice(2)];
  try {
    if (needsHelp(name)) return printHelp(formatManual(QUORATE, MORE_HELP), name === undefined);
    if (["version", "--version", "-version", "-v", "-V"].includes(name)) {
      const { VERSION } = await import("#lib/version.ts");
      process.stdout.write(`quorate ${VERSION}\n`);
      return 0;
    }
    if (name === "__complete") {
      const found = await (await import("./support/complete.ts")).complete(QUORATE, rest);
      process.stdout.write(found?.map((line) => `${line}\n`).join("") ?? "");
      return found === undefined ? 1 : 0;
    }
    const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
    if (command === undefined)
      throw (await import("./support/unknown-command.ts")).createUnknownCommandError(
        name,
        Object.keys(commands),
      );
    const loaded = await command.load();
    return await loaded.run(rest, await listUnknownVariables(loaded, commands));
  } catch (error) {
    if (error instanceof RefusedError || error instanceof EnvironmentError) {
      printNote(hideSecrets(error.message));
      return error instanceof UsageError ? 2 : 1;
    }
    throw error;
  }
}
