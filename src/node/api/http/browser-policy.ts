/**
 * Keeps other websites away from a node. etcd only withholds its CORS headers from them, which stops neither a POST nor
 * a WebSocket, and by default it allows everybody.
 */
import type { IncomingHttpHeaders } from "node:http";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { isAddressOrLocalhost, isBrowser, normalizeHostName } from "#net/server/dns-rebinding.ts";
import { createOriginFilter, removePort } from "./host-and-origin.ts";
import { type ApiResponse, plainError } from "./response.ts";

export interface BrowserPolicyOptions {
  /** `--cors`, or undefined for a port that the flag does not open. */
  readonly cors: readonly string[] | undefined;
  /** The host names that a browser may use besides addresses and localhost. `*` allows all. */
  readonly names: readonly string[];
}

export class BrowserPolicy {
  readonly #hasCors: boolean;
  readonly #isListedOrigin: (origin: string) => boolean;
  readonly #names: ReadonlySet<string>;

  constructor({ cors, names }: BrowserPolicyOptions) {
    this.#hasCors = cors !== undefined;
    this.#isListedOrigin = createOriginFilter(cors ?? []);
    this.#names = new Set(names.map(normalizeHostName));
  }

  /** Returns an error response if another website may have made a browser send the request. */
  check(headers: IncomingHttpHeaders, isEncrypted: boolean): ApiResponse | undefined {
    const { origin, host = "" } = headers;
    if (origin !== undefined && !isSameOrigin(headers) && !this.#isListedOrigin(origin))
      return plainError(403, this.#describeOrigin(origin));
    if (isEncrypted || !isBrowser(headers)) return undefined;
    const name = normalizeHostName(removePort(host));
    return this.#isOwnName(name) ? undefined : plainError(421, describeName(name));
  }

  #isOwnName(name: string): boolean {
    return this.#names.has(name) || this.#names.has("*") || isAddressOrLocalhost(name);
  }

  #describeOrigin(origin: string): string {
    const problem = "rejected a request from a web page of another origin";
    if (!this.#hasCors) return `${problem}; web pages can only use the client URLs`;
    // A local file or a sandboxed frame has the origin `null`, which any website can imitate.
    if (!/^https?:/.test(origin) || !URL.canParse(origin))
      return `${problem}; serve the page over HTTP, and add its origin to --cors`;
    const { protocol, hostname, port } = new URL(origin);
    const url = `${protocol}//${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
    return `${problem}; if you trust that page with your data, allow it with --cors ${quoteForShell(url)}`;
  }
}

/** Ignores the scheme, because a proxy in front of the node may end TLS. */
export function isSameOrigin({ origin = "", host = "" }: IncomingHttpHeaders): boolean {
  const own = `http://${host}`;
  return URL.canParse(origin) && URL.canParse(own) && new URL(origin).host === new URL(own).host;
}

/**
 * Returns the headers that a proxy must not forward. It has checked them, and a member would check them again without
 * knowing the proxy's names or its `--cors`. The forms under `/ui/` keep their Origin, because they require their own.
 */
export function listCheckedHeaders(headers: IncomingHttpHeaders, path: string): string[] {
  const checked = isBrowser(headers) ? ["user-agent", "accept-language"] : [];
  return path.startsWith("/ui/") ? checked : [...checked, "origin"];
}

function describeName(name: string): string {
  return (
    `a browser may not use the host name ${JSON.stringify(name)} without TLS, because it could be another website's (DNS rebinding); ` +
    "use this machine's address, or set --host-whitelist to all the names and addresses that your clients use"
  );
}
