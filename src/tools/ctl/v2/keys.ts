/** `/v2/keys`. Source: etcd `client/keys.go@v3.4.23`. */
import { posix } from "node:path";
import { failingWith } from "../exit.ts";
import type { Client, Limits, Request } from "./client.ts";
import { parseBody, RequestError, SERVER_ERROR } from "./failures.ts";

export interface Node {
  /** Empty for the root. */
  readonly key: string;
  readonly dir?: boolean;
  readonly value?: string;
  readonly nodes?: readonly Node[];
  readonly createdIndex: number;
  readonly modifiedIndex: number;
  readonly expiration?: string;
  /** Seconds. */
  readonly ttl?: number;
}

export interface KeysAnswer {
  readonly action: string;
  readonly node: Node;
  readonly prevNode?: Node;
  /** The current index of the whole store. */
  readonly index: number;
}

const DONE: readonly number[] = [200, 201];
/** Responses omit these fields for the root. */
const ROOT = { key: "", createdIndex: 0, modifiedIndex: 0 };

/** @throws CallFailure */
export async function askKeys(
  client: Client,
  key: string,
  request: Omit<Request, "path">,
  limits: Limits,
): Promise<KeysAnswer> {
  return failingWith(SERVER_ERROR, send(client, { ...request, path: pathOf(key) }, limits));
}

/** Cleans the path like Go's `path.Clean`, but keeps a trailing slash. */
const pathOf = (key: string): string => posix.normalize(`/v2/keys/${key}`);

async function send(client: Client, request: Request, limits: Limits): Promise<KeysAnswer> {
  for (;;) {
    const { status, body, index } = await client.ask(request, limits);
    if (DONE.includes(status) && body !== "") {
      const answer = parseBody(body) as KeysAnswer;
      return { ...answer, node: { ...ROOT, ...answer.node }, index };
    }
    if (!DONE.includes(status)) throw refusal(body);
    // A member that shuts down ends its watches with an empty body.
    if (limits.isWait !== true) throw new RequestError("client: response body is empty");
  }
}

function refusal(body: string): RequestError {
  const {
    errorCode = 0,
    message = "",
    cause = "",
    index = 0,
  } = parseBody(body) as { readonly errorCode?: number; message?: string; cause?: string; index?: number };
  return new RequestError(`${errorCode}: ${message} (${cause}) [${index}]`);
}

/** Yields the changes of a key after the index `after`, or from now on if that is 0. @throws CallFailure */
export async function* watchKey(
  client: Client,
  key: string,
  {
    after,
    isRecursive,
    signal,
  }: { readonly after: number; readonly isRecursive: boolean; readonly signal: AbortSignal },
): AsyncGenerator<KeysAnswer, void, void> {
  for (let waitIndex = after === 0 ? 0 : after + 1; ; ) {
    const query = { wait: true, waitIndex, recursive: isRecursive };
    const answer = await askKeys(client, key, { method: "GET", query }, { signal, isWait: true });
    waitIndex = answer.node.modifiedIndex + 1;
    yield answer;
  }
}
