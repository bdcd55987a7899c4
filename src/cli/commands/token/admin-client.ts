/** The flags, the client and the output that the operator's token commands share. */

import { findInstalledService, findReadableService } from "#cli/support/installed-service.ts";
import { createServiceClient, SERVICE_FLAGS, type ServiceValues } from "#cli/support/service-flags.ts";
import type { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean } from "#lib/flags/flags.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { toPrintable } from "#lib/terminal/printable.ts";

export const COMMON_FLAGS = {
  Output: { json: boolean("print JSON, which includes the secret tokens") },
  ...SERVICE_FLAGS,
};

export function createAdminClient(values: ServiceValues, given: ReadonlySet<string>): DiscoveryClient {
  const installed = values.accessKeyFile === "" ? findInstalledService(given) : findReadableService(given);
  if (values.accessKeyFile === "" && installed === undefined)
    throw new UsageError("missing --access-key-file", {
      advice:
        "set it to admin.key in the service's data directory, such as quorate-data/admin.key, or to a file with a key from its --admin-key",
    });
  return createServiceClient(values, installed, true);
}

/** An operator may have got the URL from a stranger, so a key only goes to `--server` or to the installed service. */
export function chooseClient(
  token: string,
  values: ServiceValues,
  given: ReadonlySet<string>,
): DiscoveryClient {
  if (given.has("server")) return createServiceClient(values);
  const server = /^(https?:\/\/.+?)\/(?:v2\/keys\/.+|[0-9a-f]+\/*)$/.exec(token)?.[1];
  if (server === undefined || findReadableService(given) !== undefined)
    return createAdminClient(values, given);
  if (values.accessKeyFile === "" || server === values.server)
    return createServiceClient({ ...values, server });
  throw new UsageError("the key in --access-key-file is only sent to --server", {
    advice: `if it is a key for that service, add --server ${quoteForShell(server)}`,
  });
}

export function print({ json }: { readonly json: boolean }, value: unknown, text: string): void {
  const lines = json ? JSON.stringify(value, undefined, 2).split("\n").map(toPrintable) : [text];
  process.stdout.write(`${lines.join("\n")}\n`);
}

export function printLines(
  output: { readonly json: boolean },
  result: unknown,
  lines: readonly string[],
): void {
  print(output, result, lines.map(toPrintable).join("\n"));
}
