/** The key browser's access to v2 keys, with the same authorization as the v2 API. */

import type { Event, NodeView } from "#etcd-core/state/v2store/event.ts";
import { compareAsBytes } from "#etcd-core/state/v2store/path.ts";
import { V2_ERRORS, V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { decodeRawText, encodeRawText } from "#lib/bytes/raw-text.ts";
import { formatGoDuration } from "#lib/go/duration.ts";
import { cleanMuxPath } from "../http/go-path.ts";
import type { ApiRequest } from "../http/request.ts";
import type { Authorizer } from "../v2/auth/authorizer.ts";
import { isAllowedByRole, type V2Role } from "../v2/auth/permissions.ts";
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
import { formatKeyText, getParentFolder, parseKeyText } from "./key-text.ts";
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
  readonly #roles: readonly V2Role[] | undefined;

  /** @param roles Undefined unless a v2 user has signed in. A guest sees all buttons, which then ask for a password. */
  constructor(node: V2Node, v2: V2Access, request: ApiRequest, roles: readonly V2Role[] | undefined) {
    this.#node = node;
    this.#v2 = v2;
    this.#request = request;
    this.#roles = roles;
  }

  async listFolder(folder: string, from: string): Promise<FolderListing> {
    const prefix = toPath(folder);
    const directory = getParentFolder(prefix);
    const isPartial = !this.#isAllowed(directory, false, false);
    if (!isPartial) await this.#authorize(directory);
    const found = this.#isAllowed(directory, false, true) ? await this.#read(directory) : undefined;
    const nodes = found?.node.nodes ?? [];
    const getPath = ({ key, dir }: NodeView): string => key.slice(CLIENT_KEYS_ROOT.length) + (dir ? "/" : "");
    const isShown = (node: NodeView): boolean =>
      node.key.startsWith(prefix, CLIENT_KEYS_ROOT.length) &&
      (!isPartial || this.#isAllowed(getPath(node), false, node.dir));
    const all = isPartial || prefix !== directory ? nodes.filter(isShown) : nodes;
    const start = CLIENT_KEYS_ROOT + toPath(from).replace(/\/$/, "");
    const first = all.findIndex(({ key }) => compareAsBytes(key, start) >= 0);
    const skipped = first === -1 ? all.length : first;
    const entries = all
      .slice(skipped, skipped + PAGE_ENTRIES_MAX + 1)
      .map((node): FolderListing["entries"][number] => {
        const key = formatKeyText(encodeRawText(getPath(node)));
        // Counting the keys of a v2 directory would mean walking it.
        if (node.dir) return { type: "folder", key, count: undefined };
        const bytes = encodeRawText(node.value ?? "");
        const expiry = node.ttl === 0 ? undefined : `${formatGoDuration(node.ttl * 1000)} left`;
        return { type: "key", key, preview: formatValuePreview(bytes), bytes: bytes.length, expiry };
      });
    const next = entries[PAGE_ENTRIES_MAX]?.key;
    return { entries: entries.slice(0, PAGE_ENTRIES_MAX), count: all.length, skipped, isPartial, next };
  }

  async find(key: string): Promise<KeyView | undefined> {
    await this.#authorize(toPath(key));
    const found = (await this.#read(toPath(key)))?.node;
    if (found?.value === undefined) return undefined;
    return {
      key,
      value: encodeRawText(found.value),
      revision: found.modifiedIndex,
      facts: [
        ["Modified at index", String(found.modifiedIndex)],
        ["Created at index", String(found.createdIndex)],
        ...(found.ttl === 0 ? [] : [["Expires in", `${found.ttl} s`] as const]),
      ],
    };
  }

  mayWrite(key: string, isPrefix: boolean): boolean {
    return this.#isAllowed(toPath(key), true, isPrefix);
  }

  async change(key: string, revision: number, value: string | undefined): Promise<number | undefined> {
    const ttl = revision === 0 ? 0 : ((await this.#read(toPath(key)))?.node.ttl ?? 0);
    const query = new URLSearchParams({
      ...(value === undefined ? {} : { value }),
      ...(revision === 0 ? { prevExist: "false" } : { prevIndex: String(revision) }),
      // A write without a TTL would make the key permanent.
      ...(ttl === 0 || value === undefined ? {} : { ttl: String(ttl) }),
    });
    const method = value === undefined ? "DELETE" : "PUT";
    const path = KEYS_PREFIX + toPath(key);
    const { status, body } = await callHandler(
      this.#v2.keys,
      withCredentials(this.#request, method, path, String(query)),
    );
    if (status === 401) throw unauthorizedError(this.#request);
    // The comparison failed, the key already exists, or the key was deleted.
    if (status === 412 || status === 404) return undefined;
    const { node, message, cause } = JSON.parse(body) as V2Answer;
    if (node !== undefined) return node.modifiedIndex;
    throw status < 500
      ? new KeyAccessError("invalid", `${message}: ${cause}`)
      : new KeyAccessError("failed", cause ?? body);
  }

  /** Whether the user's roles allow a key, or with `isPrefix` any key that starts with it. */
  #isAllowed(path: string, isWrite: boolean, isPrefix: boolean): boolean {
    const allows = (role: V2Role): boolean => {
      const patterns = role.permissions[isWrite ? "write" : "read"] ?? [];
      const isAbovePattern = isPrefix && patterns.some((pattern) => pattern.startsWith(path));
      return isAbovePattern || isAllowedByRole(role, path, isWrite, false);
    };
    return this.#roles?.some(allows) ?? true;
  }

  async #authorize(path: string): Promise<void> {
    if (!(await this.#v2.authorizer.mayAccessKey(withCredentials(this.#request, "GET"), path, false)))
      throw unauthorizedError(this.#request);
  }

  async #read(key: string): Promise<Event | undefined> {
    const found = this.#node.store.open(CLIENT_KEYS_ROOT + key, false, true, nowNanoseconds());
    if (!(found instanceof V2Error)) {
      if (found.listing !== undefined) await this.#request.lane.runInSlices(found.listing.rest);
      return found;
    }
    if (found.name === "keyNotFound") return undefined;
    throw new KeyAccessError("invalid", V2_ERRORS[found.name].message);
  }
}

/** The parts of the API's JSON that we read: the node of a success, or the reason for an error. */
interface V2Answer {
  readonly node?: { readonly modifiedIndex: number };
  readonly message?: string;
  readonly cause?: string;
}

function toPath(key: string): string {
  return cleanMuxPath(decodeRawText(parseKeyText(key)));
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
    ? new KeyAccessError(
        "v2SignIn",
        "The v2 API has its own users. Reload this page and sign in as a v2 user.",
      )
    : new KeyAccessError(
        "v2SignIn",
        "The password is wrong, or this user lacks permission. Reload this page to try again.",
      );
}
