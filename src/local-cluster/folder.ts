/** The folder that holds a cluster's plan, and the data and log of each process. */

import { createHash, randomBytes } from "node:crypto";
import { existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { replaceFileSync } from "#lib/files/write-file.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { listMemberNames, MEMBERS_MAX, NETWORK, type Plan, SERVICE } from "./plan.ts";

const PLAN = "up.json";
/** The temporary file for an atomic write of the plan. */
const NEW_PLAN = `${PLAN}.new`;
const SOCKET = "up.sock";
const TEMPORARY = "quorate-up-";
/** The folder with the files for the machines and clients of a cluster with TLS. */
const CREDENTIALS = "signed";

type Credential = "join-url" | "env.sh" | "ca.pem" | "cert.pem" | "key.pem" | "member.pem" | "member-key.pem";

export class ClusterFolder {
  readonly path: string;
  /** Whether the cluster's files are removed when it stops. */
  readonly isRemoved: boolean;
  readonly #isTemporary: boolean;

  constructor(path: string, isRemoved = false, isTemporary = false) {
    this.path = path;
    this.isRemoved = isRemoved;
    this.#isTemporary = isTemporary;
  }

  /** Names a new temporary folder, but does not create it. */
  static temporary(): ClusterFolder {
    return new ClusterFolder(
      // Use base64url, because in hex the path of an agent's socket would be too long under the TMPDIR of macOS.
      resolve(tmpdir(), getTemporaryPrefix() + randomBytes(8).toString("base64url")),
      true,
      true,
    );
  }

  /** The temporary folders of the clusters that this user has started from the working directory. */
  static listTemporary(): readonly ClusterFolder[] {
    const prefix = getTemporaryPrefix();
    return (existsSync(tmpdir()) ? readdirSync(tmpdir()) : [])
      .filter((name) => name.startsWith(prefix))
      .map((name) => new ClusterFolder(resolve(tmpdir(), name)))
      .filter(({ path }) => {
        // Accept only real directories of this user, because any user can put a link there.
        const found = lstatSync(path, { throwIfNoEntry: false });
        return found?.isDirectory() === true && found.uid === process.getuid?.();
      });
  }

  /** The paths to remove when the cluster stops. A folder that the user has named may also hold other files. */
  get removed(): readonly string[] {
    if (!this.isRemoved) return [];
    if (this.#isTemporary) return [this.path];
    const processes = [SERVICE, ...listMemberNames(2 * MEMBERS_MAX)];
    return [
      ...processes.flatMap((name) => [this.getDataDir(name), this.getLogFile(name)]),
      ...[NETWORK, CREDENTIALS, SOCKET, NEW_PLAN, PLAN].map((name) => join(this.path, name)),
    ];
  }

  /** The path of the control socket. */
  get socket(): string {
    return join(this.path, SOCKET);
  }

  getDataDir(name: string): string {
    return join(this.path, name);
  }

  getLogFile(name: string): string {
    return join(this.path, `${name}.log`);
  }

  locate(name: Credential): string {
    return join(this.path, CREDENTIALS, name);
  }

  /** Writes a file that only its owner can read. @throws EnvironmentError folder */
  writeCredential(name: Credential, text: string): void {
    const file = this.locate(name);
    this.#attempt("write to", () => {
      // Do not use `makeDirectory`, which would recreate the cluster's folder if a stop has just removed it.
      if (!existsSync(dirname(file))) mkdirSync(dirname(file), { mode: 0o700 });
      // Remove an existing file first, because it would keep its old mode.
      rmSync(file, { force: true });
      writeFileSync(file, text, { mode: 0o600, flag: "wx", flush: !this.isRemoved });
    });
  }

  /**
   * Deletes a process's data. It retries, because a killed process can still finish its last system call.
   * @throws EnvironmentError folder
   */
  removeData(name: string): void {
    this.#attempt(`delete ${name} from`, () =>
      rmSync(this.getDataDir(name), { recursive: true, force: true, maxRetries: 3 }),
    );
  }

  /**
   * Creates the folder if necessary. A temporary folder must not exist yet, because any user can read its name in the
   * reaper's command line and could create it first.
   * @throws EnvironmentError folder
   */
  make(): void {
    this.#attempt("create", () => {
      if (!this.#isTemporary) return makeDirectory(this.path);
      makeDirectory(dirname(this.path));
      mkdirSync(this.path, { mode: 0o700 });
    });
  }

  /**
   * Reads the plan, or returns undefined for a new cluster.
   * @throws EnvironmentError folder if the folder contains unrelated files.
   */
  read(): Plan | undefined {
    if (!existsSync(this.path)) return undefined;
    const names = this.#attempt("read", () => readdirSync(this.path));
    if (names.includes(PLAN)) {
      const plan = parseJsonObject(this.#attempt("read", () => readFileSync(join(this.path, PLAN), "utf8")));
      if (Array.isArray(plan?.["members"]) && "servicePort" in plan) return plan as unknown as Plan;
    }
    const others = names.filter((name) => name !== SOCKET && name !== NEW_PLAN);
    if (others.length === 0) return undefined;
    throw new EnvironmentError(
      "folder",
      `${this.path} contains files that \`quorate up\` did not create ` +
        `(${others.slice(0, 3).join(", ")})`,
      { advice: "choose another data directory" },
    );
  }

  /** Writes the plan atomically. @throws EnvironmentError folder */
  write(plan: Plan): void {
    const text = `${JSON.stringify(plan, undefined, 2)}\n`;
    const options = { mode: 0o600, temporary: join(this.path, NEW_PLAN), isDurable: !this.isRemoved };
    this.#attempt("write to", () =>
      replaceFileSync(join(this.path, PLAN), (file) => writeFileSync(file, text), options),
    );
  }

  #attempt<T>(verb: string, action: () => T): T {
    try {
      return action();
    } catch (error) {
      const advice = this.#isTemporary ? "check TMPDIR" : "choose another data directory";
      throw new EnvironmentError(
        "folder",
        `cannot ${verb} the directory ${this.path}: ${getErrorMessage(error)}`,
        {
          advice,
          cause: error,
        },
      );
    }
  }
}

function getTemporaryPrefix(): string {
  return `${TEMPORARY}${createHash("sha256").update(process.cwd()).digest("hex").slice(0, 6)}-`;
}
