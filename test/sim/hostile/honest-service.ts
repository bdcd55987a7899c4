/** The real service's rules for one signed token, with a registry that can be lost or restored. */
import type { Rules, TokenState } from "#discovery/rules/cluster-rules.ts";
import { acceptMessage, isSignedCluster } from "#discovery/rules/signed/accept-message.ts";
import { RefusedError } from "#lib/errors.ts";
import { read, type ServiceAnswer } from "#test/support/hostile/hostile-service.ts";
import type { Envelope, Report } from "#wire/signed/messages.ts";

const RULES: Rules = { maxSize: 9, tokenTtlMs: 86_400_000, allowedDomains: [] };
const STATUSES: Readonly<Record<string, number>> = { token_unknown: 404, report_stale: 409 };

export class HonestService {
  /** The whole registry. */
  state: TokenState;
  #index = 0;

  get report(): Report | undefined {
    const envelope = isSignedCluster(this.state) ? this.state.signed.report : undefined;
    return envelope && read<"report">(envelope);
  }

  /** @param body Undefined for a GET. Only authentic messages arrive here, so their signatures are not checked. */
  answer(body: string | undefined): ServiceAnswer {
    try {
      if (body !== undefined) this.#accept(JSON.parse(body) as Envelope);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      return answerOf(STATUSES[error.code] ?? 403, { cause: error.message });
    }
    return isSignedCluster(this.state)
      ? answerOf(200, this.state.signed)
      : answerOf(404, { cause: "unknown" });
  }

  #accept(envelope: Envelope): void {
    const from = "10.0.0.1";
    const request = { message: read(envelope), envelope, from, creator: () => ({ from }) };
    const moment = { now: Date.now(), systemNow: Date.now(), nextIndex: (this.#index += 10) };
    this.state = acceptMessage(RULES, this.state, request, moment).state;
  }
}

const answerOf = (status: number, json: object): ServiceAnswer => ({
  status,
  headers: {},
  body: JSON.stringify(json),
});
