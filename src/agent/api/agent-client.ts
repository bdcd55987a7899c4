/** Calls other agents, for an agent or for an operator's command. It never uses an HTTP proxy. */

import { once } from "node:events";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import * as v from "valibot";
import { formatId, toNumericId } from "#etcd-api/proto/member-id.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import type { Schema } from "#lib/schema.ts";
import { openSocket } from "#net/client/dial.ts";
import { type DialTarget, parseDialTarget } from "#net/client/dial-target.ts";
import { finishRequest, startRequest } from "#net/client/http-request.ts";
import { isUnknownAuthority } from "#net/pki/tls-error.ts";
import type { AgentNetwork } from "../machine.ts";
import { STAYS_OPEN_MS } from "../member/peer-probe.ts";
import {
  type AgentApi,
  CALL_BACK_RESULT,
  ERROR_BODY,
  NoAnswerError,
  RESTART_RESULT,
} from "../rules/agent-api.ts";
import { GREETING } from "../rules/agent-state.ts";
import { KEY_SUMMARY, LEASE_SUMMARY } from "../rules/backups/restored-keys.ts";
import { LISTED_BACKUP, MACHINE_STATUS } from "../rules/machine-status.ts";
import type { PeerProbeResult } from "../rules/machine-survey.ts";
import {
  AgentConnection,
  type AgentRequest,
  type AgentResponse,
  ANSWER_TIMEOUT_MS,
  type CallerCredentials,
  CERTIFICATE_REJECTED,
  CLOSED,
  CONNECT_TIMEOUT_MS,
  limitWait,
  OTHER_PROGRAM,
  PING,
  TIMED_OUT,
  toCertificateFailure,
  toConnectionFailure,
} from "./agent-connection.ts";
import type { CallerTls } from "./port-tls.ts";

/** An order takes a while, because the agent syncs its disk and may have to stop its member. */
const ORDER_TIMEOUT_MS = 60_000;
/**
 * An inspection and a backup take as long as the data's size demands. The agent ends them if they stall, and the pings
 * notice if the agent is gone.
 */
const NO_TIMEOUT = Number.POSITIVE_INFINITY;
/** During a long call, the client pings the agent at this interval to check that it is still there. */
const PING_INTERVAL_MS = 5000;
/** A long call fails once this many pings in a row have failed. */
const MISSED_PINGS_MAX = 2;
/**
 * How long an idle connection stays open: longer than the pause between two health checks, but shorter than the
 * server's keep-alive timeout.
 */
const IDLE_MS = 30_000;
/** When this many connections are idle, any other connection is closed after its call. */
const IDLE_CONNECTIONS_MAX = 64;

const NO_RESULT: Schema<void> = v.pipe(
  v.object({}),
  v.transform(() => undefined),
);

/** Idle connections do not keep the process alive, so a command need not close the client. */
export class AgentClient implements AgentNetwork {
  readonly #credentials: CallerCredentials;
  readonly #idle = new Set<AgentConnection>();

  constructor(credentials: CallerCredentials) {
    this.#credentials = credentials;
  }

  /** Returns the API of the agent at `address`. Once the signal has aborted, calls reject with its reason. */
  connect(address: string, signal: AbortSignal): AgentApi {
    const post = async <T>(path: string, body: object, result: Schema<T>, timeoutMs: number): Promise<T> =>
      parseResponse(address, result, await this.#sendWhileAlive(address, { path, body, timeoutMs }, signal));
    return {
      status: async () => {
        const response = await this.#send(
          address,
          { path: "/v1/status", timeoutMs: ANSWER_TIMEOUT_MS },
          signal,
        );
        return parseResponse(address, MACHINE_STATUS, response);
      },
      inspect: (query) => post("/v1/inspect", query, MACHINE_STATUS, NO_TIMEOUT),
      greet: (greeting) => post("/v1/greet", greeting, GREETING, ANSWER_TIMEOUT_MS),
      callBack: (caller) => post("/v1/call-back", caller, CALL_BACK_RESULT, 2 * ANSWER_TIMEOUT_MS),
      freeze: (attempt) => post("/v1/freeze", attempt, NO_RESULT, ORDER_TIMEOUT_MS),
      recover: (order) => post("/v1/recover", order, NO_RESULT, ORDER_TIMEOUT_MS),
      backUp: (request) => post("/v1/back-up", request, LISTED_BACKUP, NO_TIMEOUT),
      previewLeases: (backup) => post("/v1/preview-leases", backup, LEASE_SUMMARY, NO_TIMEOUT),
      restorePrefix: (order) => post("/v1/restore-prefix", order, KEY_SUMMARY, NO_TIMEOUT),
      discardPrefix: (order) => post("/v1/discard-prefix", order, NO_RESULT, ORDER_TIMEOUT_MS),
      restart: (order) => post("/v1/restart", order, RESTART_RESULT, ORDER_TIMEOUT_MS),
    };
  }

  async probePeer(url: string, signal: AbortSignal): Promise<PeerProbeResult> {
    // Even without a certificate, the probe can tell that something listens.
    const tls = await this.#credentials.openTls().catch(() => undefined);
    return probePeer(url, tls, signal);
  }

  /** Closes the idle connections. Calls in flight end with their signals. */
  close(): void {
    for (const { socket } of this.#idle) socket.destroy();
  }

  /**
   * Sends a request, and pings the agent while waiting. A paused agent, or a machine that has lost power, leaves the
   * connection open, so without the pings the call would only fail at its timeout.
   */
  async #sendWhileAlive(address: string, request: AgentRequest, signal: AbortSignal): Promise<AgentResponse> {
    const done = new AbortController();
    const either = AbortSignal.any([signal, done.signal]);
    let missed = 0;
    const pinging = setInterval(() => {
      this.#send(address, PING, either).then(
        () => (missed = 0),
        (error: unknown) => {
          missed += 1;
          if (missed === MISSED_PINGS_MAX) done.abort(error);
        },
      );
    }, PING_INTERVAL_MS);
    try {
      return await this.#send(address, request, either);
    } finally {
      clearInterval(pinging);
      done.abort();
    }
  }

  async #send(address: string, request: AgentRequest, signal: AbortSignal): Promise<AgentResponse> {
    signal.throwIfAborted();
    const reused = this.#takeIdle(address);
    try {
      const connection = reused ?? (await this.#open(address, signal));
      const response = await connection.send(request, signal);
      this.#keepIdle(connection);
      return response;
    } catch (cause) {
      signal.throwIfAborted();
      if (cause instanceof NoAnswerError) throw cause;
      const failure = toConnectionFailure(cause);
      // The agent may have restarted since the last call, and every call is safe to repeat.
      if (reused !== undefined && failure === CLOSED) return this.#send(address, request, signal);
      throw new NoAnswerError(address, failure, { cause });
    }
  }

  async #open(address: string, signal: AbortSignal): Promise<AgentConnection> {
    const connection = await AgentConnection.open(address, this.#credentials, signal);
    const { socket } = connection;
    socket.on("timeout", () => socket.destroy());
    socket.once("close", () => this.#idle.delete(connection));
    return connection;
  }

  #takeIdle(address: string): AgentConnection | undefined {
    const connection = [...this.#idle].findLast((each) => each.address === address && each.socket.writable);
    if (connection === undefined) return undefined;
    this.#idle.delete(connection);
    connection.socket.setTimeout(0).ref();
    return connection;
  }

  #keepIdle(connection: AgentConnection): void {
    const { socket } = connection;
    if (socket.writable && this.#idle.size < IDLE_CONNECTIONS_MAX) {
      socket.setTimeout(IDLE_MS).unref();
      this.#idle.add(connection);
    } else socket.destroy();
  }
}

/**
 * Returns the result of a call.
 * @throws the agent's own error, or NoAnswerError if the response is invalid.
 */
function parseResponse<T>(address: string, schema: Schema<T>, { status, body }: AgentResponse): T {
  if (status === 200) return parseBody(address, schema, body);
  const { code, problem, advice } = parseBody(address, ERROR_BODY, body);
  throw status < 500
    ? new RefusedError(code, problem, { advice })
    : new EnvironmentError(code, problem, { advice });
}

function parseBody<T>(address: string, schema: Schema<T>, body: string): T {
  const result = v.safeParse(schema, parseJsonObject(body), { abortEarly: true });
  if (result.success) return result.output;
  const field = v.getDotPath(result.issues[0]) ?? "body";
  throw new NoAnswerError(address, { type: "error", text: `its answer has an invalid ${field}` });
}

type ProbeTls = Pick<CallerTls, "options" | "hasOwnCa">;

/** A member that takes longer to respond counts as listening, which is the safe assumption. */
const PROBE_TIMEOUT_MS = 2000;
const LISTENING: PeerProbeResult = { type: "listening" };

/**
 * Finds out whether a member may be running at a peer URL, without relying on its agent. It never rejects. It sends its
 * request even if the server's certificate is invalid, because a member with an expired certificate still accepts
 * writes over its old connections.
 * @param tls Undefined if the caller has no certificate.
 */
export async function probePeer(
  url: string,
  tls: ProbeTls | undefined,
  signal: AbortSignal,
): Promise<PeerProbeResult> {
  const target = parseDialTarget(url);
  if (target === undefined) return { type: "error", text: "invalid peer URL" };
  let socket: Socket | undefined;
  try {
    socket = openSocket(target, { tls: () => ({ ...tls?.options(), rejectUnauthorized: false }) });
    await limitWait(socket.on("error", ignore), CONNECT_TIMEOUT_MS, signal, once(socket, "connect"));
    const answer = await limitWait(socket, PROBE_TIMEOUT_MS, signal, queryPeer(socket, target, tls)).catch(
      toConnectionFailure,
    );
    // The kernel accepts connections for a process that is paused or still replays its log.
    if (answer === TIMED_OUT) return LISTENING;
    return answer === CLOSED ? await probeSilently(target, signal) : answer;
  } catch (error) {
    return toConnectionFailure(error);
  } finally {
    socket?.destroy();
  }
}

async function queryPeer(
  socket: Socket,
  target: DialTarget,
  tls: ProbeTls | undefined,
): Promise<PeerProbeResult> {
  if (!target.secure) return (await readClusterId(socket, target)) ?? OTHER_PROGRAM;
  await once(socket, "secureConnect");
  const { authorized, authorizationError } = socket as TLSSocket;
  const answer = await readClusterId(socket, target).catch(toConnectionFailure);
  if (answer?.type === "member") return answer;
  // Only the operator's own CA can rule out a member. A server that the derived CA does not verify may still be a
  // member that has its own CA, or another of the cluster's secrets.
  if (tls?.hasOwnCa && !authorized) {
    const reason = String(authorizationError);
    return isUnknownAuthority(reason) ? OTHER_PROGRAM : toCertificateFailure(reason);
  }
  // etcd closes the connection without an alert if the caller's address is not in its certificate.
  if (answer === CLOSED) return CERTIFICATE_REJECTED;
  return answer ?? (tls !== undefined && authorized ? LISTENING : OTHER_PROGRAM);
}

/** Requests `/members` and reads the cluster ID from the response's header. Returns undefined if there is none. */
async function readClusterId(socket: Socket, target: DialTarget): Promise<PeerProbeResult | undefined> {
  const headers = target.socketPath === undefined ? {} : { Host: "localhost" };
  const response = await finishRequest(
    startRequest({ target, socket, method: "GET", path: "/members", headers }),
  );
  const id = String(response.headers["x-etcd-cluster-id"]);
  return /^[0-9a-f]{1,16}$/i.test(id) ? { type: "member", clusterId: formatId(toNumericId(id)) } : undefined;
}

/**
 * Connects again, and sends nothing. A port forwarder without a member closes at once. A program that speaks first, such as
 * sshd, is no member, and Node reports its greeting as a closed connection.
 */
async function probeSilently(target: DialTarget, signal: AbortSignal): Promise<PeerProbeResult> {
  const socket = openSocket({ ...target, secure: false }, {}).on("error", ignore);
  await limitWait(socket, CONNECT_TIMEOUT_MS, signal, once(socket, "connect"));
  socket.once("data", () => socket.destroy());
  const end = await limitWait(socket, STAYS_OPEN_MS, signal, once(socket, "close")).catch(
    toConnectionFailure,
  );
  if (socket.bytesRead > 0) return OTHER_PROGRAM;
  return end === TIMED_OUT ? LISTENING : CLOSED;
}

const ignore = (): void => undefined;
