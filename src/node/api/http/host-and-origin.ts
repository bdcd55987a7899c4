/**
 * The host whitelist and CORS, which apply before routing. Pure. Source: etcd `server/embed/serve.go` accessController,
 * `server/etcdserver/server_access_control.go`.
 */
import { type ApiResponse, type HeaderList, plainError } from "./response.ts";

const ANY_ORIGIN = buildCorsHeaders("*");

export class HostAndOriginPolicy {
  readonly #origins: ReadonlySet<string> | undefined;
  readonly #hosts: ReadonlySet<string> | undefined;

  /** A list that is empty or contains `*` allows everything. */
  constructor(cors: readonly string[], hostWhitelist: readonly string[]) {
    this.#origins = toAllowList(cors);
    this.#hosts = toAllowList(hostWhitelist);
  }

  /** Returns an error response if the Host header is not whitelisted (DNS rebinding, CVE-2018-5702). */
  checkHost(host: string): ApiResponse | undefined {
    if (this.#hosts === undefined) return undefined;
    const name = removePort(host);
    return this.#hosts.has(name) ? undefined : plainError(421, describeUnrecognizedHost(name));
  }

  /** Returns no headers for an origin that is not allowed. */
  corsHeaders(origin: string): HeaderList {
    if (this.#origins === undefined) return ANY_ORIGIN;
    return this.#origins.has(origin) ? buildCorsHeaders(origin) : [];
  }
}

/** Returns undefined if the list allows everything. */
function toAllowList(list: readonly string[]): ReadonlySet<string> | undefined {
  return list.length === 0 || list.includes("*") ? undefined : new Set(list);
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
function removePort(host: string): string {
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
