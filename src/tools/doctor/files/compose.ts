/** Finds members among the services of a compose file. Source: the Compose Specification. */

import { homedir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { parseEnv } from "node:util";
import type { Environment } from "#lib/flags/parse.ts";
import { error, type Finding } from "../finding.ts";
import { localFiles } from "./file-tree.ts";
import {
  containerInvocation,
  HERE,
  type Launch,
  type Mount,
  mountedPath,
  unknownInvocation,
  withoutHelpers,
} from "./launch.ts";
import { ANY_VARIABLE, isUnknown, unknownValue } from "./unknown-value.ts";
import { shellWords } from "./words.ts";
import { entriesOf, listAt, textAt, textsAt, valueAt } from "./yaml-values.ts";

type Services = readonly (readonly [name: string, service: unknown])[];

/** Returns the members that a compose file starts. @throws RefusedError for a quote that is not closed. */
export function readCompose(path: string, document: unknown, shell: Environment): readonly Launch[] {
  const folder = dirname(resolve(path));
  const variables = { ...parseEnv(localFiles.read(join(folder, ".env")) ?? ""), ...shell };
  const services: Services = entriesOf(
    JSON.parse(textAt(document, "services"), (_key, value: unknown) =>
      typeof value === "string" ? interpolate(value, variables) : value,
    ),
  );
  const override = path.replace(/(?:\.ya?ml)?$/, ".override$&");
  if (
    valueAt(document, "include") !== undefined ||
    services.some(([, service]) => valueAt(service, "extends") !== undefined) ||
    localFiles.read(override) !== undefined
  ) {
    const reason = `\`include\`, \`extends\` or ${basename(override)} adds settings, which \`docker compose config\` prints as one file`;
    return [{ ...unknownInvocation(reason), origin: path, site: HERE, findings: [] }];
  }
  const hosts = hostsOf(services);
  const isOpen =
    entriesOf(valueAt(document, "networks")).some(([, network]) => Boolean(valueAt(network, "external"))) ||
    [...hosts.keys()].some(isUnknown);
  return services.flatMap(([name, service]): Launch[] => {
    const entryPoint = wordsAt(service, "entrypoint");
    const args = wordsAt(service, "command");
    const image = textAt(service, "image");
    const isBuilt = valueAt(service, "build") !== undefined;
    const environment = environmentOf(service, folder, variables);
    const invocation = containerInvocation({ image, isBuilt, entryPoint, args, environment });
    if (invocation === undefined) return [];
    const mounts = listAt(service, "volumes").map((volume) => mountOf(volume, folder));
    const isLocal = textAt(service, "network_mode") === "host";
    return [
      {
        ...invocation,
        image,
        environment: withoutHelpers(invocation.environment, [...entryPoint, ...args].join(" ")),
        origin: `${path}, service ${name}`,
        site: {
          network: isLocal ? "local" : "container",
          published: listAt(service, "ports").map((port) =>
            Number.parseInt(textAt(port, "target") || textAt(port).replace(/.*:/, ""), 10),
          ),
          localPath: (file) => mountedPath(mounts, textAt(service, "working_dir"), file),
          ...(isLocal || isOpen ? {} : { hosts }),
        },
        findings: [...judgePublished(name, service, services)],
      },
    ];
  });
}

/**
 * An unset variable is unknown rather than empty, because the shell that runs Compose may have variables that doctor's
 * shell lacks.
 */
const notSet = (name: string): string => unknownValue(`the variable ${name} is not set here`);

function interpolate(text: string, variables: Environment): string {
  const reference = /\$(?:\$|(\w+)|\{(\w+)(?:(:?[-+?])((?:[^{}]|\{[^{}]*\})*))?\})/g;
  return text.replaceAll(
    reference,
    (_all, bare?: string, braced?: string, operator: string = "", operand: string = "") => {
      const name = bare ?? braced;
      if (name === undefined) return "$";
      const value = operator.startsWith(":") ? variables[name] || undefined : variables[name];
      if (operator.endsWith("+")) return value === undefined ? "" : interpolate(operand, variables);
      return value ?? (operator.endsWith("-") ? interpolate(operand, variables) : notSet(name));
    },
  );
}

function wordsAt(service: unknown, key: string): readonly string[] {
  const value = valueAt(service, key);
  return typeof value === "string" ? shellWords(value) : textsAt(value);
}

function environmentOf(service: unknown, folder: string, variables: Environment): Environment {
  const environment: Record<string, string | undefined> = {};
  for (const entry of listAt(service, "env_file")) {
    const path = resolve(folder, textAt(entry, "path") || textAt(entry));
    const text = localFiles.read(path);
    if (text === undefined && valueAt(entry, "required") !== false)
      environment[ANY_VARIABLE] = unknownValue(`the env_file ${path} does not exist here`);
    const values = parseEnv(text ?? "");
    for (const [name, value = ""] of Object.entries(values))
      environment[name] = interpolate(value, { ...values, ...variables });
  }
  const given = valueAt(service, "environment");
  const pairs = Array.isArray(given) ? textsAt(given).map((each) => each.split(/=(.*)/s)) : entriesOf(given);
  for (const [name = "", value] of pairs)
    environment[name] = valueAt(value) === undefined ? (variables[name] ?? notSet(name)) : textAt(value);
  return environment;
}

function mountOf(volume: unknown, folder: string): Mount {
  const [source = "", target] =
    typeof volume === "string" ? volume.split(":") : [textAt(volume, "source"), textAt(volume, "target")];
  if (target === undefined) return { source: undefined, target: source };
  return {
    source: /^[./~]/.test(source) ? resolve(folder, source.replace(/^~/, homedir())) : undefined,
    target,
  };
}

function hostsOf(services: Services): ReadonlyMap<string, string> {
  return new Map(
    services.flatMap(([name, service]) => {
      const own = [
        name,
        ...textsAt(service, "container_name"),
        ...textsAt(service, "hostname"),
        ...entriesOf(valueAt(service, "networks")).flatMap(([, network]) =>
          ["aliases", "ipv4_address", "ipv6_address"].flatMap((key) => textsAt(network, key)),
        ),
      ];
      const extra = `${textAt(service, "extra_hosts")} ${textAt(service, "links")}`.match(/[\w.-]+/g) ?? [];
      return [
        ...extra.map((host) => [host, host] as const),
        ...own.map((host) => [host.toLowerCase(), name] as const),
      ];
    }),
  );
}

/** Two services cannot publish the same port of the host. */
function* judgePublished(name: string, service: unknown, services: Services): Generator<Finding> {
  const published = (one: unknown): readonly string[] =>
    textsAt(one, "ports").flatMap((port) => /^.*\d(?=:\d+$)/.exec(port) ?? []);
  for (const port of published(service).filter((each) => !isUnknown(each))) {
    const [first] = services.find(([, other]) => published(other).includes(port)) ?? [];
    if (first !== name)
      yield error(
        "port_in_use",
        `the services ${first} and ${name} both publish port ${port}`,
        "give each service its own host port in `ports`",
      );
  }
}
