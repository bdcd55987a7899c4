/** `/v2/keys`. Source: etcd `client/keys.go@v3.4.23`. */
import { posix } from "node:path";
import { failingWith } from "../exit.ts";
import type { RequestLimits, V2Client, V2Request } from "./client.ts";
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

export interface KeysResponse {
  readonly action: string;
  readonly node: Node;
  readonly prevNode?: Node;
  /** The current index of the whole store. */
  readonly index: number;
}

const SUCCESS_STATUSES: readonly number[] = [200, 201];
/** Responses omit these fields for the root. */
const ROOT = { key: "", createdIndex: 0, modifiedIndex: 0 };

/** @throws CallFailure */
export async function requestKeys(
  client: V2Client,
  key: string,
  request: Omit<V2Request, "path">,
  limits: RequestLimits,
): Promise<KeysResponse> {
  return failingWith(SERVER_ERROR, send(client, { ...request, path: pathOf(key) }, limits));
}

/** Cleans the path like Go's `path.Clean`, but keeps a trailing slash. */
const pathOf = (key: string): string => posix.normalize(`/v2/keys/${key}`);

async function send(client: V2Client, request: V2Request, limits: RequestLimits): Promise<KeysResponse> {
  for (;;) {
    const { status, body, index } = await client.send(request, limits);
    if (SUCCESS_STATUSES.includes(status) && body !== "") {
      const response = parseBody(body) as KeysResponse;
      return { ...response, node: { ...ROOT, ...response.node }, index };
    }
    if (!SUCCESS_STATUSES.includes(status)) throw refusal(body);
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
  client: V2Client,
  key: string,
  {
    after,
    isRecursive,
    signal,
  }: { readonly after: number; readonly isRecursive: boolean; readonly signal: AbortSignal },
): AsyncGenerator<KeysResponse, void, void> {
  for (let waitIndex = after === 0 ? 0 : after + 1; ; ) {
    const query = { wait: true, waitIndex, recursive: isRecursive };
    const response = await requestKeys(client, key, { method: "GET", query }, { signal, isWait: true });
    waitIndex = response.node.modifiedIndex + 1;
    yield response;
  }
}
