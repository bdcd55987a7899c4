/**
 * Converts HTTP headers to gRPC metadata. `Grpc-Metadata-X` becomes `x`, standard headers get the prefix
 * `grpcgateway-`, and `Authorization` is also kept. Source: grpc-gateway `runtime/context.go`, `runtime/mux.go`
 * (DefaultHeaderMatcher).
 */
import type { IncomingHttpHeaders } from "node:http";

const METADATA_PREFIX = "grpc-metadata-";

const STANDARD_HEADERS: ReadonlySet<string> = new Set([
  "accept",
  "accept-charset",
  "accept-language",
  "accept-ranges",
  "authorization",
  "cache-control",
  "content-type",
  "cookie",
  "date",
  "expect",
  "from",
  "host",
  "if-match",
  "if-modified-since",
  "if-none-match",
  "if-schedule-tag-match",
  "if-unmodified-since",
  "max-forwards",
  "origin",
  "pragma",
  "referer",
  "user-agent",
  "via",
  "warning",
]);

export type GatewayMetadata = ReadonlyMap<string, readonly string[]>;

/** @param address The client's address, without the port. */
export function metadataOf(headers: IncomingHttpHeaders, address: string): GatewayMetadata {
  const metadata = new Map<string, readonly string[]>();
  const add = (name: string, values: readonly string[]): void => {
    metadata.set(name, [...(metadata.get(name) ?? []), ...values]);
  };
  for (const [name, value = []] of Object.entries(headers)) {
    const values = typeof value === "string" ? [value] : value;
    if (name === "authorization") add(name, values);
    if (name.startsWith(METADATA_PREFIX)) add(name.slice(METADATA_PREFIX.length), values);
    else if (STANDARD_HEADERS.has(name)) add(`grpcgateway-${name}`, values);
  }
  const host = headers["x-forwarded-host"] ?? headers.host;
  if (host !== undefined) add("x-forwarded-host", [host].flat());
  add("x-forwarded-for", [[headers["x-forwarded-for"] ?? [], address].flat().join(", ")]);
  return metadata;
}
