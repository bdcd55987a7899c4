/**
 * Classifies doctor's arguments by their form: token URLs, domains, endpoints, data directories and member settings.
 */

import { existsSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { isJoinUrl } from "#client/signed/join-url.ts";
import { UsageError } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { type InspectedLaunch, LOCAL_SITE, parseInvocation } from "./files/launch.ts";
import { readLaunches } from "./files/read-launches.ts";
import { error } from "./finding.ts";
import { requireExpectedError } from "./node-messages.ts";
import { type InspectedSettings, readNode, WRAPPER_VARIABLES } from "./read-node.ts";

export interface Subject {
  /** Includes join URLs, with their secrets. */
  readonly tokenUrls: readonly string[];
  readonly domains: readonly string[];
  /** Client URLs. */
  readonly endpoints: readonly string[];
  readonly dataDirs: readonly string[];
  readonly nodes: readonly InspectedSettings[];
}

const DEFAULT_ENDPOINT = "http://127.0.0.1:2379";

/**
 * Works out what to examine. Without arguments, that is the member in the `ETCD_` variables, or else the local
 * endpoint.
 * @param args The positional arguments.
 * @param command A member's command line, with or without the program.
 * @throws UsageError for an argument of no known form.
 */
export function readSubject(
  args: readonly string[],
  command: readonly string[] | undefined,
  environment: Environment,
): Subject {
  const subject = {
    tokenUrls: [] as string[],
    domains: [] as string[],
    endpoints: [] as string[],
    dataDirs: [] as string[],
    nodes: [] as InspectedSettings[],
  };
  for (const arg of args) {
    if (isJoinUrl(arg) && !existsSync(arg)) {
      subject.tokenUrls.push(arg);
      continue;
    }
    if (existsSync(arg) || /^[^:]*\.service$/.test(arg)) {
      if (existsSync(arg) && statSync(arg).isDirectory()) subject.dataDirs.push(arg);
      else subject.nodes.push(...readFile(arg, environment));
      continue;
    }
    if (/^[^:]*(?:\/|\.(?:ya?ml|json|conf|env)$)/.test(arg))
      throw new UsageError(`${hideSecrets(arg)} does not exist, or you do not have access to it`);
    for (const part of arg.split(",").map((each) => each.trim())) {
      if (/^https?:\/\/[^/]+\/./.test(part)) subject.tokenUrls.push(part);
      else if (/^https?:\/\/[^/]+\/?$/.test(part)) subject.endpoints.push(part.replace(/\/$/, ""));
      else if (/^(?:\[[\da-f:.]+\]|[\w.-]+):\d+$/i.test(part)) subject.endpoints.push(`http://${part}`);
      else if (isIP(part) === 4) subject.endpoints.push(`http://${part}:2379`);
      else if (/^[\w-]+(?:\.[\w-]+)+\.?$/.test(part)) subject.domains.push(part);
      else {
        throw new UsageError(
          `${JSON.stringify(hideSecrets(part))} is not a discovery URL, domain, endpoint (http://HOST:PORT), directory or file`,
          { advice: "put a member's command line after --, as in `quorate doctor -- etcd --name infra1 …`" },
        );
      }
    }
  }
  const hasVariables = Object.keys(environment).some(
    (name) => name.startsWith("ETCD_") && !WRAPPER_VARIABLES.test(name),
  );
  if (command !== undefined || (args.length === 0 && hasVariables)) {
    subject.nodes.push(readNode(parseCommandLaunch(command ?? [], environment)));
  } else if (args.length === 0) {
    subject.endpoints.push(DEFAULT_ENDPOINT);
  }
  return subject;
}

/** Parses the command line after `--`. The program may be missing, or have any name. */
function parseCommandLaunch(command: readonly string[], environment: Environment): InspectedLaunch {
  const first = command.findIndex((word) => word.startsWith("-"));
  const invocation = parseInvocation(command, environment);
  if (invocation === undefined && first === -1 && command.length > 0)
    throw new UsageError(
      `expected etcd's command line after --, without quotes around it, but got ${JSON.stringify(hideSecrets(command.join(" ")))}`,
    );
  return {
    program: undefined,
    argv: command.slice(first),
    environment,
    ...invocation,
    origin: "",
    site: LOCAL_SITE,
    findings: [],
  };
}

function readFile(path: string, environment: Environment): readonly InspectedSettings[] {
  try {
    return readLaunches(path, environment).map((launch) => readNode(launch));
  } catch (failure) {
    const { code, message } = requireExpectedError(failure);
    const finding =
      code === "file_unreadable"
        ? error(code, message, "pass a configuration file, and run doctor as a user that can read it")
        : error(
            "file_not_understood",
            `doctor cannot check ${path}: ${message}`,
            "correct the file, or pass the member's command line: `quorate doctor -- etcd --name …`",
          );
    return [
      { launch: { ...parseCommandLaunch([], {}), origin: path }, config: undefined, findings: [finding] },
    ];
  }
}
