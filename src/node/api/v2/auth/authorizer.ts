/**
 * Authorizes v2 requests by password, by client certificate or with the guest role. Source: etcd
 * `server/etcdserver/api/v2http/client_auth.go`.
 */

import type { Logger } from "pino";
import { decodeBase64 } from "#lib/bytes/base64.ts";
import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import type { ApiRequest } from "#node/api/http/request.ts";
import type { Passwords } from "#node/api/passwords.ts";
import type { V2AuthStore } from "./auth-store.ts";
import { isAllowedByRole, V2_GUEST, V2_ROOT, type V2Role, type V2User } from "./permissions.ts";

/** Decides synchronously unless a password must be hashed. Promises may reject with ApiError tooManyRequests or stopped. */
export class Authorizer {
  readonly #store: V2AuthStore;
  readonly #passwords: Passwords;
  readonly #clientCertAuth: boolean;
  readonly #warn: ReturnType<typeof createThrottledLog>;

  constructor(store: V2AuthStore, passwords: Passwords, clientCertAuth: boolean, logger: Logger) {
    this.#store = store;
    this.#passwords = passwords;
    this.#clientCertAuth = clientCertAuth;
    this.#warn = createThrottledLog((fields, msg) => logger.warn(fields, msg));
  }

  /**
   * Checks whether the request's user, or else the guest role, may access a key.
   * @param key The requested path after `/v2/keys`.
   */
  mayAccessKey(request: ApiRequest, key: string, isRecursive: boolean): boolean | Promise<boolean> {
    if (!this.#store.enabled) return true;
    const isWrite = request.method !== "GET" && request.method !== "HEAD";
    const header = request.header("authorization");
    const certified =
      header === "" && this.#clientCertAuth ? this.#findUserByCertificate(request) : undefined;
    if (header === "" && certified === undefined) {
      const guest = this.#store.findRole(V2_GUEST);
      // Like etcd, do not require a guest's pattern to cover the keys below a recursive request.
      const isAllowed = guest !== undefined && isAllowedByRole(guest, key, isWrite, false);
      if (!isAllowed) this.#warn({ "role-name": V2_GUEST, key }, "invalid access for a guest role on key");
      return isAllowed;
    }
    const decide = (user: V2User | undefined): boolean => {
      if (user === undefined) return false;
      const isAllowed = (user.roles ?? []).some((name) => {
        const role = this.#store.findRole(name);
        return role !== undefined && isAllowedByRole(role, key, isWrite, isRecursive);
      });
      if (!isAllowed) this.#warn({ "user-name": user.user, key }, "invalid access for user on key");
      return isAllowed;
    };
    const user = certified ?? this.#findUserByPassword(header, request);
    return user instanceof Promise ? user.then(decide) : decide(user);
  }

  get isEnabled(): boolean {
    return this.#store.enabled;
  }

  /** Returns the roles of the request's user, or undefined without valid credentials. */
  async findRoles(request: ApiRequest): Promise<readonly V2Role[] | undefined> {
    const header = request.header("authorization");
    const certified = this.#clientCertAuth ? this.#findUserByCertificate(request) : undefined;
    const user = header === "" ? certified : await this.#findUserByPassword(header, request);
    return user && (user.roles ?? []).flatMap((name) => this.#store.findRole(name) ?? []);
  }

  isRoot(request: ApiRequest): boolean | Promise<boolean> {
    if (!this.#store.enabled) return true;
    const header = request.header("authorization");
    const decide = (found: V2User | undefined): boolean => {
      if (found === undefined) return false;
      const isAllowed = found.roles?.includes(V2_ROOT) === true;
      if (!isAllowed) {
        this.#warn(
          { "root-user": found.user, "root-role-name": V2_ROOT, "resource-path": request.path },
          "a user does not have root role for resource",
        );
      }
      return isAllowed;
    };
    const user =
      header === "" && this.#clientCertAuth
        ? this.#findUserByCertificate(request)
        : this.#findUserByPassword(header, request);
    return user instanceof Promise ? user.then(decide) : decide(user);
  }

  #findUserByPassword(
    header: string,
    { lane }: ApiRequest,
  ): V2User | undefined | Promise<V2User | undefined> {
    const credentials = parseBasicAuth(header);
    if (credentials === undefined) {
      this.#warn({}, "malformed basic auth encoding");
      return undefined;
    }
    const user = this.#store.findUser(credentials.name);
    if (user === undefined) return undefined;
    const settle = (matches: boolean): V2User | undefined => {
      if (!matches) this.#warn({ "user-name": credentials.name }, "incorrect password");
      return matches ? user : undefined;
    };
    const matches = this.#passwords.matches(credentials.password, user.password, lane);
    return typeof matches === "boolean" ? settle(matches) : matches.then(settle);
  }

  #findUserByCertificate(request: ApiRequest): V2User | undefined {
    for (const name of request.getCertificateNames()) {
      const user = name === "" ? undefined : this.#store.findUser(name);
      if (user !== undefined) return user;
    }
    return undefined;
  }
}

function parseBasicAuth(header: string): { readonly name: string; readonly password: string } | undefined {
  const encoded = /^basic (.*)$/i.exec(header)?.[1];
  const bytes = encoded === undefined ? undefined : decodeBase64(encoded);
  if (bytes === undefined) return undefined;
  const text = decodeRawText(bytes);
  const at = text.indexOf(":");
  return at === -1 ? undefined : { name: text.slice(0, at), password: text.slice(at + 1) };
}
