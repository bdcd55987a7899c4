/** What a person has of a cluster, told by its form: a token's URL, a domain, endpoints, a folder, a node's settings. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { EnvironmentError, messageOf, RefusedError, UsageError } from "../../lib/errors.ts";
import { silentLogger } from "../../lib/logger.ts";
import { readNodeConfig } from "../../node/config/node.ts";
import type { NodeConfig } from "../../node/config/node-config.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface Subject {
  readonly tokenUrls: readonly string[];
  readonly domains: readonly string[];
  /** Client URLs. */
  readonly endpoints: readonly string[];
  readonly dataDirs: readonly string[];
  /** A node's; a sentence where they are refused. */
  readonly nodes: readonly (NodeConfig | string)[];
}

const DEFAULT_ENDPOINT = "http://127.0.0.1:2379";

/**
 * @param things Arguments that are no flags.
 * @param command A node's command line, the program first or not; undefined without one.
 * @throws UsageError for what is none of them.
 */
export function readSubject(
  things: readonly string[],
  command: readonly string[] | undefined,
  environment: Environment,
): Subject {
  const subject = {
    tokenUrls: [] as string[],
    domains: [] as string[],
    endpoints: [] as string[],
    dataDirs: [] as string[],
    nodes: [] as (NodeConfig | string)[],
  };
  for (const thing of things) {
    if (existsSync(thing)) {
      if (statSync(thing).isDirectory()) subject.dataDirs.push(thing);
      else subject.nodes.push(readNodeFile(thing));
      continue;
    }
    for (const part of thing.split(",").map((each) => each.trim())) {
      if (/^https?:\/\/[^/]+\/./.test(part)) subject.tokenUrls.push(part);
      else if (/^https?:\/\/[^/]+\/?$/.test(part)) subject.endpoints.push(part.replace(/\/$/, ""));
      else if (/^(?:\[[\da-f:.]+\]|[\w.-]+):\d+$/i.test(part)) subject.endpoints.push(`http://${part}`);
      else if (isIP(part) === 4) subject.endpoints.push(`http://${part}:2379`);
      else if (/^[\w-]+(?:\.[\w-]+)+\.?$/.test(part)) subject.domains.push(part);
      else {
        throw new UsageError(
          `${JSON.stringify(part)} is no token's URL, domain, endpoint (http://HOST:PORT), folder or file; ` +
            "a node's own flags stand behind --, as in `quorate doctor -- etcd --name infra1 …`",
        );
      }
    }
  }
  const hasVariables = Object.keys(environment).some((name) => name.startsWith("ETCD_"));
  if (command !== undefined || (things.length === 0 && hasVariables)) {
    subject.nodes.push(readNode(withoutProgram(command ?? []), environment));
  } else if (things.length === 0) {
    subject.endpoints.push(DEFAULT_ENDPOINT);
  }
  return subject;
}

/** `etcd --name …` and `quorate node --name …`, as they stand in a unit file. */
function withoutProgram(command: readonly string[]): readonly string[] {
  const first = command.findIndex((word) => word.startsWith("-"));
  return first === -1 ? [] : command.slice(first);
}

/** etcd's own file, or one with its variables, as systemd and packages have it. */
function readNodeFile(path: string): NodeConfig | string {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    throw new EnvironmentError("file_unreadable", `cannot read ${path}: ${messageOf(error)}`, {
      cause: error,
    });
  }
  const [, command] = /^ExecStart=[-@:+!]*((?:.*\\\n)*.*)$/m.exec(text) ?? [];
  if (command !== undefined) {
    const words = command.replaceAll(/\s*\\\n\s*/g, " ");
    throw new UsageError(
      `${path} is a unit of systemd; ask with the command that it starts: quorate doctor -- ${words}`,
    );
  }
  const variables = [...text.matchAll(/^\s*(?:export\s+)?(ETCD_[A-Z\d_]+)=(.*)$/gm)].map(
    ([, name = "", value = ""]) => [name, value.trim().replace(/^(["'])(.*)\1$/, "$2")] as const,
  );
  return variables.length > 0
    ? readNode([], Object.fromEntries(variables))
    : readNode(["--config-file", path], {});
}

function readNode(argv: readonly string[], environment: Environment): NodeConfig | string {
  try {
    const read = readNodeConfig(argv, environment, silentLogger);
    if (read.type === "run") return read.config;
    throw new UsageError(`a node that is started with --${read.type} does nothing else`);
  } catch (error) {
    // Also what is bad usage of a node: it is the node that is asked about.
    if (error instanceof RefusedError || error instanceof EnvironmentError) return error.message;
    throw error;
  }
}
