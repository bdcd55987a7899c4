/** Explains why a request to a server outside the cluster has failed. */
import {
  EnvironmentError,
  formatProblem,
  getErrorCode,
  isError,
  type Problem,
  toProblem,
} from "#lib/errors.ts";
import { getSettingName } from "#lib/flags/setting-name.ts";
import { describeRoute } from "./choose-proxy.ts";

/** No complete response arrived. `reason` is the message without the URL, such as "connection refused". */
export class UnreachableError extends EnvironmentError {
  readonly reason: string;
  /** The time limit was reached. The connection itself may have been healthy. */
  readonly timedOut: boolean;

  constructor(
    url: URL,
    { problem, advice }: Problem,
    timedOut: boolean,
    { proxy, ...options }: ErrorOptions & { readonly proxy?: URL | undefined } = {},
  ) {
    const route = describeRoute(proxy);
    super("unreachable", `cannot reach ${url.origin}${route}: ${problem}`, { ...options, advice });
    this.reason = formatProblem({ problem: problem + route, advice });
    this.timedOut = timedOut;
  }
}

export const CLOSED: Problem = { problem: "the connection closed before the response was complete" };
export const suggestClientCertificate = (): Problem => ({
  ...CLOSED,
  advice: `it may require a client certificate (${getSettingName("--discovery-cert, --discovery-key", "tls.certFile, tls.keyFile")})`,
});
const describeCaFileSetting = (): string =>
  `CA certificate with ${getSettingName("--discovery-cacert", "tls.caFile")}`;
const describeUnknownAuthority = (): Problem => ({
  problem: "its certificate is signed by an unknown authority",
  advice: `pass the ${describeCaFileSetting()}`,
});

const getProblemsByCode = (): Readonly<Record<string, Problem>> => ({
  ECONNREFUSED: { problem: "connection refused", advice: "is the service running there?" },
  ECONNRESET: { problem: "the connection was reset" },
  EPIPE: { problem: "the connection was closed" },
  EHOSTUNREACH: { problem: "no route to the host" },
  ENETUNREACH: { problem: "the network is unreachable" },
  ETIMEDOUT: { problem: "the connection timed out" },
  ENOTFOUND: { problem: "no such host" },
  EAI_AGAIN: { problem: "the name server does not answer, or refuses the query" },
  DEPTH_ZERO_SELF_SIGNED_CERT: {
    problem: "its certificate is self-signed",
    advice: `pass its ${describeCaFileSetting()}`,
  },
  SELF_SIGNED_CERT_IN_CHAIN: describeUnknownAuthority(),
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: describeUnknownAuthority(),
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: describeUnknownAuthority(),
  CERT_HAS_EXPIRED: { problem: "its certificate has expired" },
  ERR_TLS_CERT_ALTNAME_INVALID: { problem: "its certificate is for another name" },
  ERR_SSL_WRONG_VERSION_NUMBER: {
    problem: "it does not use TLS on that port",
    advice: "try http://, or quorate+http:// in a join URL",
  },
  ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED: suggestClientCertificate(),
});

/**
 * Whether the proxy may be to blame for a failed request through it. That is true of every error except TLS errors,
 * because TLS runs end to end between us and the server.
 */
export function isProxyFailure(error: unknown): boolean {
  return !/CERT|SIGNATURE|^ERR_SSL/.test(getErrorCode(error));
}

/** Describes a network failure for the user. The advice assumes that the server is a discovery service. */
export function explainNetworkFailure(error: unknown): Problem {
  // A name with several addresses fails once for each.
  const found: unknown =
    isError(error) && error.name === "AggregateError" ? (error as AggregateError).errors.at(-1) : error;
  const code = getErrorCode(found);
  if (code === "") return toProblem(found);
  // Node also uses this code, without a system call, for a connection that closed early.
  if (code === "ECONNRESET" && !(isError(found) && "syscall" in found)) return CLOSED;
  return getProblemsByCode()[code] ?? toProblem(found);
}
