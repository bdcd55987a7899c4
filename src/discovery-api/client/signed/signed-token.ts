/** Reads and changes a signed token at its service, and trusts only what the token's key has signed. */

import { CLOCK_SKEW_MAX_MS } from "#discovery-api/messages/protocol.ts";
import { CHALLENGE_HEADER, type Envelope } from "#discovery-api/signed/messages.ts";
import { selectTokenDomains } from "#discovery-api/signed/token-domain.ts";
import type { TokenKey, Unsigned } from "#discovery-api/signed/token-key.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { EnvironmentError, getErrorMessage, hasCode, RefusedError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { excerpt } from "../http/excerpt.ts";
import { isTemporary, type ServiceRequest, send, type TokenService } from "../http/token-service.ts";
import { type VerifiedState, verifyState } from "./verify-state.ts";

const ERROR_CODES_BY_STATUS: Readonly<Record<number, ErrorCode>> = {
  401: "key_required",
  404: "token_unknown",
  409: "report_stale",
  410: "token_deleted",
};
const CAUSE_LENGTH_MAX = 400;
/** The service chooses the challenge and we sign it, so we ignore any challenge that does not have this form. */
const CHALLENGE = /^[\w-]{1,64}$/;
/**
 * A health check within this time of its report was made for that report, so its time is shifted along with the
 * report's.
 */
const CHECK_AGE_MS_MAX = 60_000;

/**
 * Each request can throw an EnvironmentError if a retry may help, or a RefusedError: `token_unknown`, `token_deleted`,
 * `bad_signature`, `not_a_service`, and for a change also `key_required`, `report_stale` or `refused_by_service`.
 */
export class SignedToken<Key extends Pick<TokenKey, "token" | "sign"> = TokenKey> {
  readonly key: Key;
  /** The pause that the last response asked for with Retry-After, or 0. It has no upper limit. */
  retryAfterMs = 0;
  readonly #service: TokenService;
  /** How far this machine's clock was ahead of the service's at the last response, in milliseconds. */
  #aheadMs = 0;
  readonly #clock = new ServiceClock();
  /** Undefined until the service has answered. */
  #challenge: string | undefined;
  /** The time of the health check in the last report that the service has shown. */
  #shownCheckTime: number | undefined;

  /** @param service Points to the token's URL. Its `key`, if any, is an access key for creating tokens. */
  constructor(service: TokenService, key: Key) {
    this.#service = service;
    this.key = key;
  }

  read(): Promise<VerifiedState> {
    return this.#request({ method: "GET" });
  }

  /** Returns the token's DNS names. It drops any name that the service claims but that cannot belong to this token. */
  async readDomains(): Promise<readonly string[]> {
    const { report, descriptor } = await this.read();
    const response = await send(this.#service, { method: "GET", query: "domain", redirect: "manual" });
    if (isTemporary(response))
      throw new EnvironmentError(
        "service_unavailable",
        `${this.#service.url.origin} answered ${response.status}`,
      );
    return selectTokenDomains(this.key.token, response.body.trim(), (report ?? descriptor)?.domain);
  }

  /**
   * Binds a message to this service, signs it and sends it. A report or an announcement gets the service's time in
   * place of its own. An envelope is already signed, and is sent as it is.
   * @returns the token's state afterwards.
   */
  async post(message: Unsigned | Envelope): Promise<VerifiedState> {
    if ("signature" in message) return this.#send(message);
    if (this.#challenge === undefined) await this.#fetchChallenge();
    try {
      return await this.#send(this.#sign(message));
    } catch (error) {
      // The token may have been created again, with a new challenge. A message about the sender itself is still true
      // then, so send it again. For other messages, the caller must read the token first.
      const isAboutSender = message.purpose === "registration" || message.purpose === "announcement";
      if (!isAboutSender || !hasCode(error, "report_stale")) throw error;
      await this.#fetchChallenge();
      return this.#send(this.#sign(message));
    }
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
      `this machine's clock says ${new Date().toISOString()}, which is ${difference} the discovery service's`,
      { advice: "correct the wrong clock, and try again" },
    );
  }

  async #fetchChallenge(): Promise<void> {
    try {
      await this.read();
    } catch (error) {
      if (!hasCode(error, "token_unknown") && !hasCode(error, "token_deleted")) throw error;
    }
  }

  #sign(message: Unsigned): Envelope {
    const to = { origin: this.#service.url.origin, challenge: this.#challenge ?? "" };
    return this.key.sign({ ...this.#stamp(message), to });
  }

  /**
   * Gives a report or an announcement the service's time. Other messages keep their own, so that a service can neither
   * move a founding window nor postdate a deletion.
   */
  #stamp(message: Unsigned): Unsigned {
    if (message.purpose !== "report" && message.purpose !== "announcement") return message;
    const time = this.#clock.stamp(message.time);
    if (message.purpose === "announcement" || message.health === undefined) return { ...message, time };
    const { health } = message;
    const ageMs = message.time - health.time;
    // A health check that is carried over from an earlier report already has the service's time, and must not look
    // fresh again.
    if (health.time === this.#shownCheckTime || Math.abs(ageMs) > CHECK_AGE_MS_MAX)
      return { ...message, time };
    return { ...message, time, health: { ...health, time: time - ageMs } };
  }

  #send(envelope: Envelope): Promise<VerifiedState> {
    const body = JSON.stringify(envelope);
    return this.#request({ method: "POST", headers: { "content-type": "application/json" }, body });
  }

  async #request(request: ServiceRequest): Promise<VerifiedState> {
    const { origin } = this.#service.url;
    // A redirect would let the service send this machine to any address in its network.
    const response = await send(this.#service, { ...request, query: "signed", redirect: "manual" });
    const { status, headers, body } = response;
    const date = Date.parse(headers["date"] ?? "");
    this.#aheadMs = Date.now() - date || 0;
    if (date > 0) this.#clock.observe(date);
    const challenge = headers[CHALLENGE_HEADER] ?? "";
    if (CHALLENGE.test(challenge)) this.#challenge = challenge;
    this.retryAfterMs = Number(headers["retry-after"]) * 1000 || 0;
    const json = parseJsonObject(body);
    if (status === 200 && Array.isArray(json?.["registrations"])) {
      try {
        const state = verifyState(this.key.token, json, date || 0);
        this.#challenge ??= "";
        this.#shownCheckTime = state.report?.health?.time;
        return state;
      } catch (cause) {
        if (!hasCode(cause, "bad_signature")) throw cause;
        throw new RefusedError(
          "bad_signature",
          `${origin} sent a forged or damaged message (${getErrorMessage(cause)}), so quorate ignores it`,
          {
            advice: "tell the service's operator, or move the token to another service with `quorate adopt`",
            cause,
          },
        );
      }
    }
    const cause = json?.["cause"];
    const answer = `${origin} answered ${status}${excerpt(typeof cause === "string" ? cause : body, CAUSE_LENGTH_MAX)}`;
    if (isTemporary(response)) throw new EnvironmentError("service_unavailable", answer);
    if (status >= 400 && typeof cause === "string")
      throw new RefusedError(ERROR_CODES_BY_STATUS[status] ?? "refused_by_service", answer);
    throw new RefusedError("not_a_service", answer, {
      advice: "a signed token needs a current `quorate serve` at this address, and follows no redirect",
    });
  }
}

/** The Date header has whole seconds and takes time to arrive, so the service's clock may be this far ahead of it. */
const UNCERTAINTY_MS = 2000;
/**
 * A larger step back means that the service's clock was corrected. Our stamps must then go back too, or the service
 * would reject them.
 */
const STEP_BACK_MS_MAX = 30_000;

/**
 * Follows the service's clock, so that a machine can report and announce however wrong its own clock is.
 * All times are in milliseconds since 1970.
 */
class ServiceClock {
  /** The service's time minus the monotonic clock's. */
  #offsetMs: number | undefined;
  #lastStamp = 0;

  /** Records the service's time from the Date header of a response that has just arrived. */
  observe(date: number): void {
    this.#offsetMs = date - performance.now();
  }

  /**
   * Returns the timestamp for the next message. It is later than the last one, unless the service's clock was
   * corrected.
   * @param ownTime This machine's time. It is more precise, so it is used if it agrees with the service's clock, or if
   * that clock is unknown.
   */
  stamp(ownTime: number): number {
    const estimate = this.#offsetMs === undefined ? ownTime : Math.floor(this.#offsetMs + performance.now());
    const time = Math.abs(ownTime - estimate) <= UNCERTAINTY_MS ? ownTime : estimate;
    const isCorrection = this.#lastStamp - time > STEP_BACK_MS_MAX;
    this.#lastStamp = isCorrection ? time : Math.max(time, this.#lastStamp + 1);
    return this.#lastStamp;
  }
}

/** Reads the token, or returns undefined if the service does not know it. @throws the other errors of `SignedToken`. */
export async function readIfKnown(token: {
  read(): Promise<VerifiedState>;
}): Promise<VerifiedState | undefined> {
  try {
    return await token.read();
  } catch (error) {
    if (hasCode(error, "token_unknown")) return undefined;
    throw error;
  }
}

/** A reporter gives up after losing this many races. The winners have reported by then. */
const ATTEMPTS_MAX = 5;

/**
 * Runs `attempt` again if the token has changed between its read and its post, so that any number of reporters can run
 * at once.
 */
export async function repeatIfStale<T>(attempt: () => Promise<T>): Promise<T> {
  for (let count = 1; ; count++) {
    try {
      return await attempt();
    } catch (error) {
      if (!hasCode(error, "report_stale") || count === ATTEMPTS_MAX) throw error;
    }
  }
}
