/**
 * The host whitelist and CORS, which apply before routing. Pure. Source: etcd `server/embed/serve.go` accessController,
 * `server/etcdserver/server_access_control.go`.
 */
import { type Answer, type Headers, plainError } from "./answer.ts";

export interface Access {
  /** An answer for a host that is not ours to serve (DNS rebinding, CVE-2018-5702). @param host As in the header. */
  refuseHost(host: string): Answer | undefined;
  /** The headers that every answer to a request from `origin` has. */
  corsHeaders(origin: string): Headers;
}

/** @param hostWhitelist Empty or with `*`: any. @param cors Likewise. */
export function createAccess(cors: readonly string[], hostWhitelist: readonly string[]): Access {
  const hosts = new Set(hostWhitelist);
  const anyHost = hosts.size === 0 || hosts.has("*");
  const origins = new Set(cors);
  const anyOrigin = origins.size === 0 || origins.has("*");
  const forAll = corsHeadersFor("*");
  return {
    refuseHost(host) {
      if (anyHost) return undefined;
      const name = hostName(host);
      return hosts.has(name) ? undefined : plainError(421, unrecognizedHost(name));
    },
    corsHeaders(origin) {
      if (anyOrigin) return forAll;
      return origins.has(origin) ? corsHeadersFor(origin) : [];
    },
  };
}

function corsHeadersFor(origin: string): Headers {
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
function hostName(host: string): string {
  const match = /^(?:\[([^[\]]*)\]|([^:[\]]*)):[^:[\]]*$/.exec(host);
  return match === null ? host : (match[1] ?? match[2] ?? "");
}

function unrecognizedHost(host: string): string {
  return `
etcd received your request, but the Host header was unrecognized.

To fix this, choose one of the following options:
- Enable TLS, then any HTTPS request will be allowed.
- Add the hostname you want to use to the whitelist in settings.
  - e.g. etcd --host-whitelist ${JSON.stringify(host)}

This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).
`;
}
