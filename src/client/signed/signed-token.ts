/** Reads and changes a signed token at its service, and believes only what the token's key has signed. */
import type { ErrorCode } from "#lib/error-codes.ts";
import { EnvironmentError, hasCode, messageOf, RefusedError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { CLOCK_SKEW_MAX_MS, type Envelope } from "#wire/signed/messages.ts";
import type { TokenKey, Unsigned } from "#wire/signed/token-key.ts";
import { excerpt } from "../http/excerpt.ts";
import { isTemporary, type ServiceRequest, send, type TokenService } from "../http/token-service.ts";
import { type VerifiedState, verifyState } from "./verify-state.ts";

const REFUSALS: Readonly<Record<number, ErrorCode>> = {
  401: "key_required",
  404: "token_unknown",
  409: "report_stale",
  410: "token_retired",
};
const CAUSE_LENGTH_MAX = 400;

/**
 * Each request can throw an EnvironmentError if a retry may help, or a RefusedError: `token_unknown`, `token_retired`
 * (deleted), `bad_signature`, `not_a_service`, and for a change also `key_required`, `report_stale` or `refused_by_service`.
 */
export class SignedToken<Key extends Pick<TokenKey, "token" | "sign"> = TokenKey> {
  readonly key: Key;
  /** The pause that the last response asked for with Retry-After, or 0. It has no upper limit. */
  retryAfterMs = 0;
  readonly #service: TokenService;
  /** How far this machine's clock was ahead of the service's at the last response, in milliseconds. */
  #aheadMs = 0;

  /** @param service Its URL is the token's, and its key is a creation key. */
  constructor(service: TokenService, key: Key) {
    this.#service = service;
    this.key = key;
  }

  read(): Promise<VerifiedState> {
    return this.#request({ method: "GET" });
  }

  /** Signs and sends a message, or sends a signed one again. @returns the state afterwards. */
  post(message: Unsigned | Envelope): Promise<VerifiedState> {
    const body = JSON.stringify("signature" in message ? message : this.key.sign(message));
    return this.#request({ method: "POST", headers: { "content-type": "application/json" }, body });
  }

  /**
   * Compares this machine's clock with the last response's. The service may lie, so this only explains mistakes.
   * @throws RefusedError wrong_clock
   */
  checkClock(): void {
    if (Math.abs(this.#aheadMs) <= CLOCK_SKEW_MAX_MS) return;
    const difference = `${Math.round(Math.abs(this.#aheadMs) / 60_000)} minutes ${this.#aheadMs > 0 ? "ahead of" : "behind"}`;
    throw new RefusedError(
      "wrong_clock",
      `this machine's clock says ${new Date().toISOString()}, which is ${difference} the discovery service's; correct the wrong clock, and try again`,
    );
  }

  async #request(request: ServiceRequest): Promise<VerifiedState> {
    const { origin } = this.#service.url;
    // A redirect would let the service send this machine to any address in its network.
    const response = await send(this.#service, { ...request, query: "signed", redirect: "manual" });
    const { status, headers, body } = response;
    this.#aheadMs = Date.now() - Date.parse(headers["date"] ?? "") || 0;
    this.retryAfterMs = Number(headers["retry-after"]) * 1000 || 0;
    const json = parseJsonObject(body);
    if (status === 200 && Array.isArray(json?.["registrations"])) {
      try {
        return verifyState(this.key.token, json);
      } catch (cause) {
        if (!hasCode(cause, "bad_signature")) throw cause;
        throw new RefusedError(
          "bad_signature",
          `${origin} sent a forged or damaged message (${messageOf(cause)}), so quorate ignores it; tell the service's operator, or move the token to another service with \`quorate adopt\``,
          { cause },
        );
      }
    }
    const cause = json?.["cause"];
    const answer = `${origin} answered ${status}${excerpt(typeof cause === "string" ? cause : body, CAUSE_LENGTH_MAX)}`;
    if (isTemporary(response)) throw new EnvironmentError("service_unavailable", answer);
    if (status >= 400 && typeof cause === "string")
      throw new RefusedError(REFUSALS[status] ?? "refused_by_service", answer);
    throw new RefusedError(
      "not_a_service",
      `${answer}; a signed token needs a current \`quorate serve\` at this address, and follows no redirect`,
    );
  }
}
