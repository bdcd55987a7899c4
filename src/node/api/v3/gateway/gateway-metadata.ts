/**
 * What of an HTTP request goes with its call as metadata: `Grpc-Metadata-X` as `x`, the usual headers as
 * `grpcgateway-…`, and a token. Source: grpc-gateway `runtime/context.go`, `runtime/mux.go` (DefaultHeaderMatcher).
 */
import type { IncomingHttpHeaders } from "node:http";

const METADATA_PREFIX = "grpc-metadata-";

/** Headers that are handed on under another name. */
const HANDED_ON: ReadonlySet<string> = new Set([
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

export type Metadata = ReadonlyMap<string, readonly string[]>;

/** @param address Of the client, without its port. */
export function metadataOf(headers: IncomingHttpHeaders, address: string): Metadata {
  const metadata = new Map<string, readonly string[]>();
  const add = (name: string, values: readonly string[]): void => {
    metadata.set(name, [...(metadata.get(name) ?? []), ...values]);
  };
  for (const [name, value = []] of Object.entries(headers)) {
    const values = typeof value === "string" ? [value] : value;
    if (name === "authorization") add(name, values);
    if (name.startsWith(METADATA_PREFIX)) add(name.slice(METADATA_PREFIX.length), values);
    else if (HANDED_ON.has(name)) add(`grpcgateway-${name}`, values);
  }
  const host = headers["x-forwarded-host"] ?? headers.host;
  if (host !== undefined) add("x-forwarded-host", [host].flat());
  add("x-forwarded-for", [[headers["x-forwarded-for"] ?? [], address].flat().join(", ")]);
  return metadata;
}
