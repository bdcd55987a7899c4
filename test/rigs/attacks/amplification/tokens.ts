/** Each kind of token: the schema of what a stranger can put into it, and the requests that do so. */
import * as v from "valibot";
import { TOKEN_SETTINGS, type TokenSettings, toParameterName } from "#discovery/rules/settings.ts";
import { CHALLENGE_HEADER, MESSAGE_FIELDS } from "#discovery-api/signed/messages.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { FORM } from "#test/support/lab/rig/http.ts";
import { signWith } from "#test/support/sign-for-service.ts";
import type { Facts } from "../attack.ts";
import { buildAnnouncement, FOUNDER } from "../floods/service-floods.ts";
import { send } from "../traffic.ts";
import { buildOrdinary, type Growth, grow } from "./grow.ts";

/** Creates another token with the same content, and returns what the floods need to know about it. */
export type TokenFactory = () => Promise<Facts>;

export interface GrownToken {
  readonly createLarge: TokenFactory;
  readonly createOrdinary: TokenFactory;
  /** The number of requests that a large token takes, and the bytes of their bodies. */
  readonly requests: number;
  readonly bytes: number;
}

interface Recipe<T> {
  readonly schema: v.GenericSchema<unknown, T>;
  /** @throws RejectedError */
  readonly create: (stranger: Stranger, value: T) => Promise<Facts>;
  /** Makes a grown value smaller again, so that the floods can still change the token. */
  readonly leaveRoom?: (value: T) => T;
}

/** The largest cluster of a public service. */
const SIZE = 9;
const LISTS_FIRST: Growth = { order: ["optional", "list", "markup", "length"], hosts: "ipv6" };
const TEXTS_FIRST: Growth = { order: ["optional", "markup", "length", "list"], hosts: "names" };

class RejectedError extends Error {}

/** Sends each request from another network, so that only the limits of the token itself apply. */
class Stranger {
  static #networks = 0;
  readonly #port: number;
  requests = 0;
  bytes = 0;
  /** The last challenge that each path has given. */
  readonly challenges = new Map<string, string>();

  constructor(port: number) {
    this.#port = port;
  }

  /** @throws RejectedError unless the status is 2xx. */
  async send(method: string, path: string, body = ""): Promise<string> {
    // The floods use the first networks of each /16, and may have used up their quotas.
    const network = Stranger.#networks++ % 16_000;
    const localAddress = `127.${128 + (network >> 7)}.${128 + (network % 128)}.7`;
    this.requests++;
    this.bytes += body.length;
    const response = await send(
      { port: this.#port, localAddress, agent: false, method, path, headers: FORM },
      body,
    );
    const challenge = response.headers[CHALLENGE_HEADER];
    if (typeof challenge === "string") this.challenges.set(path, challenge);
    if (response.status < 300) return response.body;
    const Failure = response.status < 500 && response.status !== 429 ? RejectedError : Error;
    throw new Failure(`${method} ${path}: ${response.status} ${response.body}`);
  }

  async createToken(settings: TokenSettings, more: readonly (readonly [string, string])[]): Promise<string> {
    const given = Object.entries(settings).filter(([, value]) => value !== undefined);
    const fields = [...given.map(([field, value]) => [toParameterName(field), String(value)]), ...more];
    return (
      await this.send("POST", "/new", new URLSearchParams(fields as [string, string][]).toString())
    ).slice(-32);
  }

  register(token: string, id: string, value: string): Promise<string> {
    return this.send("PUT", `/${token}/${id}`, `value=${encodeURIComponent(value)}`);
  }

  async post(key: TokenKey, purpose: Unsigned["purpose"], fields: object): Promise<void> {
    const message = { ...fields, purpose, time: Date.now() } as Unsigned;
    const path = `/${key.token}?signed`;
    // The challenge of a new token depends on `--public-url`, and comes with the status 404.
    if (!this.challenges.has(path)) await this.send("GET", path).catch(() => undefined);
    await this.send("POST", path, JSON.stringify(signWith(key, message, this.challenges.get(path))));
  }
}

// ---- open and DNS tokens

const URL_TEXT = v.pipe(v.string(), v.startsWith("http://"));
const MEMBER = v.object({ name: v.string(), peerUrls: v.array(URL_TEXT) });
const OPEN_TOKEN = v.object({ settings: TOKEN_SETTINGS, members: v.array(MEMBER) });
type OpenToken = v.InferOutput<typeof OPEN_TOKEN>;

const formatValue = ({ name, peerUrls }: OpenToken["members"][number]): string =>
  peerUrls.map((url) => `${name}=${url}`).join();

/** The first founder is small, so that a small request can repeat its registration. */
async function createOpen(
  stranger: Stranger,
  { settings, members }: OpenToken,
  size: number,
): Promise<Facts> {
  const token = await stranger.createToken(settings, [["size", String(size)]]);
  const first = JSON.parse(await stranger.register(token, FOUNDER.id, FOUNDER.value)) as {
    node: { createdIndex: number };
  };
  for (const [at, member] of members.entries()) await stranger.register(token, `a${at}`, formatValue(member));
  return { token, founderIndex: String(first.node.createdIndex) };
}

const COMPLETE: Recipe<OpenToken> = {
  schema: OPEN_TOKEN,
  create: (stranger, value) => createOpen(stranger, value, Math.min(SIZE, value.members.length + 1)),
};

const CROWDED: Recipe<OpenToken> = {
  schema: v.object({
    ...OPEN_TOKEN.entries,
    members: v.array(
      v.pipe(
        MEMBER,
        v.check(({ peerUrls }) => peerUrls.length === 1),
      ),
    ),
  }),
  create: (stranger, value) => createOpen(stranger, value, 3),
  leaveRoom: (value) => ({ ...value, members: value.members.slice(0, -50) }),
};

/** A token that still waits also keeps its deleted and its rejected registrations. */
const WAITING_TOKEN = v.object({
  settings: TOKEN_SETTINGS,
  members: v.pipe(v.array(MEMBER), v.maxLength(SIZE - 2)),
  deleted: v.array(v.number()),
  // The service rejects these in any case, so it cannot tell us when to stop.
  rejected: v.pipe(v.array(v.pipe(v.string(), v.maxLength(255))), v.maxLength(16)),
});

const WAITING: Recipe<v.InferOutput<typeof WAITING_TOKEN>> = {
  schema: WAITING_TOKEN,
  async create(stranger, value) {
    const facts = await createOpen(stranger, { ...value, members: [] }, SIZE);
    const { token = "" } = facts;
    for (const at of value.deleted.keys()) {
      await stranger.register(token, `d${at}`, "deleted=http://deleted.test:2380");
      await stranger.send("DELETE", `/${token}/d${at}`);
    }
    for (const [at, member] of value.members.entries())
      await stranger.register(token, `a${at}`, formatValue(member));
    await Promise.allSettled(value.rejected.map((name) => stranger.register(token, "b", `${name}=${name}`)));
    return facts;
  },
};

const DNS_TOKEN = v.object({
  settings: TOKEN_SETTINGS,
  members: v.array(v.object({ name: v.string(), peerUrl: URL_TEXT })),
});

const DNS: Recipe<v.InferOutput<typeof DNS_TOKEN>> = {
  schema: DNS_TOKEN,
  async create(stranger, { settings, members }) {
    const list = members.map(({ name, peerUrl }) => ["member", `${name}=${peerUrl}`] as const);
    return { token: await stranger.createToken(settings, list) };
  },
};

// ---- signed tokens

/** Returns a message's schema without the fields that must match the token, the service or the clock. */
function getFreeFields(purpose: keyof typeof MESSAGE_FIELDS): v.GenericSchema<unknown, object> {
  const { entries } = MESSAGE_FIELDS[purpose] as unknown as v.ObjectSchema<v.ObjectEntries, undefined>;
  const bound = ["token", "time", "to", "foundUntil"];
  return v.object(Object.fromEntries(Object.entries(entries).filter(([name]) => !bound.includes(name))));
}

/** The machine of the floods announces itself first, so that it has a slot. */
async function announce(stranger: Stranger, key: TokenKey, others: readonly object[]): Promise<Facts> {
  for (const fields of [buildAnnouncement(), ...others]) await stranger.post(key, "announcement", fields);
  return {
    token: key.token,
    secret: key.reveal(),
    challenge: stranger.challenges.get(`/${key.token}?signed`) ?? "",
  };
}

const REPORTED: Recipe<object> = {
  schema: getFreeFields("report"),
  async create(stranger, report) {
    const key = new TokenKey();
    await stranger.post(key, "report", report);
    return announce(stranger, key, []);
  },
};

/** The service stores the text that was signed, with the fields that it does not know. Many different keys are slow to parse. */
const PADDED_REPORT = v.object({ report: getFreeFields("report"), unknownKeys: v.array(v.string()) });

const PADDED: Recipe<v.InferOutput<typeof PADDED_REPORT>> = {
  schema: PADDED_REPORT,
  create: (stranger, { report, unknownKeys }) =>
    REPORTED.create(stranger, { ...report, unknown: unknownKeys.map((key) => ({ [key.slice(-4)]: 0 })) }),
};

const FOUNDED_TOKEN = v.object({
  descriptor: getFreeFields("descriptor"),
  // The service ignores further registrations, instead of rejecting them.
  registrations: v.pipe(v.array(getFreeFields("registration")), v.maxLength(SIZE)),
  announcements: v.array(getFreeFields("announcement")),
});

const FOUNDED: Recipe<v.InferOutput<typeof FOUNDED_TOKEN>> = {
  schema: FOUNDED_TOKEN,
  async create(stranger, { descriptor, registrations, announcements }) {
    const key = new TokenKey();
    const window = { size: registrations.length, foundUntil: Date.now() + 3_600_000 };
    await stranger.post(key, "descriptor", { ...descriptor, ...window });
    for (const fields of registrations) await stranger.post(key, "registration", fields);
    return announce(
      stranger,
      key,
      announcements.map((fields) => ({ ...fields, kind: "no-quorum" })),
    );
  },
};

// ---- the combinations

function defineShape<T>({ schema, create, leaveRoom }: Recipe<T>, growth: Growth) {
  return async (port: number): Promise<GrownToken> => {
    const isAccepted = (value: T): Promise<boolean> =>
      create(new Stranger(port), value).then(
        () => true,
        (error: unknown) => (error instanceof RejectedError ? false : Promise.reject(error as Error)),
      );
    const toFactory =
      (value: T, stranger = new Stranger(port)) =>
      async (): Promise<Facts> => {
        const facts = await create(stranger, value);
        return { ...facts, domain: (await stranger.send("GET", `/${facts["token"]}?domain`)).trim() };
      };
    const largest = await grow(schema, growth, isAccepted);
    const large = leaveRoom?.(largest) ?? largest;
    const counter = new Stranger(port);
    await toFactory(large, counter)();
    const { requests, bytes } = counter;
    return {
      createLarge: toFactory(large),
      createOrdinary: toFactory(buildOrdinary(schema)),
      requests,
      bytes,
    };
  };
}

/** Each function grows its token at the service on a port. */
export const SHAPES = {
  "a report with long lists": defineShape(REPORTED, LISTS_FIRST),
  "a report with long texts": defineShape(REPORTED, TEXTS_FIRST),
  "a report with unknown fields": defineShape(PADDED, { order: ["list"], hosts: "ipv4" }),
  "signed founders with long lists": defineShape(FOUNDED, LISTS_FIRST),
  "an open token with long lists": defineShape(COMPLETE, LISTS_FIRST),
  "an open token with many proxies": defineShape(CROWDED, { order: ["list"], hosts: "ipv4" }),
  "a waiting token with long texts": defineShape(WAITING, TEXTS_FIRST),
  "a DNS token with long texts": defineShape(DNS, TEXTS_FIRST),
};

export type ShapeName = keyof typeof SHAPES;
