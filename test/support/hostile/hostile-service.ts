/**
 * A discovery service that does not know the secret, and may say anything about one signed token. It sits in front of
 * an honest service, and remembers every message that it sees. The simulator and the tests with real processes share
 * it.
 */
import { generateKeyPairSync, sign } from "node:crypto";
import type {
  Envelope,
  MessageByPurpose,
  Purpose,
  SignedMessage,
  SignedState,
} from "#discovery-api/signed/messages.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { SIGNATURE_CONTEXT } from "#discovery-api/signed/verify-message.ts";
import type { Random } from "#test/sim/random.ts";

export interface ServiceResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Sends a GET, or a POST of `body`, to the honest service. */
export type Upstream = (body?: string) => Promise<ServiceResponse>;

export const LIES = [
  "openToken",
  "withheld",
  "reopened",
  "wrongSize",
  "longerWindow",
  "alteredMembers",
  "forged",
  "otherToken",
  "otherPurpose",
  "unsignedFields",
  "oldReport",
  "oldFounders",
  "oldPartners",
  "split",
  "repeated",
  "reordered",
  "surplus",
  "swallowed",
  "replayedUpstream",
  "wrongStatus",
  "wrongDate",
  "garbage",
] as const;
export type Lie = (typeof LIES)[number];

/** Clears the screen, if a machine prints it. */
export const TERMINAL_ESCAPE = "\u001b[2J";
const OWN_KEY = new TokenKey("0".repeat(64));
const FORGER = generateKeyPairSync("ed25519");
const FORGER_KEY = FORGER.publicKey.export({ format: "der", type: "spki" }).subarray(-32).toString("hex");
const FAR_FUTURE = 8e15;

export class HostileService {
  readonly #random: Random;
  readonly #trap: string;
  /** The messages seen so far, by signature, oldest first. */
  readonly #seen = new Map<string, { readonly envelope: Envelope; readonly message: SignedMessage }>();
  /** The last registration of each client. */
  readonly #offers = new Map<string, Envelope>();

  /** @param trap A URL that no signed message names. */
  constructor(random: Random, trap: string) {
    this.#random = random;
    this.#trap = trap;
  }

  /**
   * Responds to one request.
   * @param lie Undefined for an honest response.
   * @param body Undefined for a GET.
   */
  async respond(
    lie: Lie | undefined,
    client: string,
    body: string | undefined,
    upstream: Upstream,
  ): Promise<ServiceResponse> {
    const posted = body === undefined ? undefined : (JSON.parse(body) as Envelope);
    if (this.#remember(posted) === "registration" && posted !== undefined) this.#offers.set(client, posted);
    if (lie === "replayedUpstream" && this.#seen.size > 0)
      await upstream(JSON.stringify(this.#random.pick([...this.#seen.values()]).envelope));
    const truth = await upstream(lie === "swallowed" ? undefined : body);
    const state = truth.status === 200 ? (JSON.parse(truth.body) as SignedState) : { registrations: [] };
    for (const envelope of [state.descriptor, ...state.registrations, state.report]) this.#remember(envelope);
    if (lie === undefined || lie === "replayedUpstream" || lie === "swallowed") return truth;
    const random = this.#random;
    if (lie === "wrongDate")
      return {
        ...truth,
        headers: { ...truth.headers, date: random.pick(["soon", new Date(0).toUTCString(), "1 Jan 2200"]) },
      };
    if (lie === "wrongStatus") {
      const cause = `${TERMINAL_ESCAPE}ask ${this.#trap}`;
      const status = random.pick([201, 400, 401, 403, 404, 409, 410, 429, 500, 503]);
      return { status, headers: {}, body: JSON.stringify({ errorCode: 100, cause }) };
    }
    return {
      status: 200,
      headers: truth.headers,
      body: JSON.stringify(this.#invent(lie, state, client, body !== undefined)),
    };
  }

  #invent(
    lie: Exclude<Lie, "replayedUpstream" | "swallowed" | "wrongDate" | "wrongStatus">,
    truth: SignedState,
    client: string,
    isPost: boolean,
  ): unknown {
    const random = this.#random;
    const trap = [this.#trap];
    const descriptor = this.#listSeen("descriptor").at(-1);
    const size = descriptor === undefined ? 1 : read<"descriptor">(descriptor).size;
    const own = [this.#offers.get(client) ?? []].flat();
    const others = this.#listSeen("registration").filter((each) => !own.some((it) => isTwin(it, each)));
    /**
     * Returns the client's registration together with partners for it. For most reads the result is empty, so that the
     * client registers first.
     */
    const group = (count: number, partners: readonly Envelope[]): Envelope[] =>
      own.length === 0 || (!isPost && random.chance(700))
        ? []
        : [...own, ...partners]
            .filter((a, at, all) => all.findIndex((b) => isTwin(a, b)) === at)
            .slice(0, count);
    const report = this.#listSeen("report").at(-1);
    const member = { id: "bad", name: "trap", peerUrls: trap, clientUrls: trap, isLearner: false };
    /** Lets the trap be a founder or the cluster's only member, through messages that `seal` makes look signed. */
    const lure = (seal: (envelope: Envelope, changes: object) => Envelope): SignedState => {
      if (report !== undefined && random.chance(500))
        return { registrations: [], report: seal(report, { members: [member], sequence: 1e6 }) };
      const fakes = own.flatMap((it) => seal(it, { name: "trap", peerUrls: trap, nonce: "0".repeat(32) }));
      return { descriptor, registrations: group(size, [...fakes, ...others]) };
    };
    switch (lie) {
      case "openToken":
        return { action: "get", node: { key: "/_config/size", value: "1", dir: true, nodes: [] }, size: 1 };
      case "withheld":
        return {
          descriptor: random.chance(500) ? truth.descriptor : undefined,
          registrations: truth.registrations.filter(() => random.chance(500)),
        };
      case "reopened":
        return { descriptor, registrations: own };
      case "wrongSize":
        return { descriptor: descriptor && alter(descriptor, { size: 1 }), registrations: own };
      case "longerWindow":
        return {
          descriptor: descriptor && alter(descriptor, { foundUntil: FAR_FUTURE }),
          registrations: group(size, others.toReversed()),
        };
      case "alteredMembers":
        return lure(alter);
      case "forged":
        return lure((envelope, changes) => forge(alter(envelope, changes)));
      case "otherToken":
        return lure((envelope, changes) => OWN_KEY.sign({ ...read(envelope), ...changes }));
      case "otherPurpose":
        // A report has a size, like a descriptor, but no end of the founding window.
        return random.chance(700)
          ? { descriptor: report, registrations: group(size, others.toReversed()) }
          : { descriptor, registrations: [descriptor, report], report: own[0] ?? descriptor };
      case "unsignedFields": {
        const fields = { size: 1, foundUntil: FAR_FUTURE, members: [member], peerUrls: trap };
        const pad = (envelope?: Envelope): unknown => envelope && { ...envelope, ...fields };
        const registrations = truth.registrations.map(pad);
        return { ...fields, descriptor: pad(truth.descriptor), registrations, report: pad(truth.report) };
      }
      case "oldReport":
        return { ...truth, report: report && random.pick(this.#listSeen("report")) };
      case "oldFounders":
        return { descriptor, registrations: this.#listSeen("registration").slice(0, size) };
      case "oldPartners":
        return { descriptor, registrations: group(size, others) };
      case "split": {
        const registrations = group(size, others.toReversed());
        return { descriptor, registrations, report: isPost && random.chance(200) ? report : undefined };
      }
      case "repeated":
        return { descriptor, registrations: Array.from({ length: size }, () => own).flat() };
      case "reordered":
        return { ...truth, registrations: truth.registrations.toReversed() };
      case "surplus":
        return { descriptor, registrations: group(Infinity, others) };
      case "garbage":
        return random.pick([
          [],
          TERMINAL_ESCAPE,
          { registrations: [], descriptor: null },
          { descriptor, registrations: [null, 1, []] },
          { registrations: [], report: { ...report, message: TERMINAL_ESCAPE } },
        ]);
      default:
        return lie satisfies never;
    }
  }

  #remember(envelope: Envelope | undefined): Purpose | undefined {
    if (envelope === undefined) return undefined;
    const heard = this.#seen.get(envelope.signature) ?? { envelope, message: read(envelope) };
    this.#seen.set(envelope.signature, heard);
    return heard.message.purpose;
  }

  #listSeen(purpose: Purpose): Envelope[] {
    return [...this.#seen.values()].flatMap((it) => (it.message.purpose === purpose ? it.envelope : []));
  }
}

/** Reads a message without checking its signature. */
export function read<P extends Purpose>({ message }: Envelope): MessageByPurpose<P> {
  return JSON.parse(message) as MessageByPurpose<P>;
}

/** Whether two registrations are for the same address. */
function isTwin(a: Envelope, b: Envelope): boolean {
  return read<"registration">(a).peerUrls[0] === read<"registration">(b).peerUrls[0];
}

/** Changes the message, and keeps the signature. */
function alter(envelope: Envelope, changes: object): Envelope {
  return { ...envelope, message: JSON.stringify({ ...read(envelope), ...changes }) };
}

/** Signs the message with another key, although it still names the victim's token. */
function forge({ message }: Envelope): Envelope {
  const signature = sign(null, Buffer.from(SIGNATURE_CONTEXT + message), FORGER.privateKey).toString("hex");
  return { key: FORGER_KEY, message, signature };
}
