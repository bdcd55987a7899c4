/** Keeps this machine's announcement at the discovery service up to date. */

import { sharesUrl } from "#discovery-api/signed/members.ts";
import { ANNOUNCEMENT_TTL_MS } from "#discovery-api/signed/messages.ts";
import { toReportedText } from "#discovery-api/signed/parse-message.ts";
import { ignoreExpected } from "#lib/errors.ts";
import type { Clock } from "../machine.ts";
import type { AnnouncementContent } from "../rules/choose-announcement.ts";
import { type Contact, toContact } from "../rules/contact.ts";
import type { TokenReader } from "./token-reader.ts";

/** Renews early enough that one renewal can fail without the announcement expiring. */
const RENEW_MS = 0.4 * ANNOUNCEMENT_TTL_MS;
/** The minimum pause before an announcement of a different kind, and before a changed reason or a retry. */
const PAUSE_MS = { kind: 1000, other: 10_000 };
const RESOLVED: AnnouncementContent = { kind: "resolved", reason: "" };

export class Announcer {
  readonly #token: TokenReader;
  readonly #clock: Clock;
  #last = { kind: "", atMs: Number.NEGATIVE_INFINITY };

  constructor(token: TokenReader, clock: Clock) {
    this.#token = token;
    this.#clock = clock;
  }

  /**
   * Posts, renews or withdraws the announcement. It compares with what the service shows, so it also repairs a lost
   * registry and withdraws an earlier process's announcement.
   */
  async update(self: Contact, news: AnnouncementContent | undefined): Promise<void> {
    const { kind, reason: text } = news ?? RESOLVED;
    const reason = toReportedText(text);
    const shown = this.#token.announcements.find((each) => each.name === self.name && sharesUrl(each, self));
    if (news === undefined && shown === undefined) return;
    const isShown = shown?.kind === kind && shown.reason === reason && shown.agentPort === self.agentPort;
    const changePauseMs = kind === this.#last.kind ? PAUSE_MS.other : PAUSE_MS.kind;
    const pauseMs = isShown ? RENEW_MS : changePauseMs;
    if (this.#clock.now() - this.#last.atMs < Math.max(pauseMs, this.#token.retryAfterMs)) return;
    this.#last = { kind, atMs: this.#clock.now() };
    const time = this.#clock.date();
    // Ignore expected errors, because the join or the reporter already logs a failing service.
    await this.#token
      .post({ purpose: "announcement", time, ...toContact(self), kind, reason })
      .catch(ignoreExpected);
  }
}
