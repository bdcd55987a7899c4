/** Sends the same requests to two servers, one after another, and stops at the first response that differs. */

import { compareResponses, type Difference, RaftIndexes } from "./compare.ts";
import { Connection, type Head, NoResponseError, type RawResponse } from "./raw-http.ts";
import {
  describeRequest,
  encodeRequest,
  type Identity,
  type RawRequest,
  type WatchSpec,
} from "./raw-request.ts";

export interface Server {
  readonly identity: Identity;
  readonly port: number;
}

/** A deliberate difference and its reason. */
export interface KnownDifference {
  readonly why: string;
  matches(rawRequest: RawRequest, difference: Difference): boolean;
}

/** A response takes at most 7 s, so a later one counts as missing. */
const RESPONSE_TIMEOUT_MS = 20_000;
/** The number of preceding requests shown with a difference. */
const SHOWN = 25;
/** The value of the change that ends a watch. */
const LAST_EVENT = "the-watch-ends";
/** When this many watches are open, a change is made under each to end them. */
export const WATCHES_MAX = 20;

/** Describes a difference and the requests that reproduce it. */
export class DifferenceError extends Error {
  readonly difference: Difference;

  constructor(
    rawRequest: RawRequest,
    differences: readonly Difference[],
    history: readonly RawRequest[],
    count: number,
  ) {
    const [first] = differences;
    super(
      [
        `answer ${count} differs: ${describeRequest(rawRequest)}`,
        ...differences.map(
          ({ field, expected, actual }) => `  ${field}\n    expected ${expected}\n    but got  ${actual}`,
        ),
        `the requests before it, the last of ${history.length}:`,
        ...history.slice(-SHOWN).map((one) => `  ${describeRequest(one)}`),
      ].join("\n"),
    );
    this.name = "DifferenceError";
    this.difference = first ?? { field: "nothing", expected: "", actual: "" };
  }
}

interface OpenWatch {
  readonly ask: RawRequest;
  readonly key: string;
  readonly answers: readonly [Promise<RawResponse>, Promise<RawResponse>];
}

export class Lockstep {
  readonly #servers: readonly [Server, Server];
  readonly #connections: [Connection, Connection];
  readonly #known: readonly KnownDifference[];
  readonly #raftIndexes = new RaftIndexes();
  readonly #history: RawRequest[] = [];
  #watches: OpenWatch[] = [];
  #slowestSeconds = 0;
  /** The reasons of the known differences that occurred. */
  readonly met: Set<string> = new Set();
  /** The number of responses that were compared. */
  compared = 0;

  constructor(servers: readonly [Server, Server], known: readonly KnownDifference[]) {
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
  async send(rawRequest: RawRequest): Promise<RawResponse> {
    const start = performance.now();
    const [left, right] = await mapServers(this.#servers, async (server, at) => {
      const request = encodeRequest(rawRequest, server.identity);
      const isHead = rawRequest.method === "HEAD";
      const isUsed = this.#connections[at].isUsed;
      const response = await withTimeout(this.#connections[at].send(request, isHead)).catch(
        (error: unknown) => {
          // A server may close an idle connection, so a request that was in flight is sent again.
          if (!isUsed || !(error instanceof NoResponseError)) throw error;
          this.#renew(at);
          return withTimeout(this.#connections[at].send(request, isHead));
        },
      );
      if (response.headers.some(([name, value]) => /^connection$/i.test(name) && /close/i.test(value)))
        this.#renew(at);
      return response;
    });
    this.#slowestSeconds = Math.max(this.#slowestSeconds, (performance.now() - start) / 1000);
    const response = this.#unwrap(left, 0);
    this.#compare(rawRequest, [response, this.#unwrap(right, 1)]);
    this.#history.push(rawRequest);
    return response;
  }

  /** Starts a watch. Its headers are compared now, and its events in `endWatches`. */
  async watch(rawRequest: RawRequest, watched: WatchSpec): Promise<void> {
    const connections = [connectTo(this.#servers[0]), connectTo(this.#servers[1])] as const;
    const heads = await mapServers(this.#servers, (server, at) =>
      withTimeout(connections[at].sendAndReadHead(encodeRequest(rawRequest, server.identity))),
    );
    const left = this.#unwrap(heads[0], 0);
    const right = this.#unwrap(heads[1], 1);
    const bare = (head: Head): RawResponse => ({ ...head, body: Buffer.alloc(0) });
    // The body is compared when it is complete, as are the headers of an error response.
    if (left.status === 200 && right.status === 200) this.#compare(rawRequest, [bare(left), bare(right)]);
    this.#history.push(rawRequest);
    const readResponse = async (at: 0 | 1): Promise<RawResponse> => {
      const head = at === 0 ? left : right;
      const wanted = head.status === 200 ? createBodyLimit(watched) : (): undefined => undefined;
      const body = await connections[at].readBody(head, false, wanted);
      connections[at].close();
      return { ...head, body };
    };
    const responses = [readResponse(0), readResponse(1)] as const;
    // `endWatches` awaits these promises later.
    for (const response of responses) response.catch(() => {});
    this.#watches.push({ ask: rawRequest, key: watched.key, answers: responses });
  }

  get openWatches(): number {
    return this.#watches.length;
  }

  /** Makes a change under every open watch, and compares their events. */
  async endWatches(): Promise<void> {
    const watches = this.#watches;
    this.#watches = [];
    const change = (method: string, target: string): Promise<RawResponse> =>
      this.send({ method, target, headers: [], body: undefined });
    for (const { key } of watches) {
      // A file must not be in the way of a needed directory.
      const [, first = ""] = decodeURIComponent(key).split("/");
      await change("DELETE", `/v2/keys/${encodeURIComponent(first)}?recursive=true`);
      await change("PUT", `/v2/keys${key}?value=${LAST_EVENT}`);
    }
    for (const { ask: rawRequest, answers: responses } of watches) {
      const [left, right] = await Promise.allSettled(responses.map(withTimeout));
      if (left !== undefined && right !== undefined)
        this.#compare(rawRequest, [unwrapResponse(left), unwrapResponse(right)]);
    }
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }

  #renew(at: 0 | 1): void {
    this.#connections[at].close();
    this.#connections[at] = connectTo(this.#servers[at]);
  }

  #compare(rawRequest: RawRequest, responses: readonly [RawResponse, RawResponse]): void {
    this.compared++;
    const identities = [this.#servers[0].identity, this.#servers[1].identity] as const;
    const differences = compareResponses(
      rawRequest,
      responses,
      identities,
      this.#raftIndexes,
      this.#slowestSeconds,
    );
    const unknown = differences.filter((difference) => {
      const known = this.#known.find((one) => one.matches(rawRequest, difference));
      if (known !== undefined) this.met.add(known.why);
      return known === undefined;
    });
    if (unknown.length > 0) throw new DifferenceError(rawRequest, unknown, this.#history, this.compared);
  }

  #unwrap<T extends Head>(result: PromiseSettledResult<T>, at: 0 | 1): T | RawResponse {
    if (result.status === "fulfilled") return result.value;
    this.#renew(at);
    return toBrokenResponse(result.reason);
  }
}

/** Represents an unreadable response as one without a status, so that it can be compared. */
function toBrokenResponse(reason: unknown): RawResponse {
  return { status: 0, reason: String(reason), headers: [], body: Buffer.alloc(0) };
}

function unwrapResponse(result: PromiseSettledResult<RawResponse>): RawResponse {
  return result.status === "fulfilled" ? result.value : toBrokenResponse(result.reason);
}

/** Decides how many bytes of a watch's body to keep, or undefined to read on. A single-event watch ends by itself. */
function createBodyLimit({ key, isStream, isFromHistory }: WatchSpec): (body: Buffer) => number | undefined {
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

function mapServers<T>(
  servers: readonly [Server, Server],
  act: (server: Server, at: 0 | 1) => Promise<T>,
): Promise<[PromiseSettledResult<T>, PromiseSettledResult<T>]> {
  return Promise.allSettled([act(servers[0], 0), act(servers[1], 1)]);
}

async function withTimeout<T>(response: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new Error(`no answer within ${RESPONSE_TIMEOUT_MS / 1000} s`)),
      RESPONSE_TIMEOUT_MS,
    );
  });
  try {
    return await Promise.race([response, late]);
  } finally {
    clearTimeout(timer);
  }
}
