/** `quorate new`: gets a token and prints its discovery URL, alone on standard output. */

import { RefusedError } from "../lib/errors.ts";
import { duration, integer, list, text } from "../lib/flags/flags.ts";
import { excerpt } from "../node/bootstrap/token-response.ts";
import { HttpClient } from "../wire/net/http-client.ts";
import { ZonedUrl } from "../wire/net/zoned-url.ts";
import { clientTls, TLS_FLAGS } from "./client-flags.ts";
import { type Command, defineCommand, printNote } from "./command.ts";

const FLAGS = {
  Token: {
    size: integer("number of members; usually 3 or 5", 3, 1, 1000),
    server: {
      ...text("URL of the discovery service", "http://127.0.0.1:8087", "URL"),
      parse: parseServer,
    },
    member: list("declare a member for DNS bootstrap; repeat for each member", {
      placeholder: "NAME=URL",
    }),
    domain: text(
      "domain for the cluster's SRV records; needs --dns-allow-domain on the service",
      "",
      "DOMAIN",
    ),
    "client-port": integer(
      "port in the client SRV records; 0 uses the service's --dns-client-port",
      0,
      0,
      65_535,
    ),
    timeout: duration("how long to wait for the service", "10s", 1, 3_600_000),
  },
  TLS: TLS_FLAGS,
};

const HELP = `quorate new: create a discovery token and print its URL

Usage: quorate new [--size N] [--server URL] [FLAGS]
`;

export const newToken: Command = defineCommand({
  flags: FLAGS,
  help: HELP,
  async run(values) {
    const client = HttpClient.fromFiles(clientTls(values));
    const url = new ZonedUrl(`${values.server}/new`);
    url.searchParams.set("size", String(values.size));
    for (const member of values.member) url.searchParams.append("member", member);
    if (values.domain !== "") url.searchParams.set("domain", values.domain);
    if (values.clientPort !== 0) url.searchParams.set("client-port", String(values.clientPort));
    const { status, headers, body } = await client.request(url, {
      method: "POST",
      timeoutMs: values.timeout,
    });
    const warning = headers["x-quorate-warning"];
    if (warning !== undefined) printNote(`warning: ${warning}`);
    process.stdout.write(`${url.addZone(readUrl(url, status, body, headers["retry-after"]))}\n`);
    return 0;
  },
});

/** @throws RefusedError with the service's message, or with an excerpt if the server is not a discovery service. */
function readUrl(requested: URL, status: number, body: string, retryAfter: string | undefined): string {
  const answer = body.trim();
  if (status === 200 && /^https?:\/\/\S+$/.test(answer)) return answer;
  if (status === 200 || status === 404 || (status >= 300 && status < 400)) {
    throw new RefusedError(
      "not_a_service",
      `${requested.origin} is not a discovery service, or the path in --server is wrong: ` +
        `${requested.pathname} answered ${status}${excerpt(answer)}`,
    );
  }
  const later = retryAfter === undefined ? "" : ` (Retry-After: ${retryAfter})`;
  throw new RefusedError(
    "refused_by_service",
    `the service refused with ${status}${excerpt(answer)}${later}`,
  );
}

/** Returns the base URL without a trailing slash. */
function parseServer(given: string): string {
  const url = ZonedUrl.canParse(given) ? new ZonedUrl(given) : undefined;
  if (url === undefined || !["http:", "https:"].includes(url.protocol))
    throw new Error("expected a URL such as https://discovery.example.com");
  return `${url.addZone(url.origin)}${url.pathname.replace(/\/+$/, "")}`;
}
