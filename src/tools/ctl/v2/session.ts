/** The context of a v2 command: global flags and a client. Source: etcd `etcdctl/ctlv2/command/util.go@v3.4.23`. */

import type { Environment } from "#lib/flags/parse.ts";
import type { ConnectionPool } from "#wire/client/http-request.ts";
import type { RequestLimits, V2Client } from "./client.ts";
import type { GlobalValues } from "./global-values.ts";

export class V2Session {
  readonly values: GlobalValues;
  readonly environment: Environment;
  #client: V2Client | undefined;
  #pool: ConnectionPool | undefined;

  constructor(values: GlobalValues, environment: Environment) {
    this.values = values;
    this.environment = environment;
  }

  /** The client's endpoints. The list is empty before `connect`. */
  get endpoints(): readonly string[] {
    return this.#client?.endpoints ?? [];
  }

  /** Starts a `--total-timeout` period. */
  limits(): RequestLimits {
    return { signal: AbortSignal.timeout(this.values.totalTimeout) };
  }

  /** Returns a client for all members of the cluster, unless `--no-sync` was given. @throws Failure, CallFailure */
  async connect(): Promise<V2Client> {
    const client = await this.connectWithoutSync();
    const { synchronize } = await import("./connect.ts");
    if (!this.values.noSync) await synchronize(client, this.limits(), this.#debug);
    this.#debug(`Cluster-Endpoints: ${client.endpoints.join(", ")}`);
    return client;
  }

  /** Returns a client for only the given endpoints. @throws Failure */
  async connectWithoutSync(): Promise<V2Client> {
    const { createClient } = await import("./connect.ts");
    const { client, pool } = await createClient(this.values, this.environment, this.#debug);
    this.#client = client;
    this.#pool = pool;
    return client;
  }

  readonly #debug = (line: string): void => {
    if (this.values.debug) process.stderr.write(`${line}\n`);
  };

  close(): void {
    this.#pool?.close();
  }
}
