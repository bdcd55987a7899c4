/** What a command gets: answers are printed in one format, and the cluster is connected to when it is first needed. */
import { quoted } from "../../../lib/go-quote.ts";
import type { Environment } from "../command.ts";
import { ExitCode, Failure } from "../exit.ts";
import { write } from "../output.ts";
import type { Answers, Printer } from "./answers.ts";
import type { CallLimits, Client } from "./client.ts";
import type { ClusterFlags } from "./connect.ts";

/** The flags of all commands. Times are in milliseconds. */
export interface GlobalValues {
  readonly endpoints: readonly string[];
  readonly discoverySrv: string;
  readonly discoverySrvName: string;
  readonly discoveryUrl: string;
  readonly insecureDiscovery: boolean;
  readonly writeOut: string;
  readonly hex: boolean;
  readonly commandTimeout: number;
  readonly dialTimeout: number;
  readonly keepaliveTime: number;
  readonly keepaliveTimeout: number;
  readonly cacert: string;
  readonly cert: string;
  readonly key: string;
  readonly insecureTransport: boolean;
  readonly insecureSkipTlsVerify: boolean;
  readonly user: string;
  readonly password: string;
}

/** Of calls that etcdctl waits for as long as they take: `--command-timeout` is not for them. */
export const FOREVER: CallLimits = { timeoutMs: undefined };

export interface Connected {
  readonly client: Client;
  /** On standard output. @throws Failure where the format has no form for it. */
  readonly show: <K extends keyof Answers>(kind: K, answer: Answers[K]) => void;
}

export class Session {
  readonly values: GlobalValues;
  /** Names of flags that were given, also as variables. */
  readonly given: ReadonlySet<string>;
  readonly environment: Environment;
  readonly #clients: Client[] = [];
  #cluster: Promise<ClusterFlags> | undefined;

  constructor(values: GlobalValues, given: ReadonlySet<string>, environment: Environment) {
    this.values = values;
    this.given = given;
    this.environment = environment;
  }

  /** Of calls that are no streams. */
  get timeoutMs(): number {
    return this.values.commandTimeout;
  }

  /** That the command is about; found out once. @throws Failure */
  cluster(): Promise<ClusterFlags> {
    this.#cluster ??= import("./connect.ts").then(async ({ clusterOf }) => clusterOf(this));
    return this.#cluster;
  }

  /** @throws Failure; CallFailure where nobody lets us in. */
  async connect(): Promise<Connected> {
    const print = await this.printer();
    const client = await this.open(await this.cluster());
    return { client, show: (kind, answer) => write(print(kind, answer)) };
  }

  /** A connection that ends with the command. @throws Failure; CallFailure where nobody lets us in. */
  async open(cluster: ClusterFlags): Promise<Client> {
    const { connect } = await import("./connect.ts");
    const client = await connect(cluster, this.values);
    this.#clients.push(client);
    return client;
  }

  /** @throws Failure */
  async printer(): Promise<Printer> {
    const { writeOut, hex } = this.values;
    const { createPrinter } = await import("./printer.ts");
    const printer = await createPrinter(writeOut, hex);
    if (printer !== undefined) return printer;
    const hint = `${quoted(writeOut)} is none of simple, json, fields, table, protobuf (--write-out)`;
    throw new Failure(ExitCode.badFeature, "unsupported output format", { hint });
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }
}
