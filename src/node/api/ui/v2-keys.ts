/** The key browser's access to v2 keys, with the same authorization as the v2 API. */

import type { Event, NodeView } from "#etcd-core/state/v2store/event.ts";
import { V2_ERRORS, V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { formatGoDuration } from "#lib/go/duration.ts";
import { cleanMuxPath } from "../http/go-path.ts";
import type { ApiRequest } from "../http/request.ts";
import type { Authorizer } from "../v2/auth/authorizer.ts";
import { CLIENT_KEYS_ROOT, KEYS_PREFIX, type KeysHandler } from "../v2/keys.ts";
import type { V2Node } from "../v2/v2-node.ts";
import { nowNanoseconds } from "../v2/wall-clock.ts";
import {
  type FolderListing,
  type KeyAccess,
  KeyAccessError,
  type KeyView,
  PAGE_ENTRIES_MAX,
} from "./key-access.ts";
import { formatValuePreview } from "./value-text.ts";

export interface V2Access {
  readonly authorizer: Authorizer;
  readonly keys: KeysHandler;
}

/**
 * Like the v2 API, this class cleans each key before authorizing it. A key with `..` could otherwise bypass the user's
 * permissions, or reach the store's internal keys.
 */
export class V2Keys implements KeyAccess {
  readonly #node: V2Node;
  readonly #v2: V2Access;
  readonly #request: ApiRequest;

  constructor(node: V2Node, v2: V2Access, request: ApiRequest) {
    this.#node = node;
    this.#v2 = v2;
    this.#request = request;
  }

  async listFolder(folder: string, from: string): Promise<FolderListing> {
    const { nodes = [] } = (await this.#read(folder))?.node ?? {};
    const toDisplayKey = ({ key, dir }: NodeView): string =>
      key.slice(CLIENT_KEYS_ROOT.length) + (dir ? "/" : "");
    const start = CLIENT_KEYS_ROOT + from;
    const rest = nodes
      .filter((node) => (node.dir ? toDisplayKey(node) >= from : node.key >= start))
      .slice(0, PAGE_ENTRIES_MAX + 1)
      .map((node) => ({ node, key: toDisplayKey(node) }));
    // Counting the keys of a v2 directory would mean walking it.
    const entries = rest
      .slice(0, PAGE_ENTRIES_MAX)
      .map(({ key, node: { dir, value = "", ttl } }): FolderListing["entries"][number] => {
        if (dir) return { type: "folder", key, count: undefined };
        const bytes = Buffer.from(value);
        const expiry = ttl === 0 ? undefined : `${formatGoDuration(ttl * 1000)} left`;
        return { type: "key", key, preview: formatValuePreview(bytes), bytes: bytes.length, expiry };
      });
    return { entries, count: undefined, next: rest[PAGE_ENTRIES_MAX]?.key };
  }

  async find(key: string): Promise<KeyView | undefined> {
    const found = (await this.#read(key))?.node;
    if (found?.value === undefined) return undefined;
    return {
      key,
      value: Buffer.from(found.value),
      revision: found.modifiedIndex,
      facts: [
        ["Modified at index", String(found.modifiedIndex)],
        ["Created at index", String(found.createdIndex)],
        ...(found.ttl === 0 ? [] : [["Expires in", `${found.ttl} s`] as const]),
      ],
    };
  }

  async change(key: string, revision: number, value: string | undefined): Promise<boolean> {
    const ttl = revision === 0 ? 0 : ((await this.#read(key))?.node.ttl ?? 0);
    const query = new URLSearchParams({
      ...(value === undefined ? {} : { value }),
      ...(revision === 0 ? { prevExist: "false" } : { prevIndex: String(revision) }),
      // A write without a TTL would make the key permanent.
      ...(ttl === 0 || value === undefined ? {} : { ttl: String(ttl) }),
    });
    const method = value === undefined ? "DELETE" : "PUT";
    const path = KEYS_PREFIX + cleanMuxPath(key);
    const { status, body } = await callHandler(
      this.#v2.keys,
      withCredentials(this.#request, method, path, String(query)),
    );
    if (status === 401) throw unauthorizedError(this.#request);
    // The comparison failed, the key already exists, or the key was deleted.
    if (status === 412 || status === 404) return false;
    if (status >= 400) throw new KeyAccessError("failed", body);
    return true;
  }

  async #read(path: string): Promise<Event | undefined> {
    const key = cleanMuxPath(path);
    if (!(await this.#v2.authorizer.mayAccessKey(withCredentials(this.#request, "GET"), key, false)))
      throw unauthorizedError(this.#request);
    const found = this.#node.store.open(CLIENT_KEYS_ROOT + key, false, true, nowNanoseconds());
    if (!(found instanceof V2Error)) {
      if (found.listing !== undefined) await this.#request.lane.runInSlices(found.listing.rest);
      return found;
    }
    if (found.name === "keyNotFound") return undefined;
    throw new KeyAccessError("failed", V2_ERRORS[found.name].message);
  }
}

/** Builds an API request with the credentials of the page's request. */
function withCredentials(request: ApiRequest, method: string, path = "", query = ""): ApiRequest {
  return {
    method,
    path,
    query,
    lane: request.lane,
    header: (name) => (name === "content-type" ? "" : request.header(name)),
    readBody: (_bytesMax, done) => done(Buffer.alloc(0)),
    getCertificateNames: () => request.getCertificateNames(),
  };
}

function callHandler(keys: KeysHandler, request: ApiRequest): Promise<{ status: number; body: string }> {
  return new Promise((resolve, reject) => {
    keys.handle(request, {
      send: (response) =>
        "body" in response ? resolve(response) : reject(new Error("a v2 write returned a directory listing")),
      fail: reject,
      whenRoom: (_bytes, work) => work(),
    });
  });
}

function unauthorizedError(request: ApiRequest): KeyAccessError {
  return request.header("authorization") === ""
    ? new KeyAccessError("signIn", "The v2 API has its own users. Reload this page and sign in as a v2 user.")
    : new KeyAccessError(
        "denied",
        "The password is wrong, or this user lacks permission. Reload this page to try again.",
      );
}
