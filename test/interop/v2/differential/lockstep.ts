/** Sends the same requests to two servers, one after another, and stops at the first response that differs. */
import { type Ask, bytesOf, describeAsk, type Identity, type Watched } from "./ask.ts";
import { compareAnswers, type Difference, RaftIndexes } from "./compare.ts";
import { type Answer, Connection, type Head, UnansweredError } from "./raw-http.ts";

export interface Server {
  readonly identity: Identity;
  readonly port: number;
}

/** A deliberate difference and its reason. */
export interface Known {
  readonly why: string;
  matches(ask: Ask, difference: Difference): boolean;
}

/** A response takes at most 7 s, so a later one counts as missing. */
const ANSWER_TIMEOUT_MS = 20_000;
/** The number of preceding requests shown with a difference. */
const SHOWN = 25;
/** The value of the change that ends a watch. */
const LAST_EVENT = "the-watch-ends";
/** When this many watches are open, a change is made under each to end them. */
export const WATCHES_MAX = 20;

/** Describes a difference and the requests that reproduce it. */
export class DifferenceError extends Error {
  readonly difference: Difference;

  constructor(ask: Ask, differences: readonly Difference[], history: readonly Ask[], count: number) {
    const [first] = differences;
    super(
      [
        `answer ${count} differs: ${describeAsk(ask)}`,
        ...differences.map(
          ({ field, expected, actual }) => `  ${field}\n    expected ${expected}\n    but got  ${actual}`,
        ),
        `the requests before it, the last of ${history.length}:`,
        ...history.slice(-SHOWN).map((one) => `  ${describeAsk(one)}`),
      ].join("\n"),
    );
    this.name = "DifferenceError";
    this.difference = first ?? { field: "nothing", expected: "", actual: "" };
  }
}

interface OpenWatch {
  readonly ask: Ask;
  readonly key: string;
  readonly answers: readonly [Promise<Answer>, Promise<Answer>];
}

export class Lockstep {
  readonly #servers: readonly [Server, Server];
  readonly #connections: [Connection, Connection];
  readonly #known: readonly Known[];
  readonly #raftIndexes = new RaftIndexes();
  readonly #history: Ask[] = [];
  #watches: OpenWatch[] = [];
  #slowestSeconds = 0;
  /** The reasons of the known differences that occurred. */
  readonly met: Set<string> = new Set();
  /** The number of responses that were compared. */
  compared = 0;

  constructor(servers: readonly [Server, Server], known: readonly Known[]) {
    this.#servers = servers;
    this.#known = known;
    this.#connections = [connectTo(servers[0]), connectTo(servers[1])];
  }

  /** Stops comparing Raft indexes, because the servers now create entries on their own. */
  forgetRaftIndexes(): void {
    this.#raftIndexes.isComparable = false;
  }

  /**
   * Sends a request to both servers, and returns the first server's response.
   * @throws DifferenceError if the responses differ, unless the difference is a known one.
   */
  async ask(ask: Ask): Promise<Answer> {
    const start = performance.now();
    const [left, right] = await both(this.#servers, async (server, at) => {
      const request = bytesOf(ask, server.identity);
      const isHead = ask.method === "HEAD";
      const isUsed = this.#connections[at].isUsed;
      const answer = await inTime(this.#connections[at].ask(request, isHead)).catch((error: unknown) => {
        // A server may close an idle connection, so a request that was in flight is sent again.
        if (!isUsed || !(error instanceof UnansweredError)) throw error;
        this.#renew(at);
        return inTime(this.#connections[at].ask(request, isHead));
      });
      if (answer.headers.some(([name, value]) => /^connection$/i.test(name) && /close/i.test(value)))
        this.#renew(at);
      return answer;
    });
    this.#slowestSeconds = Math.max(this.#slowestSeconds, (performance.now() - start) / 1000);
    const answer = this.#orBroken(left, 0);
    this.#compare(ask, [answer, this.#orBroken(right, 1)]);
    this.#history.push(ask);
    return answer;
  }

  /** Starts a watch. Its headers are compared now, and its events in `endWatches`. */
  async watch(ask: Ask, watched: Watched): Promise<void> {
    const connections = [connectTo(this.#servers[0]), connectTo(this.#servers[1])] as const;
    const heads = await both(this.#servers, (server, at) =>
      inTime(connections[at].head(bytesOf(ask, server.identity))),
    );
    const left = this.#orBroken(heads[0], 0);
    const right = this.#orBroken(heads[1], 1);
    const bare = (head: Head): Answer => ({ ...head, body: Buffer.alloc(0) });
    // The body is compared when it is complete, as are the headers of an error response.
    if (left.status === 200 && right.status === 200) this.#compare(ask, [bare(left), bare(right)]);
    this.#history.push(ask);
    const answerFrom = async (at: 0 | 1): Promise<Answer> => {
      const head = at === 0 ? left : right;
      const wanted = head.status === 200 ? wantedOf(watched) : (): undefined => undefined;
      const body = await connections[at].body(head, false, wanted);
      connections[at].close();
      return { ...head, body };
    };
    const answers = [answerFrom(0), answerFrom(1)] as const;
    // `endWatches` awaits these promises later.
    for (const answer of answers) answer.catch(() => {});
    this.#watches.push({ ask, key: watched.key, answers });
  }

  get openWatches(): number {
    return this.#watches.length;
  }

  /** Makes a change under every open watch, and compares their events. */
  async endWatches(): Promise<void> {
    const watches = this.#watches;
    this.#watches = [];
    const change = (method: string, target: string): Promise<Answer> =>
      this.ask({ method, target, headers: [], body: undefined });
    for (const { key } of watches) {
      // A file must not be in the way of a needed directory.
      const [, first = ""] = decodeURIComponent(key).split("/");
      await change("DELETE", `/v2/keys/${encodeURIComponent(first)}?recursive=true`);
      await change("PUT", `/v2/keys${key}?value=${LAST_EVENT}`);
    }
    for (const { ask, answers } of watches) {
      const [left, right] = await Promise.allSettled(answers.map(inTime));
      if (left !== undefined && right !== undefined) this.#compare(ask, [answerOf(left), answerOf(right)]);
    }
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }

  #renew(at: 0 | 1): void {
    this.#connections[at].close();
    this.#connections[at] = connectTo(this.#servers[at]);
  }

  #compare(ask: Ask, answers: readonly [Answer, Answer]): void {
    this.compared++;
    const identities = [this.#servers[0].identity, this.#servers[1].identity] as const;
    const differences = compareAnswers(ask, answers, identities, this.#raftIndexes, this.#slowestSeconds);
    const unknown = differences.filter((difference) => {
      const known = this.#known.find((one) => one.matches(ask, difference));
      if (known !== undefined) this.met.add(known.why);
      return known === undefined;
    });
    if (unknown.length > 0) throw new DifferenceError(ask, unknown, this.#history, this.compared);
  }

  #orBroken<T extends Head>(result: PromiseSettledResult<T>, at: 0 | 1): T | Answer {
    if (result.status === "fulfilled") return result.value;
    this.#renew(at);
    return broken(result.reason);
  }
}

/** Represents an unreadable response as one without a status, so that it can be compared. */
function broken(reason: unknown): Answer {
  return { status: 0, reason: String(reason), headers: [], body: Buffer.alloc(0) };
}

function answerOf(result: PromiseSettledResult<Answer>): Answer {
  return result.status === "fulfilled" ? result.value : broken(result.reason);
}

/** Decides how many bytes of a watch's body to keep, or undefined to read on. A single-event watch ends by itself. */
function wantedOf({ key, isStream, isFromHistory }: Watched): (body: Buffer) => number | undefined {
  if (!isStream) return () => undefined;
  // etcd sends the event from history and nothing after it.
  const last = isFromHistory
    ? ""
    : `"key":${JSON.stringify(decodeURIComponent(key))},"value":"${LAST_EVENT}"`;
  return (body) => {
    const at = body.indexOf(last);
    const end = at < 0 ? -1 : body.indexOf("\n", at);
    return end < 0 ? undefined : end + 1;
  };
}

function connectTo({ port }: Server): Connection {
  return new Connection("127.0.0.1", port);
}

function both<T>(
  servers: readonly [Server, Server],
  act: (server: Server, at: 0 | 1) => Promise<T>,
): Promise<[PromiseSettledResult<T>, PromiseSettledResult<T>]> {
  return Promise.allSettled([act(servers[0], 0), act(servers[1], 1)]);
}

async function inTime<T>(answer: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new Error(`no answer within ${ANSWER_TIMEOUT_MS / 1000} s`)),
      ANSWER_TIMEOUT_MS,
    );
  });
  try {
    return await Promise.race([answer, late]);
  } finally {
    clearTimeout(timer);
  }
}
