/** Finds the discovery service that the package runs on this machine, so that the operator's commands need no flags. */
import { X509Certificate } from "node:crypto";
import { accessSync, constants, existsSync } from "node:fs";
import { isIP } from "node:net";
import { resolve } from "node:path";
import { readEnvironmentFile } from "#cli/doctor/files/environment-file.ts";
import { parseKeys } from "#discovery/access/key-file.ts";
import {
  ACCEPTED_FLAGS,
  isExposed,
  readServeOptions,
  type ServeOptions,
} from "#discovery/config/serve-flags.ts";
import { EnvironmentError, getErrorCode, getErrorMessage, RefusedError, UsageError } from "#lib/errors.ts";
import { readForeignFile } from "#lib/files/foreign-files.ts";
import type { FlagGroups } from "#lib/flags/flags.ts";
import { type Environment, parseFlags } from "#lib/flags/parse.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { parseAlternativeNames } from "#net/pki/certificate-names.ts";
import { checkSpelling, listUnsetVariables, UNIT_VARIABLES } from "./misspelt-variables.ts";
import { findUnknownVariables } from "./unknown-variables.ts";

/** The paths of deploy/systemd/quorate-discovery.service. systemd creates `dataDir` at the first start. */
const UNIT = { settings: "/etc/quorate/discovery.env", dataDir: UNIT_VARIABLES.QUORATE_DATA_DIR };

const LOOPBACK_BY_WILDCARD: Readonly<Record<string, string>> = { "0.0.0.0": "127.0.0.1", "::": "127.0.0.1" };

export interface ServiceAddress {
  /** A URL that works without DNS. */
  readonly url: string;
  /** The service's own certificate, which a client can trust directly without its CA. Empty to use the system's CAs. */
  readonly caFile: string;
  /** The name to verify the certificate against, because the certificate may not list the address in `url`. */
  readonly serverName: string | undefined;
}

/** Each method throws EnvironmentError file_unreadable, whose message names sudo if that would help. */
export class InstalledService {
  readonly #unit: typeof UNIT;

  private constructor(unit: typeof UNIT) {
    this.#unit = unit;
  }

  /**
   * Finds the service, or returns undefined if it has never run. The package alone proves nothing, because members have
   * it too.
   */
  static find(unit = UNIT): InstalledService | undefined {
    return existsSync(unit.dataDir) ? new InstalledService(unit) : undefined;
  }

  isReadable(): boolean {
    try {
      accessSync(this.#unit.settings, constants.R_OK);
      return true;
    } catch {
      return false;
    }
  }

  /** Reads the unit's settings. Like the unit, it ignores this process's variables. */
  readOptions(): ServeOptions {
    const defaults = { QUORATE_DATA_DIR: this.#unit.dataDir };
    return this.#readSettings(
      (variables) => readServeOptions([], { ...defaults, ...variables }) as ServeOptions,
    );
  }

  /** @throws UsageError if the unit's settings have a misspelt variable for one of these flags of `quorate serve`. */
  checkSpelling(flags: FlagGroups): void {
    this.#readSettings((variables) => {
      const environment = { QUORATE_DATA_DIR: this.#unit.dataDir, ...variables };
      const unset = listUnsetVariables(flags, parseFlags(flags, [], variables), variables);
      checkSpelling(findUnknownVariables(variables, [ACCEPTED_FLAGS]), unset, environment);
    });
  }

  /** Passes the variables of the settings file to `use`, and adds the file's name to its UsageError. */
  #readSettings<T>(use: (variables: Environment) => T): T {
    const { settings } = this.#unit;
    const { variables } = readEnvironmentFile(settings, read(settings, ""), true);
    try {
      return use(variables);
    } catch (error) {
      throw error instanceof UsageError
        ? new UsageError(`${settings}: ${error.problem}`, { advice: error.advice })
        : error;
    }
  }

  readAddress(): ServiceAddress {
    return chooseServiceAddress(this.readOptions());
  }

  readDataDir(): string {
    return resolveUnitPath(this.readOptions().data);
  }

  /** Returns the first admin key. Send it only to `address()`. @throws UsageError if there is no key. */
  readAdminKey(): string {
    const { adminKeyFile: file, generatesAdminKey } = this.readOptions().access;
    const [first] = parseKeys(file, read(resolveUnitPath(file), generatesAdminKey ? "" : undefined));
    if (first !== undefined) return first.key;
    const step = existsSync(resolveUnitPath(file))
      ? `add one to ${file}`
      : `restart it, so that it generates ${file}, or set QUORATE_ADMIN_KEY in ${this.#unit.settings}`;
    throw new UsageError("the service on this machine has no admin key", {
      advice: `${step} (see \`quorate docs host/keys\`)`,
    });
  }
}

/**
 * Returns how to reach a service on this machine. It prefers plain HTTP over loopback, which also works before the first
 * certificate has arrived.
 */
export function chooseServiceAddress({ listenHttp, tls, publicHost }: ServeOptions): ServiceAddress {
  const chosen =
    listenHttp.find((each) => each.scheme === "http" && !isExposed(each)) ??
    listenHttp.find((each) => each.scheme === "https") ??
    listenHttp[0];
  const { scheme = "http", host = "", port = 0 } = chosen ?? {};
  const url = `${scheme}://${joinHostPort(LOOPBACK_BY_WILDCARD[host] ?? host, port)}`;
  if (scheme === "http") return { url, caFile: "", serverName: undefined };
  if (tls === undefined) return { url, caFile: "", serverName: publicHost };
  return {
    url,
    caFile: resolveUnitPath(tls.certFile),
    serverName: readCertificateName(resolveUnitPath(tls.certFile)),
  };
}

/** Resolves a path from the unit's settings. The unit runs in the root directory. */
const resolveUnitPath = (path: string): string => resolve("/", path);

function readCertificateName(certFile: string): string | undefined {
  const pem = read(certFile);
  try {
    const { dns, ip } = parseAlternativeNames(new X509Certificate(pem));
    return dns[0]?.replace("*", "discovery") ?? ip.find((address) => isIP(address) !== 0);
  } catch (cause) {
    throw new EnvironmentError("file_unreadable", `${certFile} is not a PEM certificate`, { cause });
  }
}

function read(file: string, ifMissing?: string): string {
  try {
    // The service's user owns the generated admin key, and would be sent the first line of any file that it links there.
    return readForeignFile(file).content.toString();
  } catch (cause) {
    if (cause instanceof RefusedError) throw cause;
    if (getErrorCode(cause) === "ENOENT" && ifMissing !== undefined) return ifMissing;
    const isDenied = getErrorCode(cause) === "EACCES";
    const reason = isDenied ? "permission denied" : getErrorMessage(cause);
    throw new EnvironmentError("file_unreadable", `cannot read ${file} of the installed service: ${reason}`, {
      advice: isDenied ? "run this command with sudo" : undefined,
      cause,
    });
  }
}

/** Returns the service that the package runs on this machine, unless the user has named a server. */
export function findInstalledService(given: ReadonlySet<string>): InstalledService | undefined {
  return given.has("server") ? undefined : InstalledService.find();
}

/**
 * Like `findInstalledService`, but returns undefined if the user may not read the service's settings, so that the
 * default address applies.
 */
export function findReadableService(given: ReadonlySet<string>): InstalledService | undefined {
  const installed = findInstalledService(given);
  return installed?.isReadable() ? installed : undefined;
}
