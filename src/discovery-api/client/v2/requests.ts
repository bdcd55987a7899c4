/** The requests of the v2 discovery protocol, with the same parameters as etcd's client sends. */

import { TOKEN_STATUS } from "#discovery-api/messages/response-schemas.ts";
import { unreachable } from "#lib/assert.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { matchesSchema } from "#lib/schema.ts";
import { UnreachableError } from "#net/client/unreachable-error.ts";
import { requestStatus, type ServiceRequest, send, type TokenService } from "../http/token-service.ts";
import type { TokenRequest } from "./registration.ts";
import {
  type NodeResponse,
  parseTokenResponse,
  type TokenResponse,
  toV2Listing,
  type V2Failure,
  type V2Listing,
} from "./response.ts";

/** etcd's limit for requests other than long polls. */
const REQUEST_TIMEOUT_MS = 5000;
/** A long poll is restarted after this time, because a NAT or proxy may have dropped the connection silently. */
const POLL_TIMEOUT_MS = 120_000;
const READ = { method: "GET", query: { quorum: false, recursive: false, sorted: false } } as const;

/** Reads a token's size and members. Like `sendV2`, it rejects only with the abort reason of the signal. */
export async function readV2(service: TokenService): Promise<V2Listing | V2Failure> {
  const size = await exchange(service, { ...READ, path: "_config/size" });
  if (size.type !== "node") return size;
  const list = await exchange(service, READ);
  return list.type === "node" ? toV2Listing(size, list) : list;
}

/** Sends a request, and returns a `V2Failure` if it fails. It rejects only with the abort reason of the signal. */
export function sendV2(service: TokenService, request: TokenRequest): Promise<TokenResponse> {
  switch (request.type) {
    case "read":
      return readV2(service);
    case "readUnconfirmed":
      return readUnconfirmed(service);
    case "register":
      return exchange(service, {
        method: "PUT",
        path: request.id,
        query: { prevExist: false },
        headers: { "Content-Type": "application/x-www-form-urlencoded" },
        body: new URLSearchParams({ value: request.value }).toString(),
      });
    case "watchSelf":
    case "watchPeers": {
      const query = { recursive: request.type === "watchPeers", wait: true, waitIndex: request.waitIndex };
      return exchange(service, { method: "GET", query, ...("id" in request && { path: request.id }) }, true);
    }
    default:
      return unreachable(request);
  }
}

/** This request is not one of etcd's. A service that has no status has no unconfirmed founders either. */
async function readUnconfirmed(service: TokenService): Promise<TokenResponse> {
  try {
    const status = await requestStatus(service);
    if (!matchesSchema(TOKEN_STATUS, status)) return { type: "unconfirmed", ids: [] };
    const ids = status.members.filter((each) => each.unconfirmed).map(({ id }) => id);
    return { type: "unconfirmed", ids, isQuorate: true };
  } catch (error) {
    service.signal?.throwIfAborted();
    if (error instanceof EnvironmentError) return { type: "unavailable", reason: error.message, error };
    if (error instanceof RefusedError) return { type: "unconfirmed", ids: [] };
    throw error;
  }
}

async function exchange(
  service: TokenService,
  request: ServiceRequest,
  isPoll = false,
): Promise<NodeResponse | V2Failure> {
  const timeoutMs = isPoll ? POLL_TIMEOUT_MS : (service.timeoutMs ?? REQUEST_TIMEOUT_MS);
  const started = performance.now();
  try {
    const { status, headers, body } = await send({ ...service, timeoutMs }, request);
    return parseTokenResponse(status, headers["x-etcd-index"], body, performance.now() - started);
  } catch (error) {
    if (!(error instanceof UnreachableError)) throw error;
    if (isPoll && error.timedOut) return { type: "quiet", afterMs: performance.now() - started };
    return { type: "unavailable", reason: error.message, error };
  }
}
