/** The folder that holds a cluster's plan, and the data and log of each process. */
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EnvironmentError, messageOf } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import type { Plan } from "./plan.ts";

const PLAN = "up.json";
/** The temporary file for an atomic write of the plan. */
const NEW_PLAN = `${PLAN}.new`;
const SOCKET = "up.sock";

export class ClusterFolder {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /** The path of the control socket. */
  get socket(): string {
    return join(this.path, SOCKET);
  }

  dataOf(name: string): string {
    return join(this.path, name);
  }

  logOf(name: string): string {
    return join(this.path, `${name}.log`);
  }

  /** Both quorate and etcd create a `proxy` folder when they run as a proxy. */
  isProxy(name: string): boolean {
    return existsSync(join(this.dataOf(name), "proxy"));
  }

  /** Creates the folder if necessary. @throws EnvironmentError folder */
  make(): void {
    try {
      makeDirectory(this.path);
    } catch (error) {
      const message = `cannot create the directory ${this.path}: ${messageOf(error)}; check --data-dir`;
      throw new EnvironmentError("folder", message, { cause: error });
    }
  }

  /** @returns undefined for a new cluster. @throws EnvironmentError folder if it contains unrelated files. */
  read(): Plan | undefined {
    const file = join(this.path, PLAN);
    if (existsSync(file)) return JSON.parse(readFileSync(file, "utf8")) as Plan;
    const others = readdirSync(this.path).filter((name) => name !== SOCKET && name !== NEW_PLAN);
    if (others.length === 0) return undefined;
    throw new EnvironmentError(
      "folder",
      `${this.path} contains files that \`quorate up\` did not create ` +
        `(${others.slice(0, 3).join(", ")}); choose another --data-dir`,
    );
  }

  write(plan: Plan): void {
    const file = join(this.path, NEW_PLAN);
    writeFileSync(file, `${JSON.stringify(plan, undefined, 2)}\n`, { mode: 0o600, flush: true });
    renameSync(file, join(this.path, PLAN));
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}
