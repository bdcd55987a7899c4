/** The routes of the agent's port and of its local socket. */

import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { HttpBindings } from "@hono/node-server";
import { type Context, Hono, type MiddlewareHandler } from "hono";
import type { ContentfulStatusCode } from "hono/utils/http-status";
import type { Logger } from "pino";
import * as v from "valibot";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { readBody } from "#lib/bytes/body-buffer.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { EnvironmentError, isExpectedError, RefusedError, toProblem } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { Schema } from "#lib/schema.ts";
import {
  type AgentApi,
  BACKUP_REQUEST,
  CALL_BACK_REQUEST,
  INSPECTION_QUERY,
  RESTART_ORDER,
} from "../rules/agent-api.ts";
import { GREETING } from "../rules/agent-state.ts";
import { PREFIX_ID, PREFIX_ORDER, PREVIEW_ORDER } from "../rules/backups/restored-keys.ts";
import type { MachineStatus } from "../rules/machine-status.ts";
import { ATTEMPT } from "../rules/recovery/attempt.ts";
import { RECOVERY_ORDER } from "../rules/recovery/recovery-request.ts";
import { matchesBody, SIGNATURE_HEADER, Signer, TOKEN_HEADER } from "./signer.ts";

interface Caller {
  /** Whether the caller may give orders. */
  readonly isTrusted: boolean;
  readonly hasSent: (body: Buffer) => boolean;
  /** Returns the headers with which the caller checks that the response comes from an agent of its token. */
  readonly signResponse: (status: number, body: string) => Record<string, string>;
}

interface Env {
  readonly Bindings: HttpBindings;
  readonly Variables: { caller: Caller };
}

export type AgentApp = Hono<Env>;

/** A longer request is rejected. */
const REQUEST_BYTES_MAX = 4 * 1024 * 1024;
/**
 * A connection older than this is closed after its next response, so that a revoked or expired certificate stops
 * working.
 */
const CONNECTION_AGE_MS_MAX = 300_000;
const REJECTION_STATUSES: Partial<Record<ErrorCode, ContentfulStatusCode>> = {
  malformed_message: 400,
  bad_signature: 403,
  not_supported: 404,
};
const SAME_VERSION = "run the same version of quorate on both machines";

/**
 * Creates the app that serves `api`.
 * @param identify The middleware from `trustSignedCallers` or `trustLocalCallers`.
 */
export function createAgentApp(api: AgentApi, identify: MiddlewareHandler<Env>, logger: Logger): AgentApp {
  const app = new Hono<Env>();
  let sharedStatus: Promise<MachineStatus> | undefined;

  app.use(identify);
  app.get("/v1/status", async (c) => {
    if (c.var.caller.isTrusted) return respond(c, await api.status());
    // Callers without the secret share one status query, so that a flood of requests does not reach the member.
    sharedStatus ??= api.status().finally(() => (sharedStatus = undefined));
    return respond(c, await sharedStatus);
  });

  app.use((c, next) => (c.var.caller.isTrusted ? next() : Promise.reject(createSignatureError())));
  app.get("/v1/ping", (c) => respond(c, {}));
  app.post("/v1/inspect", async (c) => respond(c, await api.inspect(await readJson(c, INSPECTION_QUERY))));
  app.post("/v1/greet", async (c) => respond(c, await api.greet(await readJson(c, GREETING))));
  app.post("/v1/call-back", async (c) =>
    respond(c, await api.callBack(await readJson(c, CALL_BACK_REQUEST))),
  );
  app.post("/v1/freeze", async (c) => {
    await api.freeze(await readJson(c, ATTEMPT));
    return respond(c, {});
  });
  app.post("/v1/recover", async (c) => {
    await api.recover(await readJson(c, RECOVERY_ORDER));
    return respond(c, {});
  });
  app.post("/v1/back-up", async (c) => respond(c, await api.backUp(await readJson(c, BACKUP_REQUEST))));
  app.post("/v1/preview-leases", async (c) =>
    respond(c, await api.previewLeases(await readJson(c, PREVIEW_ORDER))),
  );
  app.post("/v1/restore-prefix", async (c) =>
    respond(c, await api.restorePrefix(await readJson(c, PREFIX_ORDER))),
  );
  app.post("/v1/discard-prefix", async (c) => {
    await api.discardPrefix(await readJson(c, PREFIX_ID));
    return respond(c, {});
  });
  app.post("/v1/restart", async (c) => respond(c, await api.restart(await readJson(c, RESTART_ORDER))));

  app.notFound((c) =>
    respondWithError(
      c,
      new RefusedError("not_supported", "the agent does not know this call", { advice: SAME_VERSION }),
    ),
  );
  app.onError((error, c) => {
    if (isExpectedError(error)) return respondWithError(c, error);
    if (error.name !== "AbortError") logBug(logger, `${c.req.method} ${c.req.path}`, error);
    const advice = "see the log of `quorate join` on that machine";
    return respondWithError(
      c,
      new EnvironmentError("agent_failed", "the agent could not finish the call", { advice }),
    );
  });
  return app;
}

/**
 * Trusts the callers that sign their requests with the secret. The TLS handshake must already have verified their
 * certificates.
 */
export function trustSignedCallers(key: TokenKey): MiddlewareHandler<Env> {
  const connections = new WeakMap<Socket, { readonly signer: Signer; readonly openedAtMs: number }>();
  return (c, next) => {
    const { socket, method = "", url: path = "" } = c.env.incoming;
    const { signer, openedAtMs } = connections.getOrInsertComputed(socket, () => ({
      signer: new Signer(key, socket as TLSSocket),
      openedAtMs: performance.now(),
    }));
    if (performance.now() - openedAtMs > CONNECTION_AGE_MS_MAX) c.env.outgoing.shouldKeepAlive = false;
    const signature = c.req.header(SIGNATURE_HEADER) ?? "";
    c.set("caller", {
      isTrusted: signer.verify({ method, path }, signature),
      hasSent: (body) => matchesBody(signature, body),
      signResponse: (status, body) => ({ [SIGNATURE_HEADER]: signer.sign({ method, path, status }, body) }),
    });
    return next();
  };
}

/**
 * Trusts every caller without a signature, because a user who can open the local socket can also change the member's
 * data.
 */
export function trustLocalCallers(tokens: readonly string[]): MiddlewareHandler<Env> {
  return (c, next) => {
    c.set("caller", {
      isTrusted: true,
      hasSent: () => true,
      signResponse: () => ({ [TOKEN_HEADER]: tokens.join(",") }),
    });
    return next();
  };
}

async function readJson<T>(c: Context<Env>, schema: Schema<T>): Promise<T> {
  const isTooLong = Number(c.req.header("content-length")) > REQUEST_BYTES_MAX;
  const body = isTooLong
    ? undefined
    : await readBody(c.env.incoming, REQUEST_BYTES_MAX).catch(() => undefined);
  if (body === undefined)
    throw new RefusedError(
      "malformed_message",
      `the request is incomplete, or longer than ${REQUEST_BYTES_MAX} bytes`,
    );
  if (!c.var.caller.hasSent(body)) throw createSignatureError();
  const result = v.safeParse(schema, parseJsonObject(body.toString()), { abortEarly: true });
  if (result.success) return result.output;
  // valibot's own message quotes the value, which may be a key.
  const field = v.getDotPath(result.issues[0]) ?? "body";
  throw new RefusedError("malformed_message", `the request has an invalid ${field}`, {
    advice: SAME_VERSION,
  });
}

function respond(c: Context<Env>, value: object, status: ContentfulStatusCode = 200): Response {
  const body = JSON.stringify(value);
  return c.body(body, status, {
    "content-type": "application/json",
    ...c.var.caller.signResponse(status, body),
  });
}

function respondWithError(c: Context<Env>, error: RefusedError | EnvironmentError): Response {
  const status = error instanceof RefusedError ? (REJECTION_STATUSES[error.code] ?? 409) : 503;
  return respond(c, { code: error.code, ...toProblem(error) }, status);
}

function createSignatureError(): RefusedError {
  return new RefusedError("bad_signature", "this call must be signed with the cluster's secret", {
    advice: "use a quorate command with the cluster's join URL",
  });
}
