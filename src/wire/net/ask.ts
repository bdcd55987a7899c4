/** One question to another member over its peer URL, and its whole answer. Redirects are not followed. */

import type { OutgoingHttpHeaders } from "node:http";
import { EnvironmentError } from "../../lib/errors.ts";
import { readBody } from "../../lib/read-body.ts";
import type { ConnectTls } from "./dial.ts";
import { dial, type Pool, plainBytes, responseOf } from "./dial.ts";
import { reasonOf } from "./failure-text.ts";
import { parsePeerUrl } from "./peer-url.ts";

/** A longer answer is refused: room for thousands of members. */
const ANSWER_BYTES_MAX = 4 * 1024 * 1024;

export interface AskOptions {
  readonly tls: ConnectTls | undefined;
  /** From the start until the whole answer is there. */
  readonly timeoutMs: number;
  /** Until the connection stands; without, as above. */
  readonly dialTimeoutMs?: number;
  /** Ends it before that. */
  readonly signal?: AbortSignal;
  /** Connections to be used again; without, the question has its own. */
  readonly pool?: Pool;
}

export interface Question {
  readonly method: "GET" | "POST";
  readonly path: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: Uint8Array;
  /** Where an answer may be longer than others. */
  readonly answerBytesMax?: number;
}

export interface Answer {
  readonly status: number;
  /** As the header says it; empty without. */
  readonly clusterId: string;
  /** When it was made, by the clock over there, to the second; empty without. */
  readonly date: string;
  readonly bytes: Uint8Array;
  /** The bytes as text. */
  readonly body: string;
}

/** @throws EnvironmentError peer_unreachable */
export async function ask(peerUrl: string, question: Question, options: AskOptions): Promise<Answer> {
  const { method, path, headers = {}, body = NOTHING, answerBytesMax = ANSWER_BYTES_MAX } = question;
  const { tls, timeoutMs, dialTimeoutMs = timeoutMs, pool, signal } = options;
  const unreachable = (reason: string, cause?: unknown): EnvironmentError =>
    new EnvironmentError("peer_unreachable", `cannot ask ${peerUrl}${path}: ${reason}`, { cause });
  const url = parsePeerUrl(peerUrl);
  if (url === undefined) throw unreachable("it is no peer URL, like http://10.0.1.10:2380");
  if (signal?.aborted === true) throw unreachable(NOBODY_WAITS);
  const hasBody = method === "POST" || body.length > 0;
  const length = hasBody ? { "Content-Length": String(body.length) } : {};
  const outgoing = dial({ url, path, method, headers: { ...headers, ...length }, tls, dialTimeoutMs, pool });
  let timedOut = false;
  const timer = setTimeout(() => {
    timedOut = true;
    outgoing.destroy(new Error("too late"));
  }, timeoutMs);
  const end = (): void => void outgoing.destroy(new Error(NOBODY_WAITS));
  signal?.addEventListener("abort", end);
  try {
    outgoing.end(body);
    const response = await responseOf(outgoing);
    const answer = await readBody(response, answerBytesMax);
    const clusterId = response.headers["x-etcd-cluster-id"];
    return {
      status: response.statusCode ?? 0,
      clusterId: typeof clusterId === "string" ? clusterId : "",
      date: response.headers.date ?? "",
      bytes: plainBytes(answer),
      body: answer.toString("utf8"),
    };
  } catch (error) {
    outgoing.destroy();
    if (timedOut) throw unreachable(`no answer within ${timeoutMs / 1_000} s`, error);
    throw unreachable(reasonOf(error), error);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", end);
  }
}

const NOBODY_WAITS = "nobody waits for the answer any more";
const NOTHING = new Uint8Array(0);
