/**
 * The host whitelist and CORS, which apply before routing. Pure. Source: etcd `server/embed/serve.go` accessController,
 * `server/etcdserver/server_access_control.go`.
 */
import { type ApiResponse, type HeaderList, plainError } from "./response.ts";

const ANY_ORIGIN = buildCorsHeaders("*");
const NO_HEADERS: HeaderList = [];

export class HostAndOriginPolicy {
  readonly #allowsAnyOrigin: boolean;
  readonly #isListedOrigin: (origin: string) => boolean;
  readonly #hosts: ReadonlySet<string> | undefined;

  /** `*` allows everything. So does an empty whitelist, whereas an empty `cors` allows nothing. */
  constructor(cors: readonly string[], hostWhitelist: readonly string[]) {
    this.#allowsAnyOrigin = cors.includes("*");
    this.#isListedOrigin = createOriginFilter(cors);
    this.#hosts =
      hostWhitelist.length === 0 || hostWhitelist.includes("*") ? undefined : new Set(hostWhitelist);
  }

  /** Returns an error response if the Host header is not whitelisted (DNS rebinding, CVE-2018-5702). */
  checkHost(host: string): ApiResponse | undefined {
    if (this.#hosts === undefined) return undefined;
    const name = removePort(host);
    return this.#hosts.has(name) ? undefined : plainError(421, describeUnrecognizedHost(name));
  }

  /** Returns no headers for an origin that is not allowed. */
  corsHeaders(origin: string): HeaderList {
    if (this.#allowsAnyOrigin) return ANY_ORIGIN;
    return this.#isListedOrigin(origin) ? buildCorsHeaders(origin) : NO_HEADERS;
  }
}

/** Returns a test for the origins that `--cors` allows. */
export function createOriginFilter(cors: readonly string[]): (origin: string) => boolean {
  if (cors.includes("*")) return () => true;
  // The flag requires a port, but a browser leaves out 80 and 443.
  const asSent = cors.map((url) => url.toLowerCase().replace(/^(http:.*):80$|^(https:.*):443$/, "$1$2"));
  const origins = new Set([...cors, ...asSent]);
  return (origin) => origins.has(origin);
}

function buildCorsHeaders(origin: string): HeaderList {
  return [
    "Access-Control-Allow-Headers",
    "accept, content-type, authorization",
    "Access-Control-Allow-Methods",
    "POST, GET, OPTIONS, PUT, DELETE",
    "Access-Control-Allow-Origin",
    origin,
  ];
}

/** Removes the port like Go's `net.SplitHostPort`. A host that cannot be split is returned unchanged. */
export function removePort(host: string): string {
  const match = /^(?:\[([^[\]]*)\]|([^:[\]]*)):[^:[\]]*$/.exec(host);
  return match === null ? host : (match[1] ?? match[2] ?? "");
}

function describeUnrecognizedHost(host: string): string {
  return `
etcd received your request, but the Host header was unrecognized.

To fix this, choose one of the following options:
- Enable TLS, then any HTTPS request will be allowed.
- Add the hostname you want to use to the whitelist in settings.
  - e.g. etcd --host-whitelist ${JSON.stringify(host)}

This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).
`;
}
