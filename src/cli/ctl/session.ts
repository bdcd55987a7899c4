/** The context of a command: global flags, output, and clients that connect on demand. */

import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { GrpcCallOptions, GrpcClient } from "#etcd-api/client/grpc-client.ts";
import type { RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import type { Environment } from "#lib/flags/parse.ts";
import type { ClientOptions } from "./connection/client-options.ts";
import { ExitCode, failWith } from "./exit.ts";
import type { CtlInvocation, GlobalValues } from "./global-flags.ts";
import { write } from "./output.ts";
import { type Formats, formatResult, parseFormatName, responseFormats } from "./printers/formats.ts";

/** The options for the calls of a long-running command, to which `--command-timeout` does not apply. */
export const NO_TIMEOUT: GrpcCallOptions = { timeoutMs: undefined };

export class CtlSession implements CtlInvocation {
  readonly values: GlobalValues;
  readonly given: ReadonlySet<string>;
  readonly typed: ReadonlySet<string>;
  readonly environment: Environment;
  readonly #clients: GrpcClient[] = [];
  #options: Promise<ClientOptions> | undefined;
  #client: Promise<GrpcClient> | undefined;

  constructor({ values, given, typed, environment }: CtlInvocation) {
    this.values = values;
    this.given = given;
    this.typed = typed;
    this.environment = environment;
  }

  /** The timeout of unary calls. This getter lets a session be passed as the options of a call. */
  get timeoutMs(): number {
    return this.values.commandTimeout;
  }

  /**
   * Resolves the client's options once. An unknown output format is rejected here, before a call can change anything.
   * @throws CtlError
   */
  async clientOptions(): Promise<ClientOptions> {
    parseFormatName(this.values.writeOut);
    const { resolveClientOptions } = await import("./connection/client-options.ts");
    this.#options ??= resolveClientOptions(this);
    return this.#options;
  }

  /** Returns the shared client for all endpoints, already logged in. @throws CtlError */
  client(): Promise<GrpcClient> {
    this.#client ??= this.open();
    return this.#client;
  }

  /** Opens another client, which is closed with the session. @throws CtlError */
  async open(endpoint?: string): Promise<GrpcClient> {
    const options = await this.clientOptions();
    const { GrpcClient } = await import("#etcd-api/client/grpc-client.ts");
    const client = new GrpcClient(endpoint === undefined ? options : { ...options, endpoints: [endpoint] });
    this.#clients.push(client);
    await client.logIn({ timeoutMs: this.values.dialTimeout }).catch(failWith(ExitCode.badConnection));
    return client;
  }

  /** Makes a unary call. @throws RpcError; CtlError if the client cannot be opened. */
  async call<I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    options: GrpcCallOptions = this,
  ): Promise<MessageShape<O>> {
    return (await this.client()).call(method, request, options);
  }

  /**
   * Makes a call and prints its response. The JSON and protobuf formats are derived from the method, unless `formats`
   * overrides them.
   */
  async callAndPrint<I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    formats: Formats<MessageShape<NoInfer<O>>>,
    options: GrpcCallOptions = this,
  ): Promise<MessageShape<O>> {
    const response = await this.call(method, request, options);
    this.print(responseFormats(method, formats), response);
    return response;
  }

  /** Prints a result. @throws CtlError if the result does not support the format of `--write-out`. */
  print<R>(formats: Formats<R>, result: R): void {
    write(formatResult(formats, result, this.values));
  }

  /**
   * Returns a signal that aborts on SIGINT or SIGTERM, so that the command can stop cleanly. Sending the same signal
   * again ends the process.
   */
  trapInterrupts(): AbortSignal {
    const controller = new AbortController();
    for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, () => controller.abort());
    return controller.signal;
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }
}
