/**
 * The cluster, for one command. All endpoints are tried at once and the first that is there is asked; a call waits for it
 * as long as the command may take. Source: etcd `client/v3/client.go`, `client/v3/retry_interceptor.go`.
 */
import { setTimeout as pause } from "node:timers/promises";
import { timerMs } from "../../../lib/timer-ms.ts";
import {
  decodeAuthenticateResponse,
  encodeAuthenticateRequest,
  newAuthenticateRequest,
} from "../../../wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "../../../wire/proto/rpc-error.ts";
import { Connection, type ConnectionOptions } from "./connection.ts";
import { canceled, deadlineExceeded, type Exchange, UnseenError } from "./grpc-call.ts";
import type { Rpc } from "./rpc.ts";

export interface ClientOptions extends ConnectionOptions {
  /** At least one. */
  readonly endpoints: readonly string[];
  readonly dialTimeoutMs: number;
  readonly user: { readonly name: string; readonly password: string } | undefined;
}

export interface CallLimits {
  /** Undefined: as long as it takes. */
  readonly timeoutMs: number | undefined;
  /** This one and no other. */
  readonly endpoint?: string;
  /** Gives the call up, for the member, too. */
  readonly signal?: AbortSignal;
}

const PAUSE_MS = 25;
/** Of a token that was good once. */
const ENDED_TOKEN: readonly string[] = [
  RPC_ERRORS.invalidAuthToken.message,
  RPC_ERRORS.authOldRevision.message,
];
const STALE_TOKEN: readonly string[] = [...ENDED_TOKEN, RPC_ERRORS.userEmpty.message];

const AUTHENTICATE: Rpc<Parameters<typeof encodeAuthenticateRequest>[0], { readonly token: string }> = {
  path: "/etcdserverpb.Auth/Authenticate",
  encode: encodeAuthenticateRequest,
  decode: decodeAuthenticateResponse,
  isRepeatable: true,
};

export class Client {
  readonly #options: ClientOptions;
  readonly #opened = new Set<Connection>();
  /** By what was asked for: an endpoint, or undefined for any. */
  readonly #dialed = new Map<string | undefined, Promise<Connection>>();
  #token = "";
  #isClosed = false;

  private constructor(options: ClientOptions) {
    this.#options = options;
  }

  /** Logs in where there is a user. @throws RpcError */
  static async connect(options: ClientOptions): Promise<Client> {
    const client = new Client(options);
    try {
      await client.#logIn(options.dialTimeoutMs);
      return client;
    } catch (error) {
      client.close();
      throw error;
    }
  }

  get endpoints(): readonly string[] {
    return this.#options.endpoints;
  }

  /** @throws RpcError with the member's code and text; deadlineExceeded also where there is no member. */
  async call<Q, R>(rpc: Rpc<Q, R>, request: Q, limits: CallLimits): Promise<R> {
    const deadline = deadlineOf(limits);
    for (let hasNewToken = false; ; ) {
      const connection = await this.#connection(limits.endpoint, deadline);
      try {
        return await answerTo(connection.start(rpc, this.#headers(), deadline), request, limits.signal);
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        if (!hasNewToken && this.#options.user !== undefined && STALE_TOKEN.includes(error.message)) {
          await this.#logIn(this.#options.dialTimeoutMs);
          hasNewToken = true;
          continue;
        }
        const isWorthATry =
          error.code === Code.unavailable && (rpc.isRepeatable || error instanceof UnseenError);
        if (!isWorthATry || Date.now() + PAUSE_MS >= deadline) throw error;
      }
      await pause(PAUSE_MS);
    }
  }

  /** Of requests and answers. The token of before may have ended: as with etcd's client, each such stream has a new one. */
  async talk<Q, R>(rpc: Rpc<Q, R>, more: Readonly<Record<string, string>> = {}): Promise<Exchange<Q, R>> {
    await this.#logIn(undefined);
    const connection = await this.#connection(undefined, Number.POSITIVE_INFINITY);
    return connection.start(rpc, { ...this.#headers(), ...more }, Number.POSITIVE_INFINITY);
  }

  /** Of answers to one request. */
  async listen<Q, R>(rpc: Rpc<Q, R>, request: Q, limits: CallLimits): Promise<Exchange<Q, R>> {
    const deadline = deadlineOf(limits);
    const connection = await this.#connection(limits.endpoint, deadline);
    const exchange = connection.start(rpc, this.#headers(), deadline);
    exchange.end(request);
    return exchange;
  }

  /** Cancels what goes on. */
  close(): void {
    this.#isClosed = true;
    for (const connection of this.#opened) connection.close();
  }

  /** Other calls go on with the token of before. */
  async #logIn(timeoutMs: number | undefined): Promise<void> {
    const { user } = this.#options;
    if (user === undefined) return;
    try {
      const request = newAuthenticateRequest(user);
      const { token } = await this.call(AUTHENTICATE, request, { timeoutMs });
      this.#token = token;
    } catch (error) {
      // Whoever gives a password where none is asked for is let in.
      if (!(error instanceof RpcError) || error.message !== RPC_ERRORS.authNotEnabled.message) throw error;
    }
  }

  #headers(): Readonly<Record<string, string>> {
    return this.#token === "" ? {} : { token: this.#token };
  }

  /** To the first member that is there, or to a given one. @throws RpcError deadlineExceeded, canceled */
  async #connection(endpoint: string | undefined, deadline: number): Promise<Connection> {
    for (;;) {
      const dialed = this.#dialed.get(endpoint) ?? this.#dial(endpoint);
      this.#dialed.set(endpoint, dialed);
      const connection = await within(dialed, deadline);
      if (this.#isClosed) throw canceled();
      if (connection.isOpen) return connection;
      if (this.#dialed.get(endpoint) === dialed) this.#dialed.delete(endpoint);
    }
  }

  /** As long as it takes. @throws RpcError when we are closed. */
  async #dial(endpoint: string | undefined): Promise<Connection> {
    const urls = endpoint === undefined ? this.endpoints : [endpoint];
    const candidates = this.#isClosed ? [] : urls.map((url) => new Connection(url, this.#options));
    for (const each of candidates) this.#opened.add(each);
    try {
      const chosen = await Promise.any(candidates.map(async ({ ready }) => ready));
      chosen.onClose(() => this.#opened.delete(chosen));
      for (const each of candidates) {
        if (each === chosen) continue;
        each.close();
        this.#opened.delete(each);
      }
      return chosen;
    } catch {
      throw canceled();
    }
  }
}

/** @throws RpcError deadlineExceeded */
async function within<T>(promise: Promise<T>, deadline: number): Promise<T> {
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(() => late.reject(deadlineExceeded()), timerMs(deadline - Date.now()));
  try {
    return await Promise.race([promise, late.promise]);
  } finally {
    clearTimeout(timer);
  }
}

function deadlineOf({ timeoutMs = Number.POSITIVE_INFINITY }: CallLimits): number {
  return Date.now() + timeoutMs;
}

/** The one answer to one request. @throws RpcError */
async function answerTo<Q, R>(
  exchange: Exchange<Q, R>,
  request: Q,
  signal: AbortSignal | undefined,
): Promise<R> {
  if (signal !== undefined) exchange.cancelBy(signal);
  exchange.end(request);
  const answers: R[] = [];
  for await (const answer of exchange) answers.push(answer);
  const [answer] = answers;
  if (answer === undefined)
    throw new RpcError(Code.internal, "the member has ended a call without an answer");
  return answer;
}

/** Whether a stream has failed in a way that another one may not, with its own token. */
export function isLost(error: unknown): boolean {
  if (!(error instanceof RpcError)) return false;
  const { code, message } = error;
  return code === Code.unavailable || code === Code.internal || ENDED_TOKEN.includes(message);
}
