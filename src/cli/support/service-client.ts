/** The flags and the connection that `quorate new` and `quorate token` share. */

import { excerpt } from "#client/v2/response.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import {
  duration,
  type Flag,
  type FlagValues,
  type MergedGroups,
  text,
  withAlias,
} from "#lib/flags/flags.ts";
import { HttpClient, type HttpRequest, type HttpResponse } from "#wire/client/http-client.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import { readFileOf } from "#wire/pki/reloading.ts";
import { clientTls, TLS_FLAGS } from "./client-flags.ts";

export const SERVICE_FLAGS: {
  readonly Service: {
    readonly server: Flag<string>;
    readonly "access-key-file": Flag<string>;
    readonly timeout: Flag<number>;
  };
  readonly TLS: typeof TLS_FLAGS;
} = {
  Service: {
    server: { ...text("URL of the discovery service", "http://127.0.0.1:8087", "URL"), parse: parseServer },
    // QUORATE_KEY_FILE names a server's private key, so the variable needs another name.
    "access-key-file": withAlias(
      "key-file",
      text("file with your key for the service; --key-file for short", "", "FILE"),
    ),
    timeout: duration("how long to wait for the service", "10s", 1, 3_600_000),
  },
  TLS: { ...TLS_FLAGS, key: text(TLS_FLAGS.key.help, "", "FILE") },
};

/** A longer text, such as the error page of a proxy, is cut. */
const REFUSAL_LENGTH_MAX = 300;

export type ServiceValues = FlagValues<MergedGroups<typeof SERVICE_FLAGS>>;
export type ServiceClient = (method: HttpRequest["method"], url: ZonedUrl) => Promise<HttpResponse>;

export function serviceClient(values: ServiceValues): ServiceClient {
  // --key-file is also the former name of --key, and keeps that meaning if the certificate has no other key.
  const isTlsKey = values.cert !== "" && values.key === "";
  const client = HttpClient.fromFiles(
    clientTls(isTlsKey ? { ...values, key: values.accessKeyFile } : values),
  );
  const headers =
    isTlsKey || values.accessKeyFile === ""
      ? {}
      : { Authorization: `Bearer ${readKey(values.accessKeyFile)}` };
  return (method, url) => client.request(url, { method, headers, timeoutMs: values.timeout });
}

export function serviceRefusal({ status, headers, body }: HttpResponse): RefusedError {
  const later = headers["retry-after"] === undefined ? "" : ` (Retry-After: ${headers["retry-after"]})`;
  return new RefusedError(
    "refused_by_service",
    `the service refused with ${status}${excerpt(body, REFUSAL_LENGTH_MAX)}${later}`,
  );
}

export function readKey(file: string, flag = "--key-file"): string {
  const content = String(readFileOf("key", file))
    .replaceAll(/(?<!\S)#.*/g, "")
    .trim();
  const [, key] = /^(?:\S+[ \t]+)?([!-~]+)$/.exec(content) ?? [];
  if (key !== undefined) return key;
  throw new UsageError(
    `${flag} ${file} must contain exactly one key, as KEY or NAME KEY; for a TLS key, use --cert and --key`,
  );
}

/** Returns the base URL without a trailing slash. */
function parseServer(given: string): string {
  const url = ZonedUrl.canParse(given) ? new ZonedUrl(given) : undefined;
  if (url === undefined || !["http:", "https:"].includes(url.protocol))
    throw new Error("expected a URL such as https://discovery.example.com");
  return `${url.addZone(url.origin)}${url.pathname.replace(/\/+$/, "")}`;
}
