/** The command line that `quorate join` wraps, with the settings from its flags, variables or configuration file. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { type Document, isMap, parseDocument, stringify } from "yaml";
import { ETCD_PREFIX } from "#etcd/config/etcd-dialect.ts";
import { joinSettings } from "#etcd/config/join-settings.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { NODE_FLAGS } from "#etcd/config/node-flags.ts";
import { OWN_FLAGS } from "#etcd/config/quorate-variables.ts";
import { readConfigFile, readNodeConfig } from "#etcd/config/read-node-config.ts";
import { assert } from "#lib/assert.ts";
import { EnvironmentError, messageOf, UsageError } from "#lib/errors.ts";
import { isSwitch, variableName } from "#lib/flags/flags.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { SECRET_VARIABLE } from "#lib/flags/secret-flags.ts";
import { hasJoinSecret } from "#lib/hide-secrets.ts";
import { silentLogger } from "#lib/log/logger.ts";

export interface Launch {
  /** The program and its arguments. */
  readonly argv: readonly string[];
  readonly environment: Environment;
}

/** The settings that matter for joining or for a proxy. Only etcd checks the others, because they vary by release. */
const READ =
  /^(?:name|(?:data|wal)-dir|initial-cluster|force-new-cluster|proxy|cors|auto-tls|(?:cert|key|trusted-ca)-file|.*-urls|(?:discovery|peer-|client-|proxy-).*)$/;
const DISCOVERY = /^discovery/;
/** A cluster that was adopted may still have the settings that it began with. */
const OTHER_BEGINNINGS = /^(?:initial-cluster$|discovery-(?!fallback|proxy))/;
/** The dialect of etcd's YAML library. */
const YAML = { version: "1.1", uniqueKeys: false, intAsBigInt: true, logLevel: "error" } as const;

/** A flag with its value, or any other single word, whose name is empty. */
interface Argument {
  readonly name: string;
  readonly value: string;
  readonly words: readonly string[];
}

export class EtcdCommand {
  readonly config: NodeConfig;
  readonly #arguments: readonly Argument[];
  readonly #environment: Environment;
  /** With a configuration file, etcd ignores all flags and variables. */
  readonly #file: Document | undefined;
  /** Whether `--force-new-cluster` is set beside a join URL. It would remove the other members at every start. */
  readonly #isForced: boolean;

  /** @param discovery Overrides etcd's own setting, unless it is empty. @throws RefusedError */
  constructor({ argv, environment }: Launch, discovery: string) {
    this.#arguments = splitArguments(argv);
    const query = this.#arguments.find(({ name }) => name === "help" || name === "version");
    if (query !== undefined)
      throw new UsageError(`etcd would not start with --${query.name}; run it without \`quorate join\``);
    const stray = this.#arguments.find(
      ({ name, words }) => !DISCOVERY.test(name) && words.some(hasJoinSecret),
    );
    if (stray !== undefined)
      throw new UsageError(
        `etcd would log the secret in ${stray.words.join(" ")}; give the join URL to --discovery`,
      );
    this.#environment = environment;
    const path = this.#flag("config-file");
    this.#file = path === "" ? undefined : parseFile(path);
    const settings = discovery === "" ? {} : { discovery };
    const { hasJoinUrl: isSigned } = joinSettings(discovery, "", {});
    const reads = (name: string): boolean =>
      (READ.test(name) || Object.hasOwn(OWN_FLAGS, name)) && !(isSigned && OTHER_BEGINNINGS.test(name));
    const read = this.#edit((name) => reads(name) && Object.hasOwn(NODE_FLAGS, name), settings);
    const file = this.#editFile(reads, settings);
    const flags = file === undefined ? read.argv : ["--config-file", path];
    const command = readNodeConfig(flags, read.environment, silentLogger, undefined, () => file ?? "");
    assert(command.type === "run", () => "--help and --version are not read");
    this.config = command.config;
    this.#isForced = this.config.forceNewCluster && (isSigned || this.config.hasJoinUrl);
  }

  /** Whether etcd's own settings ask for a proxy explicitly. */
  get wantsProxy(): boolean {
    const name = "discovery-fallback";
    return (this.#file === undefined ? this.#flag(name) : this.#file.get(name)) === "proxy";
  }

  /**
   * etcd ignores discovery in a file once it has data, but logs the URL. So only a file with a secret is copied,
   * or one with a fallback that etcd rejects.
   * @param folder Receives the copy, unless its disk is full, which must not prevent a start.
   */
  forRestart(folder: string): Launch {
    const discovery = this.#editFile((name) => DISCOVERY.test(name), {}) ?? "";
    if (!this.#isForced && !hasJoinSecret(discovery) && !discovery.includes("discovery-fallback: wait"))
      return withoutSecrets(this.#edit((name) => !DISCOVERY.test(name), {}));
    try {
      return this.withSettings({}, folder);
    } catch {
      return this.withSettings({}, mkdtempSync(resolve(tmpdir(), "quorate-")));
    }
  }

  /** @param folder Receives the changed copy of a configuration file. @throws EnvironmentError */
  withSettings(settings: Readonly<Record<string, string>>, folder: string): Launch {
    const keeps = (name: string): boolean =>
      !DISCOVERY.test(name) && !(this.#isForced && name === "force-new-cluster");
    const file = this.#editFile(keeps, settings);
    if (file === undefined) return withoutSecrets(this.#edit(keeps, settings));
    const path = resolve(folder, "etcd-settings.yaml");
    try {
      writeFileSync(path, file, { mode: 0o600 });
    } catch (cause) {
      throw new EnvironmentError(
        "data_dir",
        `cannot write to data directory: ${messageOf(cause)} (--data-dir)`,
        { cause },
      );
    }
    const { argv, environment } = this.#edit((name) => keeps(name) && name !== "config-file", {});
    return withoutSecrets({ argv: [...argv, `--config-file=${path}`], environment });
  }

  #flag(name: string): string {
    const given = this.#arguments.findLast((each) => each.name === name);
    return given?.value ?? this.#environment[variableName(name, ETCD_PREFIX)] ?? "";
  }

  /** A setting also removes its flag, because etcd refuses to start with both a flag and its variable. */
  #edit(keeps: (name: string) => boolean, settings: Readonly<Record<string, string>>): Launch {
    const kept = this.#arguments.filter(({ name }) => keeps(name) && !Object.hasOwn(settings, name));
    const variables = Object.entries(this.#environment).filter(([variable]) => keeps(flagOf(variable)));
    const added = Object.entries(settings).map(
      ([name, value]) => [variableName(name, ETCD_PREFIX), value] as const,
    );
    return {
      argv: kept.flatMap(({ words }) => words),
      environment: Object.fromEntries([...variables, ...added]),
    };
  }

  #editFile(
    keeps: (name: string) => boolean,
    settings: Readonly<Record<string, string>>,
  ): string | undefined {
    if (this.#file === undefined) return undefined;
    // Go ignores the case of keys.
    const entries = Object.entries(this.#file.toJS() as object).map(
      ([key, value]) => [key.toLowerCase(), value] as const,
    );
    return stringify({ ...Object.fromEntries(entries.filter(([key]) => keeps(key))), ...settings }, YAML);
  }
}

function withoutSecrets({ argv, environment }: Launch): Launch {
  const kept = Object.entries(environment).filter(
    ([name, value = ""]) => name !== SECRET_VARIABLE && !hasJoinSecret(value),
  );
  return { argv, environment: Object.fromEntries(kept) };
}

/** Maps `ETCD_DATA_DIR` to `data-dir`, and other programs' variables to an empty name. */
function flagOf(variable: string): string {
  return variable.startsWith(ETCD_PREFIX)
    ? variable.slice(ETCD_PREFIX.length).toLowerCase().replaceAll("_", "-")
    : "";
}

/** The value of an unknown flag becomes a word of its own, which is passed on as well. */
function splitArguments(argv: readonly string[]): readonly Argument[] {
  const [unread, all]: [string[], Argument[]] = [[...argv], []];
  for (let word = unread.shift(); word !== undefined; word = unread.shift()) {
    const [, name = "", inline] = /^--?([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    const flag = Object.hasOwn(NODE_FLAGS, name) ? NODE_FLAGS[name] : undefined;
    const next = unread.splice(0, flag === undefined || isSwitch(flag) || inline !== undefined ? 0 : 1);
    all.push({ name, value: inline ?? next[0] ?? "", words: [word, ...next] });
  }
  return all;
}

function parseFile(path: string): Document {
  const document = parseDocument(readConfigFile(path), YAML);
  const problem =
    document.errors[0]?.message.split("\n")[0] ?? (isMap(document.contents) ? "" : "expected KEY: VALUE");
  if (problem !== "") throw new UsageError(`cannot read etcd's configuration file ${path}: ${problem}`);
  return document;
}
