/** The discovery service: its real rules, behind a front end that may lie. */

import type { SignedTokenCalls } from "#agent/token/token-reader.ts";
import type { TokenRecord } from "#discovery/rules/cluster.ts";
import { assessTokenHealth } from "#discovery/rules/phase.ts";
import type { Rules } from "#discovery/rules/rule-inputs.ts";
import { acceptMessage, isReportDue } from "#discovery/rules/signed/accept-message.ts";
import { getStoredReport } from "#discovery/rules/signed/stored-messages.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import type { Verified, VerifiedState } from "#discovery-api/client/signed/verify-state.ts";
import {
  type Envelope,
  isLive,
  type MessageByPurpose,
  type Purpose,
  type Report,
  type SignedMessage,
  type SignedState,
} from "#discovery-api/signed/messages.ts";
import { parseMessage } from "#discovery-api/signed/parse-message.ts";
import type { ReportedVerdict } from "#discovery-api/signed/reported-health.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { HttpClient } from "#net/client/outside-client.ts";
import {
  HostileService,
  LIES,
  type Lie,
  type ServiceResponse,
} from "#test/support/hostile/hostile-service.ts";
import { checkAcceptedReport } from "./checkers/reports-advance.ts";
import type { Process } from "./process.ts";
import type { World } from "./world.ts";

export const TRAP_HOST = "trap";
const KEY = new TokenKey("5".repeat(64));
const RULES: Rules = { maxSize: 9, tokenTtlMs: 86_400_000, allowedDomains: [] };
const CODES = new Map<number, ErrorCode>([
  [404, "token_unknown"],
  [409, "report_stale"],
  [410, "token_deleted"],
]);
/** These lies need no forged message, so they also work in runs without real signatures. */
const AUTHENTIC_LIES: readonly Lie[] = [
  "withheld",
  "reopened",
  "oldReport",
  "oldFounders",
  "oldPartners",
  "split",
  "repeated",
  "reordered",
  "swallowed",
  "replayedUpstream",
  "wrongStatus",
];

export class Service {
  /** The whole registry. */
  state: TokenRecord | undefined;
  isDown = false;
  /** Each response picks one of these at random. Undefined stands for an honest response. */
  lies: readonly (Lie | undefined)[] = [undefined];
  /** Whether the service has neither lied nor lost anything so far. */
  isHonest = true;
  readonly possibleLies: readonly Lie[];
  readonly history: (TokenRecord | undefined)[] = [];
  reportCount = 0;
  readonly key: SignedTokenCalls["key"];
  readonly #world: World;
  readonly #hostile: HostileService;
  readonly #opened = new Map<string, Verified<SignedMessage>>();
  /**
   * The messages that the hostile front end has not seen yet. It is slow, so it only processes them just before a lie.
   */
  readonly #unseen: { readonly client: string; readonly envelope: Envelope }[] = [];
  #count = 0;

  constructor(world: World) {
    const { token } = KEY;
    const sign = (message: Unsigned): Envelope => ({
      key: "",
      signature: String(++this.#count),
      message: JSON.stringify({ ...message, token }),
    });
    this.#world = world;
    this.#hostile = new HostileService(world.random, `http://${TRAP_HOST}:2380`);
    this.key = world.settings.hasSignatures ? KEY : { token, sign };
    this.possibleLies = world.settings.hasSignatures ? LIES : AUTHENTIC_LIES;
  }

  get report(): Report | undefined {
    return this.state?.kind === "signed" ? getStoredReport(this.state) : undefined;
  }

  /** The health that the token's page shows. */
  get verdict(): ReportedVerdict | undefined {
    return this.state?.kind === "signed" ? assessTokenHealth(this.state, this.#world.date) : undefined;
  }

  /** Loses the registry, or goes back to an earlier one. */
  reset(state?: TokenRecord): void {
    this.state = state;
    this.isHonest = false;
  }

  /** Posts a message without faults, and ignores a rejection. */
  publish(message: Unsigned): void {
    const envelope = this.key.sign(message);
    this.#unseen.push({ client: "", envelope });
    this.#respondHonestly(JSON.stringify(envelope));
  }

  connect(process: Process): SignedTokenCalls {
    if (this.#world.settings.hasSignatures) return this.#connectRealClient(process);
    const request = async (envelope?: Envelope): Promise<VerifiedState> => {
      const client = process.place.name;
      await this.#simulateLatency(process);
      const lie = this.#chooseLie();
      if (lie === undefined && envelope !== undefined) this.#unseen.push({ client, envelope });
      const state =
        lie === undefined
          ? this.#accept(envelope)
          : parseResponse(await this.#respond(lie, client, JSON.stringify(envelope)));
      if (envelope !== undefined) await this.#simulateLatency(process);
      return this.#openState(state);
    };
    const stamp = (message: Unsigned): Unsigned =>
      message.purpose === "report" || message.purpose === "announcement"
        ? { ...message, time: this.#world.date }
        : message;
    return {
      key: this.key,
      retryAfterMs: 0,
      checkClock: () => undefined,
      read: () => request(),
      post: (message) => request("signature" in message ? message : this.key.sign(stamp(message))),
    };
  }

  #connectRealClient(process: Process): SignedTokenCalls {
    const { name } = process.place;
    const request: HttpClient["request"] = async (url, content) => {
      const sent = url.href + JSON.stringify(content);
      this.#world.check(
        !sent.includes(KEY.reveal()),
        "secret-stays",
        `${name} sends the secret to the service`,
      );
      await this.#simulateLatency(process);
      const answer = await this.#respond(this.#chooseLie(), name, content.body?.toString());
      await this.#simulateLatency(process);
      return { ...answer, bytes: new Uint8Array() };
    };
    return new SignedToken({ url: new URL(`http://discovery.example/${KEY.token}`), http: { request } }, KEY);
  }

  async #simulateLatency(process: Process): Promise<void> {
    const world = this.#world;
    await process.sleep(world.random.between(1, world.shouldInject("delayedCall", 15) ? 10_000 : 60));
    if (this.isDown || world.shouldInject("lostCall", 15))
      throw new EnvironmentError("service_unavailable", "the service does not answer");
  }

  #chooseLie(): Lie | undefined {
    const lie = this.lies[this.#world.random.below(this.lies.length)];
    if (lie === undefined) return undefined;
    this.isHonest = false;
    this.#world.faults.add(lie);
    return lie;
  }

  async #respond(lie: Lie | undefined, client: string, body: string | undefined): Promise<ServiceResponse> {
    for (const each of this.#unseen.splice(0))
      await this.#hostile.respond(undefined, each.client, JSON.stringify(each.envelope), () =>
        Promise.resolve({ status: 503, headers: {}, body: "" }),
      );
    return this.#hostile.respond(lie, client, body, (sent) => Promise.resolve(this.#respondHonestly(sent)));
  }

  #respondHonestly(body: string | undefined): ServiceResponse {
    const headers = { date: new Date(this.#world.date).toUTCString() };
    try {
      return {
        status: 200,
        headers,
        body: JSON.stringify(this.#accept(body === undefined ? undefined : (JSON.parse(body) as Envelope))),
      };
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      const [status = 403] = [...CODES].find(([, code]) => code === error.code) ?? [];
      return { status, headers, body: JSON.stringify({ cause: error.message }) };
    }
  }

  #accept(envelope: Envelope | undefined): SignedState {
    const { date: now, states } = this.#world;
    if (envelope !== undefined) {
      const { report, state } = this;
      const from = "10.0.0.1";
      const message = parseMessage(envelope.message);
      const moment = { now, systemNow: now, nextIndex: 10 * ++this.#count };
      this.state = acceptMessage(
        RULES,
        state,
        { message, envelope, from, creator: () => ({ from }) },
        moment,
      ).state;
      this.history.push(this.state);
      if (message.purpose === "report") {
        this.reportCount++;
        if (state === undefined) states.add("token created again");
        checkAcceptedReport(this.#world, report, message);
      }
    }
    if (this.state?.kind !== "signed") throw new RefusedError("token_unknown", "the token is unknown");
    const { descriptor, registrations, report, announcements } = this.state.signed;
    return { descriptor, registrations, report, announcements, reportDue: isReportDue(this.state, now) };
  }

  #openState({
    descriptor,
    registrations,
    report,
    announcements = [],
    reportDue = false,
  }: SignedState): VerifiedState {
    return {
      descriptor: descriptor && this.#open<"descriptor">(descriptor),
      registrations:
        descriptor === undefined ? [] : registrations.map((each) => this.#open<"registration">(each)),
      report: report && this.#open<"report">(report),
      announcements: announcements
        .map((each) => this.#open<"announcement">(each))
        .filter((each) => isLive(each, this.#world.date)),
      isReportDue: reportDue,
    };
  }

  #open<P extends Purpose>(envelope: Envelope): Verified<MessageByPurpose<P>> {
    const message = this.#opened.get(envelope.signature) ?? { ...parseMessage(envelope.message), envelope };
    this.#opened.set(envelope.signature, message);
    return message as Verified<MessageByPurpose<P>>;
  }
}

function parseResponse({ status, body }: ServiceResponse): SignedState {
  if (status === 200) return JSON.parse(body) as SignedState;
  if (status >= 429) throw new EnvironmentError("service_unavailable", `the service answered ${status}`);
  throw new RefusedError(CODES.get(status) ?? "refused_by_service", `the service answered ${status}`);
}
