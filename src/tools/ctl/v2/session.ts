/** What a command gets: its flags, and the cluster. Source: etcd `etcdctl/ctlv2/command/util.go@v3.4.23`. */

import type { ConnectionPool } from "../../../wire/net/http-request.ts";
import type { Environment } from "../command.ts";
import type { Client, Limits } from "./client.ts";

/** The flags of all commands. Times are in milliseconds. */
export interface GlobalValues {
  readonly debug: boolean;
  readonly noSync: boolean;
  readonly output: string;
  readonly discoverySrv: string;
  readonly discoverySrvName: string;
  readonly insecureDiscovery: boolean;
  readonly endpoints: readonly string[];
  readonly endpoint: readonly string[];
  readonly peers: readonly string[];
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  readonly username: string;
  readonly timeout: number;
  readonly totalTimeout: number;
}

export class Session {
  readonly values: GlobalValues;
  readonly environment: Environment;
  #client: Client | undefined;
  #pool: ConnectionPool | undefined;

  constructor(values: GlobalValues, environment: Environment) {
    this.values = values;
    this.environment = environment;
  }

  /** URLs that are asked; none before anything was connected. */
  get endpoints(): readonly string[] {
    return this.#client?.endpoints ?? [];
  }

  /** For one request, from now on. */
  limits(): Limits {
    return { signal: AbortSignal.timeout(this.values.totalTimeout) };
  }

  /** Asks all members that there are, unless `--no-sync` was given. @throws Failure, CallFailure */
  async connect(): Promise<Client> {
    const client = await this.connectAsTold();
    const { synchronize } = await import("./connect.ts");
    if (!this.values.noSync) await synchronize(client, this);
    this.debug(`Cluster-Endpoints: ${client.endpoints.join(", ")}`);
    return client;
  }

  /** Asks the endpoints that were given, and no others. @throws Failure */
  async connectAsTold(): Promise<Client> {
    const { open } = await import("./connect.ts");
    const { client, pool } = await open(this);
    this.#client = client;
    this.#pool = pool;
    return client;
  }

  /** A line for `--debug`. */
  debug(line: string): void {
    if (this.values.debug) process.stderr.write(`${line}\n`);
  }

  close(): void {
    this.#pool?.close();
  }
}
