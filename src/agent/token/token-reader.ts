/** The one object through which an agent reads and changes its token. It never goes back to an older report. */

import type { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import type { VerifiedState } from "#discovery-api/client/signed/verify-state.ts";
import type { Announcement } from "#discovery-api/signed/messages.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { ignoreExpected } from "#lib/errors.ts";
import type { AgentState } from "../rules/agent-state.ts";
import type { Contact } from "../rules/contact.ts";
import type { ReportMemory } from "./report-memory.ts";

/** A longer Retry-After is shortened, so that a wrong one cannot cut the machine off. */
const PAUSE_MS_MAX = 300_000;

export type SignedTokenCalls = Pick<
  SignedToken<Pick<TokenKey, "token" | "sign">>,
  "key" | "read" | "post" | "checkClock" | "retryAfterMs"
>;

/** It can stand in for a `SignedToken`, and has the same errors. */
export class TokenReader implements SignedTokenCalls {
  /** The token. With a damaged join URL it is the one that the machine remembers, or else empty. */
  readonly name: string;
  readonly memory: ReportMemory;
  /**
   * The token whose secret is being replaced. It still gets reports, but no decision is based on it, because its secret
   * may have leaked.
   */
  readonly previous: TokenReader | undefined;
  /** Called after each response. */
  onChange: () => void = () => undefined;
  readonly #open: () => SignedTokenCalls;
  readonly #now: () => number;
  #opened: SignedTokenCalls | undefined;
  #reading: Promise<VerifiedState> | undefined;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #shown: VerifiedState | undefined;

  /**
   * @param open Called on each use until it succeeds, because a member starts even with a wrong secret, which may be
   * corrected later.
   */
  constructor(
    name: string,
    open: () => SignedTokenCalls,
    memory: ReportMemory,
    now: () => number,
    previous?: TokenReader,
  ) {
    this.name = name;
    this.memory = memory;
    this.previous = previous;
    this.#open = open;
    this.#now = now;
  }

  /** The newest report that this machine has ever seen. */
  get report(): ReportMemory["report"] {
    return this.memory.report;
  }

  get announcements(): readonly Announcement[] {
    return this.#shown?.announcements ?? [];
  }

  /** The reported members, or the founders until there is a report. */
  get members(): readonly Contact[] {
    return this.report?.members ?? this.#shown?.registrations ?? [];
  }

  get size(): number | undefined {
    return (this.report ?? this.#shown?.descriptor)?.size;
  }

  get key(): SignedTokenCalls["key"] {
    return this.#token.key;
  }

  get retryAfterMs(): number {
    return Math.min(this.#opened?.retryAfterMs ?? 0, PAUSE_MS_MAX);
  }

  /**
   * Whether the current or the previous token was also used at the member's last start. If so, the stored state is
   * about the same cluster.
   */
  matchesLastStart(state: Pick<AgentState, "token" | "previousToken">): boolean {
    return (
      [state.token, state.previousToken].includes(this.name) ||
      this.previous?.matchesLastStart(state) === true
    );
  }

  /** Reads the token. Concurrent callers share one request. */
  read(): Promise<VerifiedState> {
    this.#reading ??= this.#request(() => this.#token.read()).finally(() => (this.#reading = undefined));
    return this.#reading;
  }

  /** Reads the token unless any caller has just done so. A failure is ignored, because the token is only a hint. */
  async refresh(maxAgeMs: number): Promise<void> {
    if (this.#now() - this.#askedAtMs < Math.max(maxAgeMs, this.retryAfterMs)) return;
    await this.read().catch(ignoreExpected);
  }

  post(message: Parameters<SignedTokenCalls["post"]>[0]): Promise<VerifiedState> {
    return this.#request(() => this.#token.post(message));
  }

  checkClock(): void {
    this.#token.checkClock();
  }

  get #token(): SignedTokenCalls {
    this.#opened ??= this.#open();
    return this.#opened;
  }

  async #request(send: () => Promise<VerifiedState>): Promise<VerifiedState> {
    this.#askedAtMs = this.#now();
    const state = await send();
    this.#shown = state;
    void this.memory.keep(state.report);
    this.onChange();
    return state;
  }
}
