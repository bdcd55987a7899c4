/** The context of a command: global flags, the printer, and clients that connect on demand. */

import type { Environment } from "#lib/flags/parse.ts";
import { quoted } from "#lib/go/quote.ts";
import type { CallOptions, GrpcClient } from "#wire/client/grpc-client.ts";
import type { ClusterFlags } from "./connection/connect.ts";
import { ExitCode, Failure } from "./exit.ts";
import type { GlobalValues } from "./global-flags.ts";
import { write } from "./output.ts";
import type { CommandResults, Printer } from "./printers/results.ts";

/** The options for calls to which etcdctl does not apply `--command-timeout`. */
export const NO_TIMEOUT: CallOptions = { timeoutMs: undefined };

export interface Connected {
  readonly client: GrpcClient;
  /** Prints to standard output. @throws Failure if the format does not support the result. */
  readonly show: <K extends keyof CommandResults>(kind: K, result: CommandResults[K]) => void;
}

export class Session {
  readonly values: GlobalValues;
  /** The names of the flags set on the command line or in the environment. */
  readonly given: ReadonlySet<string>;
  readonly environment: Environment;
  readonly #clients: GrpcClient[] = [];
  #cluster: Promise<ClusterFlags> | undefined;

  constructor(values: GlobalValues, given: ReadonlySet<string>, environment: Environment) {
    this.values = values;
    this.given = given;
    this.environment = environment;
  }

  /** The timeout of unary calls. With it, a session can be passed as the options of a call. */
  get timeoutMs(): number {
    return this.values.commandTimeout;
  }

  /** Resolves the target cluster once. @throws Failure */
  cluster(): Promise<ClusterFlags> {
    this.#cluster ??= import("./connection/connect.ts").then(async ({ clusterOf }) =>
      clusterOf(this.values, this.given),
    );
    return this.#cluster;
  }

  /** @throws Failure, or CallFailure if authentication fails. */
  async connect(): Promise<Connected> {
    const print = await this.printer();
    const client = await this.open(await this.cluster());
    return { client, show: (kind, result) => write(print(kind, result)) };
  }

  /** Opens a client that closes with the session. @throws Failure, or CallFailure if authentication fails. */
  async open(cluster: ClusterFlags): Promise<GrpcClient> {
    const { connect } = await import("./connection/connect.ts");
    const client = await connect(cluster, this.values);
    this.#clients.push(client);
    return client;
  }

  /** @throws Failure */
  async printer(): Promise<Printer> {
    const { writeOut } = this.values;
    const { createPrinter } = await import("./printers/printer.ts");
    const printer = await createPrinter(writeOut, this.values);
    if (printer !== undefined) return printer;
    const hint = `${quoted(writeOut)} is not one of simple, json, fields, table, protobuf (--write-out)`;
    throw new Failure(ExitCode.badFeature, "unsupported output format", { hint });
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }
}
