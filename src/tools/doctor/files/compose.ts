/** Finds members among the services of a compose file. Source: the Compose Specification. */

import { homedir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { parseEnv } from "node:util";
import type { Environment } from "#lib/flags/parse.ts";
import { error, type Finding } from "../finding.ts";
import { localFiles } from "./file-tree.ts";
import {
  dropHelperVariables,
  type InspectedLaunch,
  LOCAL_SITE,
  type Mount,
  parseContainerInvocation,
  resolveMountedPath,
  unknownInvocation,
} from "./launch.ts";
import { ANY_VARIABLE, isUnknown, unknownValue } from "./unknown-value.ts";
import { splitShellWords } from "./words.ts";
import { getListAt, getMappingEntries, getTextAt, getTextsAt, getValueAt } from "./yaml-values.ts";

type Services = readonly (readonly [name: string, service: unknown])[];

/** Returns the members that a compose file starts. @throws RefusedError for a quote that is not closed. */
export function readCompose(path: string, document: unknown, shell: Environment): readonly InspectedLaunch[] {
  const folder = dirname(resolve(path));
  const variables = { ...parseEnv(localFiles.read(join(folder, ".env")) ?? ""), ...shell };
  const services: Services = getMappingEntries(
    JSON.parse(getTextAt(document, "services"), (_key, value: unknown) =>
      typeof value === "string" ? interpolate(value, variables) : value,
    ),
  );
  const override = path.replace(/(?:\.ya?ml)?$/, ".override$&");
  if (
    getValueAt(document, "include") !== undefined ||
    services.some(([, service]) => getValueAt(service, "extends") !== undefined) ||
    localFiles.read(override) !== undefined
  ) {
    const reason = `\`include\`, \`extends\` or ${basename(override)} adds settings, which \`docker compose config\` prints as one file`;
    return [{ ...unknownInvocation(reason), origin: path, site: LOCAL_SITE, findings: [] }];
  }
  const hosts = collectHosts(services);
  const isOpen =
    getMappingEntries(getValueAt(document, "networks")).some(([, network]) =>
      Boolean(getValueAt(network, "external")),
    ) || [...hosts.keys()].some(isUnknown);
  return services.flatMap(([name, service]): InspectedLaunch[] => {
    const entryPoint = readWords(service, "entrypoint");
    const args = readWords(service, "command");
    const image = getTextAt(service, "image");
    const isBuilt = getValueAt(service, "build") !== undefined;
    const environment = readEnvironment(service, folder, variables);
    const invocation = parseContainerInvocation({ image, isBuilt, entryPoint, args, environment });
    if (invocation === undefined) return [];
    const mounts = getListAt(service, "volumes").map((volume) => parseMount(volume, folder));
    const isLocal = getTextAt(service, "network_mode") === "host";
    return [
      {
        ...invocation,
        image,
        environment: dropHelperVariables(invocation.environment, [...entryPoint, ...args].join(" ")),
        origin: `${path}, service ${name}`,
        site: {
          network: isLocal ? "local" : "container",
          published: getListAt(service, "ports").map((port) =>
            Number.parseInt(getTextAt(port, "target") || getTextAt(port).replace(/.*:/, ""), 10),
          ),
          localPath: (file) => resolveMountedPath(mounts, getTextAt(service, "working_dir"), file),
          ...(isLocal || isOpen ? {} : { hosts }),
        },
        findings: [...assessPublished(name, service, services)],
      },
    ];
  });
}

/**
 * An unset variable is unknown rather than empty, because the shell that runs Compose may have variables that doctor's
 * shell lacks.
 */
const unsetVariable = (name: string): string => unknownValue(`the variable ${name} is not set here`);

function interpolate(text: string, variables: Environment): string {
  const reference = /\$(?:\$|(\w+)|\{(\w+)(?:(:?[-+?])((?:[^{}]|\{[^{}]*\})*))?\})/g;
  return text.replaceAll(
    reference,
    (_all, bare?: string, braced?: string, operator: string = "", operand: string = "") => {
      const name = bare ?? braced;
      if (name === undefined) return "$";
      const value = operator.startsWith(":") ? variables[name] || undefined : variables[name];
      if (operator.endsWith("+")) return value === undefined ? "" : interpolate(operand, variables);
      return value ?? (operator.endsWith("-") ? interpolate(operand, variables) : unsetVariable(name));
    },
  );
}

function readWords(service: unknown, key: string): readonly string[] {
  const value = getValueAt(service, key);
  return typeof value === "string" ? splitShellWords(value) : getTextsAt(value);
}

function readEnvironment(service: unknown, folder: string, variables: Environment): Environment {
  const environment: Record<string, string | undefined> = {};
  for (const entry of getListAt(service, "env_file")) {
    const path = resolve(folder, getTextAt(entry, "path") || getTextAt(entry));
    const text = localFiles.read(path);
    if (text === undefined && getValueAt(entry, "required") !== false)
      environment[ANY_VARIABLE] = unknownValue(`the env_file ${path} does not exist here`);
    const values = parseEnv(text ?? "");
    for (const [name, value = ""] of Object.entries(values))
      environment[name] = interpolate(value, { ...values, ...variables });
  }
  const given = getValueAt(service, "environment");
  const pairs = Array.isArray(given)
    ? getTextsAt(given).map((each) => each.split(/=(.*)/s))
    : getMappingEntries(given);
  for (const [name = "", value] of pairs)
    environment[name] =
      getValueAt(value) === undefined ? (variables[name] ?? unsetVariable(name)) : getTextAt(value);
  return environment;
}

function parseMount(volume: unknown, folder: string): Mount {
  const [source = "", target] =
    typeof volume === "string"
      ? volume.split(":")
      : [getTextAt(volume, "source"), getTextAt(volume, "target")];
  if (target === undefined) return { source: undefined, target: source };
  return {
    source: /^[./~]/.test(source) ? resolve(folder, source.replace(/^~/, homedir())) : undefined,
    target,
  };
}

function collectHosts(services: Services): ReadonlyMap<string, string> {
  return new Map(
    services.flatMap(([name, service]) => {
      const own = [
        name,
        ...getTextsAt(service, "container_name"),
        ...getTextsAt(service, "hostname"),
        ...getMappingEntries(getValueAt(service, "networks")).flatMap(([, network]) =>
          ["aliases", "ipv4_address", "ipv6_address"].flatMap((key) => getTextsAt(network, key)),
        ),
      ];
      const extra =
        `${getTextAt(service, "extra_hosts")} ${getTextAt(service, "links")}`.match(/[\w.-]+/g) ?? [];
      return [
        ...extra.map((host) => [host, host] as const),
        ...own.map((host) => [host.toLowerCase(), name] as const),
      ];
    }),
  );
}

/** Two services cannot publish the same port of the host. */
function* assessPublished(name: string, service: unknown, services: Services): Generator<Finding> {
  const listHostPorts = (one: unknown): readonly string[] =>
    getTextsAt(one, "ports").flatMap((port) => /^.*\d(?=:\d+$)/.exec(port) ?? []);
  for (const port of listHostPorts(service).filter((each) => !isUnknown(each))) {
    const [first] = services.find(([, other]) => listHostPorts(other).includes(port)) ?? [];
    if (first !== name)
      yield error(
        "port_in_use",
        `the services ${first} and ${name} both publish port ${port}`,
        "give each service its own host port in `ports`",
      );
  }
}
