/** Generates valid and invalid v2 requests from a seed and the reference server's responses. */
import { createSeededRandom, type Random } from "#test/support/random.ts";
import type { RawResponse } from "./raw-http.ts";
import type { RawRequest } from "./raw-request.ts";

const FORM = "application/x-www-form-urlencoded";

/** A small set makes requests collide. It includes hidden names and names that need escapes. */
const NAMES = ["a", "b", "c", "d", "_h", "sp%20ace", "%E2%82%AC", "x.y", "p%2Fq"];
const VALUES = [
  "1",
  "2",
  "x",
  "",
  "<b>&",
  "%E2%82%AC",
  "a+b",
  "%80%FFx",
  "%E2%80%A8",
  "quote%22back%5C",
  "%00%1F%7F",
  "line%0Afeed%09tab",
];
const TRUE = ["true", "1", "t", "T", "TRUE", "True"];
const FALSE = ["false", "0", "f", "F", "FALSE", "False"];
const NO_BOOLEAN = ["", "yes", "tRUE", "2", "-1", "%20true"];
const NO_NUMBER = ["x", "-1", "1.5", "0x10", "18446744073709551616", "+1", "%201", "1e3", "1_000"];
const NUMBERS = ["0", "1", "007", "9007199254740993", "18446744073709551615"];
/** These TTLs do not expire during a test. */
const LONG_TTLS = ["1000", "86400", "1000000", "4000000000"];
const BAD_TTLS = ["-1", "x", "1.5", "%20", "18446744073709551616", "0x1"];

const MEMBER_BODIES = [
  "",
  "{",
  "{}",
  "[]",
  "null",
  '"x"',
  '{"peerURLs":[]}',
  '{"peerURLs":["foo"]}',
  '{"peerURLs":["ftp://127.0.0.1:1"]}',
  '{"peerURLs":["http://127.0.0.1"]}',
  '{"peerURLs":["http://127.0.0.1:1/path"]}',
  '{"peerURLs":["http://[::1:1"]}',
  '{"peerURLs":[""]}',
  '{"peerURLs":"http://127.0.0.1:1"}',
  '{"peerURLs":[1]}',
  '{"peerURLs":["$PEER"]}',
  '{"PeerURLs":["$PEER"]}',
];

const USERS = ["bob", "eve", "root", "nobody"];
const ROLES = ["reader", "writer", "root", "guest"];
const PATTERNS = ["/*", "/a/*", "/a", "a", "", "/b*"];

const ODD_PATHS = [
  "/",
  "//",
  "/v2",
  "/v2/",
  "/v2/keys",
  "/v2/keys/",
  "/v2//keys/a",
  "/v2/keys//a",
  "/v2/keys/a/",
  "/v2/keys/a//b",
  "/v2/keys/./a",
  "/v2/keys/a/../b",
  "/v2/keys/..",
  "/v2/keys/%2e%2e/a",
  "/v2/keys/a%2Fb",
  "/v2/keys%2Fa",
  "/v2/keysa",
  "/V2/keys/a",
  "/v2/keys/%",
  "/v2/keys/%zz",
  "/v2/keys/%00",
  "/v2/keys/%ff%fe",
  "/v2/\u00e2\u0082\u00ac",
  "/v2/keys/a;b",
  "/v2/keys/a?",
  "/v2/keys/a??recursive=true",
  "/v2/keys/a?recursive=true;sorted=true",
  "/v2/keys/a?%zz=1",
  "/v2/keys/a?recursive=%zz",
  "/v2/keys/a?recursive",
  "/v2/keys/a?&&",
  "/v2/keys/a?=true",
  "/v2/keys/a?recursive=true&recursive=x",
  "/v2/keys/a?recursive=x&recursive=true",
  "/v2/keys/a#fragment",
  "/v2/keys/a+b",
  "/v2/keys/a:b@c",
  "/v2/keys/a|b",
  "/v2/machine",
  "/v2/machines/",
  "/v2/machines?x=y",
  "/v2/stats",
  "/v2/stats/",
  "/v2/stats/other",
  "/v2/stats/self/",
  "/v2/admin",
  "/v2/config",
  "/v2/leader",
  "/v2/auth",
  "/v2/auth/",
  "/v2/members//",
  "/version/",
  "/version?x",
  "/health/",
  "/healthz",
  "/v3",
  "/v1/keys/a",
  "/favicon.ico",
  "/debug",
  "/metrics/",
  "/raft",
  "/members",
  "*",
];

const METHODS = ["GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS", "PATCH", "TRACE", "FOO", "get"];

type Parameters = (readonly [name: string, value: string])[];

export class Generator {
  readonly #random: Random;
  readonly #kinds: readonly (readonly [weight: number, make: () => RawRequest])[];
  /** The store's index after the last response. */
  #index = 3;
  /** The indexes of recent changes. */
  readonly #indexes: number[] = [];
  readonly #withTtl: boolean;

  /** @param withTtl Whether keys may get a TTL. If they do, the Raft log also grows without requests. */
  constructor(seed: number, withTtl: boolean) {
    this.#random = createSeededRandom(seed);
    this.#withTtl = withTtl;
    this.#kinds = [
      [24, () => this.#get()],
      [34, () => this.#put()],
      [8, () => this.#post()],
      [16, () => this.#delete()],
      [10, () => this.#watch()],
      [6, () => this.#oddRequest()],
      [4, () => this.#membership()],
      [2, () => this.#other()],
      [4, () => this.#users()],
      [3, () => this.#mixedRequest()],
    ];
  }

  next(): RawRequest {
    const total = this.#kinds.reduce((sum, [weight]) => sum + weight, 0);
    let at = this.#random.below(total);
    for (const [weight, make] of this.#kinds) {
      if (at < weight) return make();
      at -= weight;
    }
    return this.#get();
  }

  /** Records a response of the reference server, so that later requests can use its indexes. */
  observe({ body }: RawResponse): void {
    for (const [, index] of body.toString("latin1").matchAll(/"modifiedIndex":(\d+)/g)) {
      this.#index = Math.max(this.#index, Number(index));
      this.#indexes.push(Number(index));
    }
    this.#indexes.splice(0, this.#indexes.length - 12);
  }

  #pick<T>(list: readonly T[]): T {
    const picked = list[this.#random.below(list.length)];
    if (picked === undefined) throw new Error("a choice of nothing");
    return picked;
  }

  #chance(percent: number): boolean {
    return this.#random.below(100) < percent;
  }

  #key(): string {
    if (this.#chance(2)) return "";
    const depth = this.#pick([1, 1, 2, 2, 2, 3, 4]);
    const key = Array.from({ length: depth }, () => `/${this.#pick(NAMES)}`).join("");
    return this.#chance(3) ? `${key}/` : key;
  }

  #boolean(isTrueMostly: boolean): string {
    if (this.#chance(6)) return this.#pick(NO_BOOLEAN);
    return this.#pick(this.#chance(80) === isTrueMostly ? TRUE : FALSE);
  }

  #number(): string {
    if (this.#chance(8)) return this.#pick(NO_NUMBER);
    if (this.#chance(12)) return this.#pick(NUMBERS);
    return String(this.#indexes.length > 0 && this.#chance(80) ? this.#pick(this.#indexes) : this.#index);
  }

  /** Picks some of these parameters, and occasionally one that does not belong to the method. */
  #pickParameters(
    chances: readonly (readonly [percent: number, name: string, value: () => string])[],
  ): Parameters {
    const chosen: Parameters = [];
    for (const [percent, name, value] of chances) if (this.#chance(percent)) chosen.push([name, value()]);
    return chosen;
  }

  #keyRequest(method: string, key: string, query: Parameters, form?: Parameters): RawRequest {
    const text = (pairs: Parameters): string => pairs.map(([name, value]) => `${name}=${value}`).join("&");
    const target = `/v2/keys${key}${query.length > 0 ? `?${text(query)}` : ""}`;
    if (form === undefined) return { method, target, headers: [], body: undefined };
    const type = this.#chance(4)
      ? this.#pick([
          `${FORM}; charset=utf-8`,
          "application/json",
          "text/plain",
          "multipart/form-data",
          "",
          ";",
        ])
      : FORM;
    return { method, target, headers: [["Content-Type", type]], body: text(form) };
  }

  #get(): RawRequest {
    const query = this.#pickParameters([
      [30, "recursive", () => this.#boolean(true)],
      [35, "sorted", () => this.#boolean(true)],
      [20, "quorum", () => this.#boolean(true)],
      [2, "wait", () => this.#pick([...FALSE, ...NO_BOOLEAN])],
      [2, "waitIndex", () => this.#number()],
      [2, "stream", () => this.#boolean(false)],
      [2, "prevIndex", () => this.#pick(NO_NUMBER)],
      [1, "ttl", () => this.#pick(BAD_TTLS)],
      [1, "dir", () => this.#boolean(true)],
      [1, "unknown", () => "x"],
    ]);
    return this.#keyRequest(this.#chance(8) ? "HEAD" : "GET", this.#chance(6) ? "/" : this.#key(), query);
  }

  #put(): RawRequest {
    const isCompare = this.#chance(35);
    const parameters = this.#pickParameters([
      [isCompare ? 55 : 3, "prevValue", () => this.#pick(VALUES)],
      [isCompare ? 55 : 3, "prevIndex", () => this.#number()],
      [isCompare ? 30 : 15, "prevExist", () => this.#boolean(true)],
      [15, "dir", () => this.#boolean(true)],
      [this.#withTtl ? 25 : 0, "ttl", () => this.#pick(this.#chance(80) ? LONG_TTLS : BAD_TTLS)],
      [2, "ttl", () => this.#pick(BAD_TTLS)],
      [this.#withTtl ? 12 : 3, "refresh", () => this.#boolean(this.#withTtl)],
      [6, "noValueOnSuccess", () => this.#boolean(true)],
      [2, "recursive", () => this.#boolean(true)],
      [1, "wait", () => this.#boolean(true)],
      [1, "waitIndex", () => this.#number()],
    ]);
    const value: Parameters = this.#chance(85) ? [["value", this.#pick(VALUES)]] : [];
    return this.#write("PUT", this.#key(), parameters, value);
  }

  #post(): RawRequest {
    const parameters = this.#pickParameters([
      [15, "dir", () => this.#boolean(true)],
      [this.#withTtl ? 20 : 0, "ttl", () => this.#pick(this.#chance(80) ? LONG_TTLS : BAD_TTLS)],
      [6, "noValueOnSuccess", () => this.#boolean(true)],
      [4, "prevExist", () => this.#boolean(true)],
      [3, "prevIndex", () => this.#number()],
      [2, "refresh", () => this.#boolean(false)],
    ]);
    return this.#write(
      "POST",
      this.#key(),
      parameters,
      this.#chance(80) ? [["value", this.#pick(VALUES)]] : [],
    );
  }

  /** Puts the parameters in the query, the body, or both. */
  #write(method: string, key: string, parameters: Parameters, value: Parameters): RawRequest {
    const query: Parameters = [];
    const form: Parameters = [];
    for (const pair of [...parameters, ...value]) {
      const where = this.#random.below(20);
      if (where < 13) form.push(pair);
      else if (where < 19) query.push(pair);
      else for (const place of [query, form]) place.push([pair[0], this.#chance(50) ? pair[1] : "true"]);
    }
    return this.#keyRequest(method, key, query, form.length > 0 || this.#chance(50) ? form : undefined);
  }

  #delete(): RawRequest {
    const query = this.#pickParameters([
      [45, "recursive", () => this.#boolean(true)],
      [35, "dir", () => this.#boolean(true)],
      [15, "prevValue", () => this.#pick(VALUES)],
      [15, "prevIndex", () => this.#number()],
      [2, "prevExist", () => this.#boolean(true)],
      [2, "wait", () => this.#boolean(true)],
      [2, "quorum", () => this.#boolean(true)],
    ]);
    // Deleting everything is rare, or requests would seldom find a key.
    const key = this.#chance(2) ? "/" : `${this.#key()}/${this.#pick(NAMES)}`;
    return this.#keyRequest("DELETE", key, query, this.#chance(8) ? [["recursive", "true"]] : undefined);
  }

  #watch(): RawRequest {
    const key = `/${this.#pick(NAMES)}${this.#chance(60) ? this.#key().replace(/\/$/, "") : ""}`;
    const isStream = this.#chance(30);
    const isFromHistory = this.#chance(70);
    const back = this.#chance(5) ? this.#index : 40;
    const since = Math.max(1, this.#index - this.#random.below(back));
    const query = this.#pickParameters([
      [100, "wait", () => this.#pick(TRUE)],
      [isFromHistory ? 100 : 0, "waitIndex", () => String(since)],
      // etcd sends no further events on a stream that starts from history.
      [isFromHistory ? 0 : 50, "waitIndex", () => (isStream ? "0" : String(this.#index + 1))],
      [60, "recursive", () => this.#boolean(true)],
      [isStream ? 100 : 0, "stream", () => this.#pick(TRUE)],
      [3, "quorum", () => this.#pick(FALSE)],
      [2, "sorted", () => this.#pick(TRUE)],
    ]);
    return { ...this.#keyRequest("GET", key, query), watched: { key, isStream, isFromHistory } };
  }

  #oddRequest(): RawRequest {
    const target = this.#pick(ODD_PATHS);
    const method = this.#chance(60) ? "GET" : this.#pick(METHODS);
    const isForm = (method === "PUT" || method === "POST") && this.#chance(60);
    return {
      method,
      target,
      headers: isForm ? [["Content-Type", FORM]] : [],
      body: isForm
        ? this.#pick(["value=1", "value=%zz", "a;b=1", "value", "=", "&", "value=a=b"])
        : undefined,
    };
  }

  #membership(): RawRequest {
    const method = this.#pick(["GET", "GET", "POST", "PUT", "DELETE", "HEAD", "OPTIONS", "PATCH"]);
    const id = this.#pick([
      "",
      "/",
      "/leader",
      "/zz",
      "/1234",
      "/0",
      "/$ID",
      "/$ID/",
      "/$ID/x",
      "/ffffffffffffffffff",
    ]);
    // Removing the only member would end the cluster.
    const isFatal = method === "DELETE" && id.startsWith("/$ID");
    const hasBody = method === "POST" || method === "PUT";
    const type = this.#chance(80)
      ? "application/json"
      : this.#pick(["application/json; charset=utf-8", "text/json", "", FORM, "application/jsonx"]);
    return {
      method,
      target: `/v2/members${isFatal ? "/1234" : id}`,
      headers: hasBody ? [["Content-Type", type]] : [],
      body: hasBody ? this.#pick(MEMBER_BODIES) : undefined,
    };
  }

  #other(): RawRequest {
    const target = this.#pick([
      "/v2/machines",
      "/v2/stats/self",
      "/v2/stats/store",
      "/v2/stats/leader",
      "/version",
      "/health",
      "/metrics",
      "/config/local/log",
      "/v2/auth/enable",
    ]);
    const method = this.#chance(75) ? "GET" : this.#pick(METHODS);
    // Enabling auth has its own test.
    const isGuard = target === "/v2/auth/enable" && (method === "PUT" || method === "DELETE");
    return { method: isGuard ? "GET" : method, target, headers: [], body: undefined };
  }

  #users(): RawRequest {
    const isUser = this.#chance(50);
    const name = this.#pick(isUser ? USERS : ROLES);
    const path = `/v2/auth/${isUser ? "users" : "roles"}`;
    const method = this.#pick(["GET", "GET", "PUT", "PUT", "PUT", "DELETE", "POST", "HEAD"]);
    const target = this.#chance(15) ? this.#pick([path, `${path}/`, `${path}/${name}/x`]) : `${path}/${name}`;
    const body = method === "PUT" ? (isUser ? this.#user(name) : this.#role(name)) : undefined;
    return { method, target, headers: [], body };
  }

  #user(name: string): string {
    if (this.#chance(10)) return this.#pick(["", "{", "[]", "null", '{"user":1}', "{}"]);
    const nameInBody = this.#chance(90) ? name : this.#pick(USERS);
    return JSON.stringify({
      user: nameInBody,
      ...(this.#chance(50) ? { password: this.#pick(["secret", "", "pw"]) } : {}),
      ...(this.#chance(20) ? { roles: [this.#pick(ROLES)] } : {}),
      ...(this.#chance(35)
        ? { grant: [this.#pick(ROLES), ...(this.#chance(20) ? [this.#pick(ROLES)] : [])] }
        : {}),
      ...(this.#chance(20) ? { revoke: [this.#pick(ROLES)] } : {}),
    });
  }

  #role(name: string): string {
    if (this.#chance(10)) return this.#pick(["", "{", "[]", "null", '{"role":1}', "{}"]);
    const nameInBody = this.#chance(90) ? name : this.#pick(ROLES);
    const rights = (): unknown => ({
      kv: {
        ...(this.#chance(80) ? { read: [this.#pick(PATTERNS)] } : {}),
        ...(this.#chance(60) ? { write: [this.#pick(PATTERNS), this.#pick(PATTERNS)] } : {}),
      },
    });
    return JSON.stringify({
      role: nameInBody,
      ...(this.#chance(50) ? { permissions: rights() } : {}),
      ...(this.#chance(35) ? { grant: rights() } : {}),
      ...(this.#chance(25) ? { revoke: rights() } : {}),
    });
  }

  /** Any method with any parameters. */
  #mixedRequest(): RawRequest {
    const method = this.#pick(METHODS);
    const query = this.#pickParameters(
      ["recursive", "sorted", "quorum", "dir", "noValueOnSuccess", "prevExist", "refresh"].map(
        (name) => [12, name, () => this.#boolean(true)] as const,
      ),
    );
    const headers: RawRequest["headers"] = this.#chance(30)
      ? [
          this.#pick([
            ["Accept", "text/html"],
            ["Accept-Encoding", "gzip"],
            ["Origin", "http://example.com"],
            ["Range", "bytes=0-1"],
            ["If-None-Match", "*"],
            ["Connection", "close"],
            ["Authorization", "Basic Ym9iOnNlY3JldA=="],
            ["Authorization", "Basic %%%"],
            ["Host", "somewhere.example.com"],
            ["X-HTTP-Method-Override", "DELETE"],
          ] as const),
        ]
      : [];
    const request = this.#keyRequest(method, this.#key(), query);
    return { ...request, headers: [...request.headers, ...headers] };
  }
}
