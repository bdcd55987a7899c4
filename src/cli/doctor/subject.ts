/**
 * Classifies doctor's arguments by their form: token URLs, domains, endpoints, data directories and member settings.
 */

import { existsSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { WRAPPER_VARIABLES } from "#cli/support/unknown-variables.ts";
import { isHashedLabel } from "#discovery/rules/dns/domain-name.ts";
import { isJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { UsageError } from "#lib/errors.ts";
import { adviseAsciiDomain } from "#lib/flags/ascii-domain.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { type InspectedLaunch, LOCAL_SITE, parseInvocation } from "./files/launch.ts";
import type { ServiceUnit } from "./files/unit.ts";
import { error, requireExpectedError } from "./finding.ts";
import type { InspectedSettings } from "./read-node.ts";

export interface Subject {
  /** Includes join URLs, with their secrets. */
  readonly tokenUrls: readonly string[];
  readonly domains: readonly string[];
  /** Client URLs. */
  readonly endpoints: readonly string[];
  readonly dataDirs: readonly string[];
  readonly nodes: readonly InspectedSettings[];
  /** The units that start a discovery service. */
  readonly services: readonly ServiceUnit[];
}

const DEFAULT_ENDPOINT = "http://127.0.0.1:2379";

/**
 * Works out what to examine. Without arguments, that is the cluster in `ETCDCTL_ENDPOINTS` and the member in the
 * `ETCD_` variables, or else the local endpoint.
 * @param args The positional arguments.
 * @param command A member's command line, with or without the program.
 * @throws UsageError for an argument of no known form.
 */
export async function readSubject(
  args: readonly string[],
  command: readonly string[] | undefined,
  environment: Environment,
): Promise<Subject> {
  const subject = {
    tokenUrls: [] as string[],
    domains: [] as string[],
    endpoints: [] as string[],
    dataDirs: [] as string[],
    nodes: [] as InspectedSettings[],
    services: [] as ServiceUnit[],
  };
  for (const arg of args) {
    if (isJoinUrl(arg) && !existsSync(arg)) {
      subject.tokenUrls.push(arg);
      continue;
    }
    if (existsSync(arg) || /^[^:]*\.service$/.test(arg)) {
      if (existsSync(arg) && statSync(arg).isDirectory()) subject.dataDirs.push(arg);
      else {
        const { nodes = [], services = [] } = await readFile(arg);
        subject.nodes.push(...nodes);
        subject.services.push(...services);
      }
      continue;
    }
    if (/^[^:]*(?:\/|\.(?:ya?ml|json|conf|env)$)/.test(arg))
      throw new UsageError(`${hideSecrets(arg)} does not exist, or you do not have access to it`);
    for (const part of arg.split(",").map((each) => each.trim())) {
      if (/^https?:\/\/[^/]+\/./.test(part)) subject.tokenUrls.push(part);
      else if (/^https?:\/\/[^/]+\/?$/.test(part)) subject.endpoints.push(part.replace(/\/$/, ""));
      else if (/^(?:\[[\da-f:.]+\]|[\w.-]+):\d+$/i.test(part)) subject.endpoints.push(`http://${part}`);
      else if (isIP(part) === 4) subject.endpoints.push(`http://${part}:2379`);
      // Any other single word is more likely a mistyped file than a short domain.
      else if (/^[\w-]+(?:\.[\w-]+)+\.?$/.test(part) || isHashedLabel(part)) subject.domains.push(part);
      else {
        throw new UsageError(
          `${JSON.stringify(hideSecrets(part))} is not a discovery URL, domain, endpoint (http://HOST:PORT), directory or file`,
          {
            advice:
              adviseAsciiDomain(part) ??
              "write a domain in full, and put a member's command line after --, as in `quorate doctor -- etcd --name infra1 …`",
          },
        );
      }
    }
  }
  const clientEndpoints = args.length === 0 && command === undefined ? readClientEndpoints(environment) : [];
  subject.endpoints.push(...clientEndpoints);
  // `quorate up` sets ETCD_DISCOVERY along with the endpoints, and that alone does not describe a member.
  const hasVariables = Object.keys(environment)
    .filter((name) => name !== "ETCD_DISCOVERY" || clientEndpoints.length === 0)
    .some((name) => name.startsWith("ETCD_") && !WRAPPER_VARIABLES.test(name));
  if (command !== undefined || (args.length === 0 && hasVariables)) {
    subject.nodes.push(await readNode(parseCommandLaunch(command ?? [], environment)));
  } else if (args.length === 0 && clientEndpoints.length === 0) {
    subject.endpoints.push(DEFAULT_ENDPOINT);
  }
  return subject;
}

/** Reads `ETCDCTL_ENDPOINTS`. As in etcdctl, an endpoint without a scheme uses TLS if a TLS file is set. */
function readClientEndpoints(environment: Environment): readonly string[] {
  const scheme = environment["ETCDCTL_CACERT"] || environment["ETCDCTL_CERT"] ? "https" : "http";
  const parts = (environment["ETCDCTL_ENDPOINTS"] ?? "").split(",").map((part) => part.trim());
  return parts.filter(Boolean).map((part) => {
    const url = part.includes("://") ? part.replace(/\/$/, "") : `${scheme}://${part}`;
    if (/^https?:\/\/[^/@]+:\d+$/.test(url)) return url;
    throw new UsageError(`doctor cannot check ${JSON.stringify(hideSecrets(part))} in ETCDCTL_ENDPOINTS`, {
      advice: "pass a client URL with a port, as in `quorate doctor http://10.0.1.11:2379`",
    });
  });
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

async function readFile(path: string): Promise<Partial<Pick<Subject, "nodes" | "services">>> {
  const { findServiceUnit, readLaunch } = await import("./files/read-launch.ts");
  try {
    const service = findServiceUnit(path);
    if (service !== undefined) return { services: [service] };
    return { nodes: [await readNode(readLaunch(path))] };
  } catch (failure) {
    const { code, problem, advice } = requireExpectedError(failure);
    const finding =
      code === "file_unreadable"
        ? error(code, problem, "pass a configuration file, and run doctor as a user that can read it")
        : error(
            "file_not_understood",
            `doctor cannot check ${path}: ${problem}`,
            advice ??
              "if this file is meant to start a member, correct it, or pass the member's command line: `quorate doctor -- etcd --name …`; otherwise pass the unit of a member or a discovery service",
          );
    const launch = { ...parseCommandLaunch([], {}), origin: path };
    return { nodes: [{ launch, config: undefined, findings: [finding] }] };
  }
}

/** Loads the node's own parser, which most targets do not need. */
async function readNode(launch: InspectedLaunch): Promise<InspectedSettings> {
  return (await import("./read-node.ts")).readNode(launch);
}
