/** Describes a network error in the wording of Go's HTTP client. Source: Go `net/http/transport.go`, `net/net.go`. */
import { messageOf } from "#lib/errors.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { DialTimeoutError } from "#wire/client/dial.ts";
import { NetworkError } from "./failures.ts";

const CONNECTING: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connect: connection refused",
  EHOSTUNREACH: "connect: no route to host",
  ENETUNREACH: "connect: network is unreachable",
  ETIMEDOUT: "i/o timeout",
};

/** A host with several addresses fails once for each, and the first failure is reported. */
export function networkErrorOf(error: unknown): NetworkError {
  const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
  const {
    code = "",
    address,
    port,
    hostname,
    syscall,
  } = first as NodeJS.ErrnoException & Partial<SystemFields>;
  const options = { cause: error };
  const connecting = CONNECTING[code];
  if (connecting !== undefined && address !== undefined) {
    const target = joinHostPort(address, port ?? 0);
    return new NetworkError(`dial tcp ${target}: ${connecting}`, true, options);
  }
  if (code === "ENOTFOUND" || code === "EAI_AGAIN")
    return new NetworkError(`dial tcp: lookup ${hostname}: no such host`, true, options);
  if (first instanceof DialTimeoutError) return new NetworkError("dial tcp: i/o timeout", true, options);
  if (code === "ECONNRESET" && syscall === undefined) return new NetworkError("EOF", false, options);
  if (code === "ECONNRESET") return new NetworkError("read: connection reset by peer", true, options);
  return new NetworkError(messageOf(first), false, options);
}

interface SystemFields {
  readonly address: string;
  readonly port: number;
  readonly hostname: string;
}
